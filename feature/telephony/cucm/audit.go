package cucm

import (
	"context"
	"strings"

	"muster/fsm"
	"muster/log"
)

// proposeSteps commits the steps' entries. sync.confirm knows only a number, so the audit entry that names the users
// is part of the commit that disables them.
func (f *follower) proposeSteps(ctx context.Context, steps []step, entries []*log.Entry) ([]fsm.Result, error) {
	var confirmed []string
	for _, s := range steps {
		if s.said.Confirmed {
			confirmed = append(confirmed, s.address)
		}
	}
	if len(confirmed) == 0 {
		return f.r.Proposer().Propose(ctx, entries...)
	}

	ctx, done := f.r.Executor().Attach(ctx, "sync.disable", strings.Join(confirmed, ", "))
	results, err := f.r.Proposer().Propose(ctx, entries...)
	done(err)
	return results, err
}
