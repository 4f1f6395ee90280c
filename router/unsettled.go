package router

import (
	"context"
	"time"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	settleWait = 8 * time.Second
	settlePoll = 20 * time.Millisecond
)

// Unsettled is user.Unsettled for this node.
func (r *Router) Unsettled(name string) bool {
	return user.Unsettled(r.state, r.messages, name, time.Now())
}

// AwaitSettled waits briefly until none of the JIDs is Unsettled, and otherwise fails with Unavailable.
func (r *Router) AwaitSettled(ctx context.Context, names ...string) error {
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	for _, name := range names {
		for r.Unsettled(name) {
			if pause.For(ctx, settlePoll) != nil {
				return fault.New(fault.Unavailable, "user.await", name, user.UnsettledReason+"; try again shortly")
			}
		}
	}
	return nil
}
