package state

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Bounds of a session's record.
const (
	MaxSessionKey   = 64       // bytes
	MaxSessionBytes = 64 << 10 // of marks and presence
	maxRefusals     = 64 << 10 // bytes of errors that are kept for a session; of more, the latest
)

// Session is what a stream's session needs to go on at another node (XEP-0198 section 5).
type Session struct {
	ID             uint64
	User, Resource string // bare address; resource
	Key            []byte // that resuming it takes
	Base           uint64 // number of its last input before counting began
	Node           uint32 // that holds the connection
	Incarnation    uint64
	Timeout        time.Duration // that a lost client has, in whole seconds
	Claims         uint64        // how often it was resumed at another node
	Published      uint64        // presence changes so far
	Presence       []byte        // the last one, canonical; nil: not available
	Marks          map[string]string
	Time           time.Time // of this state
	Requested      int64     // of the latest Claim
	Began          uint64    // for SessionEntry: the message number at which the session became resumable; 0: unknown
}

// Size returns the bytes that count towards MaxSessionBytes.
func (s Session) Size() int {
	size := len(s.Presence)
	for k, v := range s.Marks { // order: a sum
		size += len(k) + len(v)
	}
	return size
}

// Step is how far a session has come.
type Step struct {
	Session   uint64
	Confirmed uint64   // input that the client was told is handled; 0: unchanged
	Claims    uint64   // of the session then: to one that was claimed since, the step is nothing
	Told      bool     // Refusals are told, too
	Refusals  [][]byte // canonical stanzas: errors for its messages that the client may not have
	Cursor    uint64   // number of the last kept message that the client has, or that came before its login; 0: unchanged
}

// Progress is how far a recorded session has come.
type Progress struct {
	Handled  uint64   // input up to which the server is done, and may have told the client
	Cursor   uint64   // number of the last kept message that the client is known to have, or that came before its login
	Refusals [][]byte // canonical stanzas: errors for its messages up to Handled that the client may not have
}

// SessionEntry records a session, or its new state. keys are the names of the marks in their order.
func SessionEntry(s Session, keys []string) *log.Entry {
	body := &messagepb.Session{Id: s.ID, User: s.User, Resource: fsm.Text(s.Resource), Key: s.Key, Base: s.Base, Node: s.Node,
		Incarnation: s.Incarnation, Timeout: uint32(s.Timeout / time.Second), Claims: s.Claims, Published: s.Published, Presence: s.Presence, Began: s.Began}
	for _, k := range keys {
		body.Marks = append(body.Marks, &messagepb.Mark{Key: fsm.Text(k), Value: fsm.Text(s.Marks[k])})
	}
	return log.New(log.SessionPut, body)
}

// SessionByID returns a recorded session and how far it has come.
func SessionByID(r fsm.Reader, id uint64) (Session, Progress, bool) {
	s, ok := SessionRecord(r, id)
	if !ok {
		return Session{}, Progress{}, false
	}
	p := progressOf(r, id)
	return s, Progress{Handled: max(p.input, p.confirmed, s.Base), Cursor: p.cursor, Refusals: refusalsOf(r, id)}, true
}

// SessionRecord returns a recorded session.
func SessionRecord(r fsm.Reader, id uint64) (Session, bool) {
	row, ok := Sessions.Get(r, id)
	if !ok {
		return Session{}, false
	}
	return SessionOf(row), true
}

// Recorded reports whether a session is on record.
func Recorded(r fsm.Reader, id uint64) bool { return Sessions.Has(r, id) }

// SessionOf converts a row of Sessions.
func SessionOf(row *messagepb.Session) Session {
	s := Session{ID: row.Id, User: row.User, Resource: row.Resource, Key: row.Key, Base: row.Base, Node: row.Node,
		Incarnation: row.Incarnation, Timeout: time.Duration(row.Timeout) * time.Second, Claims: row.Claims, Published: row.Published,
		Presence: row.Presence, Marks: map[string]string{}, Time: time.Unix(0, row.Time).UTC(), Requested: row.Requested}
	for _, m := range row.Marks {
		s.Marks[m.Key] = m.Value
	}
	return s
}

// Lost returns at most limit sessions whose node is gone, and whose clients' time was over at now. It counts from when the node went, or from
// when the session came to it if that is later.
func Lost(r fsm.Reader, now time.Time, limit int, gone func(node uint32, incarnation uint64) (since time.Time, ok bool)) []Ended {
	type incarnation struct {
		node   uint32
		number uint64
	}
	type end struct {
		since time.Time
		gone  bool
	}
	var out []Ended
	ends := map[incarnation]end{} // each has thousands of sessions
	for row := range Sessions.Values(r) {
		e, known := ends[incarnation{row.Node, row.Incarnation}]
		if !known {
			e.since, e.gone = gone(row.Node, row.Incarnation)
			ends[incarnation{row.Node, row.Incarnation}] = e
		}
		lost := time.Unix(0, row.Time)
		if e.since.After(lost) {
			lost = e.since
		}
		if e.gone && lost.Add(time.Duration(row.Timeout)*time.Second).Before(now) {
			out = append(out, Ended{row.Id, row.Claims})
		}
		if len(out) >= limit {
			break
		}
	}
	return out
}

// Idle returns at most limit sessions that are not on record and whose
// input is remembered for nothing: they ended with their nodes, or have sent
// nothing for long. What one of them sends later is remembered anew.
func Idle(r fsm.Reader, limit int) []Ended {
	listed := map[uint64]bool{} // saves a lookup for nearly every session
	for id := range Sessions.Keys(r) {
		listed[id] = true
	}

	var out []Ended
	for id := range inputs.Keys(r) {
		if listed[id] {
			continue
		}
		if !Sessions.Has(r, id) && progressOf(r, id).isOld(r.Index()) && !forgotten.Has(r, id) {
			out = append(out, Ended{id, AnyClaim})
		}
		if len(out) >= limit {
			break
		}
	}
	return out
}

// EachSession calls fn once for every session that is on record or whose input is remembered.
func EachSession(r fsm.Reader, fn func(id uint64)) {
	for id := range inputs.Keys(r) {
		fn(id)
	}
	for id := range Sessions.Keys(r) {
		if !inputs.Has(r, id) {
			fn(id)
		}
	}
}

func putSession(tx *fsm.Tx, body *messagepb.Session) error {
	size := len(body.Presence)
	for _, m := range body.Marks {
		size += len(m.Key) + len(m.Value)
	}
	switch {
	case body.Id == 0 || body.User == "" || body.Resource == "" || len(body.Key) == 0 || len(body.Key) > MaxSessionKey:
		return fault.New(fault.BadRequest, "session.put", body.User, "a session needs an id, a user, a resource and a key")
	case size > MaxSessionBytes:
		return fault.New(fault.TooLarge, "session.put", body.User, "the session's state is too large")
	}
	have, exists := Sessions.Get(tx, body.Id)
	switch {
	case exists && have.Claims > body.Claims:
		return fault.New(fault.Stale, "session.put", body.User, "the session is at another node")
	case !exists && mayBeForgotten(tx, body):
		return fault.New(fault.Stale, "session.put", body.User, "the session has ended")
	}
	body.Time, body.Requested, body.Began = tx.Time().UnixNano(), have.Requested, 0
	Sessions.Put(tx, body.Id, body)
	return nil
}

// progress is a row of inputs.
type progress struct {
	input, number     uint64 // the last input that was a kept message, and that message
	confirmed, cursor uint64 // as in Step
	claims            uint64 // of the session, which is not in rows of sessions that nobody claimed
}

const progressBytes = 32 // without claims

func progressOf(r fsm.Reader, session uint64) (p progress) {
	row, ok := inputs.Get(r, session)
	if !ok || len(row) != progressBytes && len(row) != progressBytes+8 {
		return p
	}
	for i, v := range []*uint64{&p.input, &p.number, &p.confirmed, &p.cursor, &p.claims}[:len(row)/8] {
		*v = binary.BigEndian.Uint64(row[8*i:])
	}
	return p
}

// isOld reports whether no retry of the last input can be under way at that index.
func (p progress) isOld(index uint64) bool {
	return index > remember && p.number < numberAt(index-remember, 0)
}

func (p progress) save(tx *fsm.Tx, session uint64) {
	row := make([]byte, 0, progressBytes+8)
	for _, v := range []uint64{p.input, p.number, p.confirmed, p.cursor} {
		row = binary.BigEndian.AppendUint64(row, v)
	}
	if p.claims > 0 {
		row = binary.BigEndian.AppendUint64(row, p.claims)
	}
	inputs.Put(tx, session, row)
}

// confirmed notes how many of its messages a recorded session's client has; false if the session has been claimed since:
// what the client counts as handled may be others then, which it got at the other node, and these are offered again.
func confirmed(tx *fsm.Tx, in *messagepb.Queue) bool {
	p := progressOf(tx, in.Session)
	if in.Claims < p.claims {
		return false
	}
	last := p.cursor
	for _, n := range in.Numbers {
		last = max(last, n)
	}
	if last > p.cursor && Recorded(tx, in.Session) {
		p.cursor = last
		p.save(tx, in.Session)
	}
	return true
}

// advance takes a recorded session further; one that is not recorded any more stays forgotten.
func advance(tx *fsm.Tx, step *messagepb.Progress) {
	if !Recorded(tx, step.Session) {
		return
	}
	p := progressOf(tx, step.Session)
	if p.cursor = max(p.cursor, step.Cursor); step.Claims >= p.claims {
		p.confirmed = max(p.confirmed, step.Confirmed)
		if step.Told {
			saveRefusals(tx, step.Session, step.Refusals)
		}
	}
	p.save(tx, step.Session)
}

// refusalsOf returns the errors that a session's client may not have.
func refusalsOf(r fsm.Reader, session uint64) [][]byte { return refusals.Value(r, session).Xml }

// addRefusals keeps errors of a recorded session beside those that it has.
func addRefusals(tx *fsm.Tx, session uint64, more [][]byte) {
	if len(more) == 0 {
		return
	}
	if !Recorded(tx, session) {
		return
	}
	all := refusalsOf(tx, session)
	for _, xml := range more {
		if !slices.ContainsFunc(all, func(have []byte) bool { return bytes.Equal(have, xml) }) {
			all = append(all, xml)
		}
	}
	saveRefusals(tx, session, all)
}

func saveRefusals(tx *fsm.Tx, session uint64, all [][]byte) {
	size := 0
	for i, a := range slices.Backward(all) {
		if size += len(a); size > maxRefusals {
			all = all[i+1:]
			break
		}
	}
	refusals.PutOrDelete(tx, session, &messagepb.Refusals{Xml: all}, len(all) > 0)
}
