package state

import (
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
)

// CountWithFollowed returns the number of contacts that roster.max_contacts limits: a user's own, and the other members
// of the groups that the user follows.
func CountWithFollowed(r fsm.Reader, user jid.JID) int {
	return int(loadRoster(r, user).Contacts) + onlyFollowed(r, user, user)
}

// onlyFollowed counts the members of a user's followed groups who are neither own contacts nor the given one.
func onlyFollowed(r fsm.Reader, user, except jid.JID) (n int) {
	counted := map[string]bool{user.String(): true, except.String(): true}
	for _, v := range company.FollowedBy(r, user.String()) {
		for _, member := range v.Members {
			if counted[member] {
				continue
			}

			counted[member] = true
			if item, own := Own(r, user, mustParse(member)); !own || item.Hidden {
				n++
			}
		}
	}
	return n
}
