// Package reach decides whether two parties may exchange a stanza or see each other's presence. It is the one place
// that combines ethical walls, the blocklist (XEP-0191) and privacy lists (XEP-0016), in that order.
//
// Callers: features ask Router.May, which Barriers implements. The stanza filters and the presence fan-out decide per
// session, with Rules that they cache.
//
// Invariant: for a user without lists, on a cluster without walls, a decision with cached Rules reads no state.
package reach

import (
	"slices"

	"muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
)

// Rules are one user's blocklist and privacy lists at one time. The zero value denies nothing but what walls deny.
type Rules struct {
	Owner   jid.JID
	Blocked []jid.JID      // applies under every privacy list
	Privacy *state.Privacy // nil: the user never had a privacy list
}

// Load reads a user's rules.
func Load(r fsm.Reader, owner jid.JID) Rules {
	if !state.Any(r, owner) {
		return Rules{Owner: owner.Bare()}
	}
	return Rules{owner.Bare(), state.Unconditional(r, owner), state.StoredPrivacy(r, owner)}
}

type cacheKey struct{}

// Of returns the rules of an actor's user, from a cache that the blocking feature reloads.
func Of(c *router.Ctx) *Rules {
	rules := router.Value(c.Actor, cacheKey{}, func() *Rules { return &Rules{} })
	if rules.Owner.IsZero() {
		*rules = Load(c.State(), c.User())
	}
	return rules
}

// Forget empties the cache behind Of.
func Forget(c *router.Ctx) {
	*router.Value(c.Actor, cacheKey{}, func() *Rules { return &Rules{} }) = Rules{}
}

// InForce returns the list that applies to a session: its active list, or else the default list; nil for none.
func (u *Rules) InForce(active uint64) *state.PrivacyList {
	if u.Privacy == nil {
		return nil
	}
	if l := u.Privacy.ByID(active); l != nil {
		return l
	}
	return u.Privacy.ByID(u.Privacy.Default)
}

// Check says what stops a class of stanzas between the owner and another JID. active is the ID of a session's active list, or 0.
func (u *Rules) Check(r *router.Router, active uint64, other jid.JID, t state.Traffic) router.Barrier {
	switch {
	case other.Local == u.Owner.Local && other.Domain == u.Owner.Domain:
		return router.NoBarrier
	case !r.May(u.Owner, router.Route, other):
		return router.Wall
	case state.Blocked(u.Blocked, other):
		return router.Blocklist
	case u.ListDenies(r, active, other, t):
		return router.PrivacyList
	}
	return router.NoBarrier
}

// ListDenies reports whether the first matching item of the list in force denies (XEP-0016 section 2.2). Only items
// that name them apply to this cluster's services, so that an invisible user can still use MUC rooms.
func (u *Rules) ListDenies(r *router.Router, active uint64, other jid.JID, t state.Traffic) bool {
	l := u.InForce(active)
	if l == nil || other.Local == "" && r.IsLocalDomain(other.Domain) {
		return false
	}
	var contact *roster.Item
	for n := range l.Items {
		item := &l.Items[n]
		switch {
		case !item.Covers(t):
			continue
		case item.Type == state.ByJID:
			if state.Matches(item.JID, other) {
				return item.Deny
			}
			continue
		case r.Resolve(other).Class == router.ServiceJID, r.IsPeerService(other):
			continue
		case item.Type == "":
			return item.Deny
		case contact == nil:
			found, _ := roster.Get(r.State(), u.Owner, other)
			contact = &found
		}
		if item.Type == state.ByGroup && slices.Contains(contact.Groups, item.Value) || item.Type == state.BySubscription && contact.Sub.String() == item.Value {
			return item.Deny
		}
	}
	return false
}

// Inbound is Check for a stanza to the owner, decided outside the owner's actor: by the list of the addressed session,
// or else of any available session, or else the default list.
func (u *Rules) Inbound(r *router.Router, resource string, from jid.JID, t state.Traffic) router.Barrier {
	cause := u.Check(r, 0, from, t)
	if u.Privacy == nil || cause == router.Wall || cause == router.Blocklist {
		return cause
	}
	sessions, accepted := 0, false
	for _, row := range r.PresenceStore().Rows(u.Owner) {
		if row.Session == 0 {
			continue
		}
		one := u.Check(r, ParseTag(row.Tag()).Active, from, t)
		if row.Resource == resource {
			return one
		}
		sessions, accepted = sessions+1, accepted || one == router.NoBarrier
	}
	switch {
	case accepted:
		return router.NoBarrier
	case sessions > 0:
		return router.PrivacyList
	}
	return cause
}
