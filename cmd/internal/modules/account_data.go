package modules

import (
	"slices"

	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	groups "muster/feature/identity/groups/state"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// accountHasData is account.HasData. That feature cannot import the subjects that own the data.
func accountHasData(control, messages fsm.Reader, u user.User, predecessor user.Deleted) bool {
	if messages == nil || hasNewWall(control, u, predecessor) || len(roster.OwnItems(control, jid.MustParse(u.Name))) > 0 {
		return true
	}

	return message.MayHaveMessagesSince(messages, u.Name, u.Created) || len(message.Queue(messages, u.Name)) > 0
}

// hasNewWall reports whether an account is in a wall's group that its deleted predecessor was not in.
func hasNewWall(r fsm.Reader, u user.User, predecessor user.Deleted) (found bool) {
	current := groups.Of(r, u.Name)
	former, _ := groups.OfDeleted(r, predecessor.Alias)

	blocking.EachWallGroup(r, func(id, _ string) {
		if slices.Contains(current, id) && !slices.Contains(former, id) {
			found = true
		}
	})
	return found
}
