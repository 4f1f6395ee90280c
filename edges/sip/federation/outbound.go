package federation

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/im"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/sip/sipdomain"
	"muster/router"
	"muster/router/stanza"
)

// maxFederatedText leaves room for the headers within the 64 KiB that SIP servers accept.
const maxFederatedText = 60 << 10

// send is the transport (router.Transport.Send). A recipient gets one MESSAGE at a time (RFC 3428 section 8).
func (s *federation) send(p *stanza.Packet, done func(error)) {
	r := s.run.Load()
	if r == nil {
		done(errStopped)
		return
	}
	pair := fedPair{p.From.Bare(), p.To.Bare()}
	switch {
	case p.IsError():
		if waiting, ok := s.refusals.LoadAndDelete(refusalKey{pair, p.ID}); ok {
			waiting.(chan stanza.Condition) <- im.ConditionOf(p)
		}
		done(nil)
	case p.Kind == stanza.KindPresence:
		r.presenceFor(pair, p)
		done(nil)
	case p.IsRequest():
		done(bounce(fault.NotAcceptable, stanza.NewError(stanza.ServiceUnavailable, "SIP contacts do not answer IQ requests")))
	case p.Kind == stanza.KindIQ:
		done(nil)
	case p.Type == stanza.TypeGroupchat || p.Has(stanza.NSMUCUser, "x") || !s.Router.IsLocal(pair.user):
		done(bounce(fault.NotAcceptable, stanza.NewError(stanza.FeatureNotImplemented, "SIP federation carries only one-to-one messages of this cluster's users")))
	default:
		s.outbound.add(pair.remote, func(err error) error { return r.sendInTurn(pair, p, err, done) })
	}
}

// sendInTurn sends a message, unless a queued one before it has failed and will be retried first.
func (r *fedRun) sendInTurn(pair fedPair, p *stanza.Packet, earlier error, done func(error)) (blocking error) {
	err, hasBody := earlier, p.Has(stanza.NSClient, "body")
	if earlier == nil {
		err = errStopped
		r.guard(func() { err = r.sendMessage(pair, p) })
	}
	if !hasBody && p.Number == 0 {
		err = nil // chat states and events never bounce
	}
	done(err)
	if earlier != nil || err == nil || p.Number == 0 || fault.Is(err, fault.NotAcceptable) || fault.Is(err, fault.NotFound) {
		return nil
	}
	r.guard(func() { r.settle(r.ctx, pair.remote) }) // what the queue is just handing over must fail too
	return fault.New(fault.Unavailable, "sipfederation.send", pair.remote.Domain, fault.Public(err))
}

// presenceFor handles a presence stanza for a SIP contact. Watchers are served from composed presence, and the roster
// drives the rest, so only requests matter here.
func (r *fedRun) presenceFor(pair fedPair, p *stanza.Packet) {
	if p.Type != stanza.TypeSubscribe && p.Type != stanza.TypeProbe {
		return
	}
	if s := r.subscription(pair, true); s != nil {
		if s.probed.Store(true); p.Type == stanza.TypeSubscribe {
			s.requested.Store(true)
		}
		s.Wake()
	}
}

func (r *fedRun) sendMessage(pair fedPair, p *stanza.Packet) error {
	peer := r.peerOf(pair.remote)
	if peer == nil || pair.remote.Local == "" {
		return fault.New(fault.NotFound, "sipfederation.send", pair.remote.Domain, "there is no SIP route to "+pair.remote.String())
	}
	body, ok := p.Child(stanza.NSClient, "body")
	if !ok {
		r.sendTyping(pair, peer, p)
		return nil
	}
	text := p.Element(body).Text()
	if len(text) > maxFederatedText {
		return bounce(fault.NotAcceptable, stanza.NewError(stanza.PolicyViolation, "the message is too long for SIP; send it in shorter parts"))
	}
	headers := []string{"Content-Type", im.TextType + ";charset=UTF-8"}
	if subject, ok := p.Child(stanza.NSClient, "subject"); ok {
		line := strings.Join(strings.Fields(p.Element(subject).Text()), " ")
		headers = append(headers, "Subject", strings.ToValidUTF8(line[:min(len(line), wire.MaxName)], ""))
	}
	if languageTag.MatchString(p.Lang) {
		headers = append(headers, "Content-Language", p.Lang)
	}
	c := r.conversation(pair, peer)
	if c == nil {
		return fault.New(fault.Overloaded, "sipfederation.send", pair.remote.Domain, "this node has too many SIP conversations with federated users; try again later")
	}
	res, err := c.say([]byte(text), headers)
	if err != nil {
		return err
	}
	return faultOf(res)
}

// fedConversation is the state of the messages between two users: their session, if any, and who is typing.
type fedConversation struct {
	agenda.Task
	fedPair
	peer *fedPeer

	mu          sync.Mutex // never held while waiting for the peer
	session     *dialog.Dialog
	used        time.Time
	typingUntil time.Time // of the remote user; zero: not typing
	toldTyping  bool      // the remote user was told that the user types
	noTyping    bool      // the remote user's client rejects typing notifications
}

// conversation returns a pair's conversation, or nil. It is created if peer is given and the node has room.
func (r *fedRun) conversation(pair fedPair, peer *fedPeer) *fedConversation {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.conversations[pair]
	if peer != nil && (c == nil || c.peer != peer) {
		if len(r.conversations) >= stack.MaxIMSessions {
			return nil
		}
		c = &fedConversation{fedPair: pair, peer: peer}
		c.Task = peer.agenda.NewTask(c.step)
		r.conversations[pair] = c
		defer c.WakeAt(time.Now().Add(stack.IMSessionTimeout))
	}
	if c != nil {
		c.mu.Lock()
		c.used = time.Now()
		c.mu.Unlock()
	}
	return c
}

// step ends the remote user's typing, and the conversation when it is idle or no longer allowed.
func (c *fedConversation) step() time.Time {
	r := c.peer.r
	if r.partitioned(c.remote) {
		return time.Time{}
	}
	c.mu.Lock()
	end, typing := c.used.Add(stack.IMSessionTimeout), c.typingUntil
	c.mu.Unlock()
	if time.Now().Before(end) && r.owns(c.remote) && r.peerOf(c.remote) == c.peer && r.Router.IsUser(c.user) && r.Router.May(c.user, router.Route, c.remote) {
		if time.Now().Before(typing) {
			return typing
		}
		c.remoteTyping(r.ctx, im.Content{Typing: im.TypingIdle})
		return end
	}
	r.mu.Lock()
	if r.conversations[c.fedPair] == c {
		delete(r.conversations, c.fedPair)
	}
	r.mu.Unlock()
	c.Task.Step = idleStep
	if q, ok := c.inSession(sip.BYE, nil); ok {
		_, _ = c.peer.do(q) // otherwise the peer's session times out
	}
	return time.Time{}
}

// join makes a session the one that the user's messages go in. A re-INVITE changes only the target.
func (c *fedConversation) join(leg *dialog.Dialog, reinvite bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !reinvite {
		c.session = leg
	} else if c.session != nil && c.session.CallID == leg.CallID {
		c.session.Target = leg.Target
	}
}

func (c *fedConversation) leave(callID string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session != nil && c.session.CallID == callID {
		c.session = nil
	}
}

// inSession returns the session's next request; false without a session.
func (c *fedConversation) inSession(method sip.RequestMethod, body []byte, headers ...string) (dialog.Request, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return dialog.Request{}, false
	}
	return c.session.Next(method, body, headers...), true
}

// say sends a text: in the session if there is one, otherwise in the profile's mode, or the other if the peer lacks that.
func (c *fedConversation) say(text []byte, headers []string) (*sip.Response, error) {
	c.mu.Lock()
	c.toldTyping = false
	c.mu.Unlock()
	if q, ok := c.inSession(sip.MESSAGE, text, headers...); ok {
		res, err := c.peer.do(q)
		if err != nil || res.StatusCode != sip.StatusRequestTimeout && !slices.Contains(wire.EndsSubscription, res.StatusCode) { // they end any dialog usage
			return res, err
		}
		c.leave(q.CallID)
	}
	page := func() (*sip.Response, error) {
		return c.peer.do(c.peer.newDialog(c.fedPair).Next(sip.MESSAGE, text, headers...))
	}
	modes := [2]func() (*sip.Response, error){page, func() (*sip.Response, error) { return c.sayInNewSession(text, headers) }}
	if c.peer.domain().Profile.Sessions {
		modes[0], modes[1] = modes[1], modes[0]
	}
	res, err := modes[0]()
	if err == nil && (wire.MethodRefused(res.StatusCode) || res.StatusCode == sip.StatusNotAcceptableHere) {
		return modes[1]()
	}
	return res, err
}

func (c *fedConversation) sayInNewSession(text []byte, headers []string) (*sip.Response, error) {
	conn, err := c.peer.connect()
	if err != nil {
		return nil, err
	}
	host, number, _ := net.SplitHostPort(conn.sentBy())
	port, _ := strconv.Atoi(number)
	leg := c.peer.newDialog(c.fedPair)
	res, conn, err := c.peer.exchange(leg.Next(sip.INVITE, sdp.MessageOffer{}.Describe(host, port), "Allow", federationAllow, "Content-Type", "application/sdp"))
	if err != nil || !res.IsSuccess() {
		return res, err
	}
	leg.Answered(res, true)
	ack, _ := conn.message(leg.Ack(leg.Seq, nil))
	conn.send(ack)
	q := leg.Next(sip.MESSAGE, text, headers...)
	c.join(leg, false)
	return c.peer.do(q)
}

// sendTyping translates a chat state (XEP-0085). It opens no session.
func (r *fedRun) sendTyping(pair fedPair, peer *fedPeer, p *stanza.Packet) {
	profile, typing := peer.domain().Profile, p.Has(stanza.NSChatStates, "composing")
	var create *fedPeer
	if typing && !profile.Sessions {
		create = peer
	}
	if !slices.ContainsFunc(p.Children, func(c stanza.Child) bool { return c.Space == stanza.NSChatStates }) {
		return
	}
	c := r.conversation(pair, create)
	if c == nil || !c.tellsTyping(typing) {
		return
	}
	var q dialog.Request
	var ok bool
	switch {
	case profile.Typing == sipdomain.KeyboardActivity && typing:
		q, ok = c.inSession(sip.INFO, []byte(keyboardTyping), "Content-Type", keyboardType)
	case profile.Typing == sipdomain.IsComposing:
		state := im.TypingIdle
		if typing {
			state = im.TypingActive
		}
		contentType, body := im.Content{Typing: state}.Write(pair.user, pair.remote, time.Now())
		if q, ok = c.inSession(sip.MESSAGE, body, "Content-Type", contentType); !ok && !profile.Sessions {
			q, ok = peer.newDialog(pair).Next(sip.MESSAGE, body, "Content-Type", contentType), true
		}
	}
	if !ok {
		return
	}
	if res, err := peer.do(q); err == nil && wire.Rejected(res.StatusCode) { // RFC 3994 section 4
		c.mu.Lock()
		c.noTyping = true
		c.mu.Unlock()
	}
}

// tellsTyping notes the user's state, and reports whether the remote user should be told.
func (c *fedConversation) tellsTyping(typing bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.toldTyping
	c.toldTyping = typing
	return !c.noTyping && (typing || was)
}
