package sip

import (
	"fmt"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/subscriber"
	"muster/edges/sip/wire"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
)

var linePackage = subscriber.Package{Event: "presence", Accept: wire.PresenceTypes, Refused: refusedTime}

// line is the subscription to one user's line state at a presence gateway. The user's home node holds it; after a
// failover the next one subscribes again. Its lock is taken before gateways.mu.
type line struct {
	subscriber.Subscription
	s      *service
	run    *run
	user   jid.JID
	number string // empty: subscribe to the user's URI

	// Guarded by gateways.mu.
	at        string // the gateway's address; empty if there is none, or it was lost
	transport string
	callID    string
	ended     bool
	unknown   bool // the gateway has no such line
}

func (s *service) newLine(run *run, u jid.JID, number string) *line {
	l := &line{s: s, run: run, user: u, number: number}
	l.Init(l, run.lines.NewTask(l.step), askFor)
	l.Wake()
	return l
}

func (l *line) gateway() (f stack.Flow, ended bool) {
	l.s.gateways.mu.Lock()
	defer l.s.gateways.mu.Unlock()
	return stack.Flow{Transport: l.transport, Source: l.at, Trusted: true}, l.ended
}

func (l *line) step() time.Time {
	if _, ended := l.gateway(); ended {
		return time.Time{}
	}
	if due := l.Due(); time.Now().Before(due) {
		return due
	}
	g := l.s.gateways
	select {
	case <-l.run.ctx.Done():
		return time.Time{}
	case at := <-g.turns:
		g.mu.Lock()
		moved := l.at != at.Source || l.transport != at.Transport
		l.at, l.transport = at.Source, at.Transport
		g.mu.Unlock()
		if moved {
			l.Restart()
		}
		return l.Refresh()
	}
}

// Package implements subscriber.Owner.
func (*line) Package() *subscriber.Package { return &linePackage }

// NewDialog implements subscriber.Owner.
func (l *line) NewDialog() dialog.Dialog {
	g := l.s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	address := wire.URIOf(l.user)
	if host, _ := stack.SplitTarget(l.at); l.number != "" {
		address = "sip:" + strings.ReplaceAll(l.number, "#", "%23") + "@" + wire.Bracketed(host)
	}
	d := dialog.Start("<sip:presence@"+l.s.domain()+">", "<"+address+">")
	if delete(g.byID, l.callID); !l.ended {
		l.callID, g.byID[d.CallID] = d.CallID, l
	}
	return d
}

func (l *line) request(q dialog.Request, f stack.Flow) *sip.Request {
	r := l.s.aim(l.run, q, f)
	r.AppendHeader(sip.NewHeader("Contact", l.s.contact(jid.JID{Local: "presence"}, f, r.Destination())))
	return r
}

// Send implements subscriber.Owner.
func (l *line) Send(q dialog.Request) *sip.Response {
	f, _ := l.gateway()
	if f.Source == "" {
		return nil
	}
	return l.s.ask(l.request(q, f), askTime)
}

// unsubscribe sends the last request, if there is one, without waiting: the subscription would expire anyway.
func (l *line) unsubscribe(last *dialog.Request) {
	if f, _ := l.gateway(); last != nil && f.Source != "" {
		l.run.wg.Go(func() { l.s.guard(func() { l.run.client.Send(l.request(*last, f)) }) })
	}
}

// Accepted implements subscriber.Owner.
func (l *line) Accepted() {
	g := l.s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	if h := g.hosts[l.at]; h != nil {
		h.refused, h.failing = "", time.Time{}
	}
	l.unknown = false
}

// Failed implements subscriber.Owner. It distinguishes a failure of the gateway from one of this line.
func (l *line) Failed(f subscriber.Failure) time.Time {
	g, now := l.s.gateways, time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.hosts[l.at]
	if h == nil { // lost or removed meanwhile
		return now
	}
	if f.Status != 0 && f.Status != sip.StatusServiceUnavailable {
		h.failing = time.Time{}
	}
	switch f.Status {
	case 0:
		if now.After(h.pause) { // otherwise a ping is in progress
			h.pause = now.Add(askTime)
			g.suspect = true
		}
		return now.Add(agenda.Jitter(askTime))
	case sip.StatusServiceUnavailable:
		return g.unavailable(h, f.RetryAfter, now)
	case wire.StatusBadEvent, sip.StatusMethodNotAllowed, sip.StatusNotImplemented:
		h.refused, h.pause = fmt.Sprintf("%d %s", f.Status, f.Response.Reason), now.Add(max(f.RetryAfter, troubleTime))
		return now
	case sip.StatusNotFound, sip.StatusGone, sip.StatusGlobalDoesNotExistAnywhere:
		l.unknown = true
	case sip.StatusUnauthorized, sip.StatusForbidden, sip.StatusProxyAuthRequired, sip.StatusGlobalDecline:
		h.refused = fmt.Sprintf("%d %s", f.Status, f.Response.Reason)
	default:
		if f.RetryAfter == 0 && f.Status != wire.StatusRequestPending { // a short backoff for thousands of lines would use up sip.gateway_rate
			return now.Add(agenda.Jitter(troubleTime))
		}
	}
	return f.Retry
}

// unavailable handles a 503 (RFC 3263 section 4.3), and returns when to repeat the request. The caller holds mu.
func (g *gateways) unavailable(h *gatewayHost, retryAfter time.Duration, now time.Time) time.Time {
	if h.failing.IsZero() {
		h.failing = now
	}
	if retryAfter > 0 {
		h.pause = now.Add(retryAfter)
		return now
	}
	h.avoided = now.Add(time.Minute)
	if next, ok := g.choose(g.named.All, now); ok && now.After(g.host(next.Source).avoided) {
		return now
	}
	return now.Add(agenda.Jitter(time.Minute))
}

// notified handles a gateway's NOTIFY. The random Call-ID and tag authenticate it.
func (s *service) notified(q *stack.Request) (*sip.Response, func()) {
	r := q.Request
	if wire.Token(r, "Event") != "presence" {
		return wire.With(wire.Respond(r, wire.StatusBadEvent, "Bad Event"), "Allow-Events", events), nil
	}
	s.gateways.mu.Lock()
	l := s.gateways.byID[string(*r.CallID())]
	s.gateways.mu.Unlock()
	if l == nil {
		return dialog.Unknown(r), nil
	}
	return l.Notify(r, func(n subscriber.Notification) (res *sip.Response) {
		var d *pidf.Document
		if len(r.Body()) > 0 {
			d, res = document(r, "")
		}
		if d != nil || n.State == subscriber.Terminated {
			s.report(l.user, d, n.Left+staleTime)
		}
		return res
	}), nil
}
