package roster

import (
	"muster/feature/contacts/roster/state"
	"muster/router"
	"muster/router/stanza"
)

// hideRemovedContacts serves a session that resumes without a known view, as during a rolling upgrade from release
// 1.7.0 or earlier. The presence snapshot covers only the contacts that are still in the roster.
func hideRemovedContacts(c *router.Ctx, missed []state.Delta) {
	if !c.Session.ViewUnknown() || !c.Session.Available() {
		return
	}

	for _, d := range missed {
		if item, listed := state.Get(c.State(), c.User(), d.Item.Contact); !listed || item.Hidden {
			p := stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", d.Item.Contact, c.User(), nil)
			c.ShowPresence(c.Session, p, 0)
		}
	}
}
