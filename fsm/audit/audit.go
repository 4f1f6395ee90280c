// Package audit stores the replicated audit log of administrators' actions, including rejected ones.
//
// Callers: the operation executor writes an audit entry for each change and each sensitive read; the audit feature
// displays them; the siem feature sends the outbound queue.
//
// Invariants: audit entries are only appended, in log order; the oldest are deleted when there are more than
// audit.max_notes, but a refusal deletes only refusals, and security entries stay for audit.security_retention; no entry
// contains a password; an entry changes only to lose the personal values of an erased account.
package audit

import (
	"time"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/storage/fileid"
	"muster/log"
)

// Limits of the audit log.
const (
	maxText   = 1024 // maximum length of each text field of an audit entry, in bytes
	maxPruned = 8    // maximum number of old entries deleted per new entry
)

// MaxEntries is the setting that limits the size of the audit log.
var MaxEntries = config.Int("audit.max_notes", 100_000, 1000, 10_000_000, config.Cluster,
	"Number of most recent entries that the audit log retains. Of older entries, only those covered by audit.security_retention stay. Refused requests never displace other entries, and can add a tenth to this number.")

// Tables of this module.
var (
	Table      = fsm.NewTable[uint64, *auditpb.NoteRow]("audit.notes", fsm.Naming(fsm.AfterPeriod, fsm.Confidential)) // by sequence number
	countTable = fsm.NewTable[fsm.None, *auditpb.CountRow]("audit.count", fsm.Impersonal)

	refusalTable = fsm.NewTable[uint64, fsm.None]("audit.refusals", fsm.Impersonal).Since(7) // sequence numbers of the entries with an error

	retainedTable = fsm.NewTable[uint64, int64]("audit.retained", fsm.Impersonal).Since(log.AuditRetention) // sequence number → time of a security entry beyond audit.max_notes
)

// Module returns the state machine module that stores the audit log.
func Module() fsm.Module {
	return fsm.Module{Name: "fsm/audit", Tables: []fsm.AnyTable{Table, countTable, refusalTable, QueueTable, StatusTable, batchTable, RunningTable, endedTable, retainedTable},
		Handlers: map[log.Kind]fsm.Handler{log.AuditEntry: fsm.HandleEntry(add), log.AuditBatch: fsm.Handle(addBatch), log.AuditProgress: fsm.Handle(progress)}}
}

// Event is an audit entry: one action and its outcome.
type Event struct {
	Number    uint64 // 0 while the action is running
	Time      time.Time
	Actor     string // who performed the action
	Surface   string // interface through which the action was requested, such as "cli"
	From      string // client IP address; "" if unknown
	Node      uint32 // node that received the request
	Operation string
	Subject   string
	Code      fault.Code // error code; 0: success
	Text      string     // error message

	ID          string // of the action; "" for reads, refused requests and before log.AtomicAudit
	Applied     bool   // the action has changed the control log, even if it failed later
	Interrupted bool   // its node stopped or gave up waiting, so that only Applied is certain
	Bulk        bool   // for writing: the subject lists targets, and is not shortened
}

// Entry returns the Raft log entry that appends an event to the audit log. The event's Time, Actor, Surface and Node
// fields are ignored. The handler takes those values from the log.Entry fields of the same names.
func Entry(n Event) *log.Entry {
	return log.New(log.AuditEntry, &auditpb.Note{Operation: truncate(n.Operation), Subject: truncate(n.Subject), Code: uint32(n.Code), Text: truncate(n.Text), From: truncate(n.From)})
}

// truncate cuts s to maxText bytes and replaces invalid UTF-8.
func truncate(s string) string { return truncateTo(s, maxText) }

func truncateTo(s string, limit int) string {
	if len(s) > limit {
		s = s[:limit-3] + "..."
	}
	return fsm.Text(s)
}

func add(tx *fsm.Tx, e *log.Entry, body *auditpb.Note) error {
	if len(body.Erase) > 0 && tx.Version() >= log.OwnedContent {
		erase(tx, body.Erase)
		return nil
	}
	if body.Id != "" && tx.Version() >= log.AtomicAudit {
		advance(tx, e, body)
		return nil
	}

	if body.Operation == "" || len(body.Operation) > 2*maxText || len(body.Subject) > 2*maxText || len(body.Text) > 2*maxText {
		return fault.New(fault.BadRequest, "audit.note", "", "a note names what was done, in few words")
	}
	appendRow(tx, newRow(tx, e, body))
	return nil
}

func newRow(tx *fsm.Tx, e *log.Entry, note *auditpb.Note) *auditpb.NoteRow {
	return &auditpb.NoteRow{Note: note, Actor: e.Actor, Surface: e.Surface, Time: tx.Time().UnixNano(), Node: e.Node}
}

// appendRow stores an audit entry, queues it for the SIEM, and returns its sequence number.
func appendRow(tx *fsm.Tx, row *auditpb.NoteRow) uint64 {
	count := countTable.Value(tx, fsm.None{})
	count.Notes, count.Last = count.Notes+1, count.Last+1
	if most := uint64(MaxEntries.Get(tx, 0)); tx.Version() < 7 {
		prune(tx, count, most)
	} else {
		if row.Note.Code != 0 {
			count.Refusals++
			refusalTable.Add(tx, count.Last)
		}
		pruneSeparately(tx, count, most)
		forward(tx, decode(count.Last, row))
	}
	Table.Put(tx, count.Last, row)
	countTable.Put(tx, fsm.None{}, count)
	return count.Last
}

// ScanBack calls fn for each audit entry, newest first, until fn returns false. If before is not 0, only entries with a
// sequence number less than that value are visited.
func ScanBack(r fsm.Reader, before uint64, fn func(n Event) bool) { Search(r, before, Filter{}, fn) }

func decode(number uint64, row *auditpb.NoteRow) Event {
	return Event{
		Number: number, Time: time.Unix(0, row.Time).UTC(), Actor: row.Actor, Surface: row.Surface, Node: row.Node,
		Operation: row.Note.GetOperation(), Subject: row.Note.GetSubject(), Code: fault.Code(row.Note.GetCode()),
		Text: row.Note.GetText(), From: row.Note.GetFrom(),
		ID: row.Note.GetId(), Applied: row.Applied, Interrupted: row.Note.GetInterrupted(),
	}
}

// redact hides private keys and the secret keys of file downloads.
func redact(n Event) Event {
	n.Subject, n.Text = config.HideAuditedKeys(fileid.RedactAudit(n.Operation, n.Subject)), fileid.RedactAudit(n.Operation, n.Text)
	return n
}
