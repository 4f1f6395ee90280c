package compliance

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	"muster/feature/records/capture"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/process/pause"
	"muster/router"
)

const (
	maintainEvery = time.Minute
	holdSettles   = 3 * time.Second        // until all nodes record a new hold's messages themselves
	holdPoll      = time.Second            // while the external store secures a hold
	expiryPause   = 100 * time.Millisecond // between entries, so that messages are not delayed
	expiryBudget  = 20_000                 // records examined between two looks at the policy
)

// maintenance is the job that secures holds and expires records. One job does both, so nothing expires under a secured hold.
func (f *Feature) maintenance() router.Job {
	var x expiry
	copied := map[string]uint64{}
	return router.Job{Name: "compliance", Every: maintainEvery, MaxRetry: 10 * time.Second, Event: "compliance_maintenance_interrupted",
		Tables: []fsm.AnyTable{state.HoldTable, state.RuleTable, groups.Groups, groups.Rosters, config.SettingTable, config.DomainTable, cluster.InfoTable},
		Begin:  func() func() { return func() { x = expiry{} } },
		Step: func(ctx context.Context) (bool, error) {
			var waiting bool
			secure := func(ctx context.Context) (err error) { waiting, err = f.secureHolds(ctx, copied); return err }
			expire := func(ctx context.Context) error { return f.expire(ctx, &x) }
			for _, task := range []func(context.Context) error{f.noteRecorded, f.noteDomains, f.followGroups, f.followLimits, f.followReleases, secure, expire} {
				if err := task(ctx); err != nil {
					x = expiry{}
					return false, err
				}
			}
			if waiting {
				return true, pause.For(ctx, holdPoll)
			}
			return false, nil
		}}
}

// HoldStore is a state.Store with archived messages that the nodes no longer have.
type HoldStore interface {
	// Secured reports whether those of some held JIDs have become records, which protect the files that they link to.
	Secured(ctx context.Context, jids []string) (bool, error)
}

// secureHolds marks new holds as secured once their history is copied, on the nodes and in the external store.
// copied has the revisions of the holds that wait only for the store.
func (f *Feature) secureHolds(ctx context.Context, copied map[string]uint64) (waiting bool, err error) {
	if due := state.SecureAgainEntries(f.r.State()); len(due) > 0 {
		if err := f.r.Propose(ctx, due...); err != nil {
			return false, err
		}
	}

	holds := slices.DeleteFunc(state.Holds(f.r.State()), func(h state.Hold) bool { return h.Secured })
	if err := f.copyHistory(ctx, slices.DeleteFunc(slices.Clone(holds), func(h state.Hold) bool { return copied[h.Name] == h.Revision })); err != nil {
		return false, err
	}
	clear(copied)
	for _, h := range holds {
		copied[h.Name] = h.Revision
	}
	for _, h := range holds {
		secured := true
		if store, ok := f.external().(HoldStore); ok {
			secured, err = store.Secured(ctx, h.JIDs)
		}
		if waiting = waiting || !secured; secured {
			err = f.r.Propose(ctx, state.SecureEntry(h.Name, h.Revision))
		}
		if err != nil {
			return false, err
		}
	}
	return waiting, nil
}

// copyHistory copies the history of holds from the message archive, in one pass for all of them.
func (f *Feature) copyHistory(ctx context.Context, holds []state.Hold) error {
	if len(holds) == 0 {
		return nil
	}
	held, settled := state.HeldBy(f.r.State(), holds), time.Now().Add(holdSettles)
	at, err := preserve.History(ctx, f.r, held, message.Place{})
	if err == nil {
		err = pause.For(ctx, time.Until(settled))
	}
	if err == nil {
		_, err = preserve.History(ctx, f.r, held, at)
	}
	if err == nil {
		err = preserve.AllAcknowledgements(ctx, f.r, held)
	}
	return err
}

// expiry is how far the records have been examined. While the policy stays the same, a record can expire only when its
// age reaches one of the policy's periods, so it is examined once for each and not in every round.
type expiry struct {
	policies [2]*state.Policy
	done     map[time.Duration]state.Position
}

func (f *Feature) expire(ctx context.Context, x *expiry) error {
	for {
		if err := errors.Join(f.noteDomains(ctx), f.followGroups(ctx)); err != nil {
			return err
		}
		guard := state.NewGuard(f.r.State(), f.r.Messages(), time.Now())
		if guard.Suspended(state.Recorded, state.Age) != state.Deletable {
			return nil
		}
		numbers, more := x.next(f.r.Messages(), guard)
		var newest time.Time
		for _, n := range numbers {
			if r, ok := state.Get(f.r.Messages(), n); ok && r.Time.After(newest) {
				newest = r.Time
			}
		}
		if gap := guard.UnusualExpiry(newest); gap != nil {
			if err := f.r.Propose(ctx, gap); err != nil {
				return err
			}
		}
		if len(numbers) > 0 {
			if err := capture.Write(ctx, f.r, state.ExpireEntry(numbers)); err != nil {
				return err
			}
			f.expired.Add(int64(len(numbers)))
		}
		if !more {
			return nil
		}
		if err := pause.For(ctx, expiryPause); err != nil {
			return err
		}
	}
}

// next returns the next records to remove, and whether there may be more.
func (x *expiry) next(messages fsm.Reader, guard *state.Guard) (numbers []uint64, more bool) {
	if policies := guard.Policies(); !reflect.DeepEqual(policies, x.policies) {
		x.policies, x.done = policies, map[time.Duration]state.Position{}
	}
	now, examined := guard.Now(), 0
periods:
	for _, period := range guard.Periods() {
		for {
			page := state.Search(messages, state.Query{After: x.done[period], End: now.Add(-period), Max: state.MaxRemoved}, state.MaxRemoved)
			for i := range page.Records {
				if examined++; len(numbers) == state.MaxRemoved || examined > expiryBudget {
					return numbers, true
				}
				r := &page.Records[i]
				switch guard.Keeps(state.Item{Kind: state.Recorded, Parties: r.Parties(), Time: r.Time, Number: r.Number}, state.Age) {
				case state.Unexported:
					continue periods
				case state.Deletable:
					if !slices.Contains(numbers, r.Number) {
						numbers = append(numbers, r.Number)
					}
				}
				x.done[period] = r.Position()
			}
			if page.Next.IsZero() {
				break
			}
		}
	}
	return numbers, false
}
