package crl

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/testutil/testca"
)

func asPEM(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}) }

func TestParse(t *testing.T) {
	ca, twin, other := testca.New(t, "CA"), testca.New(t, "CA"), testca.New(t, "Other")
	with := func(e pkix.Extension) []byte {
		return ca.CustomCRL(func(l *x509.RevocationList) { l.ExtraExtensions = []pkix.Extension{e} })
	}
	indirect := ca.CustomCRL(func(l *x509.RevocationList) {
		l.RevokedCertificateEntries[0].ExtraExtensions = []pkix.Extension{{Id: oidCertificateIssuer, Critical: true, Value: []byte{0x30, 0}}}
	}, ca.Issue("a").Leaf)
	two := slices.Concat(asPEM(ca.CRL()), []byte("comment\n"), asPEM(ca.CRL()))
	for name, c := range map[string]struct {
		data  []byte
		lists int
		fails string
	}{
		"DER":            {data: ca.CRL(), lists: 1},
		"two in PEM":     {data: two, lists: 2},
		"partitioned":    {data: with(pkix.Extension{Id: oidDistributionPoint, Critical: true, Value: []byte{0x30, 0}}), lists: 1},
		"empty":          {fails: "not a CRL"},
		"a certificate":  {data: []byte(ca.PEM()), fails: "not a CRL"},
		"truncated":      {data: two[:len(two)-40], fails: "incomplete"},
		"unknown issuer": {data: other.CRL(), fails: `"CN=Other" is in no CA setting`},
		"another key":    {data: twin.CRL(), fails: "signature does not match"},
		"delta":          {data: with(pkix.Extension{Id: oidDeltaIndicator, Critical: true, Value: []byte{2, 1, 1}}), lists: 1},
		"damaged delta":  {data: with(pkix.Extension{Id: oidDeltaIndicator, Critical: true}), fails: "base CRL number"},
		"critical":       {data: with(pkix.Extension{Id: []int{1, 2, 3}, Critical: true}), fails: "critical extension 1.2.3"},
		"indirect":       {data: indirect, fails: "indirect CRL"},
	} {
		lists, err := Parse(c.data, []*x509.Certificate{ca.Certificate})
		if len(lists) != c.lists || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: %d lists, %v", name, len(lists), err)
		}
	}
}

func TestCheck(t *testing.T) {
	root, twin := testca.New(t, "CA"), testca.New(t, "CA")
	revoked, sameSerial, good := root.Issue("a").Leaf, twin.Issue("a").Leaf, root.Issue("b").Leaf
	configured, unknown := root.Intermediate("Configured"), root.Intermediate("Unknown")
	below := configured.Intermediate("Below")
	cas := []*x509.Certificate{below.Certificate, configured.Certificate, root.Certificate}
	lists, err := Parse(root.CRL(revoked, configured.Certificate, unknown.Certificate), cas)
	if err != nil {
		t.Fatal(err)
	}
	set := NewSet(lists, cas)
	for name, c := range map[string]struct {
		chain   []*x509.Certificate
		revoked bool
	}{
		"listed":                              {[]*x509.Certificate{revoked}, true},
		"not listed":                          {[]*x509.Certificate{good, root.Certificate}, false},
		"same serial and issuer name":         {[]*x509.Certificate{sameSerial}, false},
		"revoked intermediate in the chain":   {[]*x509.Certificate{unknown.Issue("c").Leaf, unknown.Certificate}, true},
		"revoked intermediate left out":       {[]*x509.Certificate{configured.Issue("d").Leaf}, true},
		"below a revoked intermediate, alone": {[]*x509.Certificate{below.Issue("e").Leaf}, true},
	} {
		if err := set.Check(c.chain); (err != nil) != c.revoked {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestExpiredDeltaReleasesNoHold(t *testing.T) {
	ca := testca.New(t, "CA")
	leaf, cas := ca.Issue("a").Leaf, []*x509.Certificate{ca.Certificate}
	base := ca.CustomCRL(func(l *x509.RevocationList) {
		l.Number, l.ThisUpdate = big.NewInt(1), time.Now().Add(-3*time.Hour)
		l.RevokedCertificateEntries[0].ReasonCode = certificateHold
	}, leaf)

	for remaining, held := range map[time.Duration]bool{time.Hour: false, -time.Hour: true} {
		delta := ca.CustomCRL(func(l *x509.RevocationList) {
			l.Number, l.ThisUpdate, l.NextUpdate = big.NewInt(2), time.Now().Add(-2*time.Hour), time.Now().Add(remaining)
			l.ExtraExtensions = []pkix.Extension{{Id: oidDeltaIndicator, Critical: true, Value: []byte{2, 1, 1}}}
			l.RevokedCertificateEntries[0].ReasonCode = removeFromCRL
		}, leaf)
		lists, err := Parse(slices.Concat(asPEM(base), asPEM(delta)), cas)
		if err != nil {
			t.Fatal(err)
		}

		if err := NewSet(lists, cas).Check([]*x509.Certificate{leaf}); (err != nil) != held {
			t.Errorf("delta CRL that expires in %v: %v", remaining, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	ca := testca.New(f, "CA")
	der := ca.CRL(ca.Issue("a").Leaf)
	f.Add(der)
	f.Add(asPEM(der))
	f.Fuzz(func(t *testing.T, data []byte) {
		if lists, err := Parse(data, []*x509.Certificate{ca.Certificate}); (err == nil) == (len(lists) == 0) {
			t.Fatalf("%d lists, %v", len(lists), err)
		}
	})
}
