package presence

import (
	"slices"

	"muster/feature/contacts/blocking/state"
	"muster/feature/contacts/following"
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
)

// The followers of a user group are watchers of its members, without an item in the members' rosters. A follower's
// actor holds the members whom its clients watch, and applies the difference when they change.

type followedKey struct{}

func (f *Feature) watchFollowers(reg *router.Registry) {
	forget := func(members []string) {
		for _, member := range members {
			f.audience.forget(jid.MustParse(member))
		}
	}
	reg.Watch(company.Followed, func(ch fsm.Change) {
		before, after := company.DecodeViews(ch)
		forget(watchedOnlyIn(before, after))
		forget(watchedOnlyIn(after, before))
	})
	reg.Watch(company.Followers, func(ch fsm.Change) {
		view, _ := company.ViewOf(reg.Router().State(), company.Followers.KeyOf(ch).Group)
		forget(watchedOnlyIn(view, company.View{}))
	})
	following.Watch(reg, f.followedChanged)
}

// watchedOnlyIn returns the members whose presence one state of a group gives, and another does not.
func watchedOnlyIn(view, other company.View) []string {
	if !view.GivesPresence() {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(view.Members), func(member string) bool {
		_, inOther := slices.BinarySearch(other.Members, member)
		return inOther && other.GivesPresence()
	})
}

// followedBy returns the members of followed groups whom the user's clients watch.
func (f *Feature) followedBy(c *router.Ctx) *following.Contacts {
	return router.Value(c.Actor, followedKey{}, func() *following.Contacts {
		all := following.WatchedBy(c.Router(), c.User())
		for member := range all { // order: independent
			f.audience.expect(member, c.User(), true)
		}
		return &all
	})
}

// watched returns the roster of the actor's user, with the members of followed groups.
func (f *Feature) watched(c *router.Ctx) []rosterstate.Item {
	return f.followedBy(c).AddTo(rosterstate.Items(c.State(), c.User()))
}

// watchesAsFollower reports whether the actor's user gets a subject's presence even without a subscription.
func (f *Feature) watchesAsFollower(c *router.Ctx, subject jid.JID) bool {
	return (*f.followedBy(c))[subject].Presence
}

func (f *Feature) followedChanged(c *router.Ctx) {
	known := f.followedBy(c)
	before, now := *known, following.WatchedBy(c.Router(), c.User())
	*known = now

	for _, member := range before.Changed(now) {
		shown := now[member].Presence
		if item, _ := rosterstate.Get(c.State(), c.User(), member); shown != before[member].Presence && !item.Sub.HasTo() {
			f.audience.expect(member, c.User(), shown)
			f.review(c, member, shown)
		}
	}
}

// expect drops a circle that the change feed has not yet brought up to the state which a watcher's actor has read.
func (a *audience) expect(subject, watcher jid.JID, watches bool) {
	if c := a.lookup(subject); c != nil && c.watchers.contains(watcher) != watches {
		a.forget(subject)
	}
}

// addFollowers appends a subject's followers to its other watchers, unless the subject blocks them.
func (c *circle) addFollowers(r fsm.Reader, watchers []jid.JID) []jid.JID {
	followers := following.FollowersOf(r, c.rules.Owner, company.NamesAndPresence)
	if len(followers) == 0 {
		return watchers
	}

	subscribed := make(map[jid.JID]bool, len(watchers))
	for _, watcher := range watchers {
		subscribed[watcher] = true
	}
	for _, follower := range followers {
		if !subscribed[follower] && !c.watchers.contains(follower) && !state.Blocked(c.rules.Blocked, follower) {
			watchers = append(watchers, follower)
		}
	}
	return watchers
}

// watchersOf returns the bare JIDs that have a subscription to a subject or follow it, including those that it blocks.
func watchersOf(r fsm.Reader, subject jid.JID) (all []jid.JID) {
	subscribed := map[jid.JID]bool{}
	for _, item := range rosterstate.Items(r, subject) {
		if item.Sub.HasFrom() {
			all, subscribed[item.Contact] = append(all, item.Contact), true
		}
	}

	followers := following.FollowersOf(r, subject, company.NamesAndPresence)
	return append(all, slices.DeleteFunc(followers, func(follower jid.JID) bool { return subscribed[follower] })...)
}
