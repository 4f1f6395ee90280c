package rooms

import (
	"slices"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// The web chat copies its user's availability to rooms without being asked, and marks the copy with <status-copy/>. A
// room shows one presence to all occupants, so the copy is withheld if the user hides from anybody who could join.

// applyStatusPrivacy runs in the user's actor. It changes the stanza in place, because the router sends it to a peer's room.
func (f *Feature) applyStatusPrivacy(c *router.Ctx, p *stanza.Packet) {
	if p.Has(Namespace, "status-copy") && f.hidesStatus(c, p.To.Bare()) {
		*p = *p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSClient && ch.Local == "show" })
	}
}

func (f *Feature) hidesStatus(c *router.Ctx, room jid.JID) bool {
	account, _ := user.Get(c.State(), c.User().String())
	rules := reach.Of(c)
	conceals := func(row presencestore.Row) bool { return reach.ParseTag(row.Tag()).Conceals }
	if !account.Presence || reach.Denies(rules.InForce(0), blocking.PresenceOut) || slices.ContainsFunc(f.r.PresenceStore().Rows(c.User()), conceals) {
		return true
	}
	if len(rules.Blocked) == 0 {
		return false
	}

	stored, _ := state.Get(c.State(), room) // a peer's room counts as open
	return !stored.Config.GetMembersOnly() || slices.ContainsFunc(rules.Blocked, func(blocked jid.JID) bool {
		return blocked.Local == "" || state.PersonOf(c.State(), room, blocked).Affiliation >= state.Member
	})
}
