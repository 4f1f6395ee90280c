package sip

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/im"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/jid"
)

// talk is a session in which a phone and somebody else write to each other: an
// INVITE opens it, messages go within it both ways, and a BYE ends it (RFC 3261
// section 12). It is of the node that has it. If that dies, the phone's next
// message gets a 481 elsewhere, by which it knows to begin another one.
type talk struct {
	key    string
	client *client // the phone
	with   jid.JID // whom it writes to
	run    *run
	// appear sends the initial presence of a phone that this session introduced, once; nil for any other.
	// It follows the 200 OK and precedes the first request: transient replies reach only available sessions.
	appear func()

	acks dialog.Acks
	gone chan struct{} // closed when the session ends

	mu     sync.Mutex
	flow   stack.Flow
	dialog dialog.Dialog
	takes  []string // the types that the phone reads, if it says so
	until  time.Time
}

// talks are the sessions of this node.
type talks struct {
	mu  sync.Mutex
	all map[string]*talk
}

const (
	maxPhoneTalks = 200              // of a phone
	afterTalk     = 10 * time.Second // for which a phone that is not registered stays, so that contacts do not see it come and go with each session
	maxConfirming = 5000             // sessions that wait to be confirmed, which takes a phone milliseconds
)

// talkKey names a session by what all its requests have.
func talkKey(callID, localTag, remoteTag string) string {
	sum := sha256.Sum256([]byte(callID + "\x00" + localTag + "\x00" + remoteTag))
	return string(sum[:16])
}

// invite opens a session for messages, or renews what one has agreed on.
func (s *service) invite(q *stack.Request) (*sip.Response, func()) {
	r := q.Request
	o, res := sdp.MessageOfferOf(r)
	if res != nil {
		return res, nil
	}
	f, err := stack.FlowOf(q)
	if err != nil {
		return wire.Refuse(r, err), nil
	}
	if tag, _ := r.To().Params.Get("tag"); tag != "" {
		t, res := s.within(q)
		if res != nil {
			return res, nil
		}
		t.mu.Lock()
		t.dialog.Retarget(r.Contact())
		t.flow, t.takes = f, o.AcceptTypes
		t.mu.Unlock()
		return s.agree(q, t, o, nil)
	}
	from, to, res := s.writers(q)
	if res != nil {
		return res, nil
	}
	if int(s.talks.count()) >= stack.MaxIMSessions || s.count.confirming.Load() >= maxConfirming {
		return wire.RetryLater(wire.Respond(r, sip.StatusServiceUnavailable, "Too Many Sessions")), nil
	}
	t := &talk{with: to, run: s.run.Load(), dialog: dialog.Accept(r, rand.Text()), flow: f, takes: o.AcceptTypes, gone: make(chan struct{})}
	res = wire.Respond(r, sip.StatusOK, "OK")
	res.To().Params.Add("tag", t.dialog.LocalTag())
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	for range 2 { // the phone may go just now, because its last session ended a while ago
		c, begun, err := s.phoneAt(ctx, from, f)
		if err != nil {
			return wire.Refuse(r, err), nil
		}
		if t.client, t.appear = c, nil; begun {
			t.appear = sync.OnceFunc(c.appear)
		}
		if s.open(t) {
			return s.agree(q, t, o, t.appear, res)
		}
	}
	return wire.RetryLater(wire.Respond(r, sip.StatusServiceUnavailable, "Too Many Sessions")), nil
}

// agree answers an INVITE, and sends the answer again until the phone confirms it (RFC 3261 section 13.3.1.4).
func (s *service) agree(q *stack.Request, t *talk, o sdp.MessageOffer, then func(), ready ...*sip.Response) (*sip.Response, func()) {
	var res *sip.Response
	if len(ready) > 0 {
		res = ready[0]
	} else {
		res = wire.Respond(q.Request, sip.StatusOK, "OK")
	}
	host, port := s.address(q.Origin(), q.Peer.String())
	wire.With(res, "Contact", s.contact(t.with, q.Origin(), q.Peer.String()))
	wire.With(wire.With(res, "Allow", allow), "Content-Type", "application/sdp")
	res.SetBody(o.Describe(host, port))
	awaitAck := t.acks.Expect(q.Tx, q.Peer.Addr(), res)
	return res, func() {
		if then != nil {
			then()
		}
		s.count.confirming.Add(1)
		defer s.count.confirming.Add(-1)
		if _, ok := awaitAck(t.run.ctx, t.gone); !ok && t.run.ctx.Err() == nil {
			s.hangUp(t, true)
		}
	}
}

// confirmed takes in an ACK, which nothing answers.
func (s *service) confirmed(r *sip.Request) {
	if wire.Check(r, wire.ReliableExtension) != nil {
		return
	}
	q := &stack.Request{Request: r, Peer: wire.Source(r)}
	q.Trusted = s.trunkGrant(r.Transport(), q.Peer) != ""
	s.legs.Acknowledged(q)
	if t := s.talks.of(r); t != nil {
		t.acks.Receive(r)
	}
}

// bye ends a session.
func (s *service) bye(q *stack.Request) (*sip.Response, func()) {
	t, res := s.within(q)
	if res != nil {
		return res, nil
	}
	s.hangUp(t, false) // before the answer: what comes after that is within no session
	return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
}

// of returns the session that a phone's request is within; nil if there is none.
func (ts *talks) of(r *sip.Request) *talk {
	own, _ := r.To().Params.Get("tag")
	tag, _ := r.From().Params.Get("tag")
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.all[talkKey(string(*r.CallID()), own, tag)]
}

func (ts *talks) count() int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.all)
}

// within finds the session of a request that is within one, and notes its number.
func (s *service) within(q *stack.Request) (*talk, *sip.Response) {
	t := s.talks.of(q.Request)
	if t == nil || !q.SpeaksFor(t.client.user) {
		return nil, wire.Respond(q.Request, sip.StatusCallTransactionDoesNotExists, "Session Does Not Exist")
	}
	if t.appear != nil {
		t.appear()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if order := t.dialog.Receive(q.Request); order != dialog.Newest && (order != dialog.Overtaken || q.Method != sip.MESSAGE) {
		return nil, dialog.OutOfOrder(q.Request)
	}
	t.flow.Transport, t.flow.Source, t.until = q.Transport(), q.Peer.String(), time.Now().Add(stack.IMSessionTimeout)
	t.client.stay()
	return t, nil
}

// phoneAt returns the phone that a session is of: the registered one there, or one that is there as long as it has sessions.
func (s *service) phoneAt(ctx context.Context, u jid.JID, f stack.Flow) (c *client, begun bool, err error) {
	if c := s.registeredAt(u, f.Source); c != nil {
		return c, false, nil
	}
	c, err = s.client(ctx, clientKey{u, f.Contact}, s.presence.PhoneResource(f.Contact))
	if err != nil {
		return nil, false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	begun = c.flow.Contact == ""
	if c.callID == "" { // else its registration says where it is
		c.flow = f
	}
	return c, begun, nil
}

// stay keeps a phone that is not registered, because it is in a session.
func (c *client) stay() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.callID == "" {
		c.until = time.Now().Add(stack.IMSessionTimeout)
	}
}

// open adds a session; false if the phone has too many, or has gone.
func (s *service) open(t *talk) bool {
	t.key = talkKey(t.dialog.CallID, t.dialog.LocalTag(), t.dialog.RemoteTag())
	t.until = time.Now().Add(stack.IMSessionTimeout)
	t.client.stay()
	c := t.client
	c.mu.Lock()
	if c.ended || len(c.talks) >= maxPhoneTalks {
		c.mu.Unlock()
		return false
	}
	c.talks = append(c.talks, t)
	c.mu.Unlock()
	s.talks.mu.Lock()
	defer s.talks.mu.Unlock()
	s.talks.all[t.key] = t
	return true
}

// hangUp ends a session. A phone that is not registered goes soon after its last one. tell: it does not know yet.
func (s *service) hangUp(t *talk, tell bool) {
	s.talks.mu.Lock()
	had := s.talks.all[t.key] == t
	delete(s.talks.all, t.key)
	s.talks.mu.Unlock()
	if !had {
		return
	}
	c := t.client
	c.mu.Lock()
	c.talks = slices.DeleteFunc(c.talks, func(o *talk) bool { return o == t })
	if len(c.talks) == 0 && c.callID == "" {
		c.until = time.Now().Add(afterTalk)
	}
	c.mu.Unlock()
	close(t.gone)
	if tell {
		t.tellEnd()
	}
}

// tellEnd sends a BYE and waits for nothing: a phone that does not get it learns from the 481 that its next message gets.
func (t *talk) tellEnd() {
	t.run.client.Send(t.request(sip.BYE, nil, ""))
}

func (t *talk) ends() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.until
}

// talk returns the phone's newest session with somebody; nil if there is none.
func (c *client) talk(with jid.JID) *talk {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range slices.Backward(c.talks) {
		if t.with == with {
			return t
		}
	}
	return nil
}

// request returns the session's next request.
func (t *talk) request(method sip.RequestMethod, body []byte, contentType string) *sip.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until = time.Now().Add(stack.IMSessionTimeout)
	return t.client.s.aim(t.run, t.dialog.Next(method, body, "Content-Type", contentType), t.flow)
}

// reads reports whether the phone has said that it reads a type.
func (t *talk) reads(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.takes, name) || slices.Contains(t.takes, "*")
}

// call opens a session towards a phone for somebody who writes to it, and returns the answer's status; 0 if there was none.
func (c *client) call(with jid.JID) (*talk, int) {
	s, run := c.s, c.s.run.Load()
	c.mu.Lock()
	f := c.flow
	c.mu.Unlock()
	if run == nil || f.Contact == "" {
		return nil, 0
	}
	t := &talk{client: c, with: with, run: run, dialog: dialogTo(f, with, c.user), flow: f, gone: make(chan struct{})}
	hop := run.hop(f)
	r := s.aim(run, t.dialog.Next(sip.INVITE, sdp.MessageOffer{}.Describe(s.address(f, hop)), "Contact", s.contact(with, f, hop), "Allow", allow, "Content-Type", "application/sdp"), f)
	res := s.ask(r, ringTime)
	if res == nil {
		run.client.Send(dialog.Cancel(r))
		return nil, 0
	}
	if !res.IsSuccess() {
		return nil, res.StatusCode
	}
	t.dialog.Answered(res, true)
	if o, err := sdp.ParseMessageOffer(res.Body()); err == nil {
		t.takes = o.AcceptTypes
	}
	ack := s.aim(run, t.dialog.Ack(t.dialog.Seq, nil), f)
	t.acks.Sending(ack)
	opened := s.open(t)
	run.client.Send(ack) // if it is lost, the phone answers again
	if !opened {
		t.tellEnd()
		return nil, 0
	}
	return t, res.StatusCode
}

// ringTime is how long somebody's phone may take to accept a session; some ask their user.
const ringTime = 10 * time.Second

// answered takes in an answer that is for no transaction of the library's.
func (s *service) answered(res *sip.Response) {
	if !s.pending.answered(res) {
		s.answeredAgain(res)
	}
}

// answeredAgain confirms an answer to an INVITE that has come before: the phone did not get the ACK.
func (s *service) answeredAgain(res *sip.Response) {
	if cseq := res.CSeq(); cseq == nil || cseq.MethodName != sip.INVITE || !res.IsSuccess() || res.From() == nil || res.To() == nil || res.CallID() == nil {
		return
	}
	s.legs.AcceptedAgain(res)
	local, _ := res.From().Params.Get("tag")
	remote, _ := res.To().Params.Get("tag")
	s.talks.mu.Lock()
	t := s.talks.all[talkKey(string(*res.CallID()), local, remote)]
	s.talks.mu.Unlock()
	if t == nil {
		return
	}
	if ack := t.acks.Repeat(res); ack != nil {
		t.run.client.Send(ack)
	}
}

// say gives the phone what somebody wrote: within the session that they have, or by itself. It returns the answer's status; 0 if there was none.
func (c *client) say(from jid.JID, what im.Content) answer {
	if t := c.talk(from); t != nil {
		a := t.say(what)
		if a.status != 481 && a.status != 408 {
			return a
		}
		c.s.hangUp(t, false) // the phone does not know it any more
	}
	c.mu.Lock()
	f, sessions, wraps := c.flow, c.sessions, c.wraps
	ended := c.ended
	c.mu.Unlock()
	if ended {
		return answer{}
	}
	if what.Typing != "" && sessions {
		return answer{status: sip.StatusOK} // nobody is called for that
	}
	if !sessions {
		what.Wrapped = wraps
		if a := c.s.write(c.user, f, from, what); !wire.MethodRefused(a.status) || what.Typing != "" {
			return a
		}
		c.mu.Lock()
		c.sessions = true
		c.mu.Unlock()
	}
	t, code := c.call(from)
	switch {
	case t != nil:
		return t.say(what)
	case wire.Rejected(code) || wire.MethodRefused(code):
		return answer{status: statusNoMessaging}
	}
	return answer{status: code}
}

// say sends what somebody wrote within the session.
func (t *talk) say(what im.Content) answer {
	what.Wrapped = t.reads(im.CPIMType) && !t.reads(im.TextType)
	return t.client.s.send(what, t.with, t.client.user, func(contentType string, body []byte) *sip.Request {
		return t.request(sip.MESSAGE, body, contentType)
	})
}

// send sends a message, and once more in an envelope if the phone asks for that.
func (s *service) send(what im.Content, from, to jid.JID, request func(contentType string, body []byte) *sip.Request) answer {
	for {
		contentType, body := what.Write(from, to, time.Now())
		r := request(contentType, body)
		if !fitsTransport(r) {
			return answer{status: sip.StatusMessageTooLarge}
		}
		res := s.ask(r, stack.SendTimeout)
		if res == nil {
			return answer{}
		}
		if res.StatusCode != sip.StatusUnsupportedMediaType || what.Wrapped || !wire.Lists(res, "Accept", im.CPIMType) || wire.Lists(res, "Accept", im.TextType) {
			return answer{status: res.StatusCode, again: wire.RetryAfter(res)}
		}
		what.Wrapped = true
	}
}

// outcomeOf is the answer to a message that cannot be read.
func (s *service) outcomeOf(r *sip.Request, err error) *sip.Response {
	var f *fault.Error
	if errors.As(err, &f) && f.Code == fault.NotAcceptable {
		return wire.With(wire.Respond(r, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", im.Types)
	}
	return wire.Refuse(r, err)
}
