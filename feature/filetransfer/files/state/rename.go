package state

import (
	"muster/feature/filetransfer/files/state/filespb"
	"muster/fsm"
)

// renameUser changes the owner of a user's files. Their URLs stay valid.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, id := range idsOf(tx, from) {
		var row filespb.Row
		if fsm.Load(tx, files, []byte(id), &row) {
			row.Owner = to
			tx.Save(files, []byte(id), &row)
		}
	}
	moveEnded(tx, from, to)
	return fsm.MoveRows(owned, usages)(tx, from, to)
}
