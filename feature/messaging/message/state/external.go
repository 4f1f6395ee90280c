package state

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/log"
)

// With an external archive, old messages move off the nodes. Archives then continue there below a boundary, and
// the purges and renames that it must repeat are journaled.

var (
	boundary     = fsm.NewTable[string, []byte]("message.boundary", fsm.Impersonal).Since(5)                                     // see boundaryRows and removedTimes
	edits        = fsm.NewTable[uint64, *messagepb.EditRow]("message.edits", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(5) // by number
	boundaryRows = boundary.As[string, *messagepb.BoundaryRow]()                                                                 // one at boundaryKey, from the first MoveEntry on
)

const boundaryKey = "moved"

// Boundary separates the messages that only the external archive has from those on the nodes.
type Boundary struct {
	Number uint64    // of the first message on the nodes; 0: none was moved
	Time   time.Time // of the last moved message
}

// Moved returns the boundary; false if the cluster has never had an external archive.
func Moved(r fsm.Reader) (Boundary, bool) {
	row, ok := boundaryRows.Get(r, boundaryKey)
	return Boundary{row.Number, time.Unix(0, row.Time).UTC()}, ok
}

// MayHaveMessages reports whether an owner may have archived messages, on the nodes or moved.
func MayHaveMessages(r fsm.Reader, owner string) bool {
	return MayHaveMessagesSince(r, owner, time.Time{})
}

// MayHaveMessagesSince is MayHaveMessages for an owner that was created at a given time.
func MayHaveMessagesSince(r fsm.Reader, owner string, created time.Time) bool {
	moved, _ := Moved(r)
	_, _, local := Ends(r, owner)
	external := moved.Number > 0 && moved.Time.After(created)
	return local || external
}

// MoveEntry removes the exported messages below a number from the archives on the nodes, MaxSweep at a time, and advances
// the boundary. Offline messages stay queued. It also deletes the edits below editsBefore. More decodes the result.
func MoveEntry(before, editsBefore uint64) *log.Entry {
	return log.New(log.MessageMove, &messagepb.Move{Before: before, EditsBefore: editsBefore})
}

// FloorEntry says that the external archive has messages which the nodes lack, as after a restore. The last has this
// number and time. Archives show them once MoveEntry has brought the boundary there. It requires cluster version 6.
func FloorEntry(number uint64, at time.Time) *log.Entry {
	return log.New(log.MessageMove, &messagepb.Move{Floor: number + 1, FloorTime: at.UnixNano()})
}

// Floor returns the number that the boundary must reach.
func Floor(r fsm.Reader) uint64 { return boundaryRows.Value(r, boundaryKey).Floor }

func move(tx *fsm.Tx, body *messagepb.Move) error {
	at := boundaryRows.Value(tx, boundaryKey)
	if tx.Version() >= compliance.GuardSince && body.Floor > at.Floor {
		at.Floor, at.FloorTime = body.Floor, body.FloorTime
	}
	before := min(body.Before, compliance.ExportCursor(tx).Next)
	old, more := firstKeys(Messages.Range(tx).From(at.Number).Before(before), MaxSweep)
	for _, n := range old {
		row := Messages.Value(tx, n)
		at.Number, at.Time = n+1, row.Time
		if row.KeepSent || row.KeepReceived {
			unarchive(tx, n, row)
		}
	}
	if !more && at.Number < at.Floor && at.Floor <= before {
		at.Number, at.Time = at.Floor, max(at.Time, at.FloorTime)
	}
	boundaryRows.Put(tx, boundaryKey, at)
	applied, moreEdits := firstKeys(edits.Range(tx).Before(body.EditsBefore), MaxSweep)
	for _, n := range applied {
		edits.Delete(tx, n)
	}
	tx.SetResult(moreResult(more || moreEdits))
	return nil
}

// firstKeys returns at most a number of a range's keys, and whether it has more.
func firstKeys[K, V any](g fsm.Range[K, V], most uint32) (keys []K, more bool) {
	keys = slices.Collect(g.Limit(int(most) + 1).Keys())
	return keys[:min(len(keys), int(most))], len(keys) > int(most)
}

// unarchive takes a message out of both archives. Its row stays while it is in the offline queue.
func unarchive(tx *fsm.Tx, n uint64, row *messagepb.MessageRow) {
	if row.KeepSent {
		unfile(tx, row.From, row.To, n)
	}
	if row.KeepReceived {
		unfile(tx, row.To, row.From, n)
	}
	in := queueOf(tx, row.To)
	if !slices.Contains(in.numbers, n) {
		discard(tx, n, row)
		return
	}
	row.KeepSent, row.KeepReceived = false, false
	Messages.Put(tx, n, row)
	in.only = append(in.only, n)
	slices.Sort(in.only)
	in.save(tx, row.To)
}

// Edit is a completed purge or rename of an archive.
type Edit struct {
	Number    uint64 // of its entry
	Time      time.Time
	Owner     string
	Before    uint64  // of a purge: the first message that stays
	RenamedTo string  // "": it is a purge
	Tagging   Tagging // of a rename
	Final     bool    // of a purge: nothing is retained for a restore of the cluster
}

func journal(tx *fsm.Tx, row *messagepb.EditRow) {
	if boundaryRows.Has(tx, boundaryKey) {
		row.Time = tx.Time().UnixNano()
		edits.Put(tx, tx.Number(), row)
	}
}

// EachEdit calls fn for the edits from a number on, in order, until fn returns false.
func EachEdit(r fsm.Reader, from uint64, fn func(Edit) bool) {
	for n, row := range edits.Range(r).From(from).All() {
		if !fn(Edit{n, time.Unix(0, row.Time).UTC(), row.Owner, row.Before, row.RenamedTo, Tagging{row.Tag, row.TagDomains}, row.Final}) {
			return
		}
	}
}

// Archival is a message with its place in the two archives, as the external archive stores it.
type Archival struct {
	Message
	SenderID, RecipientID string // in the archives of From and To; "": not in that archive
}

// Restore returns the message, for which Message.ID gives these IDs.
func (a *Archival) Restore() Message {
	random := func(id string) uint64 {
		b, err := base64.RawURLEncoding.DecodeString(id)
		if err != nil || len(b) != 16 {
			return 0
		}
		return binary.BigEndian.Uint64(b[8:])
	}
	m := a.Message
	m.senderID, m.recipientID = random(a.SenderID), random(cmp.Or(a.RecipientID, a.SenderID))
	return m
}

// EachArchival calls fn for the archived messages from a number on, in order, until fn returns false.
func EachArchival(r fsm.Reader, from uint64, fn func(*Archival) bool) {
	for n, row := range Messages.Range(r).From(from).All() {
		a := &Archival{Message: message(n, row)}
		if row.KeepSent {
			a.SenderID = a.ID(a.From)
		}
		if row.KeepReceived {
			a.RecipientID = a.ID(a.To)
		}
		if (row.KeepSent || row.KeepReceived) && !fn(a) {
			return
		}
	}
}

// Selection is a part of one owner's moved messages.
type Selection struct {
	With        string // bare JID; "": any
	Lo, Hi      uint64 // numbers in [Lo, Hi)
	Reverse     bool
	Retractions bool // messages other than retractions and corrections may be left out
}

// Older reads one owner's moved messages. After a failure it returns nothing, and whoever provided it reports the failure.
type Older interface {
	// Walk calls fn for the selected messages until it returns false. fn may call Older's methods.
	Walk(s Selection, fn func(*Message) bool)
	// Count counts the selected messages, up to most.
	Count(s Selection, most int) int
	// FirstSince returns the number of the first moved message of any owner at or after a time; false if there is none.
	FirstSince(t time.Time) (uint64, bool)
}

type extended struct {
	fsm.Reader
	moved Boundary
	older Older
}

// Extend returns a reader with which Read, Ends, Each, ByID and ByNumber continue in older, for its owner only.
// r must be consistent.
func Extend(r fsm.Reader, older Older) fsm.Reader {
	moved, _ := Moved(r)
	return &extended{r, moved, older}
}

// IsExtended reports whether r comes from Extend.
func IsExtended(r fsm.Reader) bool {
	_, ok := r.(*extended)
	return ok
}

// movedPart returns the part of a span that is below the boundary; false if there is none.
func (s *source) movedPart(part span, back bool) (Older, Selection, bool) {
	x, ok := s.r.(*extended)
	if !ok || part.lo >= min(part.hi, x.moved.Number) {
		return nil, Selection{}, false
	}
	return x.older, Selection{s.q.With, part.lo, min(part.hi, x.moved.Number), back, s.retractions}, true
}

// walkNumbered calls fn for the messages of a span that have a number, on both sides of the boundary.
func (s *source) walkNumbered(part span, back bool, fn func(m *Message) bool) {
	older, moved, crosses := s.movedPart(part, back)
	going := true
	walkMoved := func() {
		if crosses && going {
			s.external = true
			older.Walk(moved, func(m *Message) bool { going = fn(m); return going })
		}
	}
	if !back {
		walkMoved()
	}
	if going {
		s.scanCandidates(part, back, func(n uint64) bool {
			m, ok := ByNumber(s.r, n)
			going = !ok || fn(&m)
			return going
		})
	}
	if back {
		walkMoved()
	}
}

// countMoved counts the moved messages of a span. A page of recent messages comes without a count instead,
// so that it does not depend on the external archive.
func (s *source) countMoved(part span, most int) (n int, ok bool) {
	older, moved, crosses := s.movedPart(part, false)
	switch {
	case !crosses:
		return 0, true
	case !s.external && s.q.Max > 0:
		return 0, false
	}
	return older.Count(moved, most), true
}

// movedByNumber looks a message up if it is below the boundary of an extended reader.
func movedByNumber(r fsm.Reader, n uint64) (m Message, found, moved bool) {
	x, ok := r.(*extended)
	if !ok || n >= x.moved.Number {
		return m, false, false
	}
	x.older.Walk(Selection{Lo: n, Hi: n + 1}, func(one *Message) bool { m, found = *one, true; return false })
	return m, found, true
}

// movedSince returns a lower bound for FirstSince, and whether that is the answer.
func movedSince(r fsm.Reader, t time.Time) (n uint64, final bool) {
	moved, _ := Moved(r)
	x, ok := r.(*extended)
	switch {
	case t.After(moved.Time):
		return moved.Number, false
	case !ok:
		return 0, false
	}
	if n, ok := x.older.FirstSince(t); ok {
		return n, true
	}
	return moved.Number, true
}
