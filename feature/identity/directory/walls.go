package directory

import (
	"cmp"
	"context"
	"time"

	"muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/operation"
)

// preparation lets concurrent first logins share one reading of the groups.
type preparation struct {
	turn  chan struct{}
	began time.Time // of the last finished reading
	err   error     // its result
}

// PrepareLDAPAccounts must succeed before an administrator's operation creates LDAP users. It puts them behind their walls.
func (f *Feature) PrepareLDAPAccounts(ctx context.Context) error {
	// The operation's audit entry, which its context carries, belongs with the accounts.
	own, cancel := context.WithCancel(operation.As(context.Background(), operation.Caller{Name: "directory", Surface: "system"}))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	if err := f.prepareWalls(own); err != nil {
		return fault.New(fault.Unavailable, "directory.account", "", textUnknownWalls.Text(fault.Public(err)))
	}
	return nil
}

// prepareWalls adds the newest LDAP users to the groups of walls. No account may be created unless it succeeds.
func (f *Feature) prepareWalls(ctx context.Context) error {
	r := f.router.State()
	if f.client == nil || f.client.GroupsWanted() == "" || !f.userGroups.InWalls(r, state.LDAP) {
		return nil
	}

	asked := time.Now()
	select {
	case f.preparing.turn <- struct{}{}:
		defer func() { <-f.preparing.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.preparing.began.After(asked) {
		return f.preparing.err
	}

	began := time.Now()
	reported, err := f.client.ReadGroups(ctx, config.Domains(r), false, func(int, int) {})
	if err == nil {
		err = f.userGroups.RestrictNewcomers(ctx, state.LDAP, reported)
	}

	if ctx.Err() == nil { // this caller's timeout is no result for the others
		f.preparing.began, f.preparing.err = began, err
	}
	return err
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

func (f *Feature) primaryLeavers(g *person.Group) (leavers []jid.JID) {
	if f.accounts == nil || g.Unread {
		return nil
	}

	listed := make(map[jid.JID]bool, len(g.Members))
	for _, m := range g.Members {
		listed[m.JID] = true
	}

	state.EachMember(f.router.State(), g.ID, "", func(m state.Member) bool {
		if !m.Primary {
			return true
		}
		if who, err := jid.Parse(m.JID); err == nil && !listed[who] && f.accounts.Polls(who.Domain) {
			leavers = append(leavers, who)
		}
		return true
	})
	return leavers
}
