package session

import (
	"slices"
	"time"

	"muster/internal/fault"
	"muster/router/frame"
	"muster/router/stanza"
)

// ClosingTimeout is how long an ended session waits for a home node to process its end. After that, it is dropped
// anyway.
const ClosingTimeout = time.Minute

// Ending tells the user's home node how a session ended.
type Ending struct {
	Clean       bool
	Undelivered []*stanza.Packet
	Elsewhere   bool   // another home node has already processed the session's end
	Done        uint64 // if Elsewhere is set: sequence number of the last client stanza that the other home node processed
}

// End ends the session. It never blocks, and a second call does nothing.
//
// Pass true if the client closed its stream, and false if the connection was lost and not resumed. Also pass the
// stanzas that the client never acknowledged. They are rerouted as if the resource were unavailable.
func (s *Session) End(clean bool, undelivered []*stanza.Packet) {
	s.out.Lock()
	s.closed = true
	undelivered = slices.Concat(undelivered, s.gate.stanzas(), s.missed)
	s.gate.waiting, s.missed = nil, nil
	s.mu.Lock() // before s.out is released: until s.ending is set, Deliver would add to s.missed, which is not read again
	s.out.Unlock()
	defer s.mu.Unlock()
	if s.ending != nil {
		return
	}
	undelivered = s.withoutTransferred(undelivered)
	s.ending, s.ended = &Ending{Clean: clean, Undelivered: undelivered}, time.Now()
	s.unblock()
	switch s.state {
	case finished: // the home node has already released the session, so reroute the stanzas from here
		go s.returnAll(undelivered)
	case attached:
		s.forwardAndStart()
		s.home.End(s.ending)
	}
}

// isOver reports whether End was called or the home node has released the session. The caller must hold the s.mu mutex.
func (s *Session) isOver() bool { return s.ending != nil || s.state == finished }

// hasEnded reports whether the session has ended. Unlike isOver, it locks s.mu itself.
func (s *Session) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isOver()
}

// finish removes the session from this node, and its presence from the presence store.
func (s *Session) finish() {
	s.mu.Lock()
	s.state, s.home, s.inflight = finished, nil, nil
	if s.bound != nil {
		s.bound <- fault.New(fault.Gone, "session.bind", s.user.String(), "the session ended before resource binding completed; log in again")
		s.bound = nil
	}
	if s.formerHome != 0 {
		f := frame.Input{Kind: frame.KindUnbind, Session: s.id, Clean: s.ending != nil && s.ending.Clean, Elsewhere: true, Seq: s.seq}
		_ = s.t.node.Send(s.formerHome, f.Kind, f.Encode())
		s.formerHome = 0
	}
	s.mu.Unlock()
	if grace := time.Duration(s.rowGrace.Load()); grace > 0 {
		s.retireRow(grace)
	} else {
		s.dropRow(nil)
	}
	s.t.remove(s)
}

// Terminate ends the session with a stream error. If the account was deleted, the stanza in FinalStanzaAttr is sent
// first.
func (s *Session) Terminate(cond stanza.StreamCondition, text string) {
	s.out.Lock()
	defer s.out.Unlock()
	s.overtake()
	if !s.closed {
		s.closed = true
		if p := s.finalStanza(); p != nil {
			_ = s.sink.Deliver(p) // best effort: the stanza is lost if the client's queue is full
		}
		s.sink.End(cond, text)
	}
}

func (s *Session) finalStanza() *stanza.Packet {
	text := s.Attr(FinalStanzaAttr)
	if text == "" {
		return nil
	}
	if _, _, exists := s.t.node.Locate(s.user); exists {
		return nil
	}
	p, err := stanza.ParsePacket([]byte(text))
	if err != nil {
		return nil
	}
	return p
}

// Discard closes the stream with an error and drops the session, which is not attached to any home node.
func (s *Session) Discard(cond stanza.StreamCondition, text string) {
	s.Terminate(cond, text)
	s.mu.Lock()
	ending := s.ending
	if s.state == finished {
		ending = nil
	}
	s.state = finished // makes a later call to End reroute undelivered stanzas itself, without waiting for a home node
	if _, _, exists := s.t.node.Locate(s.user); !exists && s.record != nil && s.t.Recorder != nil {
		s.t.Recorder.Forget(s.id, s.claims) // otherwise the home node's job
	}
	s.mu.Unlock()
	s.finish()
	if ending != nil && !s.Moved() {
		s.returnAll(ending.Undelivered)
	}
}

func (s *Session) returnAll(ps []*stanza.Packet) {
	for _, p := range ps {
		s.t.node.Return(s.user, p)
	}
}

// Disconnect breaks the client's connection. The protocol adapter decides whether the session can be resumed.
func (s *Session) Disconnect() {
	s.out.Lock()
	defer s.out.Unlock()
	if sink, ok := s.sink.(Disconnecter); ok && !s.closed { // do not break a connection that is already closing: it may still be sending a stream error to the client
		s.t.logger.Debug("session_disconnected", "session", s.full)
		sink.Disconnect()
	}
}

// Expire drops ended sessions whose home node has not confirmed the end within ClosingTimeout, and what this node
// keeps for other nodes' sessions that have ended.
func (t *Table) Expire() {
	if t.Recorder != nil {
		t.expireCopies()
		t.expireDeposits()
	}

	for _, s := range t.All() {
		s.mu.Lock()
		ending := s.ending
		expired := ending != nil && time.Since(s.ended) > ClosingTimeout && s.state != finished
		s.mu.Unlock()
		if !expired {
			continue
		}
		s.finish()
		for _, p := range ending.Undelivered {
			t.node.Bounce(p, stanza.RecipientUnavailable)
		}
	}
}

// EndIsolated is called when this node is partitioned from the cluster. It closes the sessions, so that their clients
// try other nodes. Clients that logged in during the partition stay connected, because they evidently cannot reach
// another node.
func (t *Table) EndIsolated() {
	for _, s := range t.All() {
		s.mu.Lock()
		exempt := s.exempt
		s.mu.Unlock()
		if !exempt {
			s.Terminate(stanza.StreamSystemShutdown, "this node is partitioned from the cluster; connect to another node")
		}
	}
}

// Rejoined is called when a network partition ends for this node. Sessions created during the partition were allowed to
// stay open (see EndIsolated). Rejoined makes them ordinary sessions, which the next partition will close.
func (t *Table) Rejoined() {
	for _, s := range t.All() {
		s.mu.Lock()
		s.exempt = false
		s.mu.Unlock()
	}
}
