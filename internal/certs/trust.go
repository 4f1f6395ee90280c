package certs

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"regexp"
	"strings"
)

// HiddenKey replaces a private key in a text that administrators read.
const HiddenKey = "[private key hidden]"

const begin = "-----BEGIN "

var (
	errHoldsKey = errors.New(afterName(textCertificateHoldsKey))
	// keyBlock matches the text between two BEGIN markers, up to the end of the key that it starts with.
	keyBlock = regexp.MustCompile(`(?s)^[A-Z0-9 ]*PRIVATE KEY(?:.*?-----END [A-Z0-9 ]*-----|.*)`)
)

// ReadTrust returns the certificates of a file as plain PEM. It reads PEM, DER and PKCS#7 (.p7b), also
// in base64 or with a byte-order mark. It refuses a file that is damaged or contains a private key.
func ReadTrust(name string, raw []byte) (string, error) {
	c := &contents{file: name}
	err := c.parse(raw, func() (string, error) { return "", errHoldsKey })
	switch {
	case len(c.keys) > 0 || HideKeys(string(raw)) != string(raw):
		return "", unusable(name, errHoldsKey.Error(), nil)
	case err != nil:
		return "", unusable(name, err.Error(), errors.Unwrap(err))
	case len(c.certs) == 0 && c.other != "":
		return "", unusable(name, afterName(textCertificateNone, textCertificateInstead.Text(c.other)), nil)
	case len(c.certs) == 0:
		return "", unusable(name, afterName(textCertificateNone, ""), nil)
	}
	var out []byte
	for _, cert := range c.certs {
		out = append(out, encode("CERTIFICATE", cert.Raw)...)
	}
	return string(out), nil
}

// Trusted returns the certificates of a stored PEM text. It skips damaged blocks, which earlier releases accepted.
func Trusted(text string) (all []*x509.Certificate) {
	for _, part := range strings.Split(text, begin)[1:] {
		if block, _ := pem.Decode([]byte(begin + part)); block != nil && block.Type == "CERTIFICATE" {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil {
				all = append(all, c)
			}
		}
	}
	return all
}

// Pool returns the roots that a stored PEM text names. It is nil, which means the system trust store, only
// if the text is blank: a text without a readable certificate trusts nobody.
func Pool(text string) *x509.CertPool {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	pool := x509.NewCertPool()
	for _, c := range Trusted(text) {
		pool.AddCert(c)
	}
	return pool
}

// HideKeys replaces each PEM private key in a text, complete or truncated, with HiddenKey.
func HideKeys(text string) string {
	if !strings.Contains(text, "PRIVATE KEY") {
		return text
	}
	var out strings.Builder
	for i, part := range strings.Split(text, begin) {
		switch key := keyBlock.FindString(part); {
		case i == 0:
			out.WriteString(part)
		case key == "":
			out.WriteString(begin + part)
		default:
			out.WriteString(HiddenKey + "\n" + strings.TrimLeft(part[len(key):], "\r\n"))
		}
	}
	return out.String()
}
