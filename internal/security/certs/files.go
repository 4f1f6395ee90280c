package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/security/fips"
)

// Files name the files of a server's certificate.
type Files struct {
	Cert       string // certificate with its chain: PEM, DER, PKCS#7 or PKCS#12
	Key        string // private key; "" if Cert holds it too
	Passphrase string // file whose first line opens the key; "" for none
}

// Limits of what is read.
const (
	maxFile  = 1 << 20 // bytes: a chain of a dozen certificates has 30 KiB
	maxCerts = 100     // in a file
)

// contents are what a file holds.
type contents struct {
	file  string
	certs []*x509.Certificate
	keys  []crypto.Signer
	store bool     // it is PKCS#12
	other string   // something else that it holds: "a certificate request"
	notes []string // in what way it is unusual
}

// read reads the files and puts together what servers show. notes say what was unusual and is right now.
func (f Files) read() (pair tls.Certificate, notes []string, err error) {
	cert, err := f.open(f.Cert)
	if err != nil {
		return pair, nil, err
	}
	key := cert
	if f.Key != "" && f.Key != f.Cert {
		if key, err = f.open(f.Key); err != nil {
			return pair, nil, err
		}
	}
	return join(cert, key)
}

// open reads one file in any of the forms in which authorities and programs write certificates and keys.
func (f Files) open(name string) (*contents, error) {
	raw, err := readFile(name)
	if err != nil {
		return nil, err
	}
	return parse(name, raw, f.passphrase)
}

// parse takes a file's bytes apart.
func parse(name string, raw []byte, secret opener) (*contents, error) {
	c := &contents{file: name}
	if err := c.parse(raw, secret); err != nil {
		return nil, unusable(name, err.Error(), errors.Unwrap(err))
	}
	if len(c.certs) > maxCerts {
		return nil, unusable(name, fmt.Sprintf("contains %d certificates: include only the server certificate and its chain", len(c.certs)), nil)
	}
	return c, nil
}

func readFile(name string) ([]byte, error) {
	in, err := os.Open(name)
	if err != nil {
		return nil, unusable(name, "cannot be read: check that it exists and that the server's user may read it", err)
	}
	defer in.Close()
	raw, err := io.ReadAll(io.LimitReader(in, maxFile+1))
	if err != nil {
		return nil, unusable(name, "cannot be read: is it a file?", err)
	}
	if len(raw) > maxFile {
		return nil, unusable(name, afterName(textCertificateTooLarge), nil)
	}
	return raw, nil
}

// passphrase returns what opens an encrypted key.
func (f Files) passphrase() (string, error) {
	if f.Passphrase == "" {
		return "", errNoPassphrase
	}
	raw, err := readFile(f.Passphrase)
	if err != nil {
		return "", errors.New("is encrypted, and the passphrase file " + fault.Public(err))
	}
	line, err := text.FirstLine(raw)
	if err != nil {
		return "", fmt.Errorf("is encrypted, and the passphrase file %s cannot be used: %w", f.Passphrase, err)
	}
	return line, nil
}

var errUnknownFormat = errors.New(afterName(textCertificateUnknownFormat))

var errNoPassphrase = errors.New("is encrypted with a passphrase: store it in a file that only the server's user can read, and specify that file as certificates.passphrase_file in musterd.yaml, or as --passphrase-file for muster certs")

// opener gives the passphrase of a file; it is asked only if one is needed.
type opener func() (string, error)

func (c *contents) parse(raw []byte, secret opener) error {
	if len(bytes.TrimSpace(raw)) == 0 {
		return errors.New(afterName(textCertificateEmpty))
	}
	if raw[0] == 0x30 { // an ASN.1 sequence; no text begins with the digit 0
		if known, err := c.parseDER(raw, secret); known || err != nil {
			if !isPKCS12(raw) { // which is never text
				c.notes = append(c.notes, textCertificateDer.Text(c.file))
			}
			return err
		}
	}
	s, err := text.Decode(raw, "windows-1252") // comments beside the blocks may be in any encoding
	if err != nil {
		return errUnknownFormat
	}
	if !strings.Contains(s, "-----BEGIN ") {
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(s), ""))
		if err == nil {
			if known, err := c.parseDER(der, secret); known {
				c.notes = append(c.notes, textCertificateBare.Text(c.file))
				return err
			}
		}
		return errUnknownFormat
	}
	return c.parsePEM(s, secret)
}

// parsePEM reads the blocks of a PEM file (RFC 7468), also where files were joined without a line end between them.
func (c *contents) parsePEM(s string, secret opener) error {
	lines := strings.Split(strings.ReplaceAll(s, "-----BEGIN ", "\n-----BEGIN "), "\n")
	for i, l := range lines {
		lines[i] = strings.TrimSpace(l)
	}
	if strings.Contains(s, "----------BEGIN ") {
		c.notes = append(c.notes, textCertificateJoined.Text(c.file))
	}
	rest := []byte(strings.Join(lines, "\n"))
	begins := bytes.Count(rest, []byte("-----BEGIN "))
	for n := 1; ; n++ {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			if n <= begins {
				return errors.New(afterName(textCertificateTruncated, begins, n-1))
			}
			return nil
		}
		if err := c.add(block, secret); err != nil {
			return err
		}
	}
}

// add takes in one PEM block.
func (c *contents) add(b *pem.Block, secret opener) error {
	switch {
	case b.Headers["DEK-Info"] != "":
		der, err := fips.Call(fips.KeyFiles, func() ([]byte, error) { return openOldPEM(b, secret) })
		if err != nil {
			return err
		}
		return c.addKey(der)
	case b.Type == "TRUSTED CERTIFICATE":
		return c.addTrusted(b.Bytes)
	case strings.HasSuffix(b.Type, "CERTIFICATE"): // also X509
		if chain, ok := chainOf(b.Bytes); ok { // Active Directory Certificate Services labels its .p7b files this way
			return c.addCertificates(chain)
		}
		return c.addCertificates(b.Bytes)
	case b.Type == "PKCS7" || b.Type == "CMS":
		return c.addChain(b.Bytes)
	case b.Type == "ENCRYPTED PRIVATE KEY":
		der, err := fips.Call(fips.KeyFiles, func() ([]byte, error) { return openPKCS8(b.Bytes, secret) })
		if err != nil {
			return err
		}
		return c.addKey(der)
	case strings.HasSuffix(b.Type, "PRIVATE KEY"):
		return c.addKey(b.Bytes)
	case strings.HasSuffix(b.Type, "CERTIFICATE REQUEST"):
		c.other = textCertificateRequest.Text()
	case b.Type == "X509 CRL":
		c.other = textCertificateCRL.Text()
	case strings.HasSuffix(b.Type, "PUBLIC KEY"):
		c.other = textCertificatePublicKey.Text()
	}
	return nil // parameters, comments
}

// parseDER reads a binary file; known is false if it is none that we know.
func (c *contents) parseDER(der []byte, secret opener) (known bool, err error) {
	if _, err := x509.ParseCertificates(der); err == nil {
		return true, c.addCertificates(der)
	}
	if _, err := parseKey(der); err == nil {
		return true, c.addKey(der)
	}
	if certs, ok := chainOf(der); ok {
		return true, c.addCertificates(certs)
	}
	if isPKCS12(der) {
		c.store = true
		fips.KeyFiles.Do(func() { err = c.addStore(der, secret) })
		return true, err
	}
	if isPKCS8(der) {
		plain, err := fips.Call(fips.KeyFiles, func() ([]byte, error) { return openPKCS8(der, secret) })
		if err != nil {
			return true, err
		}
		return true, c.addKey(plain)
	}
	if _, err := x509.ParseCertificateRequest(der); err == nil {
		c.other = textCertificateRequest.Text()
		return true, nil
	}
	if _, err := x509.ParseRevocationList(der); err == nil {
		c.other = textCertificateCRL.Text()
		return true, nil
	}
	if _, err := x509.ParsePKIXPublicKey(der); err == nil {
		c.other = textCertificatePublicKey.Text()
		return true, nil
	}
	return false, nil
}

func (c *contents) addCertificates(der []byte) error {
	list, err := x509.ParseCertificates(der)
	if err != nil {
		return fmt.Errorf("holds a certificate that cannot be read (number %d in it): %w", len(c.certs)+1, err)
	}
	c.certs = append(c.certs, list...)
	return nil
}

func (c *contents) addKey(der []byte) error {
	key, err := parseKey(der)
	if err != nil {
		return fmt.Errorf("holds a private key that cannot be read: %w", err)
	}
	c.keys = append(c.keys, key)
	return nil
}

// parseKey reads a private key in PKCS#8, PKCS#1 or SEC 1.
func parseKey(der []byte) (crypto.Signer, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		if rsa, err := x509.ParsePKCS1PrivateKey(der); err == nil {
			return rsa, nil
		}
		if ec, err := x509.ParseECPrivateKey(der); err == nil {
			return ec, nil
		}
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("a key of this kind cannot sign")
	}
	return signer, nil
}
