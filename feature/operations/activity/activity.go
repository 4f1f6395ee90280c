// Package activity shows which users have logged in, and how many are active by day and by user group.
//
// Callers: a node's login history reports to it; the console's overview, the users report and the installation checklist
// read it. Invariants: logins are replicated in batches, and no login waits for that; what a node has not replicated
// when it stops, it finds in its history at the next start.
package activity

import (
	"context"
	"iter"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/auth/history"
	"muster/feature/operations/activity/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/usage"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

const (
	gatherTime  = 10 * time.Second // for which logins wait to share an entry
	batchSize   = 500              // users in one entry, which delays other entries by a few milliseconds
	sampleEvery = time.Hour        // for sessions that outlast the day of their login
)

// Host is what the feature needs of its node.
type Host interface{ LoginHistory() *history.Book }

// Feature counts active users.
type Feature struct {
	r    *router.Router
	host Host // nil without a node

	wake     jobs.Signal
	caughtUp bool // the history has been compared with the table; only the job uses this

	census atomic.Pointer[census]

	mu      sync.Mutex
	pending map[string]state.Sighting // not replicated yet, by JID
}

// New returns the feature.
func New() *Feature { return &Feature{wake: jobs.NewSignal(), pending: map[string]state.Sighting{}} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r, f.host = reg.Router(), router.Part[Host](reg.Env())
	if f.host != nil {
		reg.OnCallNode(askPage, f.answerPage)
		reg.Schedule(router.Job{Name: "activity", Where: jobs.EveryNode, Every: sampleEvery, Delayed: true, Step: f.sampleSessions})
		reg.Schedule(router.Job{Name: "activity/replicate", Where: jobs.EveryNode, Wake: f.wake, Tables: []fsm.AnyTable{cluster.InfoTable}, Step: f.replicate})
	}
	return nil
}

func (f *Feature) sampleSessions(context.Context) (bool, error) {
	for _, s := range f.r.SessionList(math.MaxInt) {
		if who, err := jid.Parse(s.JID); err == nil {
			f.host.LoginHistory().Connected(who.Bare().String(), time.Now())
		}
	}
	return false, nil
}

// NoteActivity queues what this node has seen of a user for replication.
func (f *Feature) NoteActivity(name string, a usage.Activity) {
	r := f.r.State()
	seen := state.Sighting{User: name, Tick: user.Tick(r), Activity: a}

	f.mu.Lock()
	defer f.mu.Unlock()
	if earlier, ok := f.pending[name]; ok && earlier.Holder(r) == name {
		seen.Activity = a.Merge(earlier.Activity)
	}
	f.pending[name] = seen
	f.wake.Send()
}

// Of returns a user's activity. That on other nodes counts after gatherTime.
func (f *Feature) Of(r fsm.Reader, name string) usage.Activity {
	f.mu.Lock()
	seen, ok := f.pending[name]
	f.mu.Unlock()

	known := state.Of(r, name).Merge(f.gathered()[name])
	if !ok || seen.Holder(r) != name {
		return known
	}
	return seen.Merge(known)
}

// ActiveUsers yields the JIDs and aliases that have any activity, some of them twice.
func (f *Feature) ActiveUsers(r fsm.Reader) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, seen := range f.unreplicated() {
			if name := seen.Holder(r); name != "" && !yield(name) {
				return
			}
		}
		for name := range f.gathered() { // order: any
			if !yield(name) {
				return
			}
		}
		state.Users(r)(yield)
	}
}

func (f *Feature) unreplicated() []state.Sighting {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.pending))
}

func (f *Feature) replicate(ctx context.Context) (bool, error) {
	if pause.For(ctx, gatherTime) != nil {
		return false, jobs.ErrSkipped
	}
	if !f.caughtUp {
		if err := f.catchUp(ctx); err != nil {
			return false, err
		}
	}
	if !cluster.AtLeast(f.r.State(), log.LastLogins) {
		return false, jobs.ErrSkipped
	}

	for batch := range slices.Chunk(f.unreplicated(), batchSize) {
		err := f.r.Propose(ctx, state.RecordEntry(batch...))
		if fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout) { // a lost quorum has its own alarm
			f.wake.Send()
			return false, jobs.ErrSkipped
		} else if err != nil {
			return false, err
		}
		f.forget(batch)
	}
	return false, nil
}

// catchUp queues what this node's history has and the table lacks.
func (f *Feature) catchUp(ctx context.Context) error {
	err := f.host.LoginHistory().EachActive("", func(name string, a usage.Activity) bool {
		if stored := state.Of(f.r.State(), name); stored.Merge(a) != stored {
			f.NoteActivity(name, a)
		}
		return ctx.Err() == nil
	})
	f.caughtUp = err == nil && ctx.Err() == nil
	return err
}

// forget dequeues replicated sightings, except for users who were seen again meanwhile.
func (f *Feature) forget(replicated []state.Sighting) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, seen := range replicated {
		if f.pending[seen.User] == seen {
			delete(f.pending, seen.User)
		}
	}
}
