// Package state stores the cluster's deduplicated alarm events and each notification channel's delivery cursor in
// replicated state.
//
// Callers: the notify feature proposes and reads. Invariants: an alarm reported by two nodes is one alarm; an event's
// number never changes, so receivers can detect duplicates; at most MaxEvents are retained.
package state

import (
	"encoding/binary"
	"time"

	"muster/feature/operations/notify/state/notifypb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Limits.
const (
	MaxEvents = 1000 // kept as history, and for channels that cannot be told just now
	MaxOpen   = 500  // alarms at a time
	maxText   = 2000 // bytes of a reason
)

var (
	open    = fsm.NewTable[[]byte, []byte]("notify.open", fsm.Naming(fsm.AfterPeriod, fsm.Internal))   // name → Open
	events  = fsm.NewTable[[]byte, []byte]("notify.events", fsm.Naming(fsm.AfterPeriod, fsm.Internal)) // number → Event
	cursors = fsm.NewTable[[]byte, []byte]("notify.cursors", fsm.Impersonal)                           // channel → Cursor
)

// Module returns the module of notifications.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/operations/notify/state",
		Tables:   []fsm.AnyTable{open, events, cursors},
		Handlers: map[log.Kind]fsm.Handler{log.NotifyEvent: fsm.Handle(note), log.NotifySent: fsm.Handle(told)},
	}
}

// Alarm is an alarm of the cluster.
type Alarm struct {
	Name     string
	Severity string
	Reason   string
	Since    time.Time
	Nodes    []string // that report it
	Stage    int
}

func (a Alarm) body() *notifypb.Alarm {
	return &notifypb.Alarm{Name: fsm.Text(a.Name), Severity: a.Severity, Reason: fsm.Text(a.Reason[:min(len(a.Reason), maxText)]), Since: a.Since.Unix(), Nodes: a.Nodes, Stage: int32(a.Stage)}
}

func alarmOf(b *notifypb.Alarm) Alarm {
	return Alarm{b.GetName(), b.GetSeverity(), b.GetReason(), time.Unix(b.GetSince(), 0).UTC(), b.GetNodes(), int(b.GetStage())}
}

// Event is an alarm raised, become worse, or cleared.
type Event struct {
	Number   uint64
	Incident uint64 // number of the event that raised the alarm first
	Raised   bool
	At       time.Time
	Alarm    Alarm
}

// NoteEntry says which alarms came, or became worse, and which are over.
func NoteEntry(raised []Alarm, cleared []string) *log.Entry {
	body := &notifypb.Note{Cleared: cleared}
	for _, a := range raised {
		body.Raised = append(body.Raised, a.body())
	}
	return log.New(log.NotifyEvent, body)
}

// ToldEntry says that a channel was told of the events up to number.
func ToldEntry(channel string, number uint64) *log.Entry {
	return log.New(log.NotifySent, &notifypb.Told{Channel: channel, Number: number})
}

// ForgetEntry says that a channel has no destination any more.
func ForgetEntry(channel string) *log.Entry {
	return log.New(log.NotifySent, &notifypb.Told{Channel: channel, Forget: true})
}

// Open returns the alarms that were noted and are not over, by name.
func Open(r fsm.Reader) map[string]Alarm {
	all := map[string]Alarm{}
	for _, row := range fsm.Rows[notifypb.Open](r, open, nil) {
		all[row.Alarm.GetName()] = alarmOf(row.Alarm)
	}
	return all
}

// Events returns what came after an event, the oldest first, most at most.
func Events(r fsm.Reader, after uint64, most int) (all []Event) {
	r.Scan(events, nil, key(after+1), func(k, v []byte) bool {
		var row notifypb.Event
		fsm.Decode(events, v, &row)
		all = append(all, Event{binary.BigEndian.Uint64(k), row.Incident, row.Raised, time.Unix(row.At, 0).UTC(), alarmOf(row.Alarm)})
		return len(all) < most
	})
	return all
}

// Last returns the number of the latest event; 0 if there is none.
func Last(r fsm.Reader) (number uint64) {
	r.ScanBack(events, nil, nil, func(k, _ []byte) bool {
		number = binary.BigEndian.Uint64(k)
		return false
	})
	return number
}

// Cursor returns how far a channel was told; false if it never was.
func Cursor(r fsm.Reader, channel string) (uint64, bool) {
	var row notifypb.Cursor
	ok := fsm.Load(r, cursors, fsm.Key(channel), &row)
	return row.Number, ok
}

func key(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

func note(tx *fsm.Tx, body *notifypb.Note) error {
	count := 0
	tx.Scan(open, nil, nil, func(_, _ []byte) bool { count++; return true })
	for _, a := range body.Raised {
		if a.GetName() == "" {
			return fault.New(fault.BadRequest, "notify.note", "", "an alarm has a name")
		}
		var row notifypb.Open
		known := fsm.Load(tx, open, fsm.Key(a.Name), &row)
		if known && row.Alarm.GetSeverity() == a.Severity && row.Alarm.GetStage() >= a.Stage || !known && count >= MaxOpen {
			continue // another leader noted it
		}
		number := Last(tx) + 1
		if !known {
			row.Number = number
			count++
		}
		row.Alarm = a
		tx.Save(open, fsm.Key(a.Name), &row)
		record(tx, number, &notifypb.Event{Incident: row.Number, Raised: true, At: tx.Time().Unix(), Alarm: a})
	}
	for _, name := range body.Cleared {
		var row notifypb.Open
		if !fsm.Load(tx, open, fsm.Key(name), &row) {
			continue
		}
		tx.Delete(open, fsm.Key(name))
		record(tx, Last(tx)+1, &notifypb.Event{Incident: row.Number, At: tx.Time().Unix(), Alarm: row.Alarm})
	}
	return nil
}

// record keeps an event, and drops those that are too old: numbers have no gaps.
func record(tx *fsm.Tx, number uint64, e *notifypb.Event) {
	tx.Save(events, key(number), e)
	if number > MaxEvents {
		tx.Delete(events, key(number-MaxEvents))
	}
}

func told(tx *fsm.Tx, body *notifypb.Told) error {
	var row notifypb.Cursor
	known := fsm.Load(tx, cursors, fsm.Key(body.Channel), &row)
	switch {
	case body.Channel == "":
		return fault.New(fault.BadRequest, "notify.told", "", "a channel has a name")
	case body.Forget:
		tx.Delete(cursors, fsm.Key(body.Channel))
	case !known || body.Number > row.Number:
		tx.Save(cursors, fsm.Key(body.Channel), &notifypb.Cursor{Number: body.Number})
	}
	return nil
}
