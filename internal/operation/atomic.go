package operation

import (
	"cmp"
	"context"
	"errors"
)

// transaction holds the operations inside Atomically, whose audit entries are part of its commit.
type transaction struct {
	staged     []stagedAction
	committing []*Action // those that succeeded, once all have run
}

type stagedAction struct {
	*Action
	outcome error
}

type transactionKey struct{}

// Atomically calls run, which executes operations one after another, and commits their changes together.
// If run fails, nothing is written. An operation sees the changes of earlier ones only through Pending.
func (x *Executor) Atomically(ctx context.Context, run func(ctx context.Context) error) error {
	ctx, cancel := outlast(ctx)
	defer cancel()

	var tx transaction
	err := x.Transaction(context.WithValue(ctx, transactionKey{}, &tx), func(inside context.Context) error {
		if err := run(inside); err != nil {
			return err
		}

		for _, s := range tx.staged {
			if s.outcome == nil {
				tx.committing = append(tx.committing, s.Action)
			}
		}
		x.begin(ctx, tx.committing...)
		return nil
	})

	for _, s := range tx.staged {
		_ = x.end(ctx, s.Action, s.Subject, cmp.Or(s.outcome, err)) // logged there
	}
	return err
}

var errDryRun = errors.New("dry run")

// DryRun is like Atomically, but it neither commits nor audits the changes.
func (x *Executor) DryRun(ctx context.Context, run func(ctx context.Context) error) (err error) {
	_ = x.Transaction(context.WithValue(ctx, transactionKey{}, new(transaction)), func(ctx context.Context) error {
		err = run(ctx)
		return errDryRun
	})
	return err
}

type pendingKey struct{}

// WithPending returns the context of a transaction, given the state that includes its uncommitted changes.
func WithPending(ctx context.Context, state any) context.Context {
	return context.WithValue(ctx, pendingKey{}, state)
}

// Pending returns the state against which an operation validates: that of its transaction, or else the committed one.
func Pending[State any](ctx context.Context, committed State) State {
	if state, ok := ctx.Value(pendingKey{}).(State); ok {
		return state
	}
	return committed
}
