package state

import (
	"muster/fsm"
	"muster/fsm/user"
)

var mentions = fsm.NewMentions("reports.mentions", user.SinceRename, reports, func(key, _ []byte) []string { return []string{reports.DecodeKey(key).Reported} })

// renameUser moves the reports by and about a user.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, stored := range mentions.Rows(tx, from) {
		key := reports.DecodeKey(stored)
		reports.Move(tx, key, reportKey{key.Reporter, user.RenameJID(key.Reported, from, to)})
	}
	tx.MovePrefix(reports, from, to)
	return nil
}
