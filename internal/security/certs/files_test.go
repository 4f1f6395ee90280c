package certs

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

func must[T any](t testing.TB) func(v T, err error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// der returns the content of a file's first PEM block.
func der(raw []byte) []byte {
	b, _ := pem.Decode(raw)
	return b.Bytes
}

// wide writes ASCII in UTF-16, as Windows' editor does.
func wide(s []byte) []byte {
	out := []byte{0xff, 0xfe}
	for _, b := range s {
		out = append(out, b, 0)
	}
	return out
}

// TestForms: the same certificate in all the forms in which people bring it. A note says what was unusual.
func TestForms(t *testing.T) {
	ca := testCA(t)
	cert, key, err := ca.Issue(time.Now(), "chat.example")
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := testCA(t).Issue(time.Now(), "other.example")
	if err != nil {
		t.Fatal(err)
	}
	parsed := must[any](t)(x509.ParsePKCS8PrivateKey(der(key)))
	store := must[[]byte](t)(fips.Call(fips.KeyFiles, func() ([]byte, error) {
		return pkcs12.Modern.Encode(parsed, must[*x509.Certificate](t)(x509.ParseCertificate(der(cert))), []*x509.Certificate{ca.cert}, "pass wörd")
	}))
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	bare := []byte(base64.StdEncoding.EncodeToString(der(cert)))
	for _, tc := range []struct {
		name      string
		cert, key []byte // key nil: there is no file of its own
		chain     int
		note      string
	}{
		{"as it should be", join(cert, ca.PEM()), key, 2, ""},
		{"byte-order marks", join([]byte("\ufeff"), cert), join([]byte("\ufeff"), key), 1, ""},
		{"UTF-16", wide(cert), wide(key), 1, ""},
		{"Windows' line ends and spaces", bytes.ReplaceAll(cert, []byte("\n"), []byte(" \r\n  ")), key, 1, ""},
		{"comments in a code page", join([]byte("J\xf6rg\n"), cert), key, 1, ""},
		{"DER", der(cert), der(key), 1, "DER format"},
		{"without BEGIN and END", bare, key, 1, "no BEGIN and END lines"},
		{"exchanged", key, cert, 1, "are swapped"},
		{"issuer first", join(ca.PEM(), cert), key, 2, "is not first"},
		{"a stranger's beside it", join(cert, other), key, 1, "are not part of"},
		{"without a line break", join(bytes.TrimSpace(cert), ca.PEM()), key, 2, "without a line break"},
		{"all in one file", join(key, cert, ca.PEM()), nil, 2, ""},
		{"PKCS#12", store, nil, 2, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := Files{Cert: write(t, tc.cert), Passphrase: write(t, wide([]byte("pass w\xf6rd\r\n")))}
			if tc.key != nil {
				f.Key = write(t, tc.key)
			}
			s, err := Open(f, nil)
			if err != nil {
				t.Fatal(err)
			}
			c := s.Certificate()
			if c.Leaf.DNSNames[0] != "chat.example" || !bytes.Equal(c.Certificate[0], der(cert)) || len(c.Certificate) != tc.chain {
				t.Errorf("serves %v with %d certificates", c.Leaf.DNSNames, len(c.Certificate))
			}
			if notes := strings.Join(s.Status(time.Now()).Notes, "\n"); tc.note == "" && notes != "" || !strings.Contains(notes, tc.note) {
				t.Errorf("notes %q, want %q", notes, tc.note)
			}
		})
	}
}

func write(t testing.TB, content []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestSealedKeys: keys that OpenSSL encrypted in its several ways, all with "pass wörd".
func TestSealedKeys(t *testing.T) {
	right, wrong := write(t, []byte("\ufeffpass wörd\n")), write(t, []byte("password"))
	for _, name := range []string{"sealed-aes256.pem", "sealed-des3.pem", "sealed-scrypt.pem", "sealed-old.pem", "sealed.pfx"} {
		t.Run(name, func(t *testing.T) {
			f := Files{Cert: "testdata/sealed-cert.pem", Key: "testdata/" + name, Passphrase: right}
			s, err := Open(f, nil)
			if err != nil || s.Certificate().Leaf.DNSNames[0] != "sealed.example" {
				t.Fatalf("got %v", err)
			}
			f.Passphrase = wrong
			if _, err = Open(f, nil); !strings.Contains(fault.Public(err), "does not open it") {
				t.Errorf("with a wrong passphrase: %v", err)
			}
			f.Passphrase = ""
			if _, err = Open(f, nil); !strings.Contains(fault.Public(err), "is encrypted with a passphrase") {
				t.Errorf("without a passphrase: %v", err)
			}
		})
	}
	if _, err := Open(Files{Cert: "testdata/sealed.p7b", Key: "testdata/sealed-aes256.pem", Passphrase: right}, nil); err != nil {
		t.Errorf("PKCS#7: %v", err)
	}
}

func TestRefusals(t *testing.T) {
	cert, key, err := testCA(t).Issue(time.Now(), "chat.example")
	if err != nil {
		t.Fatal(err)
	}
	request := must[[]byte](t)(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, must[any](t)(x509.ParsePKCS8PrivateKey(der(key)))))
	for _, tc := range []struct {
		name      string
		cert, key []byte
		want      string
	}{
		{"empty", nil, key, "is empty"},
		{"two keys", key, key, "holds no certificate, only a private key"},
		{"two certificates", cert, cert, "holds no private key, only a certificate"},
		{"a request", encode("CERTIFICATE REQUEST", request), key, "holds no certificate, but a certificate signing request"},
		{"a binary request", request, key, "holds no certificate, but a certificate signing request"},
		{"cut off", cert[:len(cert)-40], key, "it has 1 BEGIN lines but 0 complete blocks"},
		{"damaged", encode("CERTIFICATE", []byte("xyz")), key, "a certificate that cannot be read (number 1 in it)"},
		{"a picture", []byte("\x89PNG\r\n\x1a\n"), key, "is neither PEM nor DER"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, err := Open(Files{Cert: write(t, tc.cert), Key: write(t, tc.key)}, nil); !fault.Is(err, fault.BadRequest) || !strings.Contains(fault.Public(err), tc.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestReloadKeepsWhatIsValid: a certificate that is not valid now takes the place of none that is; one that becomes valid is taken then.
func TestReloadKeepsWhatIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, ca := t.TempDir(), testCA(t)
		certFile, keyFile := files(t, ca, dir, "one.example")
		s, err := Open(Files{Cert: certFile, Key: keyFile}, nil)
		if err != nil {
			t.Fatal(err)
		}
		put := func(at time.Time) {
			c, k, err := ca.Issue(at, "two.example.com")
			if err != nil {
				t.Fatal(err)
			}
			if err := WriteFiles(certFile, keyFile, c, k); err != nil {
				t.Fatal(err)
			}
		}
		for _, tc := range []struct {
			at   time.Time
			want string
		}{{time.Now().Add(-serverLife - time.Hour), "expired on"}, {time.Now().Add(clockSlack + 2*time.Second), "not valid until"}} {
			put(tc.at)
			if err := s.Reload(); !strings.Contains(fault.Public(err), tc.want) || s.Certificate().Leaf.DNSNames[0] != "one.example" {
				t.Errorf("serves %v after %v", s.Certificate().Leaf.DNSNames, err)
			}
		}
		for end := time.Now().Add(2 * time.Minute); s.Certificate().Leaf.DNSNames[0] != "two.example.com"; time.Sleep(10 * time.Millisecond) {
			if s.poll(); time.Now().After(end) {
				t.Fatal("the certificate was not taken when it became valid")
			}
		}
	})
}

func FuzzParse(f *testing.F) {
	for _, name := range []string{"sealed-cert.pem", "sealed-aes256.pem", "sealed-des3.pem", "sealed-scrypt.pem", "sealed-old.pem", "sealed.pfx", "sealed.p7b"} {
		raw, err := os.ReadFile("testdata/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		c := &contents{file: "x"}
		if err := c.parse(raw, func() (string, error) { return "pass wörd", nil }); err != nil {
			return
		}
		if pair, _, err := join(c, c); err == nil && pair.Leaf == nil {
			t.Error("a pair without a certificate")
		}
	})
}
