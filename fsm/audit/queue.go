package audit

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// The outbound queue holds audit entries and login events until the SIEM has received them. Events are numbered
// without gaps. Each class has its own limit, and a full class drops its new events, so nothing queued is displaced.

// Limits of one log entry, in events.
const (
	MaxBatch   = 500  // added
	MaxRemoved = 2000 // removed
)

// Settings of the outbound queue.
var (
	Server = config.String("siem.server", "", checkServer, config.Cluster,
		"Syslog server (RFC 5425) that receives audit entries and login events: tls://HOST[:PORT], default port 6514. Empty: off.")
	MaxQueued = config.Int("siem.max_queued", 1_000_000, 1000, 20_000_000, config.Cluster,
		"Maximum number of events queued for siem.server, separately for audit entries, refused requests, logins and failed logins. Further events are lost and raise an alarm.")
)

// Tables of the outbound queue.
var (
	QueueTable  = fsm.NewTable[uint64, *auditpb.Queued]("audit.queue", fsm.Naming(fsm.AfterPeriod, fsm.Confidential)).Since(7) // by sequence number
	StatusTable = fsm.NewTable[fsm.None, *auditpb.QueueRow]("audit.queue-status", fsm.Impersonal).Since(7)
	batchTable  = fsm.NewTable[uint64, string]("audit.batches", fsm.Impersonal).Since(7) // node ID → ID of its last batch
)

var serverURL = regexp.MustCompile(`^tls://([A-Za-z0-9._-]+|\[[0-9A-Fa-f.]*:[0-9A-Fa-f:.]+\])(?::([0-9]{1,5}))?$`)

var (
	errBatchSize = fault.Declare("audit.batch-size", fault.TooLarge, "too many events in one entry")
	errClass     = fault.Declare("audit.unknown-class", fault.BadRequest, "unknown event class")
)

// Address returns HOST:PORT of a value of siem.server; "" if it is empty or invalid.
func Address(server string) string {
	m := serverURL.FindStringSubmatch(server)
	if m == nil {
		return ""
	}
	port, err := strconv.ParseUint(cmp.Or(m[2], "6514"), 10, 16)
	if err != nil || port == 0 {
		return ""
	}
	return m[1] + ":" + strconv.FormatUint(port, 10)
}

func checkServer(text string) error {
	if text != "" && Address(text) == "" {
		return errors.New("must be tls://HOST or tls://HOST:PORT, such as tls://siem.example.com:6514")
	}
	return nil
}

// Queue is the state of the outbound queue.
type Queue struct {
	// Server is siem.server. After that is cleared, it is the previous value until the queue is empty, so that the
	// SIEM also receives the audit entry of that change.
	Server string
	// The events after Removed, up to Last, are queued.
	Removed, Last uint64
	// Lost counts the dropped events, of which an administrator has acknowledged Accepted.
	Lost, Accepted uint64
}

// Len returns the number of queued events.
func (q Queue) Len() uint64 { return q.Last - q.Removed }

// QueueOf returns the state of the outbound queue.
func QueueOf(r fsm.Reader) Queue {
	row := loadQueue(r)
	return Queue{row.Server, row.Removed, row.Last, row.Lost, row.Accepted}
}

func loadQueue(r fsm.Reader) *auditpb.QueueRow {
	row := StatusTable.Value(r, fsm.None{})
	row.Server = cmp.Or(Server.Get(r, 0), row.Server)
	if row.Queued == nil {
		row.Queued = make([]uint64, auditpb.Queued_LOSS+1)
	}
	return row
}

// EachQueued calls fn for the queued events in order, until it returns false.
func EachQueued(r fsm.Reader, fn func(number uint64, e *auditpb.Queued) bool) {
	for number, e := range QueueTable.Range(r).From(QueueOf(r).Removed + 1).All() {
		shown := redact(Event{Operation: e.Operation, Subject: e.Subject, Text: e.Reason})
		e.Subject, e.Reason = shown.Subject, shown.Text
		if !fn(number, e) {
			return
		}
	}
}

// ForQueue converts an audit entry to an event of the outbound queue.
func ForQueue(n Event) *auditpb.Queued {
	e := &auditpb.Queued{Time: n.Time.UnixNano(), Node: n.Node, User: truncate(n.Actor), Interface: truncate(n.Surface), From: truncate(n.From),
		Operation: truncate(n.Operation), Subject: truncate(n.Subject)}
	if n.Code != 0 {
		e.Class, e.Reason = auditpb.Queued_REFUSAL, truncate(n.Text)
	}
	if n.Interrupted {
		e.Reason = truncate("interrupted: " + n.Text)
	}
	return e
}

// BatchEntry queues the events that a node has collected. It is idempotent until that node's next batch.
func BatchEntry(b *auditpb.Batch) *log.Entry { return log.New(log.AuditBatch, b) }

// RemoveEntry removes the events up to a sequence number, but at most MaxRemoved. It is idempotent within that limit.
func RemoveEntry(through uint64) *log.Entry {
	return log.New(log.AuditProgress, &auditpb.Progress{Through: through})
}

// AcceptLossEntry acknowledges the losses up to a value of Queue.Lost.
func AcceptLossEntry(lost uint64) *log.Entry {
	return log.New(log.AuditProgress, &auditpb.Progress{Accepted: lost})
}

// forward queues a new audit entry. A long list of targets takes several events, because receivers limit their size.
func forward(tx *fsm.Tx, n Event) {
	if row := loadQueue(tx); row.Server != "" {
		row.Draining = Server.Get(tx, 0) == ""
		parts := []string{n.Subject}
		if n.ID != "" && tx.Version() >= log.AtomicAudit {
			parts = Split(n.Subject)
		}
		for _, n.Subject = range parts {
			enqueue(tx, row, ForQueue(n))
		}
		saveQueue(tx, row)
	}
}

func addBatch(tx *fsm.Tx, body *auditpb.Batch) error {
	if len(body.Events) > MaxBatch {
		return errBatchSize.New("")
	}
	row, node := loadQueue(tx), uint64(body.Node)
	if row.Server == "" || batchTable.Value(tx, node) == body.Id {
		return nil
	}
	batchTable.Put(tx, node, body.Id)
	for _, event := range body.Events {
		if event.Class < 0 || event.Class >= auditpb.Queued_LOSS {
			return errClass.New("")
		}
		event.Node = body.Node
		enqueue(tx, row, event)
	}
	row.Lost += body.Lost
	saveQueue(tx, row)
	return nil
}

func progress(tx *fsm.Tx, body *auditpb.Progress) error {
	row := loadQueue(tx)
	for end := min(body.Through, row.Last, row.Removed+MaxRemoved); row.Removed < end; {
		row.Removed++
		event := QueueTable.Value(tx, row.Removed)
		QueueTable.Delete(tx, row.Removed)
		row.Queued[event.Class]--
	}
	row.Accepted = max(row.Accepted, min(body.Accepted, row.Lost))
	saveQueue(tx, row)
	return nil
}

func enqueue(tx *fsm.Tx, row *auditpb.QueueRow, e *auditpb.Queued) {
	if row.Queued[e.Class] >= uint64(MaxQueued.Get(tx, 0)) {
		row.Lost++
		return
	}
	row.Last++
	row.Queued[e.Class]++
	QueueTable.Put(tx, row.Last, e)
}

// saveQueue reports new losses to the SIEM, with at most one such event in the queue, and stores the row.
func saveQueue(tx *fsm.Tx, row *auditpb.QueueRow) {
	if row.Lost > row.Reported && row.Queued[auditpb.Queued_LOSS] == 0 {
		enqueue(tx, row, &auditpb.Queued{Class: auditpb.Queued_LOSS, Time: tx.Time().UnixNano(), Lost: row.Lost - row.Reported})
		row.Reported = row.Lost
	}
	if row.Draining && row.Removed == row.Last {
		row.Server, row.Draining = "", false
	}
	StatusTable.Put(tx, fsm.None{}, row)
}
