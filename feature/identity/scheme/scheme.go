// Package scheme changes the IM address scheme (user.Scheme): it previews the new JIDs of CUCM and LDAP users, and renames them.
// cmd/internal/modules lists it, and package node gives it the LDAP directory.
//
// Invariants: a preview writes nothing; a change that would leave users with a JID of the old scheme must be forced;
// the plan is replicated, so a change continues after a crash or failover.
package scheme

import (
	"context"
	"time"

	"muster/feature/identity/scheme/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const (
	renamesPerRecord = 20                     // each moves all of a user's rows
	maxPending       = 200                    // renamed users whose messages are still to be moved
	retryPause       = 200 * time.Millisecond // while no rename is possible
	writeTimeout     = 30 * time.Second
	stalledAfter     = 10 * time.Minute
)

var (
	alarmStalled = health.DeclareAlarm(health.Condition{Name: "scheme-stalled", Scope: health.Cluster, Severity: health.Warning,
		Title: "The change of the IM address scheme has stalled", Page: "features/scheme", Action: "scheme.status",
		Effect: "The migration of users' JIDs to a new IM address scheme has made no progress for 10 minutes. Until it finishes, CUCM synchronization is paused and LDAP users who still have their old JID cannot log in.",
		Remedy: "Check quorum and replication with `muster status`. Look for unfinished user moves between clusters with `muster move status`. The migration resumes automatically."})
	textStalled = phrase.New("alarm.scheme-stalled", "the change of the IM address scheme is not progressing (users left: %d); see muster scheme status")
)

// Directory finds the JIDs that LDAP users have under another scheme.
type Directory interface {
	// Serves reports whether the users of an IM domain authenticate against LDAP.
	Serves(domain string) bool
	// Readdress returns each user's JID under a scheme, with domain as the default domain. It omits users without one.
	// Fault NotAcceptable: the LDAP settings do not work with that scheme.
	Readdress(ctx context.Context, users []jid.JID, scheme, domain string) (map[jid.JID]jid.JID, error)
}

// Feature has the operations and the job that renames.
type Feature struct {
	r         *router.Router
	directory Directory // nil: none
	wake      jobs.Signal
}

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{wake: jobs.NewSignal()} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.directory = router.Part[Directory](reg.Env())
	f.r = reg.Router()
	reg.Schedule(router.Job{Name: "scheme", Step: f.step, Tables: []fsm.AnyTable{state.ProgressTable}, Wake: f.wake, Event: "scheme_change_interrupted"})
	return nil
}

// step continues a scheme change.
func (f *Feature) step(ctx context.Context) (more bool, err error) {
	if !state.Changing(f.r.State()) {
		return false, nil
	}
	err = f.renameNext(operation.As(ctx, operation.Caller{Name: "scheme change", Surface: "system"}))
	f.wake.Wait(ctx, retryPause)
	return true, err
}

// renameNext proposes the next renames whose JIDs are free, and skips those that are refused permanently.
func (f *Feature) renameNext(ctx context.Context) error {
	r := f.r.State()
	if len(user.PendingRenames(r)) >= maxPending {
		return nil
	}
	var next []state.Rename
	var entries []*log.Entry
	state.EachPlanned(r, func(p state.Rename) bool {
		if !state.IsPlanned(r, p.To) && user.MessagesSettled(r, p.From) && user.MessagesSettled(r, p.To) {
			next, entries = append(next, p), append(entries, user.RenameEntry(p.From, p.To))
		}
		return len(next) < renamesPerRecord
	})
	if len(next) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	results, err := f.r.Proposer().Propose(ctx, entries...)
	if err != nil {
		return err
	}
	var skips []*log.Entry
	for i, res := range results {
		if res.Err == nil {
			f.r.Logger().Info("scheme_user_renamed", "from", next[i].From, "to", next[i].To)
		} else if !fault.CodeOf(res.Err).Retryable() {
			skips = append(skips, state.SkipEntry(next[i].From, fault.Public(res.Err)))
		}
	}
	if len(skips) == 0 {
		return nil
	}
	return f.r.Propose(ctx, skips...)
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	if p := state.Latest(f.r.State()); p.Remaining > 0 && time.Since(p.Advanced) > stalledAfter {
		return []health.Alarm{alarmStalled.Alarm(textStalled.Text(p.Remaining))}
	}
	return nil
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{metric.Gauge("muster_scheme_renames_remaining", "Users that a change of the IM address scheme still has to rename.", float64(state.Latest(f.r.State()).Remaining))}
}
