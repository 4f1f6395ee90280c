package session

import (
	"context"
	"time"
)

// A running node adopts a stopping node's session by resuming it without a client. The session then waits there like
// any other whose connection is lost, and its queue goes on filling.

// takesAtOnce limits the concurrent callTake requests of a stopping node.
const takesAtOnce = 128

// Adopter is the protocol adapter's part of an adoption. It completes the request with a new sink, calls Resume, and
// keeps the session for its client. state is Queue.Adapter.
type Adopter func(q ResumeRequest, state []byte) error

// SetAdopter registers the adapter that adopts sessions.
func (t *Table) SetAdopter(fn Adopter) { t.adopter.Store(&fn) }

// takeRequest asks a node to fetch a Transfer from the caller, since only a response can exceed one frame.
type takeRequest struct {
	Session uint64 `json:"session"`
	Claims  uint64 `json:"claims"`
	Adopt   bool   `json:"adopt"`
}

// passOn gives a Transfer to the first of the nodes that accepts it.
func (t *Table) passOn(ctx context.Context, tr *Transfer, nodes []keeper, adopt bool) {
	t.Deposit(tr)
	for _, k := range nodes {
		if ctx.Err() != nil {
			return
		}

		taken, err := t.call(ctx, k.node, callTake, takeRequest{tr.Session, tr.Claims, adopt})
		if err == nil && taken {
			return
		}
	}
}

// take answers callTake. If the adoption fails, the client can still resume from the deposited Transfer.
func (t *Table) take(ctx context.Context, peer uint32, q takeRequest) (taken bool, err error) {
	if t.departing.Load() {
		return false, nil
	}
	tr, err := t.fetchFrom(ctx, peer, fetchRequest{Session: q.Session, Claims: q.Claims})
	if tr == nil {
		return false, err
	}

	t.Deposit(tr)
	if q.Adopt {
		if err := t.adopt(ctx, tr); err != nil {
			t.logger.Debug("session_not_adopted", "session", tr.Session, "error", err)
		}
	}
	return true, nil
}

func (t *Table) adopt(ctx context.Context, tr *Transfer) error {
	adopter := t.adopter.Load()
	if adopter == nil || tr.Queue == nil {
		return nil
	}
	if err := t.flush(ctx, settleTimeout); err != nil {
		return err
	}
	rec, ok := t.Recorder.Lookup(tr.Session)
	if !ok || rec.Claims != tr.Claims {
		return nil
	}

	// The request is dated just after the recorded one, so that it loses to every later request of the client.
	return (*adopter)(ResumeRequest{User: rec.User, ID: rec.ID, Key: rec.Key, Handled: tr.Queue.Acked,
		Received: time.Unix(0, rec.Requested+1), After: rec.Requested, Transport: tr.Transport, Remote: tr.Remote}, tr.Queue.Adapter)
}
