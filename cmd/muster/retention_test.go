package main

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/edges/http/adminapi"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
)

// TestFailedPreviewStillAsks: only an empty preview, or a node without the operation, skips the confirmation.
func TestFailedPreviewStillAsks(t *testing.T) {
	refusal := func(code fault.Code) any { return adminapi.Error{Code: code.String(), Text: "the cause"} }
	none := complianceapi.Deletions{}
	for name, tt := range map[string]struct {
		answer, others any // to the preview of the change, and to any other
		question       string
		fails          bool
	}{
		"deletes nothing": {answer: none},
		"deletes":         {answer: complianceapi.Deletions{Deletions: []complianceapi.Deletion{{Count: 1}}}, question: "Change group:Traders?"},
		"older node":      {answer: refusal(fault.NotFound), others: refusal(fault.NotFound)},
		"unknown group":   {answer: refusal(fault.NotFound), others: none, fails: true},
		"invalid period":  {answer: refusal(fault.BadRequest), fails: true},
		"timeout":         {answer: refusal(fault.Timeout), question: "the cause\nChange group:Traders anyway?"},
		"unavailable":     {answer: refusal(fault.Unavailable), question: "anyway?"},
		"garbled answer":  {answer: "text", question: "anyway?"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "preview") // short enough for a socket
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			ln, err := net.Listen("unix", filepath.Join(dir, adminapi.SocketName))
			if err != nil {
				t.Fatal(err)
			}
			change := complianceapi.Proposal{Name: "group:Traders", Value: "1d"}
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var in complianceapi.Proposal
				answer := tt.answer
				if json.NewDecoder(r.Body).Decode(&in) != nil || in != change {
					answer = tt.others
				}
				if _, refused := answer.(adminapi.Error); refused {
					w.WriteHeader(http.StatusBadRequest)
				}
				_ = json.NewEncoder(w).Encode(answer)
			})}
			go func() { _ = server.Serve(ln) }()
			defer server.Close()

			a := &app{ctx: t.Context(), errs: io.Discard, node: adminapi.NewClient(dir)}
			if got, err := a.retentionQuestion(change); (err != nil) != tt.fails || (got == "") != (tt.question == "") || !strings.HasSuffix(got, tt.question) {
				t.Errorf("asks %q, %v", got, err)
			}
			if err := a.confirmRetention(change, false); (err != nil) != tt.fails {
				t.Errorf("without a terminal: %v", err)
			}
		})
	}
}
