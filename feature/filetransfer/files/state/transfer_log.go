package state

import (
	"bytes"
	"time"

	"muster/feature/filetransfer/files/state/filespb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Limits of the trail: who sent which file to whom, and who fetched it.
const (
	MaxEvents  = 500  // in one entry
	maxForget  = 5000 // events that one entry removes
	maxReason  = 500  // bytes of a refusal's reason
	maxAddress = 3100 // bytes of an address of a person or room
)

type trailKey struct {
	Time int64 // Unix nanoseconds
	Mark uint32
}

var trail = fsm.NewTable[trailKey, *filespb.Event]("files.trail", fsm.ByField("who", fsm.AfterPeriod, fsm.Shown))

// encodedTrail lets a search skip the rows of other files without decoding them.
var encodedTrail = trail.As[trailKey, []byte]()

// What happened to a file.
const (
	Stored  = "stored"  // its owner put it on the server
	Sent    = "sent"    // somebody sent its address to somebody
	Fetched = "fetched" // somebody got it
	Held    = "refused" // the check said that nobody may have it
)

// Event is a line of the trail.
type Event struct {
	Time  time.Time
	Mark  uint32 // tells events of the same time apart
	What  string
	File  string // id
	Name  string
	Size  int64
	Owner string
	Who   string // "" if that is not known
	To    string
	From  string // network address
}

// TrailEntry notes what happened, at most MaxEvents. Noted twice it counts once.
func TrailEntry(events ...Event) *log.Entry {
	body := &filespb.Trail{}
	for _, e := range events {
		body.Events = append(body.Events, &filespb.Event{Time: e.Time.UnixNano(), Mark: e.Mark, What: e.What, File: e.File, Name: fsm.Text(e.Name), Size: e.Size,
			Owner: e.Owner, Who: e.Who, To: e.To, From: e.From})
	}
	return log.New(log.FileTrail, body)
}

// ForgetEntry removes the oldest events before a time, some thousand at once.
func ForgetEntry(before time.Time) *log.Entry {
	return log.New(log.FileTrailTrim, &filespb.Forget{Before: before.UnixNano()})
}

// JudgeEntry says what the check found. What is gone is passed over.
func JudgeEntry(id string, v Verdict, reason string) *log.Entry {
	return log.New(log.FileVerdict, &filespb.Judge{Id: id, Verdict: v, Reason: fsm.Text(reason[:min(len(reason), maxReason)])})
}

// Trail calls fn for what happened, the latest first, until it returns false.
func Trail(r fsm.Reader, fn func(Event) bool) {
	for e := range trail.Range(r).Backward().Values() {
		if !fn(eventOf(e)) {
			return
		}
	}
}

// EventsOf returns a file's events since a time, oldest first.
func EventsOf(r fsm.Reader, id string, since time.Time) (all []Event) {
	key := []byte(id)
	for row := range encodedTrail.Range(r).From(trailKey{Time: since.UnixNano()}).Values() {
		if !bytes.Contains(row, key) {
			continue
		}

		if e := trail.Decode(row); e.File == id {
			all = append(all, eventOf(e))
		}
	}
	return all
}

func eventOf(e *filespb.Event) Event {
	return Event{time.Unix(0, e.Time), e.Mark, e.What, e.File, e.Name, e.Size, e.Owner, e.Who, e.To, e.From}
}

// Oldest returns when the first event was that is remembered; false if none is.
func Oldest(r fsm.Reader) (time.Time, bool) {
	for key := range trail.Keys(r) {
		return time.Unix(0, key.Time), true
	}
	return time.Time{}, false
}

func note(tx *fsm.Tx, body *filespb.Trail) error {
	if len(body.Events) > MaxEvents {
		return fault.New(fault.TooLarge, "file.trail", "", "too many events at once")
	}
	for _, one := range body.Events {
		if one.GetTime() <= 0 || one.What == "" || len(one.File) > maxID || len(one.Name) > maxName || max(len(one.Owner), len(one.Who), len(one.To), len(one.From)) > maxAddress {
			continue // a line that nobody could read would hold up the others
		}
		trail.Put(tx, trailKey{one.Time, one.Mark}, one)
	}
	return nil
}

func forgetTrail(tx *fsm.Tx, body *filespb.Forget) error {
	trail.Range(tx).Before(trailKey{Time: max(body.Before, 0)}).Limit(maxForget).Delete(tx)
	return nil
}

func judge(tx *fsm.Tx, body *filespb.Judge) error {
	row, ok := Files.Get(tx, body.Id)
	if !ok {
		return nil
	}
	row.Verdict, row.Reason = body.Verdict, body.Reason
	Files.Put(tx, body.Id, row)
	return nil
}
