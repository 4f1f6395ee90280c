package tlssecurity

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"os"
	"path/filepath"
	"testing"

	"muster/monitor/health"
)

// Reason codes of RFC 5280, and one for a certificate that is not listed.
const unlisted, compromised, onHold, removed = -1, 1, 6, 8

// deltaFixture has the files of a base CRL and of a delta CRL.
type deltaFixture struct{ *fixture }

func newDeltaFixture(t *testing.T) deltaFixture {
	f := deltaFixture{newFixture(t, filepath.Join(t.TempDir(), "ca.crl"))}
	f.set("tls.crls", f.source+" "+f.source+"+")
	return f
}

func (f deltaFixture) base(number int64, reason int) {
	f.publish(f.source, number, reason, pkix.Extension{Id: []int{2, 5, 29, 46}, Value: []byte{0x30, 0}})
}

func (f deltaFixture) delta(number int64, base byte, reason int) {
	f.publish(f.source+"+", number, reason, deltaOf(base))
}

func deltaOf(base byte) pkix.Extension {
	return pkix.Extension{Id: []int{2, 5, 29, 27}, Critical: true, Value: []byte{2, 1, base}}
}

func (f deltaFixture) publish(file string, number int64, reason int, e pkix.Extension) {
	der := f.ca.CustomCRL(func(l *x509.RevocationList) {
		l.Number, l.ExtraExtensions = big.NewInt(number), []pkix.Extension{e}
		l.RevokedCertificateEntries[0].ReasonCode = reason
		if reason == unlisted {
			l.RevokedCertificateEntries = nil
		}
	}, f.leaf)
	if err := os.WriteFile(file, der, 0o600); err != nil {
		f.t.Fatal(err)
	}
	f.requestReload()
	_ = f.load(f.t.Context(), file) // expect checks the alarms
}

func TestDeltaRevokes(t *testing.T) {
	f := newDeltaFixture(t)
	f.base(1, unlisted)
	if !f.snapshot()[0].lacksDelta {
		t.Error("the missing delta CRL is not noticed")
	}
	f.delta(2, 1, compromised)
	f.expect(true, "")
	if f.snapshot()[0].lacksDelta {
		t.Error("the delta CRL counts as missing")
	}

	f.delta(4, 3, unlisted) // the entry has moved to a base CRL that this node lacks
	f.expect(true, "base CRL is missing or too old")
	if !f.behindDelta(*f.sources[f.source]) {
		t.Error("the base CRL is not due")
	}
	f.restart()
	f.delta(5, 3, unlisted)
	f.expect(true, "base CRL is missing or too old")
	f.base(3, compromised)
	f.expect(true, "")

	f.delta(6, 3, removed) // which ends only a hold
	f.expect(true, "")
	f.publish(f.source, 7, unlisted, deltaOf(3))
	f.expect(true, "in place of the base CRL")
}

func TestDeltaHolds(t *testing.T) {
	f := newDeltaFixture(t)
	f.base(1, onHold)
	f.delta(2, 1, unlisted)
	f.expect(true, "")
	f.delta(3, 1, removed)
	f.expect(false, "")
	f.base(4, onHold)
	f.expect(true, "")

	f.base(5, unlisted)
	f.delta(6, 5, onHold)
	f.expect(true, "")
	f.base(7, unlisted)
	f.expect(false, "")
}

func TestBaseWithoutDeltaIsNotCurrent(t *testing.T) {
	results := report{CRLs: []CRL{{Source: "/ca.crl"}}, NoDelta: []string{"/ca.crl"}}.crlResults()
	if len(results) != 1 || results[0].Status != health.Warning {
		t.Errorf("%+v", results)
	}
}
