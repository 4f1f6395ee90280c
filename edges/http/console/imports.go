package console

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/sheet"
)

// Limits of imports.
const (
	importBatch  = 50        // users that one step creates
	importsKept  = 8         // that this node remembers
	importKeep   = time.Hour // for which one that waits for its start keeps the passwords of its table
	previewRows  = 5
	problemsKept = 200
)

// job is an import, from the upload to its end. It lives on the node that took the file.
type job struct {
	ID, File, Format string
	By               string
	Columns          []sheet.Use
	Preview          []adminapi.NewUser
	Total            int // rows that can be tried

	mu       sync.Mutex
	users    []adminapi.NewUser // that are still to be created
	begun    time.Time
	ended    time.Time
	created  int
	existed  int
	problems []string
	more     int // problems that are not listed
	broken   string
}

// progress is a job at one moment.
type progress struct {
	*job
	Started, Ended                bool
	Created, Existed, Wrong, Done int
	Problems                      []string
	More                          int
	Left                          time.Duration
	Broken                        string
	New                           int // of a job that was not started: those that would be created
}

// Progress returns how far the job is.
func (j *job) Progress() progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	p := progress{job: j, Started: !j.begun.IsZero(), Ended: !j.ended.IsZero(), Created: j.created, Existed: j.existed, Wrong: len(j.problems) + j.more,
		Problems: append([]string(nil), j.problems...), More: j.more, Broken: j.broken, New: len(j.users)}
	p.Done = j.Total - len(j.users)
	if p.Started && !p.Ended && p.Done > 0 {
		p.Left = time.Since(j.begun) / time.Duration(p.Done) * time.Duration(len(j.users))
	}
	return p
}

func (j *job) problem(text string) {
	if len(j.problems) == problemsKept {
		j.more++
		return
	}
	j.problems = append(j.problems, text)
}

// imports are the jobs of this node, the latest last.
type imports struct {
	mu   sync.Mutex
	jobs []*job
}

func newImports() *imports { return &imports{} }

func (i *imports) add(j *job) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.jobs = append(i.jobs, j)
	if len(i.jobs) > importsKept {
		i.jobs = append([]*job(nil), i.jobs[1:]...)
	}
	time.AfterFunc(importKeep, func() { // nobody started it
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.begun.IsZero() {
			j.users, j.ended = nil, time.Now()
		}
	})
}

func (i *imports) get(id string) *job {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, j := range i.jobs {
		if j.ID == id {
			return j
		}
	}
	return nil
}

// latest returns the import that runs; nil if none does.
func (i *imports) latest() *job {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n := len(i.jobs) - 1; n >= 0; n-- {
		if p := i.jobs[n].Progress(); p.Started && !p.Ended {
			return i.jobs[n]
		}
	}
	return nil
}

func importForm(q *request) error { return q.page("import", map[string]any{"Domain": q.domain()}) }

// upload reads a table, checks every row as its import would, and shows the outcome. Nothing is written.
func upload(q *request) error {
	j, err := q.readTable()
	if err != nil {
		return q.again(importForm, err)
	}
	q.c.imports.add(j)
	return q.leave(Root + "import/" + j.ID)
}

func (q *request) readTable() (*job, error) {
	file, head, err := q.FormFile("file")
	if err != nil {
		if q.MultipartForm == nil && !strings.Contains(err.Error(), "no such file") {
			return nil, err
		}
		return nil, fault.New(fault.BadRequest, "user.import", "", q.texts.say("import.nofile"))
	}
	defer file.Close()
	t, err := sheet.Read(io.Reader(file), head.Filename, sheet.Options{Columns: []sheet.Column{sheet.User, sheet.Password, sheet.DisplayName, sheet.Email}})
	if err != nil {
		return nil, err
	}
	id := make([]byte, 8)
	_, _ = rand.Read(id) // never fails
	j := &job{ID: hex.EncodeToString(id), File: head.Filename, Format: t.Format, Columns: t.Uses, By: q.who.User}
	for _, p := range t.Problems {
		j.problem(q.texts.say("import.line", p.Line, p.Text))
	}
	users, lines := make([]adminapi.NewUser, 0, len(t.Rows)), make([]int, 0, len(t.Rows))
	for _, r := range t.Rows {
		u := adminapi.NewUser{JID: r.Values["user"], Password: r.Values["password"], DisplayName: r.Values["name"], Email: r.Values["e-mail"]}
		if !strings.Contains(u.JID, "@") {
			u.JID += "@" + q.domain()
		}
		users, lines = append(users, u), append(lines, r.Line)
	}
	for start := 0; start < len(users); start += adminapi.MaxBatch {
		part := users[start:min(start+adminapi.MaxBatch, len(users))]
		out, err := execute(q, http.UserCreateCheck, adminapi.Body[[]adminapi.NewUser]{Body: part})
		if err != nil {
			return nil, err
		}
		for i, o := range out {
			switch o.Code {
			case "":
				j.users = append(j.users, part[i])
			case fault.Conflict.String():
				j.existed++
			default:
				j.problem(q.texts.say("import.line", lines[start+i], o.Text))
			}
		}
	}
	j.Total = len(j.users)
	for _, u := range j.users[:min(previewRows, len(j.users))] {
		u.Password = ""
		j.Preview = append(j.Preview, u)
	}
	return j, nil
}

func showImport(q *request) error {
	j := q.c.imports.get(q.PathValue("id"))
	if j == nil {
		return fault.New(fault.NotFound, "user.import", q.PathValue("id"), q.texts.say("import.gone"))
	}
	return q.page("importing", j.Progress())
}

// startImport creates the users of a table in the background: the page shows how far it is.
func startImport(q *request) error {
	j := q.c.imports.get(q.PathValue("id"))
	if j == nil {
		return showImport(q)
	}
	j.mu.Lock()
	fresh := j.begun.IsZero() && j.ended.IsZero()
	if fresh {
		j.begun = time.Now()
	}
	j.mu.Unlock()
	if fresh {
		q.c.tasks.start(q.Context(), func(ctx context.Context) { q.c.create(ctx, j) }) // not while the node stops
	}
	return q.leave(Root + "import/" + j.ID)
}

// create brings a job's users into the cluster. What existed before or exists now is counted, so that it can be begun again.
func (c *Console) create(ctx context.Context, j *job) {
	err := c.createAll(ctx, j)
	j.mu.Lock()
	j.users, j.ended = nil, time.Now()
	if err != nil {
		j.broken = fault.Public(err)
	}
	subject := fmt.Sprintf("%s: %d created, %d existed, %d refused", j.File, j.created, j.existed, len(j.problems)+j.more)
	j.mu.Unlock()
	_ = c.o.Executor.Audit(ctx, "user.import", subject, err) // logged there
}

func (c *Console) createAll(ctx context.Context, j *job) (err error) {
	defer func() {
		if p := recover(); p != nil {
			c.o.Logger.Error("console_import_panicked", "panic", p)
			err = errors.New("panic")
		}
	}()
	for {
		j.mu.Lock()
		part := j.users[:min(importBatch, len(j.users))]
		j.mu.Unlock()
		if len(part) == 0 {
			return nil
		}
		step, cancel := context.WithTimeout(ctx, time.Minute)
		out, err := http.UserCreate.Do(step, c.o.Executor, adminapi.Body[[]adminapi.NewUser]{Body: part})
		cancel()
		if err != nil {
			return err
		}
		j.mu.Lock()
		for _, o := range out {
			switch o.Code {
			case "":
				j.created++
			case fault.Conflict.String():
				j.existed++
			default:
				j.problem(o.Subject + ": " + o.Text)
			}
		}
		j.users = j.users[len(part):]
		j.mu.Unlock()
	}
}
