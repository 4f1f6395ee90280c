// Package diagnosis builds the support bundle: a ZIP archive of text files and profiles, with secrets redacted.
//
// Callers: cmd/internal/node adds the node's state, and cmd/muster adds information about the host. Invariant: all text
// loses the secrets that the caller lists and anything that looks like a secret.
package diagnosis

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"io"
	"regexp"
	"time"

	"muster/internal/fault"
)

// File is a diagnosis in the making.
type File struct {
	zip     *zip.Writer
	known   [][]byte
	started time.Time
	err     error
}

// New writes a diagnosis to w. secrets are what no text may hold.
func New(w io.Writer, secrets ...[]byte) *File {
	f := &File{zip: zip.NewWriter(w), started: time.Now()}
	for _, s := range secrets {
		if len(s) < minSecret {
			continue
		}
		f.known = append(f.known, s, []byte(hex.EncodeToString(s)), []byte(base64.StdEncoding.EncodeToString(s)), []byte(base64.RawURLEncoding.EncodeToString(s)))
		if quoted, err := json.Marshal(string(s)); err == nil {
			f.known = append(f.known, quoted[1:len(quoted)-1])
		}
	}
	return f
}

// minSecret is the length below which a secret would be found in any text.
const minSecret = 4

// gone stands where a secret was.
var gone = []byte("[removed]")

// What looks like a secret, and what is kept of it: KEY=value, "key": "value", names and passwords in URLs, keys in PEM.
var suspicious = []struct {
	what *regexp.Regexp
	kept string
}{
	{regexp.MustCompile(`(?i)((?:pass(?:word|wd|phrase)?|secret|token|api[_-]?key|authorization|cookie|community)\\*["']?\s*[=:]\s*)(?:\\+"[^"]*"|"(?:[^"\\]|\\.)*"|'[^']*'|(?:Bearer |Basic )?[^\s,;"'}]+)`), "${1}[removed]"},
	{regexp.MustCompile(`(?i)\b(Bearer|Basic) [A-Za-z0-9._~+/=-]{8,}`), "${1} [removed]"},
	{regexp.MustCompile(`(?i)([a-z][a-z0-9+.-]*://)[^/@\s"]+@`), "${1}[removed]@"},
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)`), "[removed]"},
}

// urlPath matches an HTTP URL with a path or a query. Either can be a token, as in the URL of a webhook.
var urlPath = regexp.MustCompile(`(?i)(https?://[^/?\s"]+)[/?][^\s"]+`)

// Clean returns a text without secrets, and with only the server of each URL.
func (f *File) Clean(text []byte) []byte {
	return urlPath.ReplaceAll(f.withoutSecrets(text), []byte("${1}/[removed]"))
}

func (f *File) withoutSecrets(text []byte) []byte {
	for _, s := range f.known {
		text = bytes.ReplaceAll(text, s, gone)
	}
	for _, s := range suspicious {
		text = s.what.ReplaceAll(text, []byte(s.kept))
	}
	return text
}

// Text adds a text.
func (f *File) Text(name string, text []byte) { f.Raw(name, f.Clean(text)) }

// JSON adds a value; an error stands there instead of it.
func (f *File) JSON(name string, v any, err error) {
	if err != nil {
		f.Text(name+".error.txt", []byte(err.Error()+"\n"))
		return
	}
	f.Text(name+".json", f.encode(v))
}

// Namespaces adds a value whose URLs are XML namespaces, and so stay whole.
func (f *File) Namespaces(name string, v any) { f.Raw(name+".json", f.withoutSecrets(f.encode(v))) }

func (f *File) encode(v any) []byte {
	text, err := json.MarshalIndent(v, "", "  ")
	f.err = cmp.Or(f.err, err)
	return append(text, '\n')
}

// Raw adds bytes as they are: profiles.
func (f *File) Raw(name string, b []byte) {
	if f.err != nil {
		return
	}
	w, err := f.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: f.started})
	if err == nil {
		_, err = w.Write(b)
	}
	f.err = err
}

// Include adds all of another diagnosis in a folder.
func (f *File) Include(folder string, archive []byte) {
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		f.err = err
		return
	}
	for _, one := range r.File {
		in, err := one.OpenRaw()
		if err != nil {
			f.err = err
			return
		}
		head := one.FileHeader
		head.Name = folder + one.Name
		w, err := f.zip.CreateRaw(&head)
		if err == nil {
			_, err = io.Copy(w, in)
		}
		if err != nil {
			f.err = err
			return
		}
	}
}

// Close ends the file.
func (f *File) Close() error {
	if f.err == nil {
		f.err = f.zip.Close()
	}
	return fault.Wrap(f.err, fault.Internal, "diagnosis", "")
}
