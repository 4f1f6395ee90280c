package journal

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"html"
	"io"
	"log/slog"
	"mime"
	"mime/multipart"
	"net/mail"
	"testing"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/log"
)

const (
	alice = "alice@example.com"
	bob   = "bob@example.com"
	carol = "carol@example.com"
	lobby = "lobby@conference.example.com"
)

var monday = time.Date(2020, 3, 2, 9, 0, 0, 0, time.UTC)

// rig is the feature on both state machines, without a router.
type rig struct {
	*Feature
	t                 testing.TB
	controls, records *fsmtest.Rig
	now               time.Time // of the next entry
	stored            fileStore
	loseProposals     bool
	clock             time.Time // of the failure policy
}

type fixedVault string

func (fixedVault) Seal(string, string) ([]byte, error) { return nil, nil }
func (v fixedVault) Open(string) (string, error)       { return string(v), nil }

// fileStore has nil for a damaged file.
type fileStore map[string][]byte

func (s fileStore) Evidence(_ context.Context, id string) (string, io.ReadCloser, error) {
	switch content, ok := s[id]; {
	case !ok:
		return "", nil, fault.New(fault.NotFound, "file.get", id, "no such file")
	case content == nil:
		return "", nil, fault.New(fault.Unavailable, "file.get", id, "no intact copy")
	default:
		return "报告 " + id + "\r\n.pdf", io.NopCloser(bytes.NewReader(content)), nil
	}
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, now: monday, clock: monday, stored: fileStore{}}
	r.controls = fsmtest.New(t, cluster.Module(), config.Module(), restore.Module(), compliance.Module())
	r.controls.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Name: "acme", Version: log.NewestVersion,
		Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}))
	r.records = fsmtest.NewMessage(t, cluster.MessageModule(), compliance.MessageModule())
	r.Feature = New(func(_ fsm.Reader, rec *compliance.Record) any { return map[string]string{"stanza": string(rec.XML)} }, r.stored)
	r.control, r.messages, r.log, r.vault = r.controls.M, r.records.M, r, fixedVault("muster")
	r.live, r.logger = config.NewLive(r.control, 1), slog.New(slog.DiscardHandler)
	r.hub = outside.NewHub(outside.Options{Now: func() time.Time { return r.clock }})
	r.register()
	r.apply(cluster.MessageVersionEntry(log.NewestVersion))
	return r
}

// Propose implements router.Proposer.
func (r *rig) Propose(_ context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if r.loseProposals {
		return nil, fault.New(fault.Unavailable, "log.propose", "", "no quorum")
	}
	r.now = r.now.Add(time.Second)
	for _, e := range entries {
		e.Time = r.now
	}
	return r.records.Apply(entries...), nil
}

func (r *rig) apply(e *log.Entry) {
	r.t.Helper()
	if err := r.propose(r.t.Context(), e); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) record(rec compliance.Record, text string) {
	r.t.Helper()
	rec.XML = []byte("<message><body>" + html.EscapeString(text) + "</body></message>")
	r.apply(compliance.RecordEntry(rec, fmt.Append(nil, r.now)))
}

func (r *rig) chat(from, to, text string, files ...string) {
	r.t.Helper()
	r.record(compliance.Record{Type: compliance.Chat, From: from + "/desk", To: to, Files: files}, text)
}

// parsed is an email as a mail client reads it.
type parsed struct {
	mail.Header
	subject, text string
	files         map[string]string // by name
}

func parse(t testing.TB, content []byte) parsed {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v in\n%.2000s", err, content)
		}
	}
	m, err := mail.ReadMessage(bytes.NewReader(content))
	check(err)
	p := parsed{Header: m.Header, files: map[string]string{}}
	p.subject, err = new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	check(err)
	_, params, err := mime.ParseMediaType(m.Header.Get("Content-Type"))
	check(err)
	for parts := multipart.NewReader(m.Body, params["boundary"]); ; {
		part, err := parts.NextPart()
		if err == io.EOF {
			return p
		}
		check(err)
		body, err := io.ReadAll(base64.NewDecoder(base64.StdEncoding, part))
		check(err)
		if part.FileName() == "" {
			p.text = string(body)
		} else {
			p.files[part.FileName()] = string(body)
		}
	}
}
