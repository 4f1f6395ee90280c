package config

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// Certificates declares a cluster-wide setting that holds trusted certificates. It is empty by default. A new value is
// converted to plain PEM, and is rejected if it is malformed or contains a private key. Earlier releases may have
// stored a private key in the setting; such a key is hidden whenever the value is read. Pass the result of
// Live.String, which defaults to the trust store, in a tlspolicy.Link.
func Certificates(name, doc string) *StringSetting {
	s := String(name, "", storedCertificates(name), Cluster, doc).Long()
	s.d.certificates = true
	if name == "cucm.certificate" || name == "calendar.certificate" {
		s.d.longSince = 6
	}
	return s
}

// IsCertificates reports whether the setting was declared with Certificates.
func IsCertificates(name string) bool { return registry[name] != nil && registry[name].certificates }

// Pool returns the CA certificates held by s, which must have been declared with Certificates. If there are none,
// even by default, it returns nil, which selects the system's CAs.
func (l *Live) Pool(s *StringSetting) *x509.CertPool { return certs.Pool(l.String(s)) }

// plainCertificates validates the value of a certificate setting and converts it to plain PEM for storage.
func plainCertificates(name, value string) (string, error) {
	if strings.TrimSpace(value) == "" {
		return "", nil
	}
	text, err := certs.ReadTrust(name, []byte(value))
	if err != nil {
		return value, fault.New(fault.NotAcceptable, "setting.set", name, fault.Public(err))
	}
	return text, nil
}

// ForAudit returns a setting's proposed value in a form that is safe for the audit log. An invalid value of a
// certificate setting is replaced by a placeholder, because it could be a private key in any format.
func ForAudit(name, value string) string {
	if !IsCertificates(CurrentName(name)) {
		return value
	}
	text, err := plainCertificates(name, value)
	if err != nil {
		return "[not recorded]"
	}
	return text
}

// CertificateFault describes a certificate setting whose stored value this release would reject as new input, for
// example because it contains a private key.
type CertificateFault struct {
	Name string
	Key  bool // whether the stored value contains a private key
	Err  error
}

// CertificateFaults returns the certificate settings whose stored value is malformed or contains a private key.
func CertificateFaults(r fsm.Reader) []CertificateFault { return slices.Clone(keptFaults.Get(r)) }

var keptFaults = fsm.NewMemo(readCertificateFaults)

func readCertificateFaults(r fsm.Reader) (all []CertificateFault) {
	for key, value := range SettingTable.All(r) {
		if name := CurrentName(key.Name); IsCertificates(name) {
			if _, err := plainCertificates(name, value); err != nil {
				all = append(all, CertificateFault{name, certs.HoldsKey(value), err})
			}
		}
	}
	return all
}

// HideAuditedKeys removes private keys from the Subject field of a stored audit entry. For a setting change, that field
// has the form "NAME = VALUE".
//
// A certificate setting's value is parsed only if it contains a private key. Parsing every value would fail, because
// the audit log truncates most certificates.
func HideAuditedKeys(subject string) string {
	if name, value, _ := strings.Cut(subject, " = "); IsCertificates(CurrentName(name)) && certs.HoldsKey(value) {
		return name + " = " + certs.Visible(value)
	}
	return certs.HideKeys(subject)
}

// visible returns a setting's stored value, with private keys hidden if it is a certificate setting.
func visible(name, value string) string {
	if IsCertificates(name) {
		return certs.Visible(value)
	}
	return value
}

// storedCertificates returns the check that each node runs when it applies a change to the named certificate setting.
// The check is lenient, because ValidateSetting checks the value strictly before the change is proposed.
//
// Nodes of all releases must accept the same values and produce the same error texts, because both become replicated
// state. Never change either for an existing setting.
func storedCertificates(name string) func(string) error {
	refusal := "must be certificates in PEM, which begin with -----BEGIN CERTIFICATE-----"
	blank := slices.Contains([]string{"federation.authorities", "sip.authorities", "sipfederation.authorities"}, name)
	parsed := slices.Contains([]string{"postgresql.authorities", "sso.authorities", "sipfederation.authorities"}, name)
	switch {
	case blank:
		refusal = "must be certificates in PEM form, which begins with -----BEGIN CERTIFICATE-----"
	case name == "cucm.certificate", name == "calendar.certificate":
		refusal = "must be a certificate in PEM, which begins with -----BEGIN CERTIFICATE-----"
	case name == "backup.s3_authorities":
		refusal = "must be PEM certificates, which begin with -----BEGIN CERTIFICATE-----"
	case name == "pws.callback_authorities":
		refusal = "must be CA certificates in PEM format"
	case name == "sso.authorities":
		refusal = "must be certificates in PEM format"
	}
	return func(text string) error {
		switch {
		case text == "", blank && strings.TrimSpace(text) == "":
		case !strings.Contains(text, "-----BEGIN CERTIFICATE-----"), parsed && !x509.NewCertPool().AppendCertsFromPEM([]byte(text)):
			return errors.New(refusal)
		}
		return nil
	}
}
