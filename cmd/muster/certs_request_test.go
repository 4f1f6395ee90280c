package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
	"muster/internal/network/sockets"
)

// TestCertsRequest: the certificate for a CSR installs without a key file, even after a later CSR.
func TestCertsRequest(t *testing.T) { nodetest.Run(t, testCertsRequest) }

func testCertsRequest(t *testing.T) {
	r := newAccessRig(t)
	s := &shell{t: t, data: r.config.Data}
	r.set("files.address", "https://Files.x.test:8443")
	block, rest := pem.Decode([]byte(s.must("certs", "request", "--name", "bücher.test,192.0.2.1", "--organization", "Acme, Inc.", "--country", "us")))
	request, err := x509.ParseCertificateRequest(block.Bytes)
	r.check(err)
	r.check(request.CheckSignature())
	contains(t, strings.Join(request.DNSNames, " "), "conference.x.test", "pubsub.x.test", "files.x.test", "n1.x.test", "xn--bcher-kva.test")
	if request.Subject.String() != `CN=x.test,O=Acme\, Inc.,C=US` || len(request.IPAddresses) != 1 || len(rest) > 0 {
		t.Errorf("%v %v %q", request.Subject, request.IPAddresses, rest)
	}
	s.must("certs", "request", "--key-type", "p256")
	s.fails(fault.BadRequest, "not a DNS name", "certs", "request", "--name", "https://x.test")
	s.fails(fault.BadRequest, "none of the cluster's recent CSRs", "certs", "install", r.config.Cert)

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	r.check(err)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "Acme CA"}, IsCA: true, BasicConstraintsValid: true}
	issue := func(template *x509.Certificate, public any) string {
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
		der, err := x509.CreateCertificate(rand.Reader, template, ca, public, key)
		r.check(err)
		return s.file(string(der))
	}
	leaf := issue(&x509.Certificate{Subject: request.Subject, DNSNames: request.DNSNames}, request.PublicKey)
	r.set("web.address", "wss://chat.x.test/xmpp-websocket")
	contains(t, s.must("certs", "install", leaf, "--chain", issue(ca, key.Public())), "the certificate lacks chat.x.test.")
	r.await("the new certificate", func() bool {
		raw, err := sockets.Dial(t.Context(), "tcp", r.node.HTTPS())
		r.check(err)
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
		defer conn.Close()
		r.check(conn.Handshake())
		return conn.ConnectionState().PeerCertificates[1].Subject.CommonName == "Acme CA"
	})
}
