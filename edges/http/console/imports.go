package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	nethttp "net/http"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"time"

	"muster/auth"
	"muster/edges/http/bulkimport"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/process/panics"
	"muster/internal/security/scram"
)

const (
	checkWait     = 10 * time.Second // for which an upload waits for its preview before it shows the progress
	maxImportBody = 1 << 30          // bytes that are read of an upload; a browser shows no answer before it has sent all
	maxFormField  = 1024             // bytes
)

// encodings are offered for CSV files that are not in Unicode.
var encodings = []string{"windows-1252", "windows-1250", "windows-1251", "windows-1253", "windows-1254", "macintosh", "gb18030", "big5", "shift_jis", "euc-kr"}

func (k *importKind) form(q *request) error {
	return q.page("import", map[string]any{"Kind": k, "Domain": q.domain(), "Domains": config.Domains(q.c.o.State),
		"Example": strings.ReplaceAll(k.Example, "DOMAIN", q.domain()), "Encodings": encodings, "Limit": sheet.MaxBytes >> 20})
}

// upload receives a file and checks every row in the background. Nothing is written.
func (k *importKind) upload(q *request) error {
	name, content, err := q.receiveImport()
	if err != nil {
		return q.again(k.form, err)
	}
	j, kind := &job{Kind: k, Texts: k.Texts, ID: rand.Text(), File: name, size: len(content)}, k.file
	if mode := q.PostForm.Get("mode"); slices.Contains(k.Modes, mode) {
		if kind = userModes[mode]; kind == bulkimport.Names {
			j.Texts = "importnames"
		}
	}
	o := bulkimport.Options{Target: bulkimport.Target{Runner: q.c.o.Executor}, Domain: cmp.Or(q.PostForm.Get("domain"), q.domain()),
		Encoding: q.PostForm.Get("encoding"), NoHeading: q.PostForm.Get("noheading") != "", Form: true,
		Policy: auth.PolicyOf(q.c.o.State), Iterations: scram.DefaultIterations, Workers: min(max(runtime.GOMAXPROCS(0)/2, 1), 4)} // the node also serves users
	checked := make(chan struct{})
	if !q.c.imports.add(j) || !q.c.tasks.start(q.Context(), func(ctx context.Context) {
		defer close(checked)
		q.c.checkImport(ctx, j, kind, content, o)
	}) {
		return q.again(k.form, fault.New(fault.Overloaded, k.audit, name, q.texts.say("migration.busy")))
	}
	select {
	case <-checked:
	case <-time.After(checkWait):
	}
	if err := j.Progress().Err; err != nil {
		return q.again(k.form, err)
	}
	return q.leave(Root + k.jobs + j.ID)
}

// receiveImport reads the upload form into memory, so that no passwords reach a temporary file.
func (q *request) receiveImport() (name string, content []byte, err error) {
	q.Body = io.NopCloser(io.LimitReader(&arriving{Reader: q.Body, rc: nethttp.NewResponseController(q.w)}, maxImportBody))
	parts, err := q.MultipartReader()
	q.PostForm = url.Values{}
	for err == nil {
		part, end := parts.NextPart()
		switch err = end; {
		case err != nil:
		case part.FormName() == "file":
			name = part.FileName()
			content, err = io.ReadAll(io.LimitReader(part, sheet.MaxBytes+1))
		case slices.Contains([]string{"mode", "domain", "encoding", "noheading"}, part.FormName()):
			var value []byte
			value, err = io.ReadAll(io.LimitReader(part, maxFormField))
			q.PostForm.Set(part.FormName(), string(value))
		}
	}
	switch {
	case name == "":
		return "", nil, fault.New(fault.BadRequest, "import", "", q.texts.say("import.nofile"))
	case len(content) > sheet.MaxBytes:
		return "", nil, sheet.ErrTooLarge(name)
	case err != io.EOF: // a wrapped io.EOF means that the form was cut off
		return "", nil, fault.New(fault.BadRequest, "import", name, q.texts.say("import.interrupted"))
	}
	return name, content, nil
}

func (c *Console) checkImport(ctx context.Context, j *job, kind *bulkimport.Kind, content []byte, o bulkimport.Options) {
	fail := func(err error) { j.advance(importChecking, importEnded, err) }
	defer panics.Recover(c.o.Logger, "console_import_panicked", fail)
	file, err := kind.Read(bytes.NewReader(content), j.File, o)
	if err == nil {
		j.mu.Lock()
		j.file = file
		j.mu.Unlock()
		err = file.Check(ctx)
	}
	if err != nil {
		fail(err)
		return
	}
	j.advance(importChecking, importReady, nil)
	time.AfterFunc(importKeep, j.expire)
}

// Broken returns why the job stopped, or "".
func (p progress) Broken() string {
	if p.Err == nil {
		return ""
	}
	return fault.Public(p.Err)
}

func showImport(q *request) error {
	j := q.c.imports.get(q.PathValue("id"))
	if j == nil {
		return fault.New(fault.NotFound, "user.import", q.PathValue("id"), q.texts.say("import.gone"))
	}
	return q.page("importing", j.Progress())
}

// startImport imports a checked file in the background.
func startImport(q *request) error {
	j := q.c.imports.get(q.PathValue("id"))
	if j == nil {
		return showImport(q)
	}
	if j.advance(importReady, importRunning, nil) {
		q.c.tasks.start(q.Context(), func(ctx context.Context) { // not while the node stops
			ctx, end := q.c.o.Executor.Start(ctx, j.Kind.audit, j.File)
			err := j.file.Run(ctx)
			j.advance(importRunning, importEnded, err)
			s := j.file.Status()
			end(fmt.Sprintf("%s: %d created, %d existed, %d refused", j.File, s.Accepted, s.Existed, s.Rejected), err)
		})
	}
	return q.leave(Root + j.Kind.jobs + j.ID)
}
