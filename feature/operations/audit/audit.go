// Package audit provides the operation that lists the audit log (fsm/audit) for administrators, and the job that
// removes the personal values of erased accounts from it.
package audit

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/records/ownerless"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/timetext"
	"muster/internal/operation"
	"muster/router"
)

// Feature is the audit log's reader.
type Feature struct{ router *router.Router }

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.Schedule(ownerless.Job("audit-erasure", f.router, f, user.ErasedTable))
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("audit.list", operation.Auditor, "List audit log entries, newest first.", f.list),
	}
}

// Query says which notes are wanted.
type Query struct {
	Text  string `json:"text" label:"Search text" arg:"" optional:"" help:"Only entries containing this text, such as a user, setting, operation or actor."`
	Since string `json:"since" label:"Since" help:"Only entries newer than a duration (12h) or a date (2026-01-31)."`
	Limit int    `json:"limit" label:"Maximum number of results" help:"Maximum number of entries (default: 50)."`
}

// List is a part of the record.
type List struct {
	Notes []Note `json:"notes"`
	operation.Overflow
}

// Note is one note as shown.
type Note struct {
	Time      time.Time `json:"time"`
	Who       string    `json:"who"`
	Through   string    `json:"through"`
	Node      string    `json:"node"`
	Operation string    `json:"operation"`
	Subject   string    `json:"subject"`
	Outcome   string    `json:"outcome"`
	From      string    `json:"from,omitempty"` // client IP address
}

const (
	defaultLimit = 50
	maxLimit     = 10_000
)

func (f *Feature) list(_ context.Context, q *Query) (*List, error) {
	since, err := moment(q.Since, time.Now())
	if err != nil {
		return nil, err
	}
	limit := q.Limit
	if limit <= 0 {
		limit = defaultLimit
	}
	limit = min(limit, maxLimit)
	names := cluster.NamesEver(f.router.State())
	out := &List{Notes: []Note{}}
	audit.ScanAll(f.router.State(), 0, filterOf(q.Text, since), func(n audit.Event) bool {
		if n.Time.Before(since) {
			return n.Number == 0 // a running operation can be older than the entries that follow
		}
		one := Note{Time: n.Time, Who: n.Actor, Through: n.Surface, Node: names[n.Node], Operation: n.Operation, Subject: n.Subject, Outcome: outcome(n), From: n.From}
		if q.Text == "" || strings.Contains(strings.ToLower(strings.Join([]string{one.Who, one.Operation, one.Subject, one.Outcome, one.From}, "\n")), strings.ToLower(q.Text)) {
			if out.More = len(out.Notes) == limit; out.More {
				return false
			}
			out.Notes = append(out.Notes, one)
		}
		return true
	})
	return out, nil
}

// filterOf leaves out the words that outcome may supply. With a start time, the scan has to see each entry to end there.
func filterOf(text string, since time.Time) audit.Filter {
	if !since.IsZero() {
		return audit.Filter{}
	}

	inOutcome := func(word string) bool { return strings.Contains("started interrupted: refused: done", word) }
	return audit.Filter{Search: strings.Join(slices.DeleteFunc(strings.Fields(strings.ToLower(text)), inOutcome), " ")}
}

func outcome(n audit.Event) string {
	switch {
	case n.Number == 0:
		return "started"
	case n.Interrupted:
		return "interrupted: " + n.Text
	case n.Code != 0:
		return "refused: " + n.Text
	}
	return "done"
}

// moment reads a time as people write it: how long ago, or a day, or a time of a day.
func moment(s string, now time.Time) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if d, err := time.ParseDuration(s); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if t, ok := timetext.Parse(s, now.Location(), false); ok {
		return t, nil
	}
	return time.Time{}, fault.New(fault.BadRequest, "audit.list", s, "since must be a duration (90m, 12h) or a time (2026-01-31, 2026-01-31 15:04)")
}
