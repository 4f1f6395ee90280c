package operate

import (
	"cmp"
	"context"
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/log"
)

type stagedKey struct{}

var stagedKinds = []log.Kind{log.SettingSet, log.SettingReset, log.SecretPut, log.ChangeIf}

// Stage is called by the control log's proposer. It reports whether a Transaction has taken the entries for its commit.
func Stage(ctx context.Context, entries []*log.Entry) bool {
	staged, ok := ctx.Value(stagedKey{}).(*[]*log.Entry)
	if !ok || slices.ContainsFunc(entries, func(e *log.Entry) bool { return !slices.Contains(stagedKinds, e.Kind) }) {
		return false
	}
	*staged = append(*staged, entries...)
	return true
}

// Transaction writes the settings and secrets that run changes as one record, so a crash cannot separate them.
// From fsm.NestedSince, one rejected change also rejects the others.
func (o *Operator) Transaction(ctx context.Context, run func(ctx context.Context) error) error {
	var entries []*log.Entry
	if err := run(context.WithValue(ctx, stagedKey{}, &entries)); err != nil || len(entries) == 0 {
		return err
	}
	if info, _ := cluster.Get(o.p.State); info.Version >= fsm.NestedSince && len(entries) > 1 {
		always := fsm.Condition{Table: config.SettingTable, Key: config.SettingKey("", 0)} // no setting has this name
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
