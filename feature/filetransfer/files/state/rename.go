package state

import (
	"muster/fsm"
)

// renameUser changes the owner of a user's files. Their URLs stay valid.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, id := range idsOf(tx, from) {
		if row, ok := Files.Get(tx, id); ok {
			row.Owner = to
			Files.Put(tx, id, row)
		}
	}
	moveEnded(tx, from, to)
	return fsm.MoveRows(owned, usages)(tx, from, to)
}
