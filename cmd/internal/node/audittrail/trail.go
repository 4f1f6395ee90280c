// Package audittrail commits audit entries together with their changes. The executor begins and ends actions, and the
// node passes every proposal to the control log through Carry. fsm/audit/DESIGN.md has the argument.
package audittrail

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

const (
	startTimeout = time.Second // short, because some operations must work without a quorum
	endTimeout   = 5 * time.Second
)

// Propose appends entries to the control log as one record.
type Propose func(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)

// Trail is a node's operation.Trail.
type Trail struct {
	Node    uint32
	State   fsm.Reader
	Propose Propose
	Spool   func(audit.Event) // keeps an entry for the SIEM that the log does not take; may be nil

	active    sync.Map // IDs of this process's actions that have not ended
	unwritten sync.Map // ID → audit.Event, for outcomes that Sweep still has to write
}

// progress is what this process knows about an action.
type progress struct {
	event audit.Event // without a subject; without an ID before log.AtomicAudit

	stored    atomic.Pointer[string] // the subject, once the log has it
	applied   atomic.Bool
	doubtful  atomic.Bool // a commit may or may not have been applied
	recorded  atomic.Bool // a commit has completed the audit entry
	delegated atomic.Bool
	ended     atomic.Bool
}

// Begin implements operation.Trail.
func (t *Trail) Begin(ctx context.Context, a *operation.Action) {
	by := operation.CallerOf(ctx)
	p := &progress{event: audit.Event{Operation: a.What, Actor: by.Name, Surface: by.Surface, Node: t.Node}}
	a.Progress = p
	if cluster.AtLeast(t.State, 5) {
		p.event.From = by.IP()
	}
	if !cluster.AtLeast(t.State, log.AtomicAudit) {
		return
	}

	p.event.ID = rand.Text()
	if a.Form != operation.Attached {
		t.active.Store(p.event.ID, true)
	}
	if a.Form != operation.Steps {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	n := p.describe(a, a.Subject)
	if t.write(ctx, audit.StartEntry(n)) == nil { // otherwise its first commit records the start
		p.stored.Store(&n.Subject)
	}
}

func (p *progress) describe(a *operation.Action, subject string) audit.Event {
	n := p.event
	n.Subject, n.Bulk = subject, a.Bulk || a.WithTargets("") != ""
	return n
}

// End implements operation.Trail.
func (t *Trail) End(ctx context.Context, a *operation.Action, subject string, outcome error) error {
	p := a.Progress.(*progress)
	p.ended.Store(true)
	defer t.active.Delete(p.event.ID)
	if outcome == nil && p.recorded.Load() {
		return nil
	}

	n := p.describe(a, subject)
	n.Time = time.Now()
	if outcome != nil {
		n.Code, n.Text = fault.CodeOf(outcome), fault.Public(outcome)
		n.Interrupted = n.ID != "" && (p.doubtful.Load() || ctx.Err() != nil || p.delegated.Load() && mayHaveCommitted(outcome))
		n.Bulk = n.Bulk && (n.Interrupted || p.applied.Load()) // refusals must not fill the disk
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()

	err := t.write(ctx, endEntries(n)...)
	switch {
	case err == nil, fault.Is(err, fault.NotSupported): // cluster version 1 has no audit log
		return nil
	case p.stored.Load() != nil:
		t.unwritten.Store(n.ID, n)
		return nil
	case t.Spool != nil:
		for _, part := range parts(n) {
			t.Spool(part)
		}
	}
	return err
}

func endEntries(n audit.Event) (entries []*log.Entry) {
	if n.ID != "" {
		return []*log.Entry{audit.EndEntry(n)}
	}

	for _, part := range parts(n) {
		entries = append(entries, audit.Entry(part))
	}
	return entries
}

// parts spreads a long list of targets over several events.
func parts(n audit.Event) (all []audit.Event) {
	if !n.Bulk {
		return []audit.Event{n}
	}

	for _, n.Subject = range audit.Split(n.Subject) {
		all = append(all, n)
	}
	return all
}

func (t *Trail) write(ctx context.Context, entries ...*log.Entry) error {
	results, err := t.Propose(ctx, entries...)
	if err != nil {
		return err
	}
	return results[0].Err
}
