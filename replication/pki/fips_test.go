package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/fips140"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

// TestFIPSRefusesSHA1Request runs in both modes.
func TestFIPSRefusesSHA1Request(t *testing.T) {
	var request []byte
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err == nil {
		fips140.WithoutEnforcement(func() {
			request, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{SignatureAlgorithm: x509.ECDSAWithSHA1}, key)
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = testCA(t).Sign(request, "c1", 1, "x", time.Now())
	if (err != nil) != fips140.Enabled() || err != nil && !strings.Contains(err.Error(), "FIPS mode, because it uses SHA-1") {
		t.Errorf("got %v", err)
	}
}
