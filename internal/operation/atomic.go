package operation

import (
	"context"
	"slices"

	"muster/log"
)

// staged holds back the writes and audit entries of the operations inside Atomically.
type staged struct {
	entries []*log.Entry
	audits  []func(ctx context.Context, outcome error)
}

type stagedKey struct{}

var stagedKinds = []log.Kind{log.SettingSet, log.SettingReset, log.SecretPut, log.ChangeIf}

// Atomically calls run, which executes operations one after another, and commits their changes of settings and
// secrets together. If run fails, nothing is written. The operations do not see each other's changes.
func (x *Executor) Atomically(ctx context.Context, run func(ctx context.Context) error) error {
	s := &staged{}
	err := run(context.WithValue(ctx, stagedKey{}, s))
	if err == nil && len(s.entries) > 0 {
		err = x.Commit(ctx, s.entries)
	}
	for _, audit := range s.audits {
		audit(ctx, err)
	}
	return err
}

// Stage is called by the proposer. It reports whether Atomically has taken the entries for a later commit.
func Stage(ctx context.Context, entries []*log.Entry) bool {
	s, ok := ctx.Value(stagedKey{}).(*staged)
	if !ok || slices.ContainsFunc(entries, func(e *log.Entry) bool { return !slices.Contains(stagedKinds, e.Kind) }) {
		return false
	}
	s.entries = append(s.entries, entries...)
	return true
}
