package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

func TestExportWarns(t *testing.T) {
	for stale, want := range map[bool]int{false: 0, true: partStatus} {
		s := &shell{t: t, data: t.TempDir()}
		l, err := net.Listen("unix", filepath.Join(s.data, adminapi.SocketName))
		if err != nil {
			t.Fatal(err)
		}
		node := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"stale":%t}`, stale) })}
		go node.Serve(l)
		t.Cleanup(func() { node.Close() })
		out, errs, status := s.run("user", "export", "--prefix", "nobody", "-")
		if status != want {
			t.Errorf("stale %t: status %d: %s", stale, status, errs)
		}
		contains(t, out, "</server-data>")
		contains(t, errs, "the export is empty")
		contains(t, errs, "accounts exported: 0")
		s.fails(fault.BadRequest, "--access requires", "user", "export", "--access", "", "-")
	}
}

func TestImportRefusesEmptyXML(t *testing.T) { nodetest.Run(t, testImportRefusesEmptyXML) }

func testImportRefusesEmptyXML(t *testing.T) {
	file := filepath.Join(t.TempDir(), "empty.xml")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	newShell(t).fails(fault.BadRequest, "is not an XEP-0227 export", "user", "import", file)
}
