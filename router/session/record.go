package session

import (
	"context"
	"strings"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// Recorder keeps what other nodes need of this node's sessions.
type Recorder interface {
	// Record keeps a session's state in place of its earlier one. It never blocks.
	Record(s Recorded)
	// Confirm keeps how far a session has come, and calls done then. It never blocks.
	Confirm(p Progress, done func())
	// Flush returns when all that was recorded or confirmed before is committed, and this node has applied all that was
	// committed before the call.
	Flush(ctx context.Context) error
	// Lookup returns a session's record as this node has applied it.
	Lookup(session uint64) (Recorded, bool)
}

// Record says how a session can be resumed at another node.
type Record struct {
	Key     []byte        // that resuming it takes
	Base    uint64        // input before counting began
	Timeout time.Duration // that a lost client has
}

// Recorded is a session on record.
type Recorded struct {
	Record
	ID          uint64
	User        jid.JID // bare
	Resource    string
	Node        uint32
	Incarnation uint64
	Claims      uint64 // how often it was resumed at another node
	Published   uint64
	Presence    *stanza.Packet // nil: not available
	Marks       map[string]string
	Handled     uint64           // input that is finished with
	Offered     uint64           // number of the last kept message that the client is known to have, or that came before its login; 0: unchanged
	Waits       uint64           // number of the first kept message that waits for the user; 0: none does
	Refusals    []*stanza.Packet // errors for its messages up to Handled that the client may not have
}

// Progress is how far a session on record has come.
type Progress struct {
	Session, Claims uint64
	Handled         uint64           // input, as of so many claims; 0: unchanged
	Refusals        []*stanza.Packet // errors for its messages that the client may not have
}

// A record holds at most so many bytes of marks. Of a session with more, those
// that belong to a list (directed presence) or are large are left out.
const (
	maxRecordBytes = 48 << 10
	smallMark      = 1 << 10
)

// Record puts the session on record; from then on its state is kept there.
func (s *Session) Record(rec Record) {
	s.mu.Lock()
	s.record = &rec
	s.tellRecord(s.t.node.LastStored())
	s.mu.Unlock()
	if s.lingers() {
		s.t.hot.Linger(s.user, s.full.Resource, s.id)
	}
}

// lingers reports whether the session's row outlives its node for a while.
func (s *Session) lingers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record != nil && s.t.Recorder != nil
}

// tellRecord keeps the session's present state; before is the last kept message before its login, if that is to be kept. The caller holds mu.
func (s *Session) tellRecord(before uint64) {
	if s.record == nil || s.t.Recorder == nil || s.isOver() {
		return
	}
	rec := Recorded{Record: *s.record, ID: s.id, User: s.user, Resource: s.full.Resource, Node: s.t.self, Incarnation: s.t.node.Incarnation(),
		Claims: s.claims, Published: s.published, Presence: s.presence, Marks: map[string]string{}, Offered: before}
	for k, v := range s.marks.m {
		if s.marks.bytes <= maxRecordBytes || len(k)+len(v) < smallMark && !strings.Contains(k, "/") {
			rec.Marks[k] = v
		}
	}
	rec.setDeliveryState(s.positions, s.ledger)
	s.unrecorded = false
	s.t.Recorder.Record(rec)
}

// setDeliveryState replaces the attributes that say what the client has, as far as the others leave space. l may be nil.
func (rec *Recorded) setDeliveryState(ps positions, l *ledger) {
	delete(rec.Marks, PositionsMark)
	delete(rec.Marks, ledgerMark)
	if len(ps) == 0 && l == nil {
		return
	}
	space := maxRecordBytes - len(PositionsMark) - len(ledgerMark)
	if rec.Presence != nil {
		space -= rec.Presence.Size()
	}
	for k, v := range rec.Marks {
		space -= len(k) + len(v)
	}
	if mark := ps.encode(space); mark != "" {
		rec.Marks[PositionsMark], space = mark, space-len(mark)
	}
	if l == nil {
		return
	}
	if mark := l.encode(min(space, maxLedgerBytes)); mark != "" {
		rec.Marks[ledgerMark] = mark
	}
}

// Confirm has it kept that the session's input up to n is finished with, so that
// the client may be told; the edge hears of it by Handled. It never blocks.
func (s *Session) Confirm(n uint64) {
	if rec := s.t.Recorder; rec != nil {
		rec.Confirm(Progress{s.id, s.claims, n, s.refusals.List()}, func() { s.confirmed(n) })
		return
	}
	go s.confirmed(n)
}

func (s *Session) confirmed(n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lasting = max(s.lasting, n)
	s.tellHandled()
}
