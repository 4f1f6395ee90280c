package audittrail_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/node/audittrail"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

// Fates of a proposal.
const (
	answered   = '.'
	repeated   = '2'
	unanswered = '?' // applied, but the proposer times out
	lost       = 'x'
	late       = 'l' // applied after the operation has ended
)

// rig is a node whose proposals meet the given fates, and are answered after those.
type rig struct {
	*fsmtest.Rig
	x       *operation.Executor
	trail   *audittrail.Trail
	fates   string
	delayed []*log.Entry
}

func newRig(t *testing.T, version log.ClusterVersion, fates string) *rig {
	r := &rig{Rig: fsmtest.New(t, cluster.Module(), config.Module(), audit.Module()), fates: fates}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Version: version, CACert: []byte("x"),
		Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: version}}))
	r.Must(config.SetEntry(audit.Server.Name(), "tls://siem.test", 0))
	r.restart()
	return r
}

func (r *rig) restart() {
	r.trail = &audittrail.Trail{Node: 1, State: r.M, Propose: r.propose}
	r.x = &operation.Executor{Trail: r.trail, Logger: slog.New(slog.DiscardHandler)}
}

func (r *rig) propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	for _, e := range entries {
		e.Node = 1
	}

	fate := byte(answered)
	if r.fates != "" {
		fate, r.fates = r.fates[0], r.fates[1:]
	}

	switch fate {
	case answered:
		return r.Apply(entries...), ctx.Err()
	case repeated:
		r.Apply(entries...)
		return r.Apply(entries...), nil
	case unanswered:
		r.Apply(entries...)
	case late:
		r.delayed = entries
	case lost:
	}
	return nil, fault.New(fault.Timeout, "test", "", "timeout")
}

// set commits one entry for each value. The log rejects those that are not numbers.
func (r *rig) set(ctx context.Context, values ...string) error {
	var entries []*log.Entry
	for _, value := range values {
		entries = append(entries, config.SetEntry(audit.MaxEntries.Name(), value, 0))
	}

	results, err := audittrail.Carry(ctx, r.propose, entries)
	for _, result := range results {
		err = cmp.Or(err, result.Err)
	}
	return err
}

type input struct {
	Users []string `json:"users" label:"Users" help:"Users."`
}

func (r *rig) do(ctx context.Context, form operation.Form, run func(context.Context) error, users ...string) {
	o := operation.New("test.change", operation.Anyone, "Test.", func(ctx context.Context, in *input) (*input, error) {
		return in, run(ctx)
	}, operation.Changes)
	o.Form = form
	_, _ = r.x.Do(operation.As(ctx, operation.Caller{Name: "local:0", Role: operation.Administrator}), o, &input{users})
}

// expect sweeps, and compares the outcomes in the audit log, oldest first.
func (r *rig) expect(want string) {
	r.TB.Helper()
	if err := r.trail.Sweep(r.TB.Context()); err != nil {
		r.TB.Fatal(err)
	}

	var got []string
	audit.ScanAll(r.M, 0, audit.Filter{}, func(n audit.Event) bool {
		outcome := "done"
		switch {
		case n.Number == 0:
			outcome = "started"
		case n.Code != 0 && n.Applied:
			outcome = "partial"
		case n.Code != 0:
			outcome = "failed"
		}
		if n.Interrupted {
			outcome += "?"
		}
		got = slices.Insert(got, 0, outcome)
		return true
	})
	if strings.Join(got, " ") != want {
		r.TB.Errorf("the audit log has %q, want %q", got, want)
	}
}

func (r *rig) forwarded() (subjects []string) {
	audit.EachQueued(r.M, func(_ uint64, e *auditpb.Queued) bool {
		subjects = append(subjects, e.Subject)
		return true
	})
	return subjects
}

func TestOutcomes(t *testing.T) {
	for _, tt := range []struct {
		name                string
		form                operation.Form
		values, fates, want string
		restart             bool
	}{
		{"accepted", operation.Single, "1000", ".x", "done", true},
		{"rejected", operation.Single, "bad", "", "failed", false},
		{"half rejected", operation.Single, "1000 bad", "", "partial", false},
		{"retried", operation.Single, "1000", "2", "done", false},
		{"answer lost", operation.Single, "1000", "?", "done", false},
		{"killed after the commit", operation.Single, "1000", "?x", "done", true},
		{"commit lost", operation.Single, "1000", "x", "failed?", false},
		{"commit late", operation.Single, "1000", "l", "failed? done", false},
		{"steps retried", operation.Steps, "1000", "222", "done", false},
		{"start late", operation.Steps, "1000", "l", "done", false},
		{"step late", operation.Steps, "1000", ".l", "failed? done?", false},
		{"end lost", operation.Steps, "1000", "..x", "done", false},
		{"killed before a step", operation.Steps, "1000", ".xx", "failed?", true},
		{"killed after a step", operation.Steps, "1000", "x?x", "done?", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t, log.AtomicAudit, tt.fates)
			r.do(t.Context(), tt.form, func(ctx context.Context) error { return r.set(ctx, strings.Fields(tt.values)...) }, "ann")
			r.Apply(r.delayed...)
			if tt.restart {
				r.restart()
			}

			r.expect(tt.want)
			if got := r.forwarded(); !slices.Equal(got, slices.Repeat([]string{"users=[ann]"}, len(strings.Fields(tt.want)))) {
				t.Errorf("the SIEM gets %q", got)
			}
		})
	}
}

func TestStartIsListed(t *testing.T) {
	r := newRig(t, log.AtomicAudit, "")
	r.do(t.Context(), operation.Steps, func(ctx context.Context) error {
		r.expect("started")
		operation.NameTargets(ctx, []string{"ann", "ben"})
		return nil
	})

	r.expect("done")
	if got := r.forwarded(); !slices.Equal(got, []string{"ann, ben"}) {
		t.Errorf("the SIEM gets %q", got)
	}
}

func TestBulkChangeOfADisconnectedClient(t *testing.T) {
	var users []string
	for i := range 500 {
		users = append(users, fmt.Sprintf("用户%03d@example.com", i))
	}

	for _, version := range []log.ClusterVersion{log.AtomicAudit - 1, log.AtomicAudit} {
		r := newRig(t, version, "")
		client, disconnect := context.WithCancel(t.Context())
		r.do(client, operation.Single, func(ctx context.Context) error {
			disconnect()
			return r.set(ctx, "1000")
		}, users...)

		var stored strings.Builder
		audit.ScanBack(r.M, 0, func(n audit.Event) bool {
			if n.Code == 0 {
				stored.WriteString(n.Subject)
			}
			return true
		})
		sent := strings.Join(r.forwarded(), "\n")
		for _, u := range users {
			if !strings.Contains(stored.String(), u) || !strings.Contains(sent, u) {
				t.Fatalf("version %d: no successful entry or no event names %s", version, u)
			}
		}
	}
}

func TestOnlyAcceptedItemsAreAudited(t *testing.T) {
	r := newRig(t, log.AtomicAudit, "")
	ctx, _ := r.x.AttachEach(t.Context(), "test.change", []string{"ann", "ben", "cem"})
	_ = r.set(operation.Aside(ctx), "1000", "1000", "1000")
	_ = r.set(ctx, "1000", "bad", "1000")
	if got := r.forwarded(); !slices.Equal(got, []string{"ann", "cem"}) {
		t.Errorf("audited %q", got)
	}
}

func TestTransactionCarriesItsEntries(t *testing.T) {
	r := newRig(t, log.AtomicAudit, "?xx")
	r.x.Transaction = func(ctx context.Context, run func(context.Context) error) error {
		return cmp.Or(run(ctx), r.set(ctx, "1000"))
	}
	_ = r.x.Atomically(t.Context(), func(ctx context.Context) error {
		for range 2 {
			r.do(ctx, operation.Steps, func(context.Context) error { return nil })
		}
		return nil
	})
	r.expect("done done")
}

func TestDelegatedCommit(t *testing.T) {
	r := newRig(t, log.AtomicAudit, "")
	r.do(t.Context(), operation.Steps, func(ctx context.Context) error {
		notes, _ := log.Decode(operation.Delegate(ctx))
		r.Apply(slices.Insert(notes, 0, config.SetEntry(audit.MaxEntries.Name(), "1000", 0))...)
		return fault.New(fault.Timeout, "test", "", "the answer is lost")
	})
	r.expect("done")
}

func TestStateStaysBounded(t *testing.T) {
	r := newRig(t, log.AtomicAudit, "")
	rowsAfter := func(changes int) int {
		for range changes {
			r.do(t.Context(), operation.Steps, func(ctx context.Context) error { return r.set(ctx, "1000") })
		}
		r.Must(audit.RemoveEntry(audit.QueueOf(r.M).Last))
		return len(r.Store.Rows())
	}
	if full, later := rowsAfter(1000), rowsAfter(20); later != full {
		t.Errorf("a full audit log grew from %d to %d rows", full, later)
	}
}
