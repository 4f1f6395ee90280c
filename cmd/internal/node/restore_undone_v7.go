package node

import (
	"slices"
	"strings"

	compliance "muster/feature/records/state"
	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
)

// Scripts read these subjects and texts from a restore's report, so they are frozen as release 1.7 has them. Add nothing
// here: the complete list, backup.LogReport.Changes, is derived from the log.

// undoneRows describes, by table, a row that was added, changed or deleted. The key starts with the subject. "": not listed.
var undoneRows = map[string]struct{ added, changed, deleted string }{
	"peering.peers":         {"", "", "the peer cluster was removed"},
	"blocking.walls":        {"the ethical wall was created", "the ethical wall was changed", ""},
	"blocking.wall-members": {"members were added to the ethical wall group", "", ""},
	"compliance.rules":      {"a retention rule of this scope was added", "a retention rule of this scope was changed", "a retention rule of this scope was removed"},
	"cluster.secrets":       {"", "the stored secret was changed", "the stored secret was deleted"},
}

// undoneChange implements backup.Machines.Undone.
func undoneChange(restored fsm.Reader, c fsm.Change) (subject, change string) {
	existed := func() bool { _, ok := restored.Get(c.Table, c.Key); return ok }
	subject = fsm.SplitKey(c.Key)[0]
	switch texts, listed := undoneRows[c.Table.Name()]; {
	case c.Table == user.Table:
		if r, ok := user.RevocationOf(c); ok && r.Cause == user.CauseDeleted && existed() {
			change = r.Cause.String() + " or renamed"
		}
	case c.Table == config.SettingTable: // settings grant access to trunks, components and partners
		subject, change = config.CurrentName(subject), "the setting was changed"
	case c.Table == compliance.HoldTable:
		change = holdChange(restored, c)
	case !listed:
	case c.Before == nil:
		change = texts.added
	case !existed():
	case c.After == nil:
		change = texts.deleted
	default:
		change = texts.changed
	}
	return subject, change
}

func holdChange(restored fsm.Reader, c fsm.Change) string {
	if c.After == nil {
		return "the legal hold was released"
	}
	var before, after compliancepb.Hold
	fsm.Load(restored, c.Table, c.Key, &before)
	fsm.Decode(c.Table, c.After, &after)
	if added := slices.DeleteFunc(after.Jids, func(j string) bool { return slices.Contains(before.Jids, j) }); len(added) > 0 {
		return "the legal hold was placed on " + strings.Join(added, ", ")
	}
	return ""
}
