package audittrail

import (
	"context"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/audit"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

type refusalsKey struct{}

// WithRefusals returns the context for the commit of a batch that has lost items in validation. The detail names them,
// and is part of the subject until the operation ends.
func WithRefusals(ctx context.Context, detail string) context.Context {
	return context.WithValue(ctx, refusalsKey{}, detail)
}

// carried is an action whose note is part of a proposal.
type carried struct {
	*progress
	subject string
}

// Carry proposes entries, followed by a note for each action of the context. It returns the results of the entries.
func Carry(ctx context.Context, propose Propose, entries []*log.Entry) ([]fsm.Result, error) {
	actions := operation.Actions(ctx)
	if len(actions) == 0 || len(entries) == 0 || entries[0].Kind == log.AuditEntry {
		return propose(ctx, entries...)
	}

	refusals, _ := ctx.Value(refusalsKey{}).(string)
	all := slices.Clone(entries)
	var notes []carried
	for _, a := range actions {
		p := a.Progress.(*progress)
		if p.event.ID == "" || p.ended.Load() || p.recorded.Load() {
			continue
		}

		n := p.describe(a, a.WithTargets(a.Subject)+refusals)
		notes = append(notes, carried{p, n.Subject})
		if stored := p.stored.Load(); stored != nil && *stored == n.Subject {
			n.Subject = ""
		}
		all = append(all, audit.CommitEntry(n, locate(a, len(entries), len(all), refusals == "")))
	}

	results, err := propose(ctx, all...)
	if err != nil {
		for _, c := range notes {
			c.doubtful.CompareAndSwap(false, mayHaveCommitted(err))
		}
		return nil, err
	}

	for i, c := range notes {
		c.committed(string(results[len(entries)+i].Value))
	}
	return results[:len(entries)], nil
}

// locate tells the note at a position of the proposal which of the first entries belong to its action.
func locate(a *operation.Action, entries, position int, whole bool) audit.Commit {
	c := audit.Commit{Distance: position, Entries: entries}
	if a.Item > 0 {
		c.Distance, c.Entries = position-(a.Item-1), 1
	}

	switch {
	case a.Form == operation.Attached:
		c.Enough = 1
	case a.Form == operation.Single && whole:
		c.Enough = entries
	}
	return c
}

// Delegate implements operation.Progress.
func (p *progress) Delegate(a *operation.Action) []byte {
	if p.event.ID == "" {
		return nil
	}

	p.delegated.Store(true)
	note := audit.CommitEntry(p.describe(a, a.Subject), audit.Commit{Distance: 1, Entries: 1, Enough: 1})
	note.Stamp(p.event.Node, p.event.Actor, p.event.Surface, time.Now())
	record, _ := log.Encode([]*log.Entry{note}) // a note is within the limits
	return record
}

// mayHaveCommitted reports whether a proposal that failed with err can be in the log.
func mayHaveCommitted(err error) bool {
	code := fault.CodeOf(err)
	return code != fault.NoQuorum && (code.Retryable() || code == fault.Internal || code == fault.Gone)
}

func (c carried) committed(result string) {
	if result == "" {
		return
	}

	c.applied.Store(true)
	c.stored.Store(&c.subject)
	c.recorded.Store(result == audit.HasEnded)
}
