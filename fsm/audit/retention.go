package audit

import (
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/log"
)

const (
	day        = 24 * time.Hour
	sevenYears = 2557 * day // with two leap days
)

var setSecurityRetention = config.Duration("audit.security_retention", sevenYears, 30*day, 36525*day, config.Cluster,
	"Minimum retention period of security and compliance entries in the audit log, however many entries follow them.")

// Routine operations grant no rights, reveal no content and change no policy. Every other operation, including any that
// a later release adds, writes a security entry. The handler reads these lists, so a change needs a cluster version.
var (
	routineGroups     = strings.Fields("absence announcement assign checklist endpoint ha")
	routineOperations = strings.Fields(`
		alarm.forget alarm.test calendar.hide calendar.show callcontrol.dial callcontrol.hangup callcontrol.reset cisco.import
		integration.resume message.announce message.send phone.line presence.override profile.assign profile.unassign
		room.create room.import room.migrate roster.group-add roster.group-delete roster.group-remove roster.import`)
)

func isRoutine(operation string) bool {
	group, _, _ := strings.Cut(operation, ".")
	return slices.Contains(routineGroups, group) || slices.Contains(routineOperations, operation)
}

// retain reports whether an entry that audit.max_notes no longer covers stays as a security entry, and then indexes it.
// A refusal that changed nothing does not stay, because anybody with a role can cause any number of them.
func retain(tx *fsm.Tx, number uint64) bool {
	if tx.Version() < log.AuditRetention {
		return false
	}
	row, ok := Table.Get(tx, number)
	if !ok {
		return false
	}

	// Ages are measured from this entry's time, so that a jump of the clock expires nothing.
	expire(tx, min(row.Time, tx.Time().UnixNano())-int64(setSecurityRetention.Get(tx, 0)))

	refused := row.Note.GetCode() != 0 && !row.Applied && !row.Note.GetInterrupted()
	if refused || isRoutine(row.Note.GetOperation()) {
		return false
	}

	retainedTable.Put(tx, number, row.Time)
	return true
}

// expire deletes some of the retained entries from before a time, in Unix nanoseconds.
func expire(tx *fsm.Tx, before int64) {
	for number, written := range retainedTable.Range(tx).Limit(maxPruned).All() {
		if written >= before {
			return
		}

		remove(tx, number)
		refusalTable.Delete(tx, number)
		retainedTable.Delete(tx, number)
	}
}
