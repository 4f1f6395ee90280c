package roster

import (
	"slices"

	"muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/internal/jid"
	"muster/router"
)

// A shared roster group adds nothing across an ethical wall. The user's own item for such a contact stays.

// SharedGroups returns the names of the shared roster groups in which a user sees a contact.
func SharedGroups(r *router.Router, user, contact jid.JID) []string {
	if !r.May(user, router.Route, contact) {
		return nil
	}
	return company.Shared(r.State(), user, contact)
}

// Get is state.Get for an item that is shown to the user.
func Get(r *router.Router, user, contact jid.JID) (state.Item, bool) {
	if !r.May(user, router.Route, contact) {
		return state.Own(r.State(), user, contact)
	}
	return state.Get(r.State(), user, contact)
}

// Items is state.Items for a roster that is shown to the user.
func Items(r *router.Router, user jid.JID) []state.Item {
	items := state.Items(r.State(), user)
	if !r.BehindWall(user) {
		return items
	}

	for i, item := range items {
		if !r.May(user, router.Route, item.Contact) {
			own, exists := state.Own(r.State(), user, item.Contact)
			own.Hidden = own.Hidden || !exists
			items[i] = own
		}
	}
	return slices.DeleteFunc(items, func(item state.Item) bool { return item.Hidden })
}
