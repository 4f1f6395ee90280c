package config

import (
	"strings"

	"muster/internal/security/certs"
)

// trustStore is the default of the CA settings. It requires cluster version 7, so all nodes apply it or none does.
var trustStore = Certificates("tls.trusted_cas",
	"Trust store: CA certificates (PEM) that verify LDAP, CUCM, mail and other servers whose own CA setting is empty, in addition to the system's CAs. "+
		"It does not apply to SIP peers or federation. Empty: only the system's CAs.")

// AdmitsPeers marks a CA setting that also authenticates incoming connections. Such a setting never defaults to the
// trust store: a CA that was added for LDAP must not let the holders of its certificates speak for users or domains.
func (s *StringSetting) AdmitsPeers() *StringSetting {
	s.d.admitsPeers = true
	return s
}

// OrTrustStore returns the given certificates, or the trust store if there are none. Pass the result to package certs.
func (l *Live) OrTrustStore(certificates string) string {
	store := l.value(trustStore.d).(string)
	if store == "" || strings.TrimSpace(certificates) != "" {
		return certificates
	}
	return certs.WithSystemCAs(store)
}
