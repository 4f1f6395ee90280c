package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Upload is a server's certificate as somebody hands it over, in any of the forms that files may have.
type Upload struct {
	CertName   string // what the file was called
	Cert       []byte
	KeyName    string
	Key        []byte // empty if Cert holds it too
	Passphrase string // of an encrypted key; "" for none
	ChainName  string
	Chain      []byte // intermediate CA certificates, if Cert lacks them
}

// Causes of errors that the caller can resolve by supplying more.
var (
	ErrNoKey     = errors.New("no private key")
	ErrEncrypted = errors.New("no passphrase")
)

var (
	errNotOpened = errors.New(afterName(textCertificateEncrypted))
	errNoOpener  = errors.New(afterName(textCertificateWrongPassphrase))
)

// Read says what was handed over, with the messages that files on a disk get.
func (u Upload) Read() (pair tls.Certificate, notes []string, err error) {
	cert, err := u.parse(u.CertName, u.Cert)
	if err != nil {
		return pair, nil, err
	}
	if len(u.Chain) > 0 {
		chain, err := u.parse(u.ChainName, u.Chain)
		if err != nil {
			return pair, nil, err
		}
		cert.certs = append(cert.certs, chain.certs...)
	}
	key := cert
	if len(u.Key) > 0 {
		if key, err = u.parse(u.KeyName, u.Key); err != nil {
			return pair, nil, err
		}
	}
	return join(cert, key)
}

func (u Upload) parse(name string, raw []byte) (*contents, error) {
	if len(raw) > maxFile {
		return nil, unusable(name, afterName(textCertificateTooLarge), nil)
	}
	c, err := parse(name, raw, func() (string, error) {
		if u.Passphrase == "" {
			return "", errNotOpened
		}
		return u.Passphrase, nil
	})
	if err != nil && fault.Public(err) == name+" "+errWrongPassphrase.Error() { // which names a file on the server
		return nil, unusable(name, errNoOpener.Error(), err)
	}
	if err != nil && fault.Public(err) == name+" "+errNotOpened.Error() {
		return nil, unusable(name, errNotOpened.Error(), ErrEncrypted)
	}
	return c, err
}

// PEM writes a pair as one file: the chain, and the key.
func PEM(pair tls.Certificate) ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "certs.write", "")
	}
	var out []byte
	for _, der := range pair.Certificate {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(out, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), nil
}

// Given is a certificate with its key that administrators gave to the server over the network.
type Given struct {
	Name string // as people know it
	PEM  []byte
	At   time.Time // files that change later take its place
}

func (g *Given) read() (tls.Certificate, []string, error) {
	return Upload{CertName: g.Name, Cert: g.PEM}.Read()
}

// Give puts a certificate in the place of the files; nil has the files count again. A source of
// Static stays as it is. On an error the old pair stays in use.
func (s *Source) Give(g *Given) error {
	s.mu.Lock()
	s.given = g
	s.mu.Unlock()
	return s.Reload()
}

// Give puts a certificate in the place of that for everybody: see Source.Give.
func (s *Set) Give(g *Given) error { return s.main.Give(g) }

// Others reports whether a domain has a certificate of its own, so that the one for everybody need not name it.
func (s *Set) Others(domain string) bool {
	domain = jid.ASCIIDomain(domain)
	return slices.ContainsFunc(*s.others.Load(), func(one *Source) bool { return canServe(one.Certificate().Leaf, domain) })
}
