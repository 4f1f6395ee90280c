package user

import (
	"muster/fsm"
	"muster/fsm/user/userpb"
)

// Stored messages follow an account later than the control log does: a rename is pending at first, and a deleted
// account's messages keep its JID until the eviction. A copy of messages, such as an export, therefore needs the
// history of the finished renames, not that of the accounts.

// messageNames records each finished rename of stored messages. It shares its ticks with names.
var messageNames = fsm.NewTable[tenureKey, *userpb.Tenure]("user.names-in-messages", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(SinceAccountIDs)

func recordRenamedMessages(tx *fsm.Tx, from, to string) {
	messageNames.Put(tx, tenureKeyOf(from, nextTick(tx)), &userpb.Tenure{RenamedTo: to})
}

// FollowMessages returns the JID or alias that the stored messages which named a JID at a tick have after the renames
// that have finished since.
func FollowMessages(r fsm.Reader, name string, tick uint64) string {
	return follow(r, messageNames, name, tick)
}
