package presence

import (
	"hash/crc32"
	"slices"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/frame"
	"muster/router/presencestore"
	"muster/router/session"
)

// version identifies the presence of a row on every node. It is never 0.
func version(row *presencestore.Row) uint32 { return crc32.ChecksumIEEE(row.Stanza()) | 1 }

// bound sends a reattached session the snapshot of all presence that it may see. The session's node passes the
// difference to the client (router.Actor.ShowPresence).
func (f *Feature) bound(c *router.Ctx) {
	if !c.Session.Reattached() {
		return
	}
	if c.Session.Available() {
		roster := rosterstate.Items(c.State(), c.User())
		unseen := f.greet(c, roster)
		if !c.Session.TracksView() {
			hideWithheld(c, unseen)
			for _, resource := range f.ended(c.User(), roster, reach.Of(c).Blocked) {
				hide(c, c.Session, resource.Bare(), resource.Resource)
			}
		}
	}
	scheduleExpiry(c)
	f.takeHeld(c)
}

// showMissing takes all rows that a session may see, and sends those that its client may lack.
func showMissing(c *router.Ctx, rows []*presencestore.Row) {
	var visible frame.Digest
	for _, row := range rows {
		visible.Add(version(row))
	}
	kept := c.Session.KeepPresence(&visible)
	for _, row := range rows {
		switch v := version(row); {
		case kept.Has(v):
		case row.User == c.User():
			p := newNotice(row.User, row.Resource, row, nil).stanza
			p.To = c.Session.JID
			c.ShowPresence(c.Session, p, v)
		default:
			c.ShowPresence(c.Session, current(row, c.Session.JID), v)
		}
	}
}

// hideWithheld repeats the unavailable presence of a block or an ethical wall, which a resumed client may have missed. It
// comes from the bare JID, also for a contact who is offline, so it reveals no more than the error for a message does.
func hideWithheld(c *router.Ctx, contacts []jid.JID) {
	for _, contact := range contacts {
		if c.Router().Separated(contact, c.User()) || state.Blocked(state.List(c.State(), contact), c.Session.JID) {
			hide(c, c.Session, contact, "")
		}
	}
}

// ended returns the resources of a user and its contacts that became unavailable recently. blocked is the user's blocklist.
func (f *Feature) ended(user jid.JID, roster []rosterstate.Item, blocked []jid.JID) (resources []jid.JID) {
	r := f.reg.Router()
	for _, item := range roster {
		gone := r.PresenceStore().Recent(item.Contact)
		if len(gone) == 0 || !item.Sub.HasTo() || !f.audience.showsEnd(item.Contact, user) || r.Separated(item.Contact, user) {
			continue
		}
		for _, g := range gone {
			if resource := item.Contact.WithResource(g.Resource); !state.Blocked(blocked, resource) && !f.concealed.hides(resource, user) {
				resources = append(resources, resource)
			}
		}
	}
	for _, g := range r.PresenceStore().Recent(user) {
		resources = append(resources, user.WithResource(g.Resource))
	}
	return resources
}

// Candidates implements session.Presence.
func (f *Feature) Candidates(user jid.JID) []session.Candidate {
	r := f.reg.Router()
	roster, blocked := rosterstate.Items(r.State(), user), reach.Load(r.State(), user).Blocked
	resources := make([]session.Candidate, 0, len(roster)+1)
	for _, resource := range f.ended(user, roster, blocked) {
		resources = append(resources, session.Candidate{Resource: resource})
	}
	for _, row := range r.PresenceStore().Rows(user) {
		resources = append(resources, session.Candidate{Resource: user.WithResource(row.Resource), Version: version(&row)})
	}
	for _, item := range roster {
		if !item.Sub.HasTo() {
			continue
		}
		for _, row := range f.visibleRows(item.Contact, user) {
			if resource := item.Contact.WithResource(row.Resource); !state.Blocked(blocked, resource) {
				resources = append(resources, session.Candidate{Resource: resource, Version: version(&row)})
			}
		}
	}
	return resources
}

// Visible implements session.Presence.
func (f *Feature) Visible(client, resource jid.JID) bool {
	r := f.reg.Router()
	if resource.Bare() == client.Bare() {
		_, available := r.PresenceStore().Row(resource.Bare(), resource.Resource)
		return available
	}
	return slices.ContainsFunc(f.visibleRows(resource.Bare(), client), func(row presencestore.Row) bool { return row.Resource == resource.Resource }) &&
		!state.Blocked(reach.Load(r.State(), client).Blocked, resource)
}

// visibleRows returns the rows of a contact that subscriptions, walls and the contact's lists let a watcher see.
func (f *Feature) visibleRows(contact, watcher jid.JID) []presencestore.Row {
	r := f.reg.Router()
	rows := r.PresenceStore().Rows(contact)
	if len(rows) == 0 {
		return nil
	}
	rules, ok := f.audience.shows(contact, watcher.Bare())
	if !ok {
		return nil
	}
	rows, _ = rules.Visible(r, rows, watcher)
	return rows
}
