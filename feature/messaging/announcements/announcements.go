// Package announcements sends administrators' messages to all users: to those online or, until an expiry time, also to
// those who log in later.
//
// Invariants: a stored announcement is sent to a user's sessions until one confirms it, so a failure can repeat it but
// not lose it; a repetition has the same stanza ID; announcements arrive in order.
//
// Scenario tests are in feature/messaging/announcements/testdata.
package announcements

import (
	"context"
	"sync/atomic"
	"time"

	"muster/feature/messaging/announcements/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/router"
	"muster/router/jobs"
)

// Feature sends announcements.
type Feature struct {
	r        *router.Router
	stored   atomic.Pointer[[]state.Announcement] // state.All, cached because every login reads it
	receipts receipts
}

// New returns the feature.
func New() *Feature {
	f := &Feature{receipts: receipts{unwritten: map[state.Recipient]uint64{}, wake: jobs.NewSignal()}}
	f.stored.Store(new([]state.Announcement))
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.r.Executor().Add(f.broadcastOperation())
	reg.OnReload(func() { f.load(true) })
	reg.Watch(state.Table, func(c fsm.Change) { f.load(c.After != nil) })
	reg.OnRow(f.presenceChanged)
	reg.OnBind(f.offer) // a session that comes from another home node is already available
	reg.Pipeline.Observe.Add(f.takeReceipt)
	reg.Schedule(router.Job{Name: "announcement-receipts", Where: jobs.EveryNode, Wake: f.receipts.wake, Step: f.writeReceipts})
	reg.Schedule(router.Job{Name: "announcement-expiry", Every: time.Hour, Step: f.deleteExpired})
	return nil
}

// deleteExpired only frees space: delivery checks the expiry time itself.
func (f *Feature) deleteExpired(ctx context.Context) (more bool, err error) {
	for _, a := range state.All(f.r.State()) {
		if a.Expires.After(compliance.DeletionTime(f.r.State(), time.Now())) {
			continue
		}
		if err := f.r.Propose(ctx, state.RemoveEntry(a.ID)); err != nil && !fault.Is(err, fault.NotFound) {
			return false, err
		}
	}
	return false, nil
}
