package s2s

import (
	"context"
	"strconv"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// session is what another server sends over one stream, or over several of which each resumes the last (XEP-0198).
type session struct {
	s  *Server
	id string // by which it is resumed; "": it is not

	telling sync.Mutex // held while the other side is answered

	mu      sync.Mutex
	room    *sync.Cond
	stream  *stream              // nil: it is lost, and may come back
	in      *incoming            // whose stream it is, if another server opened it
	back    *back                // what is sent on it; nil: nothing
	closed  bool                 // it cannot be resumed any more: what was to be sent on it has gone another way
	lost    time.Time            // since when it is lost
	owner   string               // domain of its last stream
	lanes   map[jid.JID][]*taken // by sender, in order; each has a goroutine that deals with the first, and removes the lane when it is empty
	order   []*taken             // not confirmed, in order of arrival
	handled uint32               // stanzas dealt with, without a gap, since management began
	managed bool
	due     int  // stanzas of order that have to be dealt with until the other side is answered, which has asked; 0: it has not
	then    int  // the same for what it has asked since
	late    bool // it is answered before that if it takes long
	stopped bool // this node stops, and some will not be dealt with
}

// taken is a stanza on its way into the cluster.
type taken struct {
	p       *stanza.Packet
	done    bool
	counted bool // it came after management began
}

// Limits of a session.
const (
	maxUnhandled = 1000            // stanzas under way; the stream is not read beyond
	resumeTime   = 5 * time.Minute // for a lost stream to come back
	takeTime     = time.Minute     // for the cluster to deal with a stanza
	retryPause   = time.Second

	atOnce      = 32       // stanzas of one sender that the cluster is given together
	atOnceBytes = 64 << 10 // of them
)

func newSession(s *Server) *session {
	se := &session{s: s, lanes: map[jid.JID][]*taken{}}
	se.room = sync.NewCond(&se.mu)
	return se
}

// take deals with a stanza after those that its sender sent before.
func (se *session) take(ctx context.Context, p *stanza.Packet) error {
	se.mu.Lock()
	defer se.mu.Unlock()
	for len(se.order) >= maxUnhandled && !se.stopped {
		se.room.Wait()
	}
	t := &taken{p: p, counted: se.managed}
	se.order = append(se.order, t)
	from := p.From.Bare()
	lane, running := se.lanes[from]
	se.lanes[from] = append(lane, t)
	if !running {
		se.s.work.Go(func() { se.run(ctx, from) })
	}
	return ctx.Err()
}

// run deals with what one sender sent, in order: with a few stanzas at once if they come quickly.
func (se *session) run(ctx context.Context, from jid.JID) {
	defer panics.Recover(se.s.n.Logger, "server_panic", nil, "where", "stanza")
	for {
		se.mu.Lock()
		lane := se.lanes[from]
		if len(lane) == 0 {
			delete(se.lanes, from)
			se.mu.Unlock()
			return
		}
		var some []*stanza.Packet
		for bytes, i := 0, 0; i < min(len(lane), atOnce); i++ {
			if bytes += lane[i].p.Size(); bytes > atOnceBytes && i > 0 {
				break
			}
			some = append(some, lane[i].p)
		}
		se.mu.Unlock()
		dealt := se.settle(ctx, some)
		se.mu.Lock()
		if dealt == 0 { // this node stops: the other side has to send it again
			se.stopped = true
			se.room.Broadcast()
			se.mu.Unlock()
			return
		}
		se.lanes[from] = se.lanes[from][dealt:]
		for _, t := range lane[:dealt] {
			t.done = true
		}
		st := se.advance()
		se.mu.Unlock()
		if st != nil {
			se.answer(st)
		}
	}
}

// settle tries until the cluster has dealt with some of a sender's stanzas, and returns with how many; 0: this node stops.
// What was confirmed is not lost. After takeTime the sender of the first is told.
func (se *session) settle(ctx context.Context, some []*stanza.Packet) int {
	until := time.Now().Add(takeTime)
	for again := false; ; again = true {
		one, cancel := context.WithTimeout(ctx, takeTime)
		dealt, err := se.s.fed.Receive(one, some, again)
		cancel()
		switch {
		case dealt > 0:
			return dealt
		case ctx.Err() != nil:
			return 0
		}
		permanent := fault.Is(err, fault.BadRequest) || fault.Is(err, fault.TooLarge)
		if permanent && len(some) > 1 {
			some = some[:1] // find the stanza that is at fault
			continue
		}
		if permanent || time.Now().After(until) {
			p := some[0]
			se.s.n.Logger.Warn("server_stanza_refused", "from", p.From, "to", p.To, "error", err)
			if reply := p.ErrorReply(stanza.FromFault(err)); reply != nil {
				se.s.n.Router.RoutePacket(reply)
			}
			return 1
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return 0
		}
	}
}

// advance counts what is dealt with. It returns the stream on which the other side waits to hear of that, else nil. The caller holds mu.
func (se *session) advance() *stream {
	n := 0
	for n < len(se.order) && se.order[n].done {
		if se.order[n].counted {
			se.handled++
		}
		n++
	}
	if se.order = se.order[n:]; n > 0 {
		se.room.Broadcast()
	}
	if se.due == 0 || n == 0 {
		return nil
	}
	se.due, se.then = max(0, se.due-n), max(0, se.then-n)
	if se.due > 0 {
		return nil
	}
	se.due, se.then = se.then, 0
	return se.stream
}

// answer tells the other side how far the cluster is: never less than it was told before.
func (se *session) answer(st *stream) {
	se.telling.Lock()
	defer se.telling.Unlock()
	se.mu.Lock()
	handled := se.handled
	se.mu.Unlock()
	_ = st.write([]byte("<a xmlns='" + stanza.NSSM + "' h='" + strconv.FormatUint(uint64(handled), 10) + "'/>"))
}

// manage handles what the other server says of confirmations.
func (in *incoming) manage(ctx context.Context, item *xmltok.Item) error {
	if len(in.pairs()) == 0 {
		return in.stream.write([]byte("<failed xmlns='" + stanza.NSSM + "'><unexpected-request xmlns='" + stanza.NSStanzas + "'/></failed>"))
	}
	switch item.Local {
	case "enable":
		return in.enable(ctx, stanza.IsTrue(item.Attr("resume")))
	case "resume":
		return in.resume(ctx, item.Attr("previd"), item.Attr("h"))
	case "r":
		if in.session != nil {
			in.session.confirm(in.stream)
		}
	case "a":
		if in.back != nil {
			in.back.confirm(item.Attr("h"))
		}
	}
	return nil
}

// answerTime is how long the other side waits for an answer at the most, though not all is dealt with that it has sent.
const answerTime = 5 * time.Second

// confirm tells the other side what is dealt with, as soon as that is all that it has sent.
func (se *session) confirm(st *stream) {
	se.mu.Lock()
	due := len(se.order)
	if se.due == 0 {
		se.due = due
	} else {
		se.then = due // so that who asks often is answered all the same
	}
	remind := due > 0 && !se.late
	se.late = se.late || remind
	se.mu.Unlock()
	if due == 0 {
		se.answer(st)
	}
	if remind {
		time.AfterFunc(answerTime, func() {
			defer panics.Recover(se.s.n.Logger, "server_panic", nil, "where", "answer")
			se.mu.Lock()
			se.late = false
			st, due := se.stream, se.due
			se.mu.Unlock()
			if st != nil && due > 0 {
				se.answer(st)
			}
		})
	}
}

// progress tells the other side how far it is, unasked.
func (se *session) progress(st *stream) {
	se.mu.Lock()
	managed := se.managed
	se.mu.Unlock()
	if managed {
		se.answer(st)
	}
}

// begin has a session that this server's own stream carries count anew.
func (se *session) begin(st *stream, managed bool) {
	se.mu.Lock()
	defer se.mu.Unlock()
	se.stream, se.managed, se.handled, se.due, se.then = st, managed, 0, 0, 0
	for _, t := range se.order {
		t.counted = false // it came on another stream
	}
}

// settled waits until all that came is dealt with, and returns how much that is.
func (se *session) settled() uint32 {
	se.mu.Lock()
	defer se.mu.Unlock()
	for len(se.order) > 0 && !se.stopped {
		se.room.Wait()
	}
	return se.handled
}

func (in *incoming) enable(ctx context.Context, resume bool) error {
	if in.session == nil {
		in.join(newSession(in.s))
	}
	se := in.session
	se.mu.Lock()
	again := se.managed
	se.managed = true
	se.mu.Unlock()
	if again {
		return in.stream.write([]byte("<failed xmlns='" + stanza.NSSM + "'><unexpected-request xmlns='" + stanza.NSStanzas + "'/></failed>"))
	}
	answer := "<enabled xmlns='" + stanza.NSSM + "'"
	if resume {
		in.s.mu.Lock()
		if se.id == "" {
			se.id = newID()
			in.s.sessions[se.id] = se
		}
		in.s.mu.Unlock()
		answer += " resume='true' id='" + se.id + "' max='" + strconv.Itoa(int(resumeTime/time.Second)) + "'"
	}
	if in.returns(ctx); in.back != nil {
		se.mu.Lock()
		se.back = in.back
		se.mu.Unlock()
		return in.back.begin(in, []byte(answer+"/>"))
	}
	return in.stream.write([]byte(answer + "/>"))
}

// join makes a session that of the stream.
func (in *incoming) join(se *session) {
	se.mu.Lock()
	se.stream, se.in, in.session = in.stream, in, se
	se.mu.Unlock()
}

// resume goes on with a session whose stream was lost. Another node, or a stream for another domain, does not know it.
func (in *incoming) resume(ctx context.Context, id, h string) error {
	in.s.mu.Lock()
	se := in.s.sessions[id]
	in.s.mu.Unlock()
	if se == nil || in.session != nil {
		return in.stream.write([]byte("<failed xmlns='" + stanza.NSSM + "'><item-not-found xmlns='" + stanza.NSStanzas + "'/></failed>"))
	}
	se.mu.Lock()
	old := se.in
	if se.closed || old != nil && !sameDomain(old, in) || old == nil && se.owner != in.from {
		se.mu.Unlock()
		return in.stream.write([]byte("<failed xmlns='" + stanza.NSSM + "'><item-not-found xmlns='" + stanza.NSStanzas + "'/></failed>"))
	}
	se.stream, se.in, in.session, se.due, se.then = in.stream, in, se, 0, 0
	for len(se.order) > 0 && !se.stopped { // what is under way counts, and must not be sent again
		se.room.Wait()
	}
	handled, way := strconv.FormatUint(uint64(se.handled), 10), se.back
	se.mu.Unlock()
	if old != nil {
		old.leave(stanza.StreamConflict, "the stream was resumed on another s2s connection, which replaces this one")
	}
	answer := []byte("<resumed xmlns='" + stanza.NSSM + "' previd='" + id + "' h='" + handled + "'/>")
	if way == nil {
		return in.stream.write(answer)
	}
	if ok, err := way.resume(in, h, answer); ok || err != nil {
		return err
	}
	se.mu.Lock() // what waited for it has gone another way: the other side begins anew, and knows what arrived
	se.stream, se.in, se.closed = nil, nil, true
	se.mu.Unlock()
	in.session = nil
	return in.stream.write([]byte("<failed xmlns='" + stanza.NSSM + "' h='" + handled + "'><item-not-found xmlns='" + stanza.NSStanzas + "'/></failed>"))
}

func sameDomain(a, b *incoming) bool { return a.from == b.from }

// left notes that a stream is over whose session may go on.
func (s *Server) left(se *session, in *incoming) {
	se.mu.Lock()
	defer se.mu.Unlock()
	if se.in == in {
		se.stream, se.in, se.lost, se.owner = nil, nil, time.Now(), in.from
	}
}

// forgetSessions drops those that did not come back. The caller holds mu.
func (s *Server) forgetSessions(now time.Time) {
	for id, se := range s.sessions {
		se.mu.Lock()
		if se.stream == nil && now.Sub(se.lost) > resumeTime {
			delete(s.sessions, id)
		}
		se.mu.Unlock()
	}
}
