// Package state stores the cluster's deduplicated alarm events and each notification channel's delivery cursor in
// replicated state.
//
// Callers: the notify feature proposes and reads. Invariants: an alarm reported by two nodes is one alarm; an event's
// number never changes, so receivers can detect duplicates; at most MaxEvents are retained.
package state

import (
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
	open    = fsm.NewTable[string, *notifypb.Open]("notify.open", fsm.Naming(fsm.AfterPeriod, fsm.Internal)) // by alarm name
	events  = fsm.NewTable[uint64, *notifypb.Event]("notify.events", fsm.Naming(fsm.AfterPeriod, fsm.Internal))
	cursors = fsm.NewTable[string, *notifypb.Cursor]("notify.cursors", fsm.Impersonal) // by channel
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
	for row := range open.Values(r) {
		all[row.Alarm.GetName()] = alarmOf(row.Alarm)
	}
	return all
}

// Events returns what came after an event, the oldest first, most at most.
func Events(r fsm.Reader, after uint64, most int) []Event {
	return events.Range(r).After(after).Limit(most).Map(func(number uint64, row *notifypb.Event) Event {
		return Event{number, row.Incident, row.Raised, time.Unix(row.At, 0).UTC(), alarmOf(row.Alarm)}
	})
}

// Last returns the number of the latest event; 0 if there is none.
func Last(r fsm.Reader) uint64 {
	number, _, _ := events.Range(r).Backward().First()
	return number
}

// Cursor returns how far a channel was told; false if it never was.
func Cursor(r fsm.Reader, channel string) (uint64, bool) {
	row, ok := cursors.Get(r, channel)
	return row.Number, ok
}

func note(tx *fsm.Tx, body *notifypb.Note) error {
	count := open.Range(tx).Count()
	for _, a := range body.Raised {
		if a.GetName() == "" {
			return fault.New(fault.BadRequest, "notify.note", "", "an alarm has a name")
		}
		row, known := open.Get(tx, a.Name)
		if known && row.Alarm.GetSeverity() == a.Severity && row.Alarm.GetStage() >= a.Stage || !known && count >= MaxOpen {
			continue // another leader noted it
		}
		number := Last(tx) + 1
		if !known {
			row.Number = number
			count++
		}
		row.Alarm = a
		open.Put(tx, a.Name, row)
		record(tx, number, &notifypb.Event{Incident: row.Number, Raised: true, At: tx.Time().Unix(), Alarm: a})
	}
	for _, name := range body.Cleared {
		row, ok := open.Get(tx, name)
		if !ok {
			continue
		}
		open.Delete(tx, name)
		record(tx, Last(tx)+1, &notifypb.Event{Incident: row.Number, At: tx.Time().Unix(), Alarm: row.Alarm})
	}
	return nil
}

// record keeps an event, and drops those that are too old: numbers have no gaps.
func record(tx *fsm.Tx, number uint64, e *notifypb.Event) {
	events.Put(tx, number, e)
	if number > MaxEvents {
		events.Delete(tx, number-MaxEvents)
	}
}

func told(tx *fsm.Tx, body *notifypb.Told) error {
	row, known := cursors.Get(tx, body.Channel)
	switch {
	case body.Channel == "":
		return fault.New(fault.BadRequest, "notify.told", "", "a channel has a name")
	case body.Forget:
		cursors.Delete(tx, body.Channel)
	case !known || body.Number > row.Number:
		cursors.Put(tx, body.Channel, &notifypb.Cursor{Number: body.Number})
	}
	return nil
}
