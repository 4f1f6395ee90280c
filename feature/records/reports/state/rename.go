package state

import (
	"muster/fsm"
	"muster/fsm/user"
)

var mentions = fsm.NewMentions("reports.mentions", user.SinceRename, reports, func(key, _ []byte) []string { return fsm.SplitKey(key)[1:] })

// renameUser moves the reports by and about a user.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, key := range mentions.Rows(tx, from) {
		parts := fsm.SplitKey(key)
		tx.Move(reports, key, fsm.Key(parts[0], user.RenameJID(parts[1], from, to)))
	}
	tx.MovePrefix(reports, from, to)
	return nil
}
