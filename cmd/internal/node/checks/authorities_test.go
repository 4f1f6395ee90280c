package checks

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"
	"time"
)

func TestExpiredSubjects(t *testing.T) {
	now := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
	ca := func(name string, days int) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: now.AddDate(0, 0, days)}
	}
	got := expiredSubjects([]*x509.Certificate{ca("renewed", 1), ca("renewed", -1), ca("ldap", -1), ca("mail", 1)}, now)
	if !slices.Equal(got, []string{"CN=ldap"}) {
		t.Errorf("got %v", got)
	}
}
