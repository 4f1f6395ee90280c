package state

import (
	"cmp"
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

// Items returns the contacts of a user by address, without the hidden ones.
func Items(r fsm.Reader, user jid.JID) []Item {
	groups := company.RostersOf(r, user)
	if len(groups) == 0 {
		return OwnItems(r, user)
	}
	names, own := map[string][]string{}, user.Bare().String()
	for _, g := range groups {
		for _, who := range g.Members {
			if who != own {
				names[who] = append(names[who], g.Name)
			}
		}
	}
	all := collect(r, user, func(i *Item) bool { return !i.Hidden || names[i.Contact.String()] != nil })
	for i := range all {
		who := all[i].Contact.String()
		if shared := names[who]; shared != nil {
			all[i] = with(all[i], shared)
			delete(names, who)
		}
	}
	for who, shared := range names { // order: sorted below
		all = append(all, with(Item{Contact: mustParse(who)}, shared))
	}
	slices.SortFunc(all, func(a, b Item) int { return cmp.Compare(a.Contact.String(), b.Contact.String()) })
	return all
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
