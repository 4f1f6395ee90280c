package state

import (
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// RoomPrefix begins the JID of each MUC room that is a conversation with a duty. No other new room may have it.
const RoomPrefix = compliance.ConversationPrefix

// RoomName returns the local part of an asker's conversation.
func (d Duty) RoomName(r fsm.Reader, asker user.ID) string {
	return compliance.ConversationName(r, d.ID, asker)
}

// IsConversation reports whether a room of this cluster is a conversation with a duty. It reads no state.
func IsConversation(room jid.JID) bool {
	_, _, ok := compliance.ParseConversation(room.Local)
	return ok
}

// OfRoom returns the duty of a conversation; false for another room, and if the duty was deleted.
func OfRoom(r fsm.Reader, room jid.JID) (Duty, bool) {
	id, _, ok := compliance.ParseConversation(room.Local)
	if !ok {
		return Duty{}, false
	}

	if d, ok := Get(r, byID.Value(r, id)); ok && d.ID == id { // a new duty can have the JID of a deleted one
		return d, true
	}
	return Duty{}, false
}
