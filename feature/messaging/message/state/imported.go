package state

import (
	"encoding/binary"
	"math"
	"strings"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Messages that came with an account from another server are older than the log, whose numbers and times rise
// together. So they have tables of their own, and a place that follows from their time. Nothing here is ever
// delivered: only archives show it (Read), in one order with what was acknowledged here.
//
// Each archive has messages of its own, with the ids that they had there: clients that know one go on behind it.
var (
	PastMessages = fsm.NewTable[[]byte, []byte]("message.past", fsm.Naming(fsm.WithMessage, fsm.Exported))       // owner, place → PastRow
	pastWith     = fsm.NewTable[[]byte, []byte]("message.past-with", fsm.Naming(fsm.WithMessage, fsm.Internal))  // owner, other, place → empty
	pastIDs      = fsm.NewTable[[]byte, []byte]("message.past-ids", fsm.Naming(fsm.WithMessage, fsm.Internal))   // owner, id → place
	pastTimes    = fsm.NewTable[[]byte, []byte]("message.past-times", fsm.Naming(fsm.WithMessage, fsm.Internal)) // place → owner
)

// MaxPastID is how long the id of another server may be, in bytes.
const MaxPastID = 256

// PastModule returns the module for messages from other servers. It is one of its own because its tables come with a later cluster version.
func PastModule() fsm.Module {
	return fsm.Module{
		Name:     "feature/messaging/message/state",
		Tables:   []fsm.AnyTable{PastMessages, pastWith, pastIDs, pastTimes, imports},
		Handlers: map[log.Kind]fsm.Handler{log.PastPut: fsm.Handle(putPast), log.PastRemove: fsm.Handle(removePast)},
	}
}

// Past is a message of another server's archive.
type Past struct {
	Owner, Other string    // bare addresses: whose archive it is, and who else sent or got the message
	Sent         bool      // by the owner
	ID           string    // in that archive
	Time         time.Time // when it was acknowledged there, from 1970 on
	XML          []byte    // the canonical stanza, with full addresses
}

// PastEntry puts a message into an archive, behind those of the same time. One from the future counts as of now.
// An id that the archive has got in this way is not taken again: AddedPast tells. Faults: BadRequest, TooLarge.
func PastEntry(p Past) *log.Entry {
	return log.New(log.PastPut, &messagepb.Past{Owner: p.Owner, Other: p.Other, Sent: p.Sent, Id: fsm.Text(p.ID), Time: p.Time.UnixNano(), Xml: p.XML})
}

// PastOf returns the message that a PastEntry stores; false for any other entry.
func PastOf(e *log.Entry) (Message, bool) {
	var body messagepb.Past
	if e.Kind != log.PastPut || e.Unmarshal(&body) != nil {
		return Message{}, false
	}
	row := &messagepb.PastRow{Other: body.Other, Sent: body.Sent, Id: body.Id, Xml: body.Xml}
	return pastMessage(body.Owner, place{at: uint64(max(body.Time, 0)), n: 1}, fsm.Encode(row)), true
}

// AddedPast reports whether the result of a PastEntry says that the archive did not have the message.
func AddedPast(value []byte) bool { return len(value) == 1 && value[0] == 1 }

// PurgePastEntry removes, MaxSweep at a time, what an owner's archive got from elsewhere by entries below a number and before
// a time; the zero time means all of these. The result is 1 byte, as of PurgeEntry: whether there are more.
func PurgePastEntry(owner string, before uint64, since time.Time) *log.Entry {
	body := &messagepb.PastRemove{Owner: owner, Before: before, Most: MaxSweep}
	if !since.IsZero() {
		body.Since = since.UnixNano()
	}
	return log.New(log.PastRemove, body)
}

// TrimPastEntry removes, MaxSweep at a time, the messages from elsewhere that are older than a time from all archives. The result is that of TrimEntry.
func TrimPastEntry(older time.Time) *log.Entry {
	return log.New(log.PastRemove, &messagepb.PastRemove{Older: older.UnixNano(), Most: MaxSweep})
}

// place is where a message from elsewhere stands: at its time, and there in the order in which such messages came.
type place struct {
	at uint64 // Unix nanoseconds
	n  uint64 // number of the entry, so never 0
}

var endless = place{math.MaxUint64, math.MaxUint64}

// placeAt is before all messages of a time.
func placeAt(t time.Time) place { return place{at: uint64(max(t.UnixNano(), 0))} }

func (p place) key() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), p.at), p.n)
}

func pastKey(owner string, at place) []byte { return append(fsm.Prefix(owner), at.key()...) }

func (p place) less(q place) bool { return p.at < q.at || p.at == q.at && p.n < q.n }

// placeOf reads the place at the end of a key.
func placeOf(key []byte) place {
	key = key[len(key)-16:]
	return place{binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[8:])}
}

func putPast(tx *fsm.Tx, body *messagepb.Past) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "past.put", body.Owner, text) }
	switch {
	case body.Owner == "" || body.Other == "" || body.Id == "" || len(body.Xml) == 0 || body.Time < 0 || strings.Contains(body.Owner+body.Other+body.Id, "\x00"):
		return refuse(fault.BadRequest, "an archived message needs an owner, somebody else, an id, a time and a text")
	case len(body.Xml) > MaxXML || len(body.Id) > MaxPastID:
		return refuse(fault.TooLarge, "the message is too large")
	}
	byID := fsm.Key(body.Owner, body.Id)
	if _, known := tx.Get(pastIDs, byID); known {
		tx.SetResult([]byte{0})
		return nil
	}
	at := place{uint64(min(body.Time, tx.Time().UnixNano())), tx.Number()}
	key := at.key()
	tx.Insert(PastMessages, pastKey(body.Owner, at), fsm.Encode(&messagepb.PastRow{Other: body.Other, Sent: body.Sent, Id: body.Id, Xml: body.Xml, Written: tx.Time().UnixNano()}))
	tx.Insert(pastWith, append(fsm.Prefix(body.Owner, body.Other), key...), nil)
	tx.Insert(pastTimes, key, []byte(body.Owner))
	tx.Put(pastIDs, byID, key)
	noteImport(tx, body.Owner)
	tx.SetResult([]byte{1})
	return nil
}

func removePast(tx *fsm.Tx, body *messagepb.PastRemove) error {
	type row struct {
		owner string
		at    place
	}
	var gone []row
	more, most := false, int(min(body.Most, MaxSweep))
	take := func(owner string, at place) bool {
		if more = len(gone) == most; !more {
			gone = append(gone, row{owner, at})
		}
		return !more
	}
	if body.Owner == "" {
		tx.Scan(pastTimes, nil, nil, func(k, owner []byte) bool {
			at := placeOf(k)
			return at.at < uint64(max(body.Older, 0)) && take(string(owner), at)
		})
	} else {
		tx.Scan(PastMessages, fsm.Prefix(body.Owner), nil, func(k, v []byte) bool {
			at := placeOf(k)
			if at.n >= body.Before {
				return true
			}
			if body.Since != 0 {
				var m messagepb.PastRow
				if fsm.Decode(PastMessages, v, &m); m.Written >= body.Since && m.Written <= tx.Time().UnixNano() { // later: written before a repair of the time
					return true
				}
			}
			return take(body.Owner, at)
		})
	}
	for _, r := range gone {
		key := r.at.key()
		full := pastKey(r.owner, r.at)
		var m messagepb.PastRow
		if fsm.Load(tx, PastMessages, full, &m) {
			tx.Delete(PastMessages, full)
			noteRemoved(tx, r.at.at)
			if body.Owner != "" {
				erased := pastMessage(r.owner, r.at, fsm.Encode(&m))
				noteErasedLinks(tx, erased.From, erased.To, int64(r.at.at), m.Xml)
			}
			tx.Delete(pastWith, append(fsm.Prefix(r.owner, m.Other), key...))
			tx.Delete(pastIDs, fsm.Key(r.owner, m.Id))
		}
		tx.Delete(pastTimes, key)
	}
	tx.SetResult(moreResult(more))
	return nil
}

// pastMessage returns the message of a row.
func pastMessage(owner string, at place, value []byte) Message {
	var row messagepb.PastRow
	fsm.Decode(PastMessages, value, &row)
	m := Message{Time: time.Unix(0, int64(at.at)).UTC(), From: row.Other, To: owner, XML: row.Xml, past: at, pastID: row.Id}
	if row.Sent {
		m.From, m.To = owner, row.Other
	}
	return m
}

// pastByID returns the message from elsewhere that has that id in owner's archive.
func pastByID(r fsm.Reader, owner, id string) (Message, bool) {
	key, ok := r.Get(pastIDs, fsm.Key(owner, id))
	if !ok || len(key) != 16 {
		return Message{}, false
	}
	value, ok := r.Get(PastMessages, pastKey(owner, placeOf(key)))
	if !ok {
		return Message{}, false
	}
	return pastMessage(owner, placeOf(key), value), true
}

// HasPast reports whether an archive has messages from elsewhere.
func HasPast(r fsm.Reader, owner string) (has bool) {
	r.Scan(PastMessages, fsm.Prefix(owner), nil, func(_, _ []byte) bool { has = true; return false })
	return has
}

// PastEnds returns the times of the oldest and the newest message from elsewhere; false if there is none.
func PastEnds(r fsm.Reader) (first, last time.Time, ok bool) {
	at := func(t *time.Time) func(k, _ []byte) bool {
		return func(k, _ []byte) bool {
			*t, ok = time.Unix(0, int64(placeOf(k).at)).UTC(), true
			return false
		}
	}
	r.Scan(pastTimes, nil, nil, at(&first))
	r.ScanBack(pastTimes, nil, nil, at(&last))
	return first, last, ok
}

// WeighPast is Weigh for the messages from elsewhere that are older than a time. It returns up to when those are that it weighed.
func WeighPast(r fsm.Reader, older time.Time, most int, enough uint64) (until time.Time, bytes uint64) {
	end := placeAt(older)
	r.Scan(pastTimes, nil, nil, func(k, owner []byte) bool {
		at := placeOf(k)
		if bytes >= enough || most == 0 || !at.less(end) {
			return false
		}
		value, _ := r.Get(PastMessages, pastKey(string(owner), at))
		until, bytes, most = time.Unix(0, int64(at.at)+1).UTC(), bytes+uint64(len(value))+rowCost, most-1
		return true
	})
	return until, bytes
}
