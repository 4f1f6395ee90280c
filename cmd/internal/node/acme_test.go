package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	nethttp "net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/operations/acme"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/testutil/slow"
)

// acmeBehavior is how a labACME treats an order.
type acmeBehavior struct {
	life       time.Duration // of a certificate, which is also backdated by an hour
	names      []string      // instead of those requested
	delay      time.Duration // before it issues
	retryAfter string        // it is rate-limited
	down       bool
}

// labACME is an ACME server that has authorized all names in advance. testdata/security tests challenges and accounts.
type labACME struct {
	l   *lab
	url string
	key *ecdsa.PrivateKey

	mu       sync.Mutex
	behavior acmeBehavior
	orders   int
	issued   []byte
}

func (l *lab) newACME(b acmeBehavior) *labACME {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	l.check(err)
	ca := &labACME{l: l, key: key, behavior: b}
	server := nodetest.HTTPSServer(l.t, ca)
	ca.url = server.URL
	anchor := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	l.commit(config.SetEntry("acme.authorities", string(anchor), 0), config.SetEntry("acme.listen", "", 0),
		config.SetEntry("acme.key_type", "p256", 0), config.SetEntry("acme.directory", ca.url+"/directory", 0))
	return ca
}

func (ca *labACME) ServeHTTP(w nethttp.ResponseWriter, r *nethttp.Request) {
	ca.mu.Lock()
	if r.URL.Path == "/new-order" {
		ca.orders++
	}
	b, issued := ca.behavior, ca.issued
	ca.mu.Unlock()
	w.Header().Set("Replay-Nonce", "nonce")
	w.Header().Set("Location", ca.url+"/order")
	switch path := r.URL.Path; {
	case path == "/directory":
		fmt.Fprintf(w, `{"newNonce":"%[1]s/nonce","newAccount":"%[1]s/account","newOrder":"%[1]s/new-order"}`, ca.url)
	case path == "/new-order" && b.down:
		nethttp.Error(w, "maintenance\x1b[2J", nethttp.StatusForbidden)
	case path == "/new-order" && b.retryAfter != "":
		w.Header().Set("Retry-After", b.retryAfter)
		nethttp.Error(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many certificates"}`, nethttp.StatusTooManyRequests)
	case path == "/new-order":
		w.WriteHeader(nethttp.StatusCreated)
		fallthrough
	case path == "/order" || path == "/account":
		fmt.Fprintf(w, `{"status":"ready","finalize":"%s/finalize"}`, ca.url)
	case path == "/finalize":
		if err := ca.issue(r, b); err != nil {
			ca.l.t.Error(err)
		}
		time.Sleep(b.delay)
		fmt.Fprintf(w, `{"status":"valid","certificate":"%s/certificate"}`, ca.url)
	case path == "/certificate":
		_, _ = w.Write(issued)
	}
}

func (ca *labACME) issue(r *nethttp.Request, b acmeBehavior) error {
	var request struct{ Payload, CSR string }
	_ = json.NewDecoder(r.Body).Decode(&request) // any error fails the parsing of the CSR
	payload, _ := base64.RawURLEncoding.DecodeString(request.Payload)
	_ = json.Unmarshal(payload, &request)
	der, _ := base64.RawURLEncoding.DecodeString(request.CSR)
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return err
	}
	root := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().AddDate(9, 0, 0)}
	root.Subject.CommonName = "ACME root"
	leaf := &x509.Certificate{DNSNames: csr.DNSNames, IPAddresses: csr.IPAddresses, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(b.life)}
	if b.names != nil {
		leaf.DNSNames = b.names
	}
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, root, csr.PublicKey, ca.key)
	if err != nil {
		return err
	}
	rootDER, err := x509.CreateCertificate(rand.Reader, root, root, ca.key.Public(), ca.key)
	ca.mu.Lock()
	defer ca.mu.Unlock()
	ca.issued = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leafDER}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: rootDER})...)
	return err
}

// renew changes the behavior, and requests an order.
func (ca *labACME) renew(b acmeBehavior) {
	ca.mu.Lock()
	ca.behavior, ca.orders = b, 0
	ca.mu.Unlock()
	ca.l.admin("POST", "/operations/acme.renew", "{}")
}

func (ca *labACME) count() int {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	return ca.orders
}

// expect waits for a text in the status, and checks the number of orders and the time until the next one.
func (ca *labACME) expect(text string, orders int, next time.Duration) {
	l := ca.l
	l.t.Helper()
	var s acme.Status
	found := nodetest.Poll(func() bool {
		s = acme.Status{}
		l.check(json.Unmarshal([]byte(l.admin("POST", "/operations/acme.status", "{}")), &s))
		return strings.Contains(s.Text+s.Problem, text)
	})
	if !found || ca.count() != orders || next != 0 && (time.Until(s.NextOrder)-next).Abs() > next/10 {
		l.t.Fatalf("want %q, %d orders and the next in %v; got %d orders at %v: %+v", text, orders, next, ca.count(), time.Now(), s)
	}
}

func (l *lab) installByHand() {
	cert, key, err := nodetest.NewCA(l.t).Issue(time.Now(), "x.test")
	l.check(err)
	l.admin("POST", "/certificates", toJSON(adminapi.NewCertificate{Certificate: cert, Key: key}))
}

func TestACMEBackoff(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testACMEBackoff)
}

func testACMEBackoff(t *testing.T) {
	l := newLab(t, "local")
	before := l.certs.Certificate().Leaf
	ca := l.newACME(acmeBehavior{down: true})
	ca.expect("maintenance [2J", 1, time.Minute)
	time.Sleep(65 * time.Second)
	ca.expect("maintenance", 2, 2*time.Minute)
	l.awaitAlarmText("acme-failed", true)

	ca.renew(acmeBehavior{retryAfter: "172800"})
	ca.expect("too many certificates", 1, 48*time.Hour)
	l.Kill()
	l.restart(l.o.Config)
	time.Sleep(65 * time.Second)
	ca.expect("too many certificates", 1, 48*time.Hour)

	ca.renew(acmeBehavior{life: time.Hour, names: []string{"other.test"}})
	ca.expect("lacks the names x.test", 1, 24*time.Hour)
	ca.renew(acmeBehavior{life: -time.Minute})
	ca.expect("expired", 1, 24*time.Hour)
	if !l.certs.Certificate().Leaf.Equal(before) {
		t.Fatal("an unusable certificate was installed")
	}

	ca.renew(acmeBehavior{life: 6 * time.Second})
	ca.expect("orders are paused", 5, time.Hour)
}

func TestACMERenewal(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testACMERenewal)
}

func testACMERenewal(t *testing.T) {
	l := newLab(t, "local")
	l.commit(restore.RecordEntry(restore.Source{ClusterID: "original"}))
	ca := l.newACME(acmeBehavior{life: 3 * time.Minute})
	time.Sleep(10 * time.Second)
	ca.expect("confirm-restore", 0, 0)
	l.commit(restore.ConfirmEntry())
	ca.expect("renews automatically", 1, 2*time.Minute)
	time.Sleep(time.Minute)
	if l.alarmed("expires") {
		t.Error("a certificate that is renewed in time raises the expiry alarm")
	}

	// An overdue renewal brings the expiry alarm back. A manually installed certificate ends the attempts.
	ca.mu.Lock()
	ca.behavior.down = true
	ca.mu.Unlock()
	time.Sleep(80 * time.Second)
	ca.expect("maintenance", 2, 0)
	l.awaitAlarmText("expires", true)
	l.installByHand()
	ca.expect("manually installed", 2, 0)
	l.awaitAlarmText("acme-failed", false)

	// So does one that is installed during an order.
	ca.renew(acmeBehavior{life: time.Hour, delay: 5 * time.Second})
	l.await("no order", func() bool { return ca.count() == 1 })
	l.installByHand()
	ca.expect("manually installed", 1, 0)

	// A crash during an order keeps the backoff.
	ca.renew(acmeBehavior{life: time.Hour, delay: 5 * time.Second})
	l.await("no order", func() bool { return ca.count() == 1 })
	l.Kill()
	l.restart(l.o.Config)
	time.Sleep(10 * time.Second)
	ca.expect("pending", 1, 0)
	time.Sleep(time.Minute)
	ca.expect("renews automatically", 2, 40*time.Minute)
	l.await("clients get another certificate", func() bool { return l.certs.Certificate().Leaf.Issuer.CommonName == "ACME root" })
}
