package federation

import (
	"cmp"
	"context"
	"regexp"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/im"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Messages from federated users (RFC 7572 section 5), in page mode or in INVITE sessions. A session's derived tag is
// all that its messages need, so it outlives the node that accepted it.

func (r *fedRun) message(q *fedIncoming) *sip.Response {
	contentType := ""
	if h := q.GetHeader("Content-Type"); h != nil {
		contentType = h.Value()
	}
	what, err := readFederated(contentType, q.Body())
	if err != nil {
		return q.unreadable(err, im.Types)
	}
	return r.deliver(q, what)
}

func (q *fedIncoming) unreadable(err error, accept string) *sip.Response {
	if fault.Is(err, fault.NotAcceptable) {
		return wire.With(wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", accept)
	}
	return q.failed(err)
}

var languageTag = regexp.MustCompile(`^[A-Za-z]{1,8}(-[A-Za-z0-9]{1,8}){0,4}$`)

// deliver passes a text or a typing notification to the user. A 200 for a text means that it is stored.
func (r *fedRun) deliver(q *fedIncoming, what im.Content) *sip.Response {
	if h := q.GetHeader("Subject"); h != nil && what.Subject == "" {
		what.Subject = im.Clean(h.Value())
	}
	p := im.Stanza(q.Request, q.user, what)
	if p.From = q.remote.WithResource(sipResource); languageTag.MatchString(wire.Token(q, "Content-Language")) {
		p.Lang = wire.Token(q, "Content-Language")
	}
	if res := r.filterMessage(q, p); res != nil {
		return res
	}
	var create *fedPeer
	if what.Typing == im.TypingActive {
		create = q.peer
	}
	if c := r.conversation(q.fedPair, create); c != nil {
		c.remoteTyping(q.ctx, what)
	}
	if what.Typing != "" {
		return wire.Respond(q.Request, sip.StatusOK, "OK")
	}
	refusal := make(chan stanza.Condition, 1)
	r.refusals.Store(refusalKey{q.fedPair, p.ID}, refusal)
	defer r.refusals.Delete(refusalKey{q.fedPair, p.ID})
	if err := r.feature.ReceiveSIP(q.ctx, p); err != nil {
		return wire.RetryLater(wire.Respond(q.Request, sip.StatusServiceUnavailable, "Service Unavailable"))
	}
	r.settle(q.ctx, q.remote) // a filter's or the log's error is on its way to the sender's actor by now
	if len(refusal) > 0 {
		return q.refused(<-refusal)
	}
	return wire.Respond(q.Request, sip.StatusOK, "OK")
}

// refusalKey identifies an inbound message while it is handled.
type refusalKey struct {
	fedPair
	id string
}

// filterMessage refuses a message that the recipient's rules would bounce later; nil if it may pass.
func (r *fedRun) filterMessage(q *fedIncoming, p *stanza.Packet) *sip.Response {
	switch {
	case !r.Router.May(q.remote, router.Route, q.user):
		if r.Router.RunInActor(q.remote, func(c *router.Ctx) { c.Stopped(p, router.ByWall) }) != nil {
			return q.refused(stanza.ResourceConstraint)
		}
		return q.refused(stanza.PolicyViolation)
	case !r.Router.Accepts(q.user, p).Passes():
		return q.refused(stanza.ServiceUnavailable)
	}
	return nil
}

// settle waits until a remote JID's actor has handled what is queued for it.
func (s *federation) settle(ctx context.Context, remote jid.JID) {
	ctx, cancel := context.WithTimeout(ctx, stack.HandlerTimeout)
	defer cancel()
	done := make(chan struct{})
	if s.Router.RunInActor(remote, func(*router.Ctx) { close(done) }) == nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (r *fedRun) invite(q *fedIncoming) *sip.Response {
	o, res := sdp.MessageOfferOf(q.Request)
	if res != nil {
		return res
	}
	res, leg := r.accepted(q)
	if leg == nil {
		return res
	}
	if refusal := r.filterMessage(q, stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", q.remote.WithResource(sipResource), q.user, nil)); refusal != nil {
		return refusal
	}
	c := r.conversation(q.fedPair, q.peer)
	if c == nil {
		return wire.RetryLater(wire.Respond(q.Request, sip.StatusServiceUnavailable, "Too Many Sessions"))
	}
	if h := q.GetHeader("ms-text-format"); h != nil && !q.inside {
		// Without the option tag in the response, the client sends the text again as a MESSAGE.
		if what, err := readFirstMessage(h.Value()); err == nil && what.Text != "" {
			if refusal := r.deliver(q, what); !refusal.IsSuccess() {
				return refusal
			}
			wire.With(res, "Supported", "ms-text-format")
		}
	}
	c.join(leg, q.inside)
	at, _ := wire.HeaderURI(q.contact)
	res.SetBody(o.Describe(strings.Trim(at.Host, "[]"), at.Port))
	return wire.With(wire.With(res, "Allow", federationAllow), "Content-Type", "application/sdp")
}

func (r *fedRun) info(q *fedIncoming) *sip.Response {
	switch {
	case !q.inside:
		return dialog.Unknown(q.Request)
	case len(q.Body()) == 0: // a keep-alive
		return wire.Respond(q.Request, sip.StatusOK, "OK")
	case wire.Token(q, "Content-Type") != keyboardType:
		return q.unreadable(im.UnknownType(wire.Token(q, "Content-Type")), keyboardType)
	}
	what, err := readKeyboardActivity(q.Body())
	if err != nil {
		return q.failed(err)
	}
	return r.deliver(q, what)
}

func (r *fedRun) bye(q *fedIncoming) *sip.Response {
	if !q.inside {
		return dialog.Unknown(q.Request)
	}
	if c := r.conversation(q.fedPair, nil); c != nil {
		c.leave(string(*q.CallID()))
		c.remoteTyping(q.ctx, im.Content{Typing: im.TypingIdle})
	}
	return wire.Respond(q.Request, sip.StatusOK, "OK")
}

// remoteTyping tells the user when the remote user starts or stops typing. A text ends the typing by itself.
func (c *fedConversation) remoteTyping(ctx context.Context, what im.Content) {
	c.mu.Lock()
	was, is := !c.typingUntil.IsZero(), what.Typing == im.TypingActive
	if c.typingUntil = (time.Time{}); is {
		c.typingUntil = time.Now().Add(cmp.Or(what.Refresh, im.DefaultRefresh))
		c.WakeAt(c.typingUntil)
	}
	c.mu.Unlock()
	if was == is || what.Typing == "" {
		return
	}
	state := "paused"
	if is {
		state = "composing"
	}
	ctx, cancel := context.WithTimeout(ctx, stack.HandlerTimeout)
	defer cancel()
	_ = c.peer.r.feature.ReceiveSIP(ctx, stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", c.remote.WithResource(sipResource), c.user,
		stanza.NewBuilder("").Leaf(state, stanza.NSChatStates).Bytes())) // it is transient
}
