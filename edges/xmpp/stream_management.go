package xmpp

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"muster/router"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// Numbers of stream management (XEP-0198).
const (
	ackPatience    = time.Second / 2 // that a client has with an acknowledgement, until the next sweep
	takeOverWait   = 5 * time.Second // for the old stream's stanza that the router is taking
	takeOverPoll   = 5 * time.Millisecond
	resumeIDRandom = 12 // bytes
	resumeIDMAC    = 10 // bytes
)

// management is a session's stream management, guarded by the session's mu.
type management struct {
	id        string           // for resumption; "" without
	claims    uint64           // the claim under which this node has the session
	base      uint64           // inputs before counting began
	owed      []uint64         // acknowledgements that the client asked for: up to which input
	since     time.Time        // when it began to wait for the first of them; zero: it was told what is certain
	asking    uint64           // up to which input was asked to be made sure
	urged     uint64           // the same, without waiting for the next tick
	asks      time.Time        // when the client was last asked for an acknowledgement
	acked     uint32           // stanzas acknowledged by the client, modulo 2^32
	unacked   []*stanza.Packet // sent after those, or to be sent
	arrivals  arrivals         // of the messages in unacked and in the held queue
	unseen    bool             // it came from another node without its queue, and the client has acknowledged nothing here: it may not know that, and be at a third one
	asked     bool             // an acknowledgement is due
	moved     time.Time        // when a handover last took its connection, or brought it here without one
	until     time.Time        // while the connection is lost: when the session ends
	lost      time.Time        // while the connection is lost: since when
	shownAway bool             // contacts see the session as unreachable
	silent    bool             // the client fell silent before it lost its connection, so until is never extended
}

// ack returns the acknowledgement of what is done with of what the client sent.
func (s *session) ack() []byte {
	b := strconv.AppendUint([]byte(`<a xmlns='`+stanza.NSSM+`' h='`), uint64(s.handled()), 10)
	return append(b, "'/>"...)
}

// sure returns how many inputs may be acknowledged: those that the server is
// done with and, where the session can be resumed at another node, those that it will know of. s.mu is held.
func (s *session) sure() uint64 {
	if s.resumable() {
		return min(s.done, s.lasting)
	}
	return s.done
}

// handled returns that as the client counts, modulo 2^32. s.mu is held.
func (s *session) handled() uint32 {
	return uint32(max(s.sure(), s.sm.base) - s.sm.base)
}

// count notes a stanza on its way to the router; false if st is not the session's stream any more.
func (s *session) count(st *stream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.st != st || s.over {
		return false
	}
	s.given++
	return true
}

// uncount takes back the last count: the router did not take the stanza.
func (s *session) uncount() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.given--
}

// Handled implements router.Counter: what the client waits for is acknowledged.
func (s *session) Handled(n, lasting uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over { // the count could cover a message whose error the client no longer gets
		return
	}
	s.done, s.lasting = max(s.done, n), max(s.lasting, lasting)
	if s.sm != nil && len(s.sm.owed) > 0 {
		s.pay()
	}
}

// pay acknowledges what may be, of what the client waits for, and has the rest made sure. s.mu is held.
func (s *session) pay() {
	m, paid := s.sm, 0
	for paid < len(m.owed) && m.owed[paid] <= s.sure() {
		paid++
		s.pushRaw(s.ack())
	}
	if m.owed = m.owed[paid:]; paid > 0 {
		m.since = time.Now()
	}
	if len(m.owed) > 0 {
		s.makeSure(m.owed[0], len(m.owed) >= manyOwed)
	}
}

// makeSure has another node know that the inputs up to n are done with, as soon as they are. s.mu is held.
func (s *session) makeSure(n uint64, urgent bool) {
	m := s.sm
	if s.done < n || s.lasting >= n || m.urged >= n || m.asking >= n && !urgent {
		return
	}

	m.asking = s.done
	if urgent {
		m.urged = s.done
	}
	s.bound.Confirm(s.done, urgent)
}

// manyOwed is from how many open requests a client counts as waiting for its acknowledgements.
const manyOwed = 8

// maxOwed is how many acknowledgements a client may wait for; further requests are answered at once.
const maxOwed = 64

// owe answers a request for an acknowledgement as soon as all that came before it may be acknowledged.
func (s *session) owe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.st == nil || s.over:
	case len(s.sm.owed) < maxOwed:
		if len(s.sm.owed) == 0 || s.sm.since.IsZero() {
			s.sm.since = time.Now()
		}
		s.sm.owed = append(s.sm.owed, s.given)
		s.pay()
	default:
		s.pushRaw(s.ack())
	}
}

// answerSoon tells a client that waits for an acknowledgement what is certain by now (XEP-0198 section 4): the rest
// may take long, as without a majority. What becomes certain later it is told then. s.mu is held.
func (s *session) answerSoon(now time.Time) {
	if m := s.sm; m != nil && len(m.owed) > 0 && !m.since.IsZero() && now.Sub(m.since) >= ackPatience {
		m.since = time.Time{}
		s.pushRaw(s.ack())
	}
}

// record puts a session that can be resumed on record in the cluster.
func (s *session) record() {
	s.mu.Lock()
	m := s.sm
	s.mu.Unlock()
	if m == nil || m.id == "" {
		return
	}
	if _, key, ok := s.run.srv.readResumeID(m.id, s.user); ok {
		timeout := s.run.srv.o.Live.Duration(router.ResumeTimeout)
		s.bound.Record(router.Record{Key: key, Base: m.base, Timeout: timeout, Grant: s.grant.Load().Grant})
	}
}

// Disconnect implements router.Disconnecter.
func (s *session) Disconnect() {
	s.mu.Lock()
	st := s.st
	s.mu.Unlock()
	if st != nil {
		st.kill()
	}
}

// sent returns how many stanzas were sent, modulo 2^32.
func (m *management) sent() uint32 { return m.acked + uint32(len(m.unacked)) }

// acknowledge drops what the client has handled; false if it claims more than
// was sent. taken is what the router is to be told of.
func (s *session) acknowledge(h uint32) (taken []*stanza.Packet, ok bool) {
	m := s.sm
	n := int(h - m.acked) // modulo 2^32
	if n > len(m.unacked) {
		return nil, false
	}
	m.unseen = false
	taken = s.allProven() // it answers what came behind that
	for _, p := range m.unacked[:n] {
		s.bytes -= p.Size()
		m.arrivals.acknowledged(p)
		if counts(p) {
			taken = append(taken, p)
		}
	}
	clear(m.unacked[:n])
	m.unacked, m.acked, m.asked = m.unacked[n:], h, false
	if len(m.unacked) == 0 {
		m.unacked = nil
	}
	return taken, true
}

// counts reports whether the router is to be told that the client has a stanza, which it would otherwise repeat after
// a crash.
func counts(p *stanza.Packet) bool {
	if p.Kind == stanza.KindPresence {
		return p.Type == stanza.TypeUnavailable || p.PresencePosition() != 0
	}
	return p.Number != 0 || p.IsBounce() || p.Kind == stanza.KindMessage && (p.Type == stanza.TypeGroupchat || p.Has(stanza.NSCarbons, ""))
}

// manage takes an element of stream management in a session.
func (st *stream) manage(s *session, el *xmltok.Item) {
	s.mu.Lock()
	on := s.sm != nil
	s.mu.Unlock()
	switch {
	case el.Local == "enable" && !on:
		s.enable(el.Attr("resume"))
	case el.Local == "r" && on:
		s.owe()
	case el.Local == "a" && on:
		st.acknowledged(s, el.Attr("h"))
	case el.Local == "enable":
		s.sendRaw(managementFailed("unexpected-request", nil))
		st.end(stanza.StreamPolicyViolation, "stream management is already enabled", nil)
	default:
		s.sendRaw(managementFailed("unexpected-request", nil))
	}
}

func (st *stream) acknowledged(s *session, h string) {
	n, err := strconv.ParseUint(h, 10, 32)
	if err != nil {
		st.end(stanza.StreamBadFormat, "the stream management (XEP-0198) attribute h must be a number", nil)
		return
	}
	s.confirming.Lock()
	s.mu.Lock()
	taken, ok := s.acknowledge(uint32(n))
	sent := s.sm.sent()
	s.mu.Unlock()
	if len(taken) > 0 {
		s.bound.Acknowledged(taken)
	}
	s.confirming.Unlock()
	if !ok {
		st.end(stanza.StreamUndefinedCondition, "you acknowledged more than was sent: the stream management (XEP-0198) count h is too high", countTooHigh(uint32(n), sent))
	}
}

func countTooHigh(h, sent uint32) []byte {
	return stanza.NewBuilder(stanza.NSStreams).Leaf("handled-count-too-high", stanza.NSSM,
		"h", strconv.FormatUint(uint64(h), 10), "send-count", strconv.FormatUint(uint64(sent), 10)).Bytes()
}

// enable turns stream management on, with resumption if the client wants it.
func (s *session) enable(resume string) {
	m, enabled := s.newManagement(s.bound, resume)
	s.mu.Lock()
	if s.over || s.st == nil {
		s.mu.Unlock()
		return
	}
	s.manageFrom(m)
	s.pending = append([]item{{raw: enabled}}, s.pending...)
	s.kick()
	s.mu.Unlock()
	s.record()
}

// newManagement returns stream management as the client wants it, and the element that tells the client.
func (s *session) newManagement(bound Session, resume string) (*management, []byte) {
	timeout := s.run.srv.o.Live.Duration(router.ResumeTimeout)
	b := []byte(`<enabled xmlns='` + stanza.NSSM + `'`)
	m := &management{}
	if stanza.IsTrue(resume) && timeout > 0 {
		m.id = s.run.srv.issueResumeID(bound.ID(), s.user)
		b = append(append(b, ` resume='true' id='`...), m.id...)
		b = strconv.AppendInt(append(b, `' max='`...), int64(timeout/time.Second), 10)
		b = append(b, '\'')
		if at := bound.Location(s.direct); at != "" && !s.web { // a page looks for nodes as it found this one
			b = append(xmltok.AppendAttr(append(b, ` location="`...), at), '"')
		}
	}
	return m, append(b, "/>"...)
}

// manageFrom counts what is sent from now on, for which the client must have been told. s.mu is held.
func (s *session) manageFrom(m *management) {
	s.bytes = 0 // what is being written now is not counted; what is pending follows <enabled/>
	for _, i := range s.pending {
		if i.p != nil {
			m.unacked = append(m.unacked, i.p)
			m.arrivals.add(i.p)
			s.bytes += i.p.Size()
		}
	}
	for _, p := range s.held.all() {
		s.bytes += p.Size()
	}
	s.sm, m.base = m, s.given
	if m.id != "" {
		s.run.resumable.add(s)
	}
}

// resumable reports whether the client has enabled resumption. s.mu is held.
func (s *session) resumable() bool { return s.sm != nil && s.sm.id != "" }

// hibernate lets the session wait for its client; false if it cannot. s.mu is held.
func (s *session) hibernate() bool {
	timeout := s.run.srv.o.Live.Duration(router.ResumeTimeout)
	if !s.resumable() || timeout <= 0 {
		return false
	}
	s.pending = nil // its stanzas are in unacked
	s.measurePresence()
	s.sm.lost = time.Now()
	s.sm.until = s.sm.lost.Add(timeout)
	s.sm.silent = false
	s.run.srv.counters.hibernated.Add(1)
	return true
}

// resumption is what a client asks to resume; h is as it was sent.
type resumption struct{ previd, h string }

// resume takes over the session of a lost, or still open, stream. It returns <failed/> if that cannot be;
// nil if the stream has a session now, or has been ended. say makes of <resumed/> what the client is told first.
func (st *stream) resume(q resumption, say func(s *session, resumed []byte) []byte) (failed []byte) {
	h, err := strconv.ParseUint(q.h, 10, 32)
	if err != nil {
		return managementFailed("bad-request", nil)
	}
	id, key, ok := st.run.srv.readResumeID(q.previd, st.user)
	var handled *uint32
	if ok {
		request := router.ResumeRequest{User: st.user, ID: id, Key: key, Handled: uint32(h), Transport: st.transport(), Remote: st.remote(),
			Received: time.Now(), After: st.run.srv.o.Router.LastResumption(id)}
		if !st.mayBind() {
			st.notNow()
			return nil
		}
		if handled, ok = st.resumeSession(q.previd, request, say); ok {
			return nil
		}
	}
	st.run.srv.counters.resumeFailed.Add(1)
	return managementFailed("item-not-found", handled)
}

// resumeSession reports whether the stream has a session now, or has been ended. If not, it returns the session's count, if known.
// What this node remembers of a session counts only if the log shows no later claim.
func (st *stream) resumeSession(previd string, q router.ResumeRequest, say func(*session, []byte) []byte) (handled *uint32, answered bool) {
	s, last, known := st.run.resumable.find(previd)
	if !known {
		return st.resumeRecorded(previd, q, say)
	}
	ctx, cancel := context.WithTimeout(st.run.ctx, takeOverWait)
	defer cancel()
	ownership, err := st.run.srv.o.Router.Retain(ctx, q, last.claims)
	superseded := ownership == router.Superseded
	switch {
	case err != nil, s != nil && ownership == router.Unverified && s.bound.Offered():
		st.notNow()
		return nil, true
	case s != nil && superseded:
		s.bound.Supersede()
	case s != nil && st.resumeHere(s, q.Handled, say):
		return nil, true
	case s == nil && ownership == router.Owned && !last.bounced:
		return &last.handled, false
	case s == nil && !superseded:
		return nil, false
	}
	return st.resumeRecorded(previd, q, say)
}

// resumeHere takes over a session of this node; false if that is over here, as when it has just been resumed at another node.
func (st *stream) resumeHere(s *session, h uint32, say func(*session, []byte) []byte) bool {
	s.bound.Reclaim()
	if !lockWithin(&s.input, takeOverWait) {
		st.notNow()
		return true
	}
	defer s.input.Unlock()
	if !s.drain() {
		st.notNow()
		return true
	}
	s.confirming.Lock()
	roamed := s.mayHaveRoamed(h)
	old, sent, taken, outcome := s.takeOver(st, h, say)
	if len(taken) > 0 {
		s.bound.Acknowledged(taken)
	}
	s.confirming.Unlock()
	if roamed && outcome == resumed {
		s.bound.RepeatPresence()
	}
	switch {
	case outcome == resumeLater:
		st.notNow()
	case outcome == resumeTooHigh:
		st.end(stanza.StreamUndefinedCondition, "you acknowledged more than was sent: the stream management (XEP-0198) count h is too high", countTooHigh(h, sent))
	case outcome == resumed && old != nil:
		old.end(stanza.StreamConflict, "the session was resumed elsewhere", nil)
	}
	return outcome != resumeGone
}

// drain waits until all that the client sent may be acknowledged, so that it need not send it again; false if that takes too long. s.input is held.
func (s *session) drain() bool {
	for until := time.Now().Add(takeOverWait); ; time.Sleep(takeOverPoll) {
		s.mu.Lock()
		idle := s.sure() >= s.given || s.over
		if !idle {
			s.makeSure(s.given, true)
		}
		s.mu.Unlock()
		if idle || time.Now().After(until) {
			return idle
		}
	}
}

// lockWithin locks m if it gets free in time.
func lockWithin(m interface{ TryLock() bool }, d time.Duration) bool {
	for until := time.Now().Add(d); !m.TryLock(); time.Sleep(takeOverPoll) {
		if time.Now().After(until) {
			return false
		}
	}
	return true
}

type resumeOutcome uint8

const (
	resumed resumeOutcome = iota
	resumeGone
	resumeTooHigh
	resumeLater
)

// takeOver moves the session to st and sends again what the client has not handled. s.input is held.
func (s *session) takeOver(st *stream, h uint32, say func(*session, []byte) []byte) (old *stream, sent uint32, taken []*stanza.Packet, o resumeOutcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return nil, 0, nil, resumeGone
	}
	if s.bound.Offered() { // a handover has begun meanwhile
		return nil, 0, nil, resumeLater
	}
	ok := true
	if s.sm.unseen {
		s.sm.acked, s.sm.asked = h, false // what is more than when it asked first, it may have got elsewhere
	} else if taken, ok = s.acknowledge(h); !ok {
		return nil, s.sm.sent(), nil, resumeTooHigh
	}
	if !s.sm.until.IsZero() {
		s.run.srv.counters.hibernated.Add(-1)
		s.sm.until = time.Time{}
	}
	s.sm.owed = nil
	old = cmp.Or(s.st, s.detached)
	s.st, s.detached = st, nil
	st.live(s, s.full.Resource)
	s.quiet = false // XEP-0352 section 5.1: a resumed session begins active
	s.releaseHeld()
	s.welcome(st, say)
	s.run.srv.counters.resumed.Add(1) // before the client knows
	s.kick()
	return old, 0, taken, resumed
}

// welcome queues what a client gets first when its session goes on: say's answer, and what it has not acknowledged. s.mu is held.
func (s *session) welcome(st *stream, say func(*session, []byte) []byte) {
	s.pending = append(make([]item, 0, 2+len(s.sm.unacked)), item{raw: say(s, s.resumedElement())})
	for _, p := range s.bound.Dated(s.sm.unacked, s.sm.arrivals.times(s.sm.unacked)) {
		s.pending = append(s.pending, item{p: p})
	}
	if s.sm.unseen {
		s.pending = append(s.pending, item{raw: s.sm.ask(st)})
	}
}

func (s *session) resumedElement() []byte {
	b := strconv.AppendUint([]byte(`<resumed xmlns='`+stanza.NSSM+`' h='`), uint64(s.handled()), 10)
	return append(append(append(b, `' previd='`...), s.sm.id...), "'/>"...)
}

// managementFailed returns <failed/> with a stanza error condition; h is what the server had handled, if it knows.
func managementFailed(condition string, h *uint32) []byte {
	b := []byte(`<failed xmlns='` + stanza.NSSM + `'`)
	if h != nil {
		b = strconv.AppendUint(append(b, ` h='`...), uint64(*h), 10)
		b = append(b, '\'')
	}
	return append(b, `><`+condition+` xmlns='`+stanza.NSStanzas+`'/></failed>`...)
}
