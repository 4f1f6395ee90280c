package following

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	roster "muster/feature/contacts/roster/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// Contact is what following adds to a member's roster item.
type Contact struct {
	Groups   []string
	Presence bool
}

// Contacts are the members of the groups that one user follows. They are never modified once built.
type Contacts map[jid.JID]Contact

// ContactsOf returns those whom the user's search would find too. It is quick if the user follows no group.
func ContactsOf(r *router.Router, who jid.JID) Contacts {
	return contactsIn(r, who, groups.FollowedBy(r.State(), who.String()))
}

// WatchedBy is ContactsOf for the groups that give presence.
func WatchedBy(r *router.Router, who jid.JID) Contacts {
	views := groups.FollowedBy(r.State(), who.String())
	return contactsIn(r, who, slices.DeleteFunc(views, func(v groups.View) bool { return !v.GivesPresence() }))
}

func contactsIn(r *router.Router, who jid.JID, views []groups.View) (all Contacts) {
	for _, v := range views {
		name := []string{v.Name}
		for _, address := range v.Members {
			member := jid.MustParse(address)
			if member == who || !r.IsUser(member) || !r.May(who, router.Find, member) {
				continue
			}

			if all == nil {
				all = make(Contacts, len(v.Members))
			}
			known := all[member]
			all[member] = Contact{union(known.Groups, name), known.Presence || v.GivesPresence()}
		}
	}
	return all
}

// union changes neither argument, and may return one.
func union(a, b []string) []string {
	if len(a) == 0 {
		return b
	}

	for _, name := range b {
		if !slices.Contains(a, name) {
			a = append(slices.Clip(a), name)
		}
	}
	return a
}

func byJID(a, b jid.JID) int {
	return cmp.Or(cmp.Compare(a.Local, b.Local), cmp.Compare(a.Domain, b.Domain))
}

// Digest is 0 if there are no contacts, and otherwise above 1.
func (all Contacts) Digest() uint64 {
	if len(all) == 0 {
		return 0
	}

	var sum uint64
	for member, c := range all { // order: summed
		h := fnv.New64a()
		fmt.Fprintf(h, "%t %q %s", c.Presence, c.Groups, member)
		sum += h.Sum64()
	}
	return sum | 2
}

// Changed returns the members who are new, gone or different in a later set, in order.
func (all Contacts) Changed(next Contacts) (changed []jid.JID) {
	for member, was := range all { // order: sorted below
		if now := next[member]; now.Presence != was.Presence || !slices.Equal(now.Groups, was.Groups) {
			changed = append(changed, member)
		}
	}
	for member := range next { // order: sorted below
		if _, had := all[member]; !had {
			changed = append(changed, member)
		}
	}

	slices.SortFunc(changed, byJID)
	return changed
}

// Complete returns a roster item with what following adds to it.
func (all Contacts) Complete(item roster.Item) roster.Item {
	c, followed := all[item.Contact]
	if !followed {
		return item
	}

	item.Groups, item.Followed, item.Hidden = union(item.Groups, c.Groups), true, false
	if c.Presence && item.Sub.HasFrom() {
		item.Sub, item.Ask = roster.Both, false
	} else if c.Presence {
		item.Sub, item.Ask = roster.To, false
	}
	return item
}

// AddTo completes the items of a roster in place, and appends the members that it lacks.
func (all Contacts) AddTo(items []roster.Item) []roster.Item {
	if len(all) == 0 {
		return items
	}

	missing := maps.Clone(all)
	for i := range items {
		items[i] = all.Complete(items[i])
		delete(missing, items[i].Contact)
	}
	for _, member := range slices.SortedFunc(maps.Keys(missing), byJID) {
		items = append(items, all.Complete(roster.Item{Contact: member}))
	}
	return items
}

// FollowersOf returns the users who have at least some access to a member by following, unless an ethical wall
// prevents it. It is quick if there are none.
func FollowersOf(r fsm.Reader, member jid.JID, least groups.Access) (all []jid.JID) {
	for _, id := range groups.ShownIn(r, member.String(), least) {
		for _, address := range groups.FollowersOf(r, id) {
			if follower := jid.MustParse(address); follower != member && follower.Domain == member.Domain {
				all = append(all, follower)
			}
		}
	}

	slices.SortFunc(all, byJID)
	return slices.Compact(all)
}

// Watches reports whether FollowersOf has a watcher for a subject's presence. Both are bare JIDs.
func Watches(r fsm.Reader, watcher, subject jid.JID) bool {
	return watcher.Domain == subject.Domain && groups.FollowsWithPresence(r, watcher.String(), subject.String())
}

// Watch has fn run in the actor of each user on this node whose ContactsOf may have changed.
func Watch(reg *router.Registry, fn func(c *router.Ctx)) {
	r := reg.Router()
	notify := func(follower string) { r.Active(jid.MustParse(follower), fn) }
	notifyAll := func() {
		for key := range groups.Followers.Keys(r.State()) {
			notify(key.JID)
		}
	}

	reg.Watch(groups.Followers, func(ch fsm.Change) { notify(groups.Followers.KeyOf(ch).JID) })
	reg.Watch(groups.Followed, func(ch fsm.Change) {
		for _, follower := range groups.FollowersOf(r.State(), groups.Followed.KeyOf(ch)) {
			notify(follower)
		}
	})
	reg.Watch(user.Table, func(ch fsm.Change) {
		name, before, after, _ := user.DecodeChange(ch)
		if before == nil || after == nil || before.Live() == after.Live() {
			return
		}

		for _, follower := range FollowersOf(r.State(), jid.MustParse(name), groups.NamesOnly) {
			r.ActiveBackground(follower, fn)
		}
	})
	reg.OnWalls(func(router.WallChange) { notifyAll() })
	reg.OnReload(notifyAll)
}
