package state

import (
	"muster/feature/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/user"
)

var blockers = fsm.NewMentions("blocking.mentions", user.SinceRename, Lists, func(key, _ []byte) []string { return fsm.SplitKey(key)[1:] })

// renameUser moves the user's block list, and keeps the user blocked by others.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, key := range blockers.Rows(tx, from) {
		parts := fsm.SplitKey(key)
		next := fsm.Key(parts[0], user.RenameJID(parts[1], from, to))
		if _, twice := tx.Get(Lists, next); twice {
			tx.Save(countTable, []byte(parts[0]), &blockingpb.CountRow{Count: count(tx, parts[0]) - 1})
		}
		tx.Move(Lists, key, next)
	}
	return fsm.MoveRows(Lists, countTable)(tx, from, to)
}
