package outbox

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
)

const (
	callFlush rpc.Actor[logIndex, rpc.None] = "roster.flush" // to the owner of the rows

	grace       = 500 * time.Millisecond // for the proposer to send and delete a row
	stepTimeout = 5 * time.Second
)

// logIndex is sent as a varint.
type logIndex uint64

func (i *logIndex) EncodeRPC() []byte { return binary.AppendUvarint(nil, uint64(*i)) }

func (i *logIndex) DecodeRPC(body []byte) error {
	index, _ := binary.Uvarint(body)
	*i = logIndex(index)
	return nil
}

// Setup registers the job that finds the rows whose proposer has failed, has moved or never learned the outcome.
func Setup(reg *router.Registry) {
	reg.OnCall(callFlush, func(c *router.Ctx, index logIndex, reply func(rpc.None, error)) {
		senderOf(c).flush(c, uint64(index), func(err error) { reply(rpc.None{}, err) })
	})
	reg.Schedule(router.Job{
		Name: "subscription-outbox", Tables: []fsm.AnyTable{state.Outbox}, FirstRetry: grace, MaxRetry: stepTimeout,
		Step: func(ctx context.Context) (bool, error) { return sweep(ctx, reg.Router()) },
	})
}

// sweep has the rows sent that outlast the grace period.
func sweep(ctx context.Context, r *router.Router) (more bool, err error) {
	index := r.State().Index()
	if err := pause.For(ctx, grace); err != nil {
		return false, err
	}

	overdue := func() []state.Outgoing {
		return slices.DeleteFunc(state.AllUnsent(r.State()), func(o state.Outgoing) bool { return o.Index > index })
	}
	if len(overdue()) == 0 {
		return false, nil
	}

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if barrier := r.Executor().Barrier; barrier != nil { // a node that lags still has rows that another has sent
		if err := barrier(ctx); err != nil {
			return false, err
		}
	}

	var owners []jid.JID
	var orphans []string // the account or the route is gone, so no actor would send them
	for _, o := range overdue() {
		if _, served := r.HomeOf(o.Owner); served {
			owners = append(owners, o.Owner)
		} else if !r.IsUser(o.Owner) && !r.IsRemote(o.Owner) {
			orphans = append(orphans, o.Key)
		}
	}

	if len(orphans) > 0 {
		if err := r.Propose(ctx, state.SentEntry(orphans)); err != nil {
			return false, err
		}
	}
	return true, flushAll(ctx, r, slices.Compact(owners), index)
}

// flushAll calls the owners in parallel, so that an unreachable node delays only its own.
func flushAll(ctx context.Context, r *router.Router, owners []jid.JID, index uint64) error {
	errs := make([]error, len(owners))
	var calls sync.WaitGroup
	for i, owner := range owners {
		calls.Go(func() { _, errs[i] = r.Call(ctx, owner, callFlush, logIndex(index)) })
	}
	calls.Wait()
	return cmp.Or(errs...)
}
