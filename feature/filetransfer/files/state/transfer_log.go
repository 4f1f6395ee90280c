package state

import (
	"bytes"
	"encoding/binary"
	"math"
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

var trail = fsm.NewTable[[]byte, *filespb.Event]("files.trail", fsm.ByField("who", fsm.AfterPeriod, fsm.Shown)) // time, mark → Event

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
	r.ScanBack(trail, nil, nil, func(_, v []byte) bool { return fn(decodeEvent(v)) })
}

// EventsOf returns a file's events since a time, oldest first.
func EventsOf(r fsm.Reader, id string, since time.Time) (all []Event) {
	key := []byte(id)
	r.Scan(trail, nil, trailKey(since.UnixNano(), 0), func(_, v []byte) bool {
		if !bytes.Contains(v, key) {
			return true
		}

		if e := decodeEvent(v); e.File == id {
			all = append(all, e)
		}
		return true
	})
	return all
}

func decodeEvent(row []byte) Event {
	var e filespb.Event
	fsm.Decode(trail, row, &e)
	return Event{time.Unix(0, e.Time), e.Mark, e.What, e.File, e.Name, e.Size, e.Owner, e.Who, e.To, e.From}
}

// Oldest returns when the first event was that is remembered; false if none is.
func Oldest(r fsm.Reader) (at time.Time, ok bool) {
	r.Scan(trail, nil, nil, func(k, _ []byte) bool {
		at, ok = time.Unix(0, int64(binary.BigEndian.Uint64(k))), true
		return false
	})
	return at, ok
}

func trailKey(at int64, mark uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(at)), mark)
}

func note(tx *fsm.Tx, body *filespb.Trail) error {
	if len(body.Events) > MaxEvents {
		return fault.New(fault.TooLarge, "file.trail", "", "too many events at once")
	}
	for _, one := range body.Events {
		if one.GetTime() <= 0 || one.What == "" || len(one.File) > maxID || len(one.Name) > maxName || max(len(one.Owner), len(one.Who), len(one.To), len(one.From)) > maxAddress {
			continue // a line that nobody could read would hold up the others
		}
		tx.Save(trail, trailKey(one.Time, one.Mark), one)
	}
	return nil
}

func forgetTrail(tx *fsm.Tx, body *filespb.Forget) error {
	var old [][]byte
	tx.Scan(trail, nil, nil, func(k, _ []byte) bool {
		if binary.BigEndian.Uint64(k) >= uint64(min(max(body.Before, 0), math.MaxInt64)) || len(old) == maxForget {
			return false
		}
		old = append(old, append([]byte(nil), k...))
		return true
	})
	for _, k := range old {
		tx.Delete(trail, k)
	}
	return nil
}

func judge(tx *fsm.Tx, body *filespb.Judge) error {
	var row filespb.Row
	if body.Id == "" || !fsm.Load(tx, files, []byte(body.Id), &row) {
		return nil
	}
	row.Verdict, row.Reason = body.Verdict, body.Reason
	tx.Save(files, []byte(body.Id), &row)
	return nil
}
