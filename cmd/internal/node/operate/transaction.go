package operate

import (
	"cmp"
	"context"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

type stagedKey struct{}

// staged holds the entries of a Transaction until its commit.
type staged struct {
	entries []*log.Entry
	trial   *fsm.Trial
}

// Stage is called by the control log's proposer. It reports whether the entries belong to a Transaction, which has then
// either rejected them or taken them for its commit.
func Stage(ctx context.Context, entries []*log.Entry) (bool, error) {
	s, ok := ctx.Value(stagedKey{}).(*staged)
	if !ok || len(entries) == 1 && entries[0].Kind == log.AuditEntry {
		return false, nil
	}
	for _, e := range entries {
		if !fsm.CanWrap(e.Kind, log.NewestVersion) {
			return true, fault.New(fault.NotSupported, "admin.transaction", e.Kind.String(), e.Kind.String()+" cannot be part of a transaction; make this change with its own command instead of muster config apply")
		}
	}
	if err := s.trial.Apply(entries...); err != nil {
		return true, err
	}
	s.entries = append(s.entries, entries...)
	return true, nil
}

// pending returns the state, including the changes of the context's Transaction.
func (o *Operator) pending(ctx context.Context) fsm.Reader {
	return operation.Pending[fsm.Reader](ctx, o.p.State)
}

// Transaction writes the changes of run as one record, so a crash cannot separate them.
// One rejected change also rejects the others.
func (o *Operator) Transaction(ctx context.Context, run func(ctx context.Context) error) error {
	o.current(ctx)
	s := &staged{trial: o.p.State.Trial()}
	if err := run(operation.WithPending(context.WithValue(ctx, stagedKey{}, s), s.trial)); err != nil || len(s.entries) == 0 {
		return err
	}
	entries := s.entries
	if len(entries) > 1 {
		always := config.SettingTable.Absent(config.SettingKey("", 0)) // no setting has this name
		all, err := fsm.If(always, entries...)
		if err != nil {
			return err
		}
		entries = []*log.Entry{all}
	}
	results, err := o.p.Proposer.Propose(ctx, entries...)
	for _, r := range results {
		err = cmp.Or(err, r.Err)
	}
	return err
}
