package diagnosis

import (
	"archive/zip"
	"bytes"
	"io"
	"io/fs"
	"testing"
)

// TestClean: what looks like a secret goes, what helps stays.
func TestClean(t *testing.T) {
	f := New(io.Discard, []byte("Kn0wn \"secret\""), []byte("abc"))
	for text, want := range map[string]string{
		`level=INFO msg=x password=hunter2 user=a`:                                   `level=INFO msg=x password=[removed] user=a`,
		`{"api_key": "a\"b", "name": "n"}`:                                           `{"api_key": [removed], "name": "n"}`,
		`json="{\"token\": \"abc def\"}" x=1`:                                        `json="{\"token\": [removed]}" x=1`,
		`Authorization: Bearer eyJhbGciOi.x.y`:                                       `Authorization: [removed]`,
		`ldap://cn=x:pw@dc1.example.com/ and a@b`:                                    `ldap://[removed]@dc1.example.com/ and a@b`,
		`https://hooks.example.com/hooks/T0/B1 failed`:                               `https://hooks.example.com/[removed] failed`,
		`https://node1:8443/health/ready`:                                            `https://node1:8443/[removed]`,
		`Get "https://a.test/busy/ann?auth=1": EOF`:                                  `Get "https://a.test/[removed]": EOF`,
		`HTTP://u:p@b.test:81?sig=2 (cluster)`:                                       `HTTP://[removed]@b.test:81/[removed] (cluster)`,
		`it said Kn0wn "secret".`:                                                    `it said [removed].`,
		`"said": "Kn0wn \"secret\""`:                                                 `"said": "[removed]"`,
		"-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----\nrest": "[removed]\nrest",
		`passwords are checked, tokens=5 abc`:                                        `passwords are checked, tokens=5 abc`,
	} {
		if got := string(f.Clean([]byte(text))); got != want {
			t.Errorf("%s\n got  %s\n want %s", text, got, want)
		}
	}
}

func TestNamespacesStayWhole(t *testing.T) {
	var archive bytes.Buffer
	f := New(&archive, []byte("Kn0wn"))
	f.Namespaces("requests", "http://jabber.org/protocol/muc Kn0wn")
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}

	files, err := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := fs.ReadFile(files, "requests.json"); string(text) != `"http://jabber.org/protocol/muc [removed]"`+"\n" {
		t.Errorf("got %s, %v", text, err)
	}
}

func FuzzClean(f *testing.F) {
	f.Add([]byte(`password="x`))
	file := New(io.Discard, []byte("secret"))
	f.Fuzz(func(t *testing.T, text []byte) { file.Clean(text) })
}
