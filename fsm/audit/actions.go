package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
	"muster/log"
)

// From log.AtomicAudit, an action writes several notes with one ID, which result in one audit entry. See DESIGN.md.

// maxTargets is the maximum length of a subject that lists targets, in bytes.
const maxTargets = 4 << 20

// Tables of actions.
var (
	RunningTable = fsm.NewTable[string, *auditpb.NoteRow]("audit.running", fsm.Naming(fsm.AfterPeriod, fsm.Confidential)).Since(log.AtomicAudit) // the actions without an outcome, by ID
	endedTable   = fsm.NewTable[string, uint64]("audit.ended", fsm.Impersonal).Since(log.AtomicAudit)                                            // ID → sequence number of its newest audit entry
)

// Result values of an action's note. There is none if the note stored nothing.
const (
	IsRunning = "running"
	HasEnded  = "ended"
)

// Commit locates an action's log entries in the proposal that carries its note.
type Commit struct {
	Distance int // from the first of them to the note
	Entries  int
	Enough   int // number of accepted entries that completes the action; 0: only EndEntry does
}

// StartEntry records that the action n.ID has started.
func StartEntry(n Event) *log.Entry { return log.New(log.AuditEntry, noteOf(n, auditpb.Note_START)) }

// CommitEntry records that an action has changed something, unless all entries of the commit are rejected.
// It must follow them in the same proposal. The subject may be left out once it is stored.
func CommitEntry(n Event, c Commit) *log.Entry {
	note := noteOf(n, auditpb.Note_COMMIT)
	note.Distance, note.Entries, note.Enough = uint32(c.Distance), uint32(c.Entries), uint32(c.Enough)
	return log.New(log.AuditEntry, note)
}

// EndEntry records the outcome of an action, unless its commit has done so.
func EndEntry(n Event) *log.Entry { return log.New(log.AuditEntry, noteOf(n, auditpb.Note_END)) }

func noteOf(n Event, phase auditpb.Note_Phase) *auditpb.Note {
	subject := truncate(n.Subject)
	if n.Bulk {
		subject = truncateTo(n.Subject, maxTargets)
	}
	return &auditpb.Note{Id: n.ID, Phase: phase, Operation: truncate(n.Operation), Subject: subject,
		Code: uint32(n.Code), Text: truncate(n.Text), From: truncate(n.From), Interrupted: n.Interrupted}
}

// Running returns the actions that have no outcome yet, newest first.
func Running(r fsm.Reader) (all []Event) {
	for row := range RunningTable.Values(r) {
		all = append(all, redact(decode(0, row)))
	}
	slices.SortStableFunc(all, func(a, b Event) int { return b.Time.Compare(a.Time) })
	return all
}

// ScanAll is ScanBack, but begins with the running actions if before is 0.
func ScanAll(r fsm.Reader, before uint64, filter Filter, fn func(n Event) bool) {
	if before == 0 && slices.ContainsFunc(Running(r), func(n Event) bool { return !fn(n) }) {
		return
	}
	Search(r, before, filter, fn)
}

// advance applies a note of an action. Notes can be repeated, and can arrive in any order.
func advance(tx *fsm.Tx, e *log.Entry, note *auditpb.Note) {
	accepted := uint32(tx.Accepted(int(note.Distance), int(note.Entries)))
	if note.Phase == auditpb.Note_COMMIT && accepted == 0 {
		return
	}

	row, ended := loadAction(tx, e, note)
	if ended && !corrects(note, row) {
		tx.SetResult([]byte(HasEnded))
		return
	}

	row.Applied = row.Applied || accepted > 0
	row.Note = &auditpb.Note{Id: note.Id, Operation: note.Operation, Subject: cmp.Or(note.Subject, row.Note.GetSubject()),
		From: note.From, Code: note.Code, Text: note.Text, Interrupted: note.Interrupted}
	if note.Phase == auditpb.Note_END || note.Enough > 0 && accepted >= note.Enough {
		if accepted < note.Entries {
			row.Note.Subject += fmt.Sprintf(" (%d of %d changes refused)", note.Entries-accepted, note.Entries)
		}
		finish(tx, row)
		return
	}

	RunningTable.Put(tx, note.Id, row)
	tx.SetResult([]byte(IsRunning))
}

// loadAction returns what is stored about a note's action, or a new row.
func loadAction(tx *fsm.Tx, e *log.Entry, note *auditpb.Note) (row *auditpb.NoteRow, ended bool) {
	if row, ok := RunningTable.Get(tx, note.Id); ok {
		return row, false
	}
	if number, ok := endedTable.Get(tx, note.Id); ok {
		return Table.Get(tx, number)
	}
	return newRow(tx, e, note), false
}

// corrects reports whether a late note contradicts the audit entry of its action, and so needs another one.
func corrects(note *auditpb.Note, entry *auditpb.NoteRow) bool {
	failed := entry.Note.GetCode() != 0
	if note.Phase == auditpb.Note_COMMIT {
		return failed && !entry.Applied
	}
	if note.Phase == auditpb.Note_START || note.Interrupted {
		return false
	}
	return failed != (note.Code != 0)
}

// finish turns an action into an audit entry. What was applied outweighs an outcome that the proposer does not know.
func finish(tx *fsm.Tx, row *auditpb.NoteRow) {
	note := row.Note
	switch {
	case row.Applied && note.Interrupted:
		note.Code, note.Text = 0, "changes were applied, but later steps may be missing"
	case row.Applied && note.Code != 0:
		note.Text += " (partly applied)"
	}

	row.Time = tx.Time().UnixNano()
	number := appendRow(tx, row)
	RunningTable.Delete(tx, note.Id)
	endedTable.Put(tx, note.Id, number)
	tx.SetResult([]byte(HasEnded))
}

// remove deletes an audit entry, and with it the ID of its action.
func remove(tx *fsm.Tx, number uint64) {
	if tx.Version() >= log.AtomicAudit {
		row, exists := Table.Get(tx, number)
		if id := row.Note.GetId(); exists && endedTable.Value(tx, id) == number {
			endedTable.Delete(tx, id)
		}
	}
	Table.Delete(tx, number)
}

// Split divides a subject between words into parts that each fit an event. "..." marks where it continues.
func Split(subject string) (parts []string) {
	const mark = "..."
	prefix := ""
	for len(prefix)+len(subject) > maxText {
		end := maxText - 2*len(mark+" ")
		if space := strings.LastIndexByte(subject[:end], ' '); space > 0 {
			end = space
		}
		for back := 1; back < utf8.UTFMax && !utf8.RuneStart(subject[end]); back++ {
			end--
		}

		parts = append(parts, prefix+subject[:end]+" "+mark)
		prefix, subject = mark+" ", strings.TrimPrefix(subject[end:], " ")
	}
	return append(parts, prefix+subject)
}
