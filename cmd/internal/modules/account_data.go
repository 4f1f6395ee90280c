package modules

import (
	roster "muster/feature/contacts/roster/state"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// accountHasData is account.HasData. That feature cannot import the subjects that own the data.
func accountHasData(control, messages fsm.Reader, u user.User) bool {
	if messages == nil || len(roster.OwnItems(control, jid.MustParse(u.Name))) > 0 {
		return true
	}

	return message.MayHaveMessagesSince(messages, u.Name, u.Created) || len(message.Queue(messages, u.Name)) > 0
}
