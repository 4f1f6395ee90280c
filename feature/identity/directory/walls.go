package directory

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/internal/process/pause"
)

// pace limits the readings of the groups that new accounts cause on a node.
type pace struct {
	timeout time.Duration // after which the memberships count as unknown
	gap     time.Duration // since the previous reading, so that concurrent callers share the next
	reuse   time.Duration // for which the previous reading suffices
}

// readingTimeout keeps a login or an operation within its own timeout while LDAP hangs.
const readingTimeout = 4 * time.Second

var (
	syncPace      = pace{timeout: pollTimeout}
	operationPace = pace{timeout: readingTimeout}
	loginPace     = pace{timeout: readingTimeout, gap: time.Second}
	importPace    = pace{timeout: readingTimeout, reuse: newcomerPause} // it creates long-standing users, one after the other
)

// preparation is the last reading of the groups for new accounts.
type preparation struct {
	begun    atomic.Uint64 // counts the readings
	turn     chan struct{} // guards the rest
	pace     pace
	ended    time.Time
	complete groups.Complete
}

// PrepareAccounts puts the JIDs of future accounts behind the walls that use LDAP groups; see groups.Feature.Presume.
func (f *Feature) PrepareAccounts(ctx context.Context, names ...string) error {
	return f.prepareWalls(ctx, operationPace, names...)
}

// PrepareSynchronized is PrepareAccounts for a background synchronization, which can wait until all groups are read.
func (f *Feature) PrepareSynchronized(ctx context.Context, names ...string) error {
	return f.prepareWalls(ctx, syncPace, names...)
}

// PrepareImport is PrepareAccounts for one of a long series of accounts.
func (f *Feature) PrepareImport(ctx context.Context, name string) error {
	return f.prepareWalls(ctx, importPace, name)
}

// prepareOwnAccount is PrepareAccounts for a first login or an in-band registration. Its error is meant for the user.
func (f *Feature) prepareOwnAccount(ctx context.Context, name string) error {
	if err := f.prepareWalls(ctx, loginPace, name); err != nil {
		f.router.Logger().Warn("directory_failed", "account", name, "error", err)
		return fault.New(fault.Unavailable, "directory.account", name, "your LDAP groups cannot be stored, so your account cannot be created now: try again later")
	}
	return nil
}

func (f *Feature) prepareWalls(ctx context.Context, p pace, names ...string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return f.accounts != nil && !f.accounts.Serves(domainOf(name)) })
	if len(names) == 0 || f.client == nil || len(f.userGroups.InWalls(f.router.State(), state.LDAP)) == 0 {
		return nil
	}

	// An operation's audit entry, which its context carries, belongs with the accounts.
	own, cancel := context.WithCancel(operation.As(context.Background(), operation.Caller{Name: "directory", Surface: "system"}))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	if err := f.userGroups.Presume(own, state.LDAP, f.readForNewcomers(own, p), names); err != nil {
		return fault.New(fault.Unavailable, "directory.account", "", textUnknownWalls.Text(fault.Public(err)))
	}
	return nil
}

// readForNewcomers adds the newest LDAP users to the groups of walls. The groups job raises the alarm for a failure.
func (f *Feature) readForNewcomers(ctx context.Context, p pace) groups.Complete {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()

	last := &f.preparing
	asked := last.begun.Load()
	select {
	case last.turn <- struct{}{}:
		defer func() { <-last.turn }()
	case <-ctx.Done():
		return nil
	}

	recent := last.pace == p && time.Since(last.ended) < p.reuse
	if recent || last.begun.Load() > asked {
		return last.complete
	}
	if pause.For(ctx, time.Until(last.ended.Add(p.gap))) != nil {
		return nil
	}

	last.begun.Add(1)
	last.complete = nil
	reported, err := f.client.ReadGroups(ctx, config.Domains(f.router.State()), false, func(int, int) {})
	if err == nil {
		last.complete, err = f.userGroups.RestrictListed(ctx, state.LDAP, reported)
	}
	if err != nil {
		f.router.Logger().Warn("directory_failed", "error", err)
	}

	last.pace, last.ended = p, time.Now()
	return last.complete
}

// checkPrimaryLeavers looks up the users who seem to have left their primary group. A group does not list them, so
// nothing else shows that LDAP withholds their attributes.
func (f *Feature) checkPrimaryLeavers(ctx context.Context, reported []person.Group) error {
	for i := range reported {
		g := &reported[i]
		leavers := f.primaryLeavers(g)
		if len(leavers) == 0 {
			continue
		}

		states, err := f.accounts.Accounts(ctx, leavers)
		if err != nil {
			return err
		}
		for _, who := range leavers {
			a := states[who]
			if a.Exists != fact.Yes {
				g.Unseen = append(g.Unseen, who)
			} else if a.UnreadPrimary != "" {
				g.Problem = cmp.Or(g.Problem, textUnknownPrimary.Text(who.String(), a.UnreadPrimary))
			}
		}
	}
	return nil
}

func (f *Feature) primaryLeavers(g *person.Group) []jid.JID {
	if f.accounts == nil || g.Unread {
		return nil
	}

	var primary []jid.JID
	state.EachMember(f.router.State(), g.ID, "", func(m state.Member) bool {
		if !m.Primary {
			return true
		}
		if who, err := jid.Parse(m.JID); err == nil {
			primary = append(primary, who)
		}
		return true
	})
	if len(primary) == 0 {
		return nil
	}

	listed := make(map[jid.JID]bool, len(g.Members))
	for _, m := range g.Members {
		listed[m.JID] = true
	}
	return slices.DeleteFunc(primary, func(who jid.JID) bool { return listed[who] || !f.accounts.Polls(who.Domain) })
}
