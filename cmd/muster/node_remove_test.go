package main

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"muster/edges/http/adminapi"
	"muster/feature/filetransfer/files"
	"muster/internal/fault"
)

// fakeNode returns a client whose requests go to a handler.
func fakeNode(t *testing.T, h http.Handler) *adminapi.Client {
	dir, err := os.MkdirTemp("", "drain") // short enough for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	ln, err := net.Listen("unix", filepath.Join(dir, adminapi.SocketName))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	return adminapi.NewClient(dir)
}

// TestNodeRemoveFollowsTheDrain: the command shows the progress of a long drain and then repeats the removal.
func TestNodeRemoveFollowsTheDrain(t *testing.T) {
	var polls atomic.Int64
	mux := http.NewServeMux()
	mux.HandleFunc("POST /admin/operations/file.drains", func(w http.ResponseWriter, _ *http.Request) {
		done := int(polls.Add(1))
		_ = json.NewEncoder(w).Encode(files.DrainStatus{Drains: []files.DrainProgress{{Node: "n2", Running: done < 2, Files: 2, Done: done}}})
	})
	mux.HandleFunc("DELETE /admin/nodes/n2", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("accept_file_loss") != "true" {
			t.Errorf("the override is missing in %s", r.URL)
		}
		var answer any = adminapi.Done{Index: 7}
		if polls.Load() < 2 {
			w.WriteHeader(http.StatusTooManyRequests)
			answer = adminapi.Error{Code: fault.Overloaded.String(), Text: "draining"}
		}
		_ = json.NewEncoder(w).Encode(answer)
	})

	var out, progress strings.Builder
	cmd := nodeRemoveCmd{Node: "n2", AcceptFileLoss: true}
	if err := cmd.Run(&app{ctx: t.Context(), out: &out, errs: &progress, node: fakeNode(t, mux)}); err != nil {
		t.Fatal(err)
	}
	contains(t, progress.String(), "draining n2: 1 of 2 files", "draining n2: 2 of 2 files")
	contains(t, out.String(), "n2 was removed")
}
