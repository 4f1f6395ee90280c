package monitor

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"strings"
	"testing"
	"time"

	"muster/internal/security/crl"
	"muster/monitor/health"
)

// issued is a certificate with its key, so that it can sign others.
type issued struct {
	*x509.Certificate
	key crypto.Signer
}

// issue creates a certificate signed by parent, or a self-signed one if parent is nil.
func issue(t *testing.T, parent *issued, key crypto.Signer, change func(*x509.Certificate)) *issued {
	t.Helper()
	if key == nil {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		key = k
	}
	tpl := &x509.Certificate{SerialNumber: big.NewInt(7), Subject: pkix.Name{CommonName: "corp.test"}, DNSNames: []string{"corp.test"},
		NotBefore: haNow.AddDate(-1, 0, 0), NotAfter: haNow.AddDate(0, 0, 90), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	change(tpl)
	by, signer := tpl, key
	if parent != nil {
		by, signer = parent.Certificate, parent.key
	}
	der, err := x509.CreateCertificate(rand.Reader, tpl, by, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &issued{c, key}
}

func authority(name string) func(*x509.Certificate) {
	return func(c *x509.Certificate) {
		c.Subject.CommonName, c.DNSNames, c.ExtKeyUsage = name, nil, nil
		c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
	}
}

func TestInspectCertificate(t *testing.T) {
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	root := issue(t, nil, nil, authority("Root"))
	middle := issue(t, root, nil, authority("Middle"))
	old := issue(t, root, middle.key, func(c *x509.Certificate) { authority("Middle")(c); c.NotAfter = haNow.AddDate(0, 0, -1) })
	ends := func(days int) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.NotAfter = haNow.AddDate(0, 0, days).Add(time.Hour) }
	}
	named := func(names ...string) func(*x509.Certificate) { return func(c *x509.Certificate) { c.DNSNames = names } }
	same := func(*x509.Certificate) {}
	for _, tt := range []struct {
		name    string
		key     crypto.Signer
		change  func(*x509.Certificate)
		behind  []*issued
		domains string
		trusted bool
		want    string // severity, stage, "refused", then "|" and a substring of the text; "": no problem
	}{
		{"good", nil, same, []*issued{middle}, "corp.test", false, ""},
		{"good, with its root", nil, same, []*issued{middle, root}, "corp.test", false, ""},
		{"31 days", nil, ends(31), []*issued{middle}, "corp.test", false, ""},
		{"29 days", nil, ends(29), []*issued{middle}, "corp.test", false, "warning 1 |certificate /c.pem (corp.test) expires on 2026-05-30 13:00:00 UTC, in 29 days: install a new certificate"},
		{"13 days", nil, ends(13), []*issued{middle}, "corp.test", false, "warning 2 |in 13 days"},
		{"2 days", nil, ends(2), []*issued{middle}, "corp.test", false, "critical 3 |in 2 days"},
		{"hours", nil, ends(0), []*issued{middle}, "corp.test", false, "critical 3 |in 1 hour"},
		{"expired", nil, ends(-2), []*issued{middle}, "corp.test", false, "critical 4 refused|expired on 2026-04-29 13:00:00 UTC: install a new certificate"},
		{"not yet valid", nil, func(c *x509.Certificate) { c.NotBefore = haNow.Add(time.Hour) }, []*issued{middle}, "corp.test", false, "critical 0 refused|valid only from 2026-05-01 13:00:00 UTC"},
		{"another name", nil, named("mail.corp.test"), []*issued{middle}, "corp.test", false, "critical 0 refused|is for mail.corp.test and does not cover corp.test"},
		{"a star does not cover the domain itself", nil, named("*.corp.test"), []*issued{middle}, "corp.test", false, "critical 0 refused|does not cover corp.test"},
		{"a star covers what is below", nil, named("*.corp.test"), []*issued{middle}, "chat.corp.test", false, ""},
		{"one of two domains", nil, same, []*issued{middle}, "corp.test other.test", false, "critical 0 refused|does not cover other.test, so those clients reject it"},
		{"only a common name", nil, named(), []*issued{middle}, "corp.test", false, "critical 0 refused|has no DNS name"},
		{"letters beyond ASCII", nil, named("xn--bcher-kva.example"), []*issued{middle}, "bücher.example", false, ""},
		{"weak key", weak, same, []*issued{middle}, "corp.test", false, "critical 0 refused|RSA key of 1024 bits"},
		{"Ed25519", edwards, same, []*issued{middle}, "corp.test", false, "warning 0 |Ed25519 key, which many clients do not support"},
		{"for clients", nil, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }, []*issued{middle}, "corp.test", false, "critical 0 refused|not valid for server authentication"},
		{"without its intermediate", nil, same, nil, "corp.test", false, "warning 0 |clients that do not trust CN=Middle reject it: append that CA's certificate"},
		{"without its intermediate, from a public authority", nil, func(c *x509.Certificate) {
			oid, err := x509.OIDFromInts([]uint64{2, 23, 140, 1, 2, 1})
			if err != nil {
				t.Fatal(err)
			}
			c.Policies = []x509.OID{oid}
		}, nil, "corp.test", false, "critical 0 refused|lacks its intermediate certificate, so clients reject it: append the certificate of CN=Middle"},
		{"signed by a root that this machine trusts", nil, same, nil, "corp.test", true, ""},
		{"the wrong authority behind it", nil, same, []*issued{root}, "corp.test", false, "critical 0 refused|followed in the file by the certificate of Root, which is not its issuer: append the certificate of CN=Middle"},
		{"an expired authority", nil, same, []*issued{old}, "corp.test", false, "critical 0 |Middle, whose own certificate expired on 2026-04-30"},
		{"two things at once", nil, func(c *x509.Certificate) { ends(-2)(c); named("x.test")(c) }, []*issued{middle}, "corp.test", false, "critical 4 refused|. It is for x.test and does not cover corp.test"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := CertificateFacts{Now: haNow, File: "/c.pem", Domains: strings.Fields(tt.domains), Days: "30,14,3", Trusted: tt.trusted}
			f.Chain = append(f.Chain, issue(t, middle, tt.key, tt.change).Certificate)
			for _, c := range tt.behind {
				f.Chain = append(f.Chain, c.Certificate)
			}
			check(t, InspectCertificate(f), tt.want)
		})
	}
	own := issue(t, nil, nil, same)
	check(t, InspectCertificate(CertificateFacts{Now: haNow, Chain: []*x509.Certificate{own.Certificate}, Domains: []string{"corp.test"}, Days: "30"}), "")
	check(t, InspectCertificate(CertificateFacts{Now: haNow, Chain: []*x509.Certificate{own.Certificate}, Domains: []string{"other.test"}, Days: "30",
		Revoked: &crl.RevokedError{Certificate: own.Certificate, At: haNow}}), "critical 0 refused|on 2026-05-01): install a new one. It is for corp.test")
}

func check(t *testing.T, v Verdict, want string) {
	t.Helper()
	got := ""
	if v.Text != "" {
		got = string(v.Severity) + " " + string(rune('0'+v.Stage)) + " "
		if v.Refused {
			got += "refused"
		}
	}
	how, text, _ := strings.Cut(want, "|")
	if got != how || !strings.Contains(v.Text, text) {
		t.Errorf("got %s|%s\nwant %s", got, v.Text, want)
	}
}

func TestExpiryDays(t *testing.T) {
	for _, bad := range []string{"", "x", "3,14,30", "30,30", "0", "-1", "30,,3", "4000", "20,19,18,17,16,15,14,13,12,11,10"} {
		if checkDays(bad) == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
	if got := parseDays("60, 7"); len(got) != 2 || got[0] != 60 || got[1] != 7 {
		t.Errorf("got %v", got)
	}
}

// TestEscalatedAlarmsAreNotifiedAgain checks that an active alarm is notified again only when its stage or severity
// increases.
func TestEscalatedAlarmsAreNotifiedAgain(t *testing.T) {
	a := health.NewAlarms("", nil)
	for _, step := range []struct {
		alarm health.Alarm
		told  uint64
	}{
		{health.Alarm{Severity: health.Warning, Stage: 1}, 1}, {health.Alarm{Severity: health.Warning, Stage: 1, Reason: "in 28 days"}, 1}, {health.Alarm{Severity: health.Warning, Stage: 2}, 2},
		{health.Alarm{Severity: health.Critical, Stage: 2}, 3}, {health.Alarm{Severity: health.Critical, Stage: 2}, 3}, {health.Alarm{Severity: health.Warning, Stage: 1}, 3},
	} {
		step.alarm.Name = "certificate"
		a.Raise(step.alarm)
		if notified, _ := a.Counts(); notified != step.told || len(a.Active()) != 1 {
			t.Errorf("%+v: told %d times, want %d", step.alarm, notified, step.told)
		}
	}
}
