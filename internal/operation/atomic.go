package operation

import "context"

// deferredAudits are the audit entries of the operations inside Atomically, which wait for the outcome of the commit.
type deferredAudits []func(ctx context.Context, commit error)

type deferredKey struct{}

// Atomically calls run, which executes operations one after another, and commits their changes of settings and
// secrets together. If run fails, nothing is written. The operations do not see each other's changes.
func (x *Executor) Atomically(ctx context.Context, run func(ctx context.Context) error) error {
	var audits deferredAudits
	err := x.Transaction(context.WithValue(ctx, deferredKey{}, &audits), run)
	for _, audit := range audits {
		audit(ctx, err)
	}
	return err
}
