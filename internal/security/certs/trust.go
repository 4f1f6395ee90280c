package certs

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"regexp"
	"slices"
	"strings"

	"muster/internal/format/text"
)

// HiddenKey replaces a private key in a text that administrators read.
const HiddenKey = "[private key hidden]"

const (
	hiddenText = "[text other than certificates hidden]"

	begin = "-----BEGIN "
	end   = "-----END "
)

var (
	errHoldsKey = errors.New(afterName(textCertificateHoldsKey))
	// keyBlock matches the text between two BEGIN markers, up to the end of the key that it starts with.
	keyBlock = regexp.MustCompile(`(?s)^[A-Z0-9 ]*PRIVATE KEY(?:.*?-----END [A-Z0-9 ]*-----|.*)`)
	// keyStart matches, in hexadecimal, the version and first field of a key in PKCS#8, PKCS#1 or SEC 1.
	keyStart  = regexp.MustCompile(`^30(?:[0-7].|81..|82....)0201(?:0030..06|00028[12]|0104(?:20|30|42))`)
	base64Run = regexp.MustCompile(`[A-Za-z0-9+/]{16,}`)
	fileName  = regexp.MustCompile(`(?i)^(?:(?:[.~]*/|[a-z]:\\).*|.*\.(?:pem|crt|cer|der|p7b))$`)
)

// ReadTrust returns the certificates of a file as plain PEM. It reads PEM, DER and PKCS#7 (.p7b), also
// in base64 or with a byte-order mark. It refuses a file that is damaged or contains a private key.
func ReadTrust(name string, raw []byte) (string, error) {
	c := &contents{file: name}
	err := c.parse(raw, func() (string, error) { return "", errHoldsKey })
	if why := c.trustRefusal(raw, err); why != "" {
		return "", unusable(name, why, errors.Unwrap(err))
	}
	return plainPEM(c.certs), nil
}

// trustRefusal says why a file, whose parsing ended with err, is no list of trusted certificates; "" if it is one.
func (c *contents) trustRefusal(raw []byte, err error) string {
	s, undecoded := text.Decode(raw, "windows-1252")
	if undecoded != nil {
		s = string(raw)
	}
	switch s = strings.TrimSpace(s); {
	case s == "":
		return afterName(textCertificateEmpty)
	case c.store:
		return afterName(textTrustStore)
	case len(c.keys) > 0, HoldsKey(s), s == HiddenKey:
		return errHoldsKey.Error()
	case strings.Count(s, end) > strings.Count(s, begin):
		return afterName(textTrustNoBegin)
	case errors.Is(err, errUnknownFormat) && fileName.MatchString(s):
		return afterName(textTrustPath)
	case errors.Is(err, errUnknownFormat):
		return afterName(textTrustUnknownFormat)
	case err != nil:
		return err.Error()
	case len(c.certs) > 0:
		return ""
	case c.other == textCertificateRequest.Text(): // its remedy is for a server certificate
		return afterName(textTrustInstead, textTrustRequest.Text())
	case c.other != "":
		return afterName(textTrustInstead, c.other)
	}
	return afterName(textCertificateNone, "")
}

func plainPEM(all []*x509.Certificate) string {
	var out []byte
	for _, cert := range all {
		out = append(out, encode("CERTIFICATE", cert.Raw)...)
	}
	return string(out)
}

// HoldsKey reports whether a text has the BEGIN line, the END line or the first base64 line of a private key.
func HoldsKey(s string) bool {
	return HideKeys(s) != s || strings.Contains(s, "PRIVATE KEY--") || slices.ContainsFunc(base64Run.FindAllString(s, -1), func(run string) bool {
		der, _ := base64.StdEncoding.DecodeString(run[:16]) // valid by base64Run
		return keyStart.MatchString(hex.EncodeToString(der))
	})
}

// Visible returns the certificates of a stored PEM text, and a marker for all else, which may be part of a key.
// The result has the same Pool.
func Visible(stored string) string {
	shown := plainPEM(Trusted(stored))
	switch {
	case strings.Join(strings.Fields(shown), "") == strings.Join(strings.Fields(strings.TrimPrefix(stored, "\ufeff")), ""):
		return stored
	case HoldsKey(stored):
		return shown + HiddenKey + "\n"
	}
	return shown + hiddenText + "\n"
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

// systemCAs starts a text of WithSystemCAs. Input cannot contain it, because ReadTrust and Visible keep only certificates.
const systemCAs = "[system CAs]\n"

// WithSystemCAs returns a text for Pool and Recognise in which certificates extend the system's CAs instead of
// replacing them. It stays a text so that clients can compare it to detect a change.
func WithSystemCAs(certificates string) string { return systemCAs + certificates }

func includesSystemCAs(text string) bool { return strings.HasPrefix(text, systemCAs) }

// Pool returns the roots that a stored PEM text names. It is nil, which means the system trust store, only
// if the text is blank: a text without a readable certificate trusts nobody.
func Pool(text string) *x509.CertPool {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	pool := x509.NewCertPool()
	if includesSystemCAs(text) {
		if system, err := x509.SystemCertPool(); err == nil {
			pool = system
		}
	}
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
