package certs

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
)

func fixture(t testing.TB, name string) string {
	raw, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestReadTrust(t *testing.T) {
	der := Trusted(fixture(t, "sealed-cert.pem"))[0].Raw
	cert, p7b := string(encode("CERTIFICATE", der)), fixture(t, "sealed.p7b")
	ca, err := NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	_, key, err := ca.Issue(time.Now(), "x.test")
	if err != nil {
		t.Fatal(err)
	}
	keyDER, _ := pem.Decode(key)
	for name, tt := range map[string]struct{ file, want, refusal string }{
		"PEM with comments":     {file: "subject=x\n" + cert + string(ca.PEM()), want: cert + string(ca.PEM())},
		"Notepad":               {file: "\ufeff" + strings.ReplaceAll(cert, "\n", "\r\n"), want: cert},
		"DER":                   {file: string(der), want: cert},
		"p7b":                   {file: p7b, want: cert},
		"p7b in base64":         {file: base64.StdEncoding.EncodeToString([]byte(p7b)), want: cert},
		"p7b in PEM":            {file: string(encode("PKCS7", []byte(p7b))), want: cert},
		"p7b of AD CS":          {file: string(encode("CERTIFICATE", []byte(p7b))), want: cert},
		"truncated":             {file: cert + cert[:200], refusal: "truncated"},
		"truncated p7b":         {file: p7b[:200], refusal: "neither PEM nor DER"},
		"no certificate":        {file: string(encode("X509 CRL", der)), refusal: "no certificate"},
		"key":                   {file: cert + string(key), refusal: "private key,"},
		"truncated key":         {file: cert + string(key[:100]), refusal: "private key,"},
		"key in DER":            {file: string(keyDER.Bytes), refusal: "private key,"},
		"encrypted key":         {file: cert + fixture(t, "sealed-aes256.pem"), refusal: "private key,"},
		"encrypted key PKCS#12": {file: fixture(t, "sealed.pfx"), refusal: "private key,"},
	} {
		got, err := ReadTrust("ca", []byte(tt.file))
		if got != tt.want || tt.refusal != "" && !strings.Contains(fault.Public(err), tt.refusal) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestStoredTexts(t *testing.T) {
	cert, key := fixture(t, "sealed-cert.pem"), fixture(t, "sealed-old.pem")
	for _, text := range []string{"\ufeff" + cert, cert + key, key + key + cert, key[:150] + cert, cert + key[:150], cert[:100] + cert} {
		shown := HideKeys(text)
		if strings.Contains(shown, key[110:140]) || len(Trusted(shown)) != 1 || !Pool(shown).Equal(Pool(cert)) {
			t.Errorf("%q is shown as %q", text, shown)
		}
	}
	if Pool(" \n") != nil || !Pool(cert[:100]).Equal(x509.NewCertPool()) {
		t.Error("only a blank text may mean the system trust store")
	}
}

func FuzzReadTrust(f *testing.F) {
	for _, name := range []string{"sealed-cert.pem", "sealed-old.pem", "sealed.p7b"} {
		f.Add([]byte(fixture(f, name)))
	}
	f.Add(encode("PKCS7", []byte(fixture(f, "sealed.p7b"))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if hidden := HideKeys(string(raw)); HideKeys(hidden) != hidden || strings.Contains(hidden, begin+"PRIVATE KEY") {
			t.Errorf("a key remains in %q", hidden)
		}
		Pool(string(raw))
		text, err := ReadTrust("ca", raw)
		if err != nil {
			return
		}
		if again, _ := ReadTrust("ca", []byte(text)); again != text || len(Trusted(text)) != strings.Count(text, begin) {
			t.Errorf("%q is not plain PEM", text)
		}
	})
}
