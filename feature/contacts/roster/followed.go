package roster

import (
	"muster/feature/contacts/following"
	"muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/internal/jid"
	"muster/router"
)

// A session holds the members of followed groups that it was sent, and gets the difference when they change. Its
// version has their digest, because an ethical wall changes them without a change of the groups.

type followedKey struct{}

// midChange stands for the digest while a client has only some pushes of a change. It equals no digest.
const midChange = 1

// followedOf returns the members of followed groups in a session's roster.
func followedOf(at *router.Attached) following.Contacts {
	sent, _ := at.Data(followedKey{}).(following.Contacts)
	return sent
}

func setFollowed(at *router.Attached, now following.Contacts) {
	if now != nil || followedOf(at) != nil {
		at.SetData(followedKey{}, now)
	}
}

// presentDelta returns a contact as the user's own roster and the shared groups have it now.
func presentDelta(c *router.Ctx, contact jid.JID) state.Delta {
	item, ok := Get(c.Router(), c.User(), contact)
	item.Contact = contact
	return state.Delta{Item: item, Removed: !ok || item.Hidden}
}

// followedChanged pushes the changes of the followed groups.
func followedChanged(c *router.Ctx) {
	now := following.ContactsOf(c.Router(), c.User())
	for _, at := range c.Sessions() {
		has, interested := parseVersion(at.Attr(mark))
		if !interested {
			continue
		}

		changed := followedOf(at).Changed(now)
		setFollowed(at, now)
		for i, contact := range changed {
			has.followed = midChange
			if i == len(changed)-1 {
				has.followed = now.Digest()
			}
			push(c, at, presentDelta(c, contact), has)
		}
	}
}

// resumeFollowed reports whether it is known which members of followed groups a reattached session has.
func resumeFollowed(c *router.Ctx, has version) bool {
	if followedOf(c.Session).Digest() != has.followed || has.followed == 0 {
		now := following.ContactsOf(c.Router(), c.User())
		if now.Digest() != has.followed {
			return false
		}
		setFollowed(c.Session, now)
	}
	return true
}

// nameChangedForFollowers pushes a member's new display name.
func (f *Feature) nameChangedForFollowers(member jid.JID) {
	r := f.reg.Router()
	for _, follower := range following.FollowersOf(r.State(), member, company.NamesOnly) {
		r.Active(follower, func(c *router.Ctx) {
			for _, at := range c.Sessions() {
				has, _ := parseVersion(at.Attr(mark)) // only an interested session has followed contacts
				if _, shown := followedOf(at)[member]; shown {
					push(c, at, presentDelta(c, member), has)
				}
			}
		})
	}
}
