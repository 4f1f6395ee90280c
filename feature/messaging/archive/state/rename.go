package state

import (
	"slices"

	"muster/feature/messaging/archive/state/archivepb"
	"muster/fsm"
	"muster/fsm/user"
)

var mentions = fsm.NewMentions("archive.mentions", user.SinceRename, Table, func(_ string, row *archivepb.Prefs) []string {
	return slices.Concat(row.Always, row.Never)
})

// moveOwn moves the user's preferences, occupant seed and tag. Other users' lists keep the JID.
func moveOwn(tx *fsm.Tx, from, to string) error {
	holderRenamed(tx, from, to)
	tx.MovePrefix(Table, from, to)
	return nil
}

// renameUser moves the user's preferences and updates the lists of others.
func renameUser(tx *fsm.Tx, from, to string) error {
	holderRenamed(tx, from, to)
	for _, key := range mentions.Rows(tx, from) {
		row := Table.Value(tx, key)
		for _, list := range []*[]string{&row.Always, &row.Never} {
			for i, j := range *list {
				(*list)[i] = user.RenameJID(j, from, to)
			}
			slices.Sort(*list)
			*list = slices.Compact(*list)
		}
		Table.Put(tx, key, row)
	}
	tx.MovePrefix(Table, from, to)
	return nil
}
