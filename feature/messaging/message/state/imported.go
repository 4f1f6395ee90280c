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
	PastMessages   = fsm.NewTable[pastKey, *messagepb.PastRow]("message.past", fsm.Naming(fsm.WithMessage, fsm.Exported))
	pastWith       = fsm.NewTable[pastWithKey, fsm.None]("message.past-with", fsm.Naming(fsm.WithMessage, fsm.Internal))
	pastIDs        = fsm.NewTable[pastIDKey, place]("message.past-ids", fsm.Naming(fsm.WithMessage, fsm.Internal))
	pastTimes      = fsm.NewTable[place, string]("message.past-times", fsm.Naming(fsm.WithMessage, fsm.Internal)) // → owner
	storedPast     = PastMessages.Bytes()
	storedPastWith = pastWith.Bytes()
)

type pastKey struct {
	Owner string
	Place place
}

type pastWithKey struct {
	Owner, Other string
	Place        place
}

type pastIDKey struct{ Owner, ID string }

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
	return pastMessage(body.Owner, place{At: uint64(max(body.Time, 0)), N: 1}, row), true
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
	At uint64 // Unix nanoseconds
	N  uint64 // number of the entry, so never 0
}

var endless = place{math.MaxUint64, math.MaxUint64}

// placeAt is before all messages of a time.
func placeAt(t time.Time) place { return place{At: uint64(max(t.UnixNano(), 0))} }

func (p place) less(q place) bool { return p.At < q.At || p.At == q.At && p.N < q.N }

// placeOf reads the place at the end of a stored key.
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
	byID := pastIDKey{body.Owner, body.Id}
	if pastIDs.Has(tx, byID) {
		tx.SetResult([]byte{0})
		return nil
	}
	at := place{uint64(min(body.Time, tx.Time().UnixNano())), tx.Number()}
	PastMessages.Insert(tx, pastKey{body.Owner, at}, &messagepb.PastRow{Other: body.Other, Sent: body.Sent, Id: body.Id, Xml: body.Xml, Written: tx.Time().UnixNano()})
	pastWith.Insert(tx, pastWithKey{body.Owner, body.Other, at}, fsm.None{})
	pastTimes.Insert(tx, at, body.Owner)
	pastIDs.Put(tx, byID, at)
	noteImport(tx, body.Owner)
	tx.SetResult([]byte{1})
	return nil
}

func removePast(tx *fsm.Tx, body *messagepb.PastRemove) error {
	var gone []pastKey
	most := int(min(body.Most, MaxSweep))
	if body.Owner == "" {
		for at, owner := range pastTimes.Range(tx).Before(place{At: uint64(max(body.Older, 0))}).Limit(most + 1).All() {
			gone = append(gone, pastKey{owner, at})
		}
	} else {
		for key, stored := range storedPast.All(tx, body.Owner) {
			if at := placeOf(key); at.N < body.Before && !writtenSince(tx, stored, body.Since) {
				gone = append(gone, pastKey{body.Owner, at})
			}
			if len(gone) > most {
				break
			}
		}
	}

	for _, key := range gone[:min(len(gone), most)] {
		if row, ok := PastMessages.Get(tx, key); ok {
			PastMessages.Delete(tx, key)
			noteRemoved(tx, key.Place.At)
			if body.Owner != "" {
				erased := pastMessage(key.Owner, key.Place, row)
				noteErasedLinks(tx, erased.From, erased.To, int64(key.Place.At), row.Xml)
			}
			pastWith.Delete(tx, pastWithKey{key.Owner, row.Other, key.Place})
			pastIDs.Delete(tx, pastIDKey{key.Owner, row.Id})
		}
		pastTimes.Delete(tx, key.Place)
	}
	tx.SetResult(moreResult(len(gone) > most))
	return nil
}

// writtenSince reports whether a stored row of PastMessages was written since a time; false if that is 0.
func writtenSince(tx *fsm.Tx, stored []byte, since int64) bool {
	if since == 0 {
		return false
	}
	written := PastMessages.Decode(stored).Written
	return written >= since && written <= tx.Time().UnixNano() // later: written before a repair of the time
}

// pastMessage returns the message of a row.
func pastMessage(owner string, at place, row *messagepb.PastRow) Message {
	m := Message{Time: time.Unix(0, int64(at.At)).UTC(), From: row.Other, To: owner, XML: row.Xml, past: at, pastID: row.Id}
	if row.Sent {
		m.From, m.To = owner, row.Other
	}
	return m
}

// pastByID returns the message from elsewhere that has that id in owner's archive.
func pastByID(r fsm.Reader, owner, id string) (Message, bool) {
	at, ok := pastIDs.Get(r, pastIDKey{owner, id})
	if !ok {
		return Message{}, false
	}
	row, ok := PastMessages.Get(r, pastKey{owner, at})
	if !ok {
		return Message{}, false
	}
	return pastMessage(owner, at, row), true
}

// HasPast reports whether an archive has messages from elsewhere.
func HasPast(r fsm.Reader, owner string) bool { return !PastMessages.Range(r, owner).Empty() }

// PastEnds returns the times of the oldest and the newest message from elsewhere; false if there is none.
func PastEnds(r fsm.Reader) (first, last time.Time, ok bool) {
	if at, _, found := pastTimes.Range(r).First(); found {
		first, ok = time.Unix(0, int64(at.At)).UTC(), true
	}
	if at, _, found := pastTimes.Range(r).Backward().First(); found {
		last, ok = time.Unix(0, int64(at.At)).UTC(), true
	}
	return first, last, ok
}

// WeighPast is Weigh for the messages from elsewhere that are older than a time. It returns up to when those are that it weighed.
func WeighPast(r fsm.Reader, older time.Time, most int, enough uint64) (until time.Time, bytes uint64) {
	for at, owner := range pastTimes.Range(r).Before(placeAt(older)).All() {
		if bytes >= enough || most == 0 {
			break
		}
		until = time.Unix(0, int64(at.At)+1).UTC()
		bytes += pastCost(r, owner, at)
		most--
	}
	return until, bytes
}

// pastCost is about how many bytes an imported message takes on disk.
func pastCost(r fsm.Reader, owner string, at place) uint64 {
	return uint64(len(storedPast.Value(r, PastMessages.EncodeKey(pastKey{owner, at})))) + rowCost
}
