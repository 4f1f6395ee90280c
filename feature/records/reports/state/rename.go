package state

import (
	"muster/feature/records/reports/state/reportspb"
	"muster/fsm"
	"muster/fsm/user"
)

var mentions = fsm.NewMentions("reports.mentions", user.SinceRename, reports, func(key reportKey, _ *reportspb.Row) []string { return []string{key.Reported} })

// renameUser moves the reports by and about a user.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, key := range mentions.Rows(tx, from) {
		reports.Move(tx, key, reportKey{key.Reporter, user.RenameJID(key.Reported, from, to)})
	}
	tx.MovePrefix(reports, from, to)
	return nil
}
