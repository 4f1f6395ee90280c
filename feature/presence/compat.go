package presence

import (
	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/router"
)

// hideUnknown serves a session that resumes without a known view, as during a rolling upgrade from release 1.7.0 or
// earlier. It precedes the snapshot, and withdraws what the client may wrongly show: each contact of whom it may see
// nothing, by the bare JID, and the recently ended resources of the others.
func (f *Feature) hideUnknown(c *router.Ctx, roster []rosterstate.Item) {
	r := c.Router()
	hideEnded := func(subject jid.JID) {
		for _, g := range r.PresenceStore().Recent(subject) {
			resource := subject.WithResource(g.Resource)
			if subject == c.User() || !state.Blocked(reach.Of(c).Blocked, resource) && !f.concealed.hides(resource, c.User()) {
				hide(c, c.Session, subject, g.Resource)
			}
		}
	}

	hideEnded(c.User())
	for _, item := range roster {
		if item.Contact == c.User() {
			continue
		}

		_, authorized := f.audience.shows(item.Contact, c.User())
		authorized = authorized && item.Sub.HasTo() && !r.Separated(item.Contact, c.User())
		if authorized {
			hideEnded(item.Contact)
		}
		if !authorized || len(f.visibleRows(item.Contact, c.Session.JID)) == 0 {
			hide(c, c.Session, item.Contact, "")
		}
	}
}
