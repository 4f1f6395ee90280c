package callcontrol

import (
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/jid"
	"muster/internal/sip/csta"
)

// uaCSTA (ECMA TR/87): an INVITE opens a session, and INFO requests carry CSTA requests one way and events the other.

const (
	cstaDisposition = "signal;handling=required"
	cstaAllow       = "ACK, BYE, CANCEL, INFO, INVITE, OPTIONS, UPDATE"

	maxQueuedEvents = 256    // a client that falls further behind loses its session
	maxCSTASessions = 50_000 // of a node
)

// cstaSession is the SIP dialog of a CSTA association.
type cstaSession struct {
	b       *Backend
	leg     *callLeg
	user    jid.JID
	grant   string
	session csta.Session
	wake    chan struct{}

	mu      sync.Mutex
	events  [][]byte
	pending int // requests whose response must precede further events
	timer   leg.SessionTimer
	renewed time.Time
	ended   bool
}

// cstaRequest reads the body of a request; res is the refusal.
func (b *Backend) cstaRequest(q *stack.Request) (r *csta.Request, res *sip.Response) {
	if wire.Token(q, "Content-Type") != csta.ContentType {
		return nil, wire.With(wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", csta.ContentType)
	}
	r, err := csta.ParseRequest(q.Body())
	if err != nil {
		return nil, wire.Refuse(q.Request, err)
	}
	return r, nil
}

// openSession handles the INVITE that starts a session. A trunk, such as a Lync front end, names the user in From.
func (b *Backend) openSession(q *stack.Request) (*sip.Response, func()) {
	r, res := b.cstaRequest(q)
	if res != nil {
		return res, nil
	}
	timer, res := leg.NegotiateTimer(q.Request, b.Live.Duration(stack.SetMinExpires))
	if res != nil {
		return res, nil
	}
	u, ok := b.host.Account(q.From().Address)
	if !ok || !q.SpeaksFor(u) {
		return wire.Respond(q.Request, sip.StatusForbidden, "Forbidden"), nil
	}
	run := b.host.Sender()
	b.mu.Lock()
	full := len(b.sessions) >= maxCSTASessions
	b.mu.Unlock()
	if full || run == nil {
		return wire.RetryLater(wire.Respond(q.Request, sip.StatusServiceUnavailable, "Too Many Sessions")), nil
	}
	l, err := b.incomingLeg(run, q)
	if err != nil {
		return wire.Refuse(q.Request, err), nil
	}
	l.Login = true
	s := &cstaSession{b: b, leg: l, user: u, grant: q.Grant, wake: make(chan struct{}, 1)}
	s.session, err = b.sw.OpenSession(csta.Client{User: u, Line: r.Line(), Address: q.Peer.String(), Event: s.queue, End: s.end})
	if err != nil {
		return wire.Refuse(q.Request, err), nil
	}
	b.mu.Lock()
	b.sessions[s] = true
	b.mu.Unlock()
	l.Serve(s.received)
	res, then := s.refreshed(q, r, timer)
	b.background(s.pump)
	return res, then
}

// received handles a request within the session.
func (s *cstaSession) received(q *stack.Request) (*sip.Response, func()) {
	s.mu.Lock()
	ended := s.ended
	s.mu.Unlock()
	if ended || !q.SpeaksFor(s.user) {
		return noDialog(q)
	}
	s.leg.Retarget(q)
	switch q.Method {
	case sip.BYE:
		s.leg.Forget()
		s.session.Close()
		fallthrough
	case sip.OPTIONS:
		return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
	case sip.INFO:
		r, res := s.b.cstaRequest(q)
		if res != nil {
			return res, nil
		}
		return s.execute(q, r), s.resume
	case sip.INVITE, sip.UPDATE:
		timer, res := leg.NegotiateTimer(q.Request, s.b.Live.Duration(stack.SetMinExpires))
		var r *csta.Request
		if res == nil && len(q.Body()) > 0 {
			r, res = s.b.cstaRequest(q)
		}
		if res != nil {
			return res, nil
		}
		return s.refreshed(q, r, timer)
	}
	return wire.With(wire.Respond(q.Request, sip.StatusMethodNotAllowed, "Method Not Allowed"), "Allow", cstaAllow), nil
}

// execute runs a request, which may be nil, and returns its response. Events wait until resume is called.
func (s *cstaSession) execute(q *stack.Request, r *csta.Request) *sip.Response {
	s.mu.Lock()
	s.pending++
	s.mu.Unlock()
	res := s.leg.Response(q, sip.StatusOK, "OK")
	if r != nil {
		wire.With(wire.With(res, "Content-Type", csta.ContentType), "Content-Disposition", cstaDisposition)
		res.SetBody(s.session.Handle(s.leg.Run.Context(), r))
	}
	return res
}

// refreshed accepts an INVITE or UPDATE and restarts the session timer.
func (s *cstaSession) refreshed(q *stack.Request, r *csta.Request, timer leg.SessionTimer) (*sip.Response, func()) {
	s.update(func() { s.timer, s.renewed = timer, time.Now() })
	res := timer.Confirm(wire.With(s.execute(q, r), "Allow", cstaAllow))
	if q.Method == sip.UPDATE {
		return res, s.resume
	}
	return wire.Respond(q.Request, sip.StatusTrying, "Trying"), func() {
		defer s.resume()
		if _, ok := s.leg.Accept(q, res); !ok {
			s.end()
		}
	}
}

// update changes the session's state and wakes its pump.
func (s *cstaSession) update(change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default: // already due
	}
}

func (s *cstaSession) resume() { s.update(func() { s.pending-- }) }

func (s *cstaSession) end() { s.update(func() { s.ended, s.events = true, nil }) }

func (s *cstaSession) queue(event []byte) {
	s.update(func() {
		if s.ended = s.ended || len(s.events) >= maxQueuedEvents; !s.ended {
			s.events = append(s.events, event)
		}
	})
}

// pump sends the events one at a time, each after the previous one was confirmed, and runs the session timer. A session
// that cannot deliver an event ends, so a client never misses one unknowingly.
func (s *cstaSession) pump() {
	defer func() {
		s.end()
		s.session.Close()
		s.b.mu.Lock()
		delete(s.b.sessions, s)
		s.b.mu.Unlock()
		s.leg.Drop()
	}()
	for {
		s.mu.Lock()
		var event []byte
		idle, ended, timer := s.pending == 0, s.ended, s.timer
		if idle && len(s.events) > 0 {
			event, s.events = s.events[0], s.events[1:]
		}
		due := timer.Due(s.renewed)
		s.mu.Unlock()
		switch {
		case ended && idle:
			return
		case event != nil:
			if !wire.Succeeded(s.leg.Send(sip.INFO, csta.ContentType, event, "Content-Disposition", cstaDisposition)) {
				return
			}
		case idle && !time.Now().Before(due):
			if timer.ByPeer || !s.refresh(timer) {
				return
			}
		default:
			var expiry <-chan time.Time
			if idle {
				expiry = time.After(time.Until(due))
			}
			select {
			case <-s.wake:
			case <-expiry:
			case <-s.leg.Gone:
				return
			case <-s.leg.Run.Context().Done():
				return
			}
		}
	}
}

// refresh renews the session for a client that does not, and reports whether it still exists.
func (s *cstaSession) refresh(timer leg.SessionTimer) bool {
	status := s.leg.reinvite(s.leg.Run.Context(), nil, "Allow", cstaAllow, "Supported", wire.TimerExtension, "Session-Expires", timer.Header("uac"))
	s.leg.ack(nil)
	s.update(func() { s.renewed = time.Now() })
	return !leg.DialogLost(status)
}

func (b *Backend) sessionsWhere(match func(*cstaSession) bool) (all []*cstaSession) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for s := range b.sessions {
		if match(s) {
			all = append(all, s)
		}
	}
	return all
}

// EndSessions ends the sessions whose SIP credential was revoked.
func (b *Backend) EndSessions(revoked func(u jid.JID, grant string) bool) {
	for _, s := range b.sessionsWhere(func(s *cstaSession) bool { return revoked(s.user, s.grant) }) {
		s.end()
	}
}
