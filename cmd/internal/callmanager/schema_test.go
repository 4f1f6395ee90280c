package callmanager_test

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"muster/cmd/internal/callmanager"
	"muster/internal/model/cucm"
)

// TestRequestsFitTheVendorsSchema checks what the product's client sends, and what the call manager that is played answers,
// against the schema that call managers offer for download (version 14.0). It is no part of the product: CALLMANAGER_SCHEMA names the folder that it was unpacked to.
func TestRequestsFitTheVendorsSchema(t *testing.T) {
	folder := os.Getenv("CALLMANAGER_SCHEMA")
	if folder == "" {
		t.Skip("CALLMANAGER_SCHEMA does not name the folder of the vendor's schema")
	}
	var (
		mu      sync.Mutex
		files   []string
		answers int
		dir     = t.TempDir()
	)
	note := func(envelope []byte) {
		_, op, _ := bytes.Cut(envelope, []byte("Body>"))
		op = op[:max(0, bytes.LastIndex(op, []byte("</")))] // of the envelope
		op = op[:max(0, bytes.LastIndex(op, []byte("</")))] // of the body
		mu.Lock()
		defer mu.Unlock()
		if !bytes.Contains(op, []byte("/14.0")) {
			return // a fault, or the question for the version
		}
		if bytes.Contains(op, []byte("Response")) {
			answers++
		}
		files = append(files, filepath.Join(dir, fmt.Sprint(len(files), ".xml")))
		if err := os.WriteFile(files[len(files)-1], op, 0o600); err != nil {
			t.Error(err)
		}
	}
	sim := callmanager.New(callmanager.Options{People: 3, Password: "secret", Versions: []string{"14.0"}, Servers: []string{"imp1"}})
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a broken one is refused
		note(body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		answer := httptest.NewRecorder()
		sim.ServeHTTP(answer, r)
		note(answer.Body.Bytes())
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Bytes())
	}))
	defer srv.Close()
	w := newWorld(t, nil, "secret")
	w.set("cucm.certificate", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})))
	w.set("cucm.servers", srv.Listener.Addr().String())
	c := w.connect(nil)
	at, err := c.Position(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Changes(t.Context(), at); err != nil {
		t.Error(err)
	}
	for _, p := range everybody(t, c) {
		if _, ok, err := c.Person(t.Context(), p.UUID); !ok || err != nil {
			t.Error(ok, err)
		}
		if lines, err := c.LinesOf(t.Context(), p.UUID); len(lines) == 0 || err != nil {
			t.Error(lines, err)
		}
	}
	if err := c.Lines(t.Context(), "", nil, func([]cucm.Line) error { return nil }); err != nil {
		t.Error(err)
	}
	c.Count(t.Context())
	if servers, err := c.Servers(t.Context()); len(servers) != 1 || err != nil {
		t.Error(servers, err)
	}
	if err := c.Assign(t.Context(), "user00001", "imp1"); err != nil {
		t.Error(err)
	}
	if err := c.Assigned(t.Context(), "", func(userid, server string) {
		if userid != "user00001" || server != "imp1" {
			t.Error(userid, server)
		}
	}); err != nil {
		t.Error(err)
	}
	out, err := exec.Command("xmllint", append([]string{"--noout", "--schema", filepath.Join(folder, "AXLSoap.xsd")}, files...)...).CombinedOutput()
	if err != nil || answers < 6 || len(files) != 2*answers {
		t.Errorf("%d files, %d of them answers: %v\n%s", len(files), answers, err, out)
	}
}
