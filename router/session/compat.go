package session

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/log"
	"muster/router/frame"
	"muster/router/stanza"
)

// This file serves rolling upgrades. Releases up to 1.7.0 move no queue. Their sessions come with a ledger in the
// record, which says what each unacknowledged stanza was, and without a view (feature/presence/compat.go).

// legacyFrame is Table.Frame for the frames that only a cluster with such nodes uses.
func (t *Table) legacyFrame(peer uint32, kind byte, payload []byte) (ok bool, err error) {
	switch {
	case frame.IsLegacyUpdate(kind):
		return true, t.handleLegacyUpdate(peer, kind, payload)
	case kind == frame.KindHandover:
		return true, t.handleLedgerRequest(peer, payload)
	case kind == frame.KindHandedOff:
		f, err := frame.ParseInput(kind, payload)
		if done, waits := t.ledgerWaits.LoadAndDelete(f.Session); waits {
			close(done.(chan struct{}))
		}
		return true, err
	}
	return kind == frame.KindViews, nil
}

// handleLegacyUpdate applies a session update in the frame format used before cluster version 5. Most such frames do
// not say which attach request they belong to, so the usual check for late updates cannot be used. Instead, a frame
// counts as current if it comes from the session's present home node, and as stale otherwise.
func (t *Table) handleLegacyUpdate(peer uint32, kind byte, payload []byte) error {
	u, err := frame.ParseLegacyUpdate(kind, payload)
	if err != nil {
		return err
	}
	s := t.Get(u.Session)
	if s == nil {
		t.returnStanzas(u.Session, u.Items)
		return nil
	}
	if u.Generation != 0 {
		s.Apply((*remoteHome)(s), u.Generation, nil, u.Items...)
		return nil
	}
	s.applying.Lock()
	defer s.applying.Unlock()
	s.mu.Lock()
	has, generation, replayed, published := stale, s.fence.current, s.state == attached, s.published
	if peer == s.homeNode {
		has = current
	}
	s.mu.Unlock()
	it := &u.Items[0]
	switch p := it.Packet; {
	case it.Op == frame.OpPublish && it.N < published: // an outdated presence change, resent after a link reset
		return nil
	case it.Op != frame.OpDeliver:
	case p.IsBounce() && has == stale && replayed:
		return nil
	case p.Kind == stanza.KindPresence && (p.Type == "" || p.Type == stanza.TypeUnavailable) && t.node.IsLocal(p.From):
		it.Op = frame.OpSnapshot // use the snapshot code path; old nodes send no presence version, so the stanza is never dropped as a duplicate
	}
	if has >= required(it.Op) {
		s.apply((*remoteHome)(s), generation, has, nil, it)
	}
	return nil
}

const (
	ledgerAttr    = "ledger"
	ledgerTimeout = 500 * time.Millisecond // for the previous node's reply; longer than a log commit on healthy disks
	sinceLedgers  = log.ClusterVersion(2)
)

// The kinds of a ledger's entries.
const (
	entryStored       = 1
	entryRedirected   = 2 // a persisted message that was addressed to another of the user's resources
	entryRoom         = 3
	entrySentCopy     = 4
	entryReceivedCopy = 5
	entryBounce       = 6
)

// requestLedger tells the session's node the client's count, so that it records the acknowledgements.
func (t *Table) requestLedger(ctx context.Context, q *ResumeRequest) {
	rec, _ := t.Recorder.Lookup(q.ID)
	if n, _ := t.node.Member(rec.Node); rec.Node == t.self || !n.Up || n.NewestVersion < sinceLedgers {
		return
	}

	done := make(chan struct{})
	t.ledgerWaits.Store(q.ID, done)
	defer t.ledgerWaits.CompareAndDelete(q.ID, done)
	if t.node.Send(rec.Node, frame.KindHandover, frame.Handover{Session: q.ID, Handled: q.Handled, Key: q.Key}.Encode()) != nil {
		return
	}

	select {
	case <-done:
	case <-time.After(ledgerTimeout):
	case <-ctx.Done():
	}
}

// handleLedgerRequest answers requestLedger once the acknowledgements are committed.
func (t *Table) handleLedgerRequest(peer uint32, payload []byte) error {
	f, err := frame.ParseHandover(payload)
	if err != nil {
		return err
	}

	go t.node.Guard("handover", func() {
		if s := t.Get(f.Session); s != nil && s.writeSettledLedger(f) {
			_ = t.flush(t.ctx, ledgerTimeout) // otherwise messages are repeated
		}
		_ = t.node.Send(peer, frame.KindHandedOff, frame.Input{Session: f.Session}.Encode())
	})
	return nil
}

func (s *Session) writeSettledLedger(f frame.Handover) bool {
	s.mu.Lock()
	authorized := s.record != nil && subtle.ConstantTimeCompare(s.record.Key, f.Key) == 1
	s.mu.Unlock()
	sink, ok := s.sink.(Mover)
	if !authorized || !ok || s.t.Recorder == nil {
		return false
	}
	sink.Received(f.Handled)

	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isOver() {
		rec := s.recorded(0)
		rec.Attrs[ledgerAttr] = settledLedger(s.claims, f.Handled, &s.copiesAcked)
		s.t.Recorder.Record(rec)
	}
	return true
}

// settledLedger encodes a ledger without entries. It says which carbon copies a client with that count has.
func settledLedger(claims uint64, handled uint32, copies *Copies) string {
	b := binary.AppendUvarint(nil, claims)
	b = binary.AppendUvarint(b, uint64(handled))
	return encodeAttr(copies.appendTo(append(b, 0)))
}

// prepareFromLedger is prepare for a session without a Transfer. It commits the acknowledgements that the ledger and
// the client's count imply. They carry the ledger's claim, so the log ignores them if another node claims the session first.
func (s *Session) prepareFromLedger(ctx context.Context, rec Recorded, handled uint32) error {
	s.view.partial.Store(true)
	r := decodeAttr(rec.Attrs[ledgerAttr])
	claims, acked, count, copies := r.Uvarint(), uint32(r.Uvarint()), uint32(r.Uvarint()), readCopies(r)
	arrived := handled - acked // modulo 2^32
	if r.Bad || arrived > count || count > 0 && claims != rec.Claims {
		return nil
	}
	s.copies = copies
	if count == 0 {
		return nil
	}

	var stored []uint64
	for room := ""; len(r.B) > 0 && !r.Bad; {
		index, kind, n := uint32(r.Uvarint()), r.Byte(), r.Uvarint()
		if kind == entryRoom {
			room = cmp.Or(r.Text(), room)
		}

		switch {
		case r.Bad:
		case index >= arrived:
			if kind == entryRedirected || kind == entrySentCopy || kind == entryReceivedCopy {
				s.copies.retract(n, kind == entrySentCopy)
			}
		case kind == entryStored || kind == entryRedirected:
			stored = append(stored, n)
		case kind == entryRoom:
			s.positions.raise(room, n)
		case kind == entryBounce:
			rec.Bounces = slices.DeleteFunc(rec.Bounces, func(p *stanza.Packet) bool { return bounceKey(p) == n })
		}
	}

	if len(stored) > 0 {
		s.t.node.Acknowledged(Acknowledged{User: rec.User, Session: rec.ID, Claims: rec.Claims, Numbers: stored})
	}
	s.t.Recorder.Confirm(Progress{Session: rec.ID, Claims: rec.Claims, Bounces: rec.Bounces, Urgent: true}, func() {})
	rec.Offered = 0 // keeps the stored value
	rec.Attrs[PositionsAttr] = s.positions.encode()
	rec.Attrs[ledgerAttr] = settledLedger(claims, handled, &s.copies)
	s.t.Recorder.Record(rec)
	if err := s.t.flush(ctx, settleTimeout); err != nil {
		return fault.Wrap(err, fault.Unavailable, "session.resume", s.user.String())
	}
	return nil
}

// bounceKey identifies an error reply in a ledger.
func bounceKey(p *stanza.Packet) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(p.From.String() + "\x00" + p.ID)) // never fails
	return h.Sum64()
}

// retract marks the carbon copy of message number n for resending: it was queued for the client but never arrived.
func (c *Copies) retract(n uint64, sent bool) {
	*c.position(sent) = min(*c.position(sent), n-1)
	c.Recent = slices.DeleteFunc(c.Recent, func(have uint64) bool { return have == n })
	if c.Missing == 0 || n < c.Missing {
		c.Missing = n
	}
}
