package state

import (
	"slices"

	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
)

// Colleagues whom the company's directory has in one group are each other's
// contacts, with presence both ways. That is written nowhere in their rosters: it
// is added when somebody reads them. So a large group is one row, and what people
// have of their own stays as they made it.

// Get returns a contact of a user, hidden or not: with the groups that the two share, and what is the user's own.
func Get(r fsm.Reader, user, contact jid.JID) (Item, bool) {
	item, ok := Own(r, user, contact)
	if groups := company.Shared(r, user, contact); groups != nil {
		item.Contact = contact.Bare()
		return with(item, groups), true
	}
	return item, ok
}

// with adds groups that the company made.
func with(i Item, groups []string) Item {
	i.Sub, i.Ask, i.Approved, i.Hidden = Both, false, false, false
	i.Groups = slices.Clone(i.Groups)
	for _, g := range groups {
		if !slices.Contains(i.Groups, g) {
			i.Groups = append(i.Groups, g)
		}
	}
	return i
}

// Items returns the contacts of a user by JID, without the hidden ones. Callers must not modify an item's Groups.
func Items(r fsm.Reader, user jid.JID) []Item {
	return ItemsWith(r, user, func(jid.JID) bool { return true })
}

// ItemsWith is Items, but includes a contact who comes only from a shared group only if wanted returns true.
func ItemsWith(r fsm.Reader, user jid.JID, wanted func(colleague jid.JID) bool) []Item {
	groups := company.GroupsInRoster(r, user)
	if len(groups) == 0 {
		return OwnItems(r, user)
	}
	own := collect(r, user, func(*Item) bool { return true })
	keys := make([]string, len(own))
	for i := range own {
		keys[i] = own[i].Contact.String()
	}
	all, self, next := make([]Item, 0, len(own)), user.Bare().String(), 0
	groups.Each(func(member string, names []string) {
		for ; next < len(own) && keys[next] < member; next++ {
			all = append(all, own[next])
		}
		if member == self {
			return
		}
		if next < len(own) && keys[next] == member {
			all = append(all, with(own[next], names))
			next++
		} else if colleague := mustParse(member); wanted(colleague) {
			all = append(all, Item{Contact: colleague, Sub: Both, Groups: names})
		}
	})
	return slices.DeleteFunc(append(all, own[next:]...), func(i Item) bool { return i.Hidden })
}

// Gained tells what a change of a group means for whether one of its people sees another one's presence: gained, lost, or
// neither, because they see each other for another reason.
func Gained(r fsm.Reader, ch *company.Change, watcher, subject jid.JID) (gained, lost bool) {
	were, are := ch.Together(watcher, subject)
	if were == are || watcher == subject {
		return false, false
	}
	if own, _ := Own(r, watcher, subject); own.Sub.HasTo() || len(company.SharedBeside(r, ch, watcher, subject)) > 0 {
		return false, false
	}
	return are, were
}
