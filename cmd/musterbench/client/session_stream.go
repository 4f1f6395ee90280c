package client

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/cmd/musterbench/wire"
)

// ackInterval is how often a client with an AckTimeout acknowledges, and checks its server.
const ackInterval = 500 * time.Millisecond

var ackRequest = []byte(`<r xmlns='urn:xmpp:sm:3'/>`)

// stream is the stream management state of a session (XEP-0198).
type stream struct {
	id        string    // for resumption; empty: none
	handled   uint32    // inbound stanzas
	reported  uint32    // of those, what the server knows of
	acked     uint32    // outbound stanzas
	unacked   [][]byte  // sent after those
	requested time.Time // of the unanswered <r/>; zero: none
}

// Acknowledged returns the number of this session's stanzas that the server has acknowledged.
func (s *Session) Acknowledged() uint32 { return s.acked }

// Unacknowledged returns the stanzas that were sent after those. The caller must not modify them.
func (s *Session) Unacknowledged() [][]byte { return s.unacked }

// Queue sends a stanza, and retains it until it is acknowledged.
func (s *Session) Queue(stanza []byte) {
	s.unacked = append(s.unacked, stanza)
	_ = s.Write(stanza) // after a failure it is retransmitted
}

// Send is Queue with a request for an acknowledgement.
func (s *Session) Send(stanza []byte) {
	s.unacked = append(s.unacked, stanza)
	s.RequestAck(stanza)
}

// SendMessage sends a new message of the ledger to a user or room.
func (s *Session) SendMessage(to string) {
	stanza := s.Ledger.Send(s.JID, to, time.Now())
	if !s.Unmanaged {
		s.Send(stanza)
	} else if s.Write(stanza) != nil {
		s.Ledger.Withdraw(stanza)
	}
}

// RequestAck writes elements and then <r/>. With an AckTimeout, only one request is unanswered at a time.
func (s *Session) RequestAck(elements ...[]byte) {
	if s.conn != nil && (s.AckTimeout == 0 || s.requested.IsZero()) {
		elements, s.requested = append(slices.Clip(elements), ackRequest), time.Now()
	}
	_ = s.Write(elements...) // the next connection repeats the request
}

func (s *Session) ack() []byte {
	s.reported = s.handled
	return fmt.Appendf(nil, `<a xmlns='urn:xmpp:sm:3' h='%d'/>`, s.handled)
}

// restart begins a new session with the given stanzas, followed by the unacknowledged messages of the previous one.
func (s *Session) restart(first [][]byte) {
	messages := slices.DeleteFunc(s.unacked, func(stanza []byte) bool { return !wire.Named(stanza, "message") })
	s.stream = stream{unacked: append(first, messages...)}
}

func (s *Session) retransmit() {
	switch {
	case len(s.unacked) == 0:
	case s.Unmanaged:
		_ = s.Write(s.unacked...) // the first stanzas, which each session has
		s.unacked = nil
	default:
		s.unacked = slices.DeleteFunc(s.unacked, func(stanza []byte) bool { return !s.Ledger.Retransmit(stanza, !s.DropBounced) })
		if len(s.unacked) > 0 {
			s.RequestAck(s.unacked...)
		}
	}
}

// acknowledged applies the h attribute of <a/>, <resumed/> or <failed/>.
func (s *Session) acknowledged(frame []byte) {
	h, err := strconv.ParseUint(string(wire.Attr(frame, "h")), 10, 32)
	n := int(int32(uint32(h) - s.acked)) // the count wraps around
	switch {
	case err != nil, n < 0 && wire.Named(frame, "failed"): // which gives only a lower bound
	case n < 0 || n > len(s.unacked):
		s.Ledger.InvalidAck(fmt.Sprintf("%s received %s with %d stanzas acknowledged and %d outstanding", s.JID, frame, s.acked, len(s.unacked)))
	default:
		for _, stanza := range s.unacked[:n] {
			s.Ledger.Acknowledge(stanza, time.Now())
		}
		s.acked, s.unacked = uint32(h), slices.Delete(s.unacked, 0, n)
	}
}

func (s *Session) receive(frame []byte) {
	s.Lock()
	defer s.Unlock()
	switch {
	case wire.Named(frame, "presence"), wire.Named(frame, "iq"):
		s.handled++
	case wire.Named(frame, "message"):
		if s.handled++; s.Ledger != nil {
			s.Ledger.Receive(s.JID, frame, time.Now())
		}
	case s.Unmanaged:
	case wire.Named(frame, "r"):
		_ = s.Write(s.ack()) // a resumption reports the same count
	case wire.Named(frame, "a"):
		s.acknowledged(frame)
		s.requested = time.Time{}
	}
	s.Owner.Receive(frame)
}

// exchangeAcks acknowledges new stanzas and requests an acknowledgement, or fails if the server has stopped answering.
func (s *Session) exchangeAcks() error {
	s.Lock()
	defer s.Unlock()
	if s.stopped {
		return nil
	}
	if !s.requested.IsZero() && time.Since(s.requested) > s.AckTimeout {
		return fmt.Errorf("no answer to <r/> within %v", s.AckTimeout)
	}
	if s.reported != s.handled {
		if err := s.Write(s.ack()); err != nil {
			return err
		}
	}
	if s.requested.IsZero() && len(s.unacked) > 0 {
		s.RequestAck()
	}
	return nil
}
