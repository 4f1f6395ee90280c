package presence

import (
	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Inbound presence that a privacy list (XEP-0016 section 2.10) or an ethical wall stops. Each session remembers these
// contacts, and gets the difference when lists, roster or walls change. The subscriptions themselves stay.

// muted is a set of contacts whose presence a session does not receive.
type muted map[jid.JID]bool

type mutedKey struct{}

// mutedNow returns a session's muted contacts. roster is called only if there can be any.
func mutedNow(c *router.Ctx, at *router.Attached, roster func() []rosterstate.Item) (all muted) {
	r, rules, active := c.Router(), reach.Of(c), reach.TagOf(at).Active
	if !r.BehindWall(c.User()) && !reach.Denies(rules.InForce(active), state.PresenceIn) {
		return nil
	}
	all = muted{}
	for _, item := range roster() {
		if cause := rules.Check(r, active, item.Contact, state.PresenceIn); item.Sub.HasTo() && (cause == router.Wall || cause == router.PrivacyList) {
			all[item.Contact] = true
		}
	}
	return all
}

func mutedOf(at *router.Attached) muted {
	all, _ := at.Data(mutedKey{}).(muted)
	return all
}

func setMuted(at *router.Attached, now muted) (before muted) {
	before = mutedOf(at)
	if before != nil || now != nil {
		at.SetData(mutedKey{}, now)
	}
	return before
}

func addMuted(at *router.Attached, contact jid.JID) {
	all := mutedOf(at)
	if all == nil {
		all = muted{}
	}
	all[contact] = true
	setMuted(at, all)
}

// ApplyRules updates the actor's sessions after a change of lists, roster or walls.
func (f *Feature) ApplyRules(c *router.Ctx) {
	for _, at := range c.Sessions() {
		f.withdrawDirected(c, at)
		if !at.Available() {
			continue
		}
		now := mutedNow(c, at, func() []rosterstate.Item { return f.watched(c) })
		before := setMuted(at, now)
		for contact := range now {
			if !before[contact] {
				f.mute(c, at, contact)
			}
		}
		for contact := range before {
			if !now[contact] {
				f.unmute(c, at, contact)
			}
		}
	}
}

func (f *Feature) mute(c *router.Ctx, at *router.Attached, contact jid.JID) {
	r := c.Router()
	if !r.IsRemote(contact) {
		for _, row := range r.PresenceStore().Heads(contact) {
			hide(c, at, contact, row.Resource)
		}
	}
	// A bare JID stands for the resources without a row: a remote contact's, and those that await resumption after a restart.
	if r.IsRemote(contact) || !r.May(c.User(), router.Route, contact) {
		c.Deliver(at, unavailable(contact, c.User()))
	} else {
		f.withdrawNotice(c, at, contact)
	}
}

func (f *Feature) unmute(c *router.Ctx, at *router.Attached, contact jid.JID) {
	if item, _ := rosterstate.Get(c.State(), c.User(), contact); !item.Sub.HasTo() && !f.watchesAsFollower(c, contact) {
		return
	}
	if c.Router().IsRemote(contact) {
		c.Route(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", c.User(), contact, nil))
	} else {
		showRows(c, at, f.visibleRows(contact, at.JID))
		f.showNotice(c, at, contact)
	}
}

// withdrawDirected sends unavailable to the recipients of directed presence that may no longer have it.
func (f *Feature) withdrawDirected(c *router.Ctx, at *router.Attached) {
	at.Attrs(directedAttr, func(key, _ string) {
		to, err := jid.Parse(key[len(directedAttr):])
		if err == nil && reach.Of(c).Check(c.Router(), reach.TagOf(at).Active, to, state.PresenceOut) != router.NoBarrier {
			_ = c.SetAttr(at, key, "") // removing a mark cannot fail
			at.SetData(directedKey{}, nil)
			if !at.Available() || !f.watches(c, to) { // else it hears that as a watcher
				c.Route(unavailable(at.JID, to))
			}
		}
	})
}

// wallsChanged hides and shows presence across the walls that came and went.
func (f *Feature) wallsChanged(change router.WallChange) {
	r, before := f.reg.Router(), change.Before
	now, affected := r.Walls(), map[jid.JID]bool{}
	for _, n := range cluster.Nodes(r.State()) {
		r.PresenceStore().Each(n.ID, func(row presencestore.Row) bool {
			if before != nil && before.Covers(row.User) || now != nil && now.Covers(row.User) {
				affected[row.User] = true
			}
			return true
		})
	}
	for subject := range affected {
		r.ActiveBackground(subject, f.ApplyRules)
		f.audience.tell(subject, func(circle *circle) {
			for watcher := range circle.watchers.all() {
				if was, is := before != nil && before.Separates(subject, watcher), !r.May(subject, router.Route, watcher); was != is && r.IsRemote(watcher) {
					f.introduceRemote(subject, watcher, was)
				}
			}
		})
	}
}
