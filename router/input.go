package router

import (
	"slices"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// input takes one stanza, or the end, of an own session. It waits while the session is held.
func (a *Actor) input(e *event) {
	at := e.at
	if a.moved || at.detached {
		return // its session's node gives it to the new home
	}
	at.ending = at.ending || e.end != nil
	if e.end != nil && e.end.Elsewhere {
		at.done = max(at.done, e.end.Done) // what waits here was handled there
		a.unpublished(at)
	}
	if at.held > 0 || len(at.pending) > 0 {
		at.pending = append(at.pending, *e)
		return
	}
	a.handleInput(e)
}

// handleInput handles an input that need not wait.
func (a *Actor) handleInput(e *event) {
	at := e.at
	if e.end != nil {
		a.unbind(at, e.end)
		return
	}
	if e.seq <= at.done || at.replaced {
		return // handled already, before the session was attached again; or its client sends it again
	}
	at.current, at.ordinal, at.input = e.seq, 0, e.p
	if e.p == nil { // the edge has answered it
		a.finishInput(at)
		return
	}
	a.from, a.sender = at.JID, at
	defer func() {
		a.sender = nil
		if at.held == 0 {
			a.finishInput(at)
		}
	}()
	if at.gone && e.p.Kind != stanza.KindMessage {
		return // its answer would reach the session that took the resource
	}
	a.send(&at.ctx, e.p)
}

// finishInput counts the present input as handled.
func (a *Actor) finishInput(at *Attached) {
	if at.current == 0 || at.detached || at.replaced {
		return
	}
	at.done, at.current, at.input = max(at.done, at.current), 0, nil
	a.flushLater(at)
}

// release lets the input of a session go on when what it waited for is done.
func (a *Actor) release(at *Attached) {
	if at.held--; at.held > 0 {
		return
	}
	if at.detached {
		at.pending = nil // the session gives it to its next home
		return
	}
	a.finishInput(at)
	for len(at.pending) > 0 && at.held == 0 {
		if n := a.inOneRecord(at); n > 1 {
			a.handleTogether(at, n)
			continue
		}
		e := at.pending[0]
		at.pending = at.pending[1:]
		a.handleInputGuarded(&e)
	}
}

func (a *Actor) handleInputGuarded(e *event) {
	defer a.recovered(e)
	a.handleInput(e)
}

// send handles one stanza from an own client.
func (a *Actor) send(c *Ctx, p *stanza.Packet) {
	at := c.Session
	if p.From != at.JID { // edges stamp it; whatever they did, nobody speaks for another
		p = p.Clone()
		p.From = at.JID
	}
	for _, screen := range a.r.reg.screenOut {
		if err := screen(c, p); err != nil {
			a.r.count.screened.Add(1)
			if p.Kind != stanza.KindPresence {
				a.Reply(p.ErrorReply(err))
			}
			return
		}
	}
	switch p.Kind {
	case stanza.KindMessage:
		a.sendMessage(c, p)
	case stanza.KindPresence:
		if a.r.FilteringPresence() {
			a.admitOwn(c, p)
			return
		}
		a.sendPresence(c, p)
	case stanza.KindIQ:
		a.sendIQ(c, p)
	}
}

func (a *Actor) sendMessage(c *Ctx, p *stanza.Packet) {
	if p.To.IsZero() { // RFC 6120 section 10.3.1: as if to the own account
		p = p.Clone()
		p.To = a.user
	}
	if a.ReadOnly() && c.Session.current > c.Session.sent { // what went to another home before may be kept
		a.Reply(p.ErrorReply(stanza.FromFault(isolatedFault("message.send", a.user))))
		return
	}
	for _, fn := range a.r.reg.rewrite {
		p = fn(c, p)
	}
	switch {
	case !a.r.Filtering():
		a.dispatchMessage(c, p)
	case c.Session.behind > 0: // a filter has become active during this record
		c.Session.early = true
	default:
		a.admitOwn(c, p)
	}
}

// dispatchMessage stores or routes an admitted message.
func (a *Actor) dispatchMessage(c *Ctx, p *stanza.Packet) {
	for _, fn := range a.r.reg.messageSend {
		if fn(c, p) {
			return
		}
	}
	if a.keep(c, p) {
		return
	}
	if c.Session.behind > 0 {
		c.Session.early = true
		return
	}
	a.sendTransient(c, p)
}

// sent tells the features of a message that is on its way.
func (a *Actor) sent(c *Ctx, p *stanza.Packet) {
	for _, fn := range a.r.reg.messageOut {
		fn(c, p)
	}
}

func (a *Actor) sendPresence(c *Ctx, p *stanza.Packet) {
	for _, fn := range a.r.reg.presenceOut {
		if fn(c, p) {
			return
		}
	}
	switch {
	case !p.To.IsZero():
		a.Route(p)
	case p.Type == "" || p.Type == stanza.TypeUnavailable:
		a.Publish(c.Session, p)
	}
}

func (a *Actor) sendIQ(c *Ctx, p *stanza.Packet) {
	scope, mine := Account, p.To.IsZero() || p.To == a.user
	if !mine && p.To.IsDomain() && a.r.IsLocalDomain(p.To.Domain) {
		scope, mine = Domain, true
	}
	if mine {
		if p.To.IsZero() {
			p = p.Clone() // the answer comes from the own account
			p.To = a.user
		}
		a.answer(c, scope, p)
		return
	}
	if stanza.NeverRelayed(p) {
		condition := stanza.Forbidden
		if p.To.Resource != "" { // as that client would answer, or the server if there is none
			condition = stanza.ServiceUnavailable
		}
		a.Reply(p.ErrorReply(stanza.NewError(condition, "")))
		return
	}
	if a.ReadOnly() && a.r.actors.get(p.To.Bare()) == nil {
		a.Reply(p.ErrorReply(stanza.FromFault(isolatedFault("iq.send", a.user))))
		return
	}
	a.Route(p)
}

// answer gives a request to the server to its handler. Results and errors are nobody's: a push is not waited for.
func (a *Actor) answer(c *Ctx, scope Scope, p *stanza.Packet) {
	if !p.IsRequest() {
		return
	}
	payload, ok := p.Payload()
	if !ok {
		a.Reply(p.ErrorReply(stanza.NewError(stanza.BadRequest, "")))
		return
	}
	for _, take := range a.r.reg.takeIQ {
		if take(c, p) {
			return
		}
	}
	if h := a.r.reg.iq[iqKey{scope, payload.Space, payload.Local}]; h != nil {
		h(c, p)
		return
	}
	a.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
}

// unbind ends a session for good: its node hears no more of it.
func (a *Actor) unbind(at *Attached, u *session.Ending) {
	if !at.gone {
		a.part(at, u.Clean)
	}
	a.r.attached.remove(at)
	a.closing = slices.DeleteFunc(a.closing, func(other *Attached) bool { return other == at })
	for _, p := range slices.Concat(at.missed, u.Undelivered, at.aside) {
		if !at.replaced || p.Number == 0 { // else it was offered where the session is now
			a.undelivered(p)
		}
	}
	a.flush(at)
	a.update(at, frame.Item{Op: frame.OpRelease})
}

// part takes a session off the actor and tells the features; then its row goes.
func (a *Actor) part(at *Attached, clean bool) {
	a.remove(at)
	for _, fn := range a.r.reg.onUnbind {
		fn(&at.ctx, clean)
	}
	a.Publish(at, nil)
	at.gone = true
}

// undelivered takes up a stanza that a session could not take: as if its resource were not available.
func (a *Actor) undelivered(p *stanza.Packet) {
	a.from = p.From
	switch p.Kind {
	case stanza.KindMessage:
		if p.Number != 0 {
			a.lostStored(p)
			return
		}
		if p.Type == stanza.TypeGroupchat { // the room hears that the session is gone; one that was resumed goes on with it
			if a.r.keptByPlace(p) {
				return // the room gives it what it lacks
			}
			if at := a.SessionByResource(p.To.Resource); at != nil && !at.ending && at.Mark(PlaceMark+p.From.Bare().String()) != "" {
				a.Deliver(at, p)
			}
			return
		}
		if sameUser(p.From, a.user) && (p.Has(stanza.NSCarbons, "")) {
			return // a copy: the original goes its own way
		}
		a.lostMessage(p)
	case stanza.KindIQ:
		if p.IsRequest() {
			a.r.bounce(p, stanza.NewError(stanza.ServiceUnavailable, ""))
		}
	}
}

func sameUser(a, b jid.JID) bool { return a.Local == b.Local && a.Domain == b.Domain }

// SendCopies sends what the session's client sent to several addresses: each copy goes the way of a stanza that the client
// sends itself, and meets the same screens. A message that is kept needs an origin-id (XEP-0359): in the log, several
// copies share one input of the session, and are known by that id and their recipient if they come again.
func (c *Ctx) SendCopies(copies []*stanza.Packet) {
	a := c.Actor
	a.copies = true
	defer func() { a.copies = false }()
	for _, p := range copies {
		a.send(c, p)
	}
}

// IsCopy reports whether the stanza that is being sent is one of several copies (SendCopies).
func (a *Actor) IsCopy() bool { return a.copies }

// Messages that come while an earlier one of the same session is being written
// wait for it, since nothing may overtake it. Those that follow each other to
// one recipient then go into the log together: in one record, one behind the
// other. So a sender who is fast pays for few records, and what comes of the
// messages is known at once, in their order.

// MaxTogetherKept is how many messages of one session go into a record: the client sends the next ones meanwhile.
const MaxTogetherKept = InputWindow / 2

// Together has all that fn proposes with ProposeMessage written in one record, in that order and with nothing between.
// It is for no more entries than one record holds, 64.
func (a *Actor) Together(fn func()) {
	if a.together != nil {
		fn()
		return
	}
	var all []*write
	a.together = &all
	defer func() {
		a.together = nil
		if len(all) > 0 {
			a.r.writes.add(all...)
		}
	}()
	fn()
}

// Behind returns how many messages go into the log together with the one that is being handled, and before it.
func (at *Attached) Behind() int { return at.behind }

// inOneRecord returns how many of the messages that wait may go into the log together.
func (a *Actor) inOneRecord(at *Attached) int {
	n, to := 0, jid.JID{}
	for i := range min(len(at.pending), MaxTogetherKept) {
		e := &at.pending[i]
		if e.p == nil || e.p.Kind != stanza.KindMessage || e.p.Type == stanza.TypeGroupchat || e.p.To.IsZero() || i > 0 && e.p.To != to {
			break
		}
		n, to = n+1, e.p.To
	}
	if n < 2 || a.r.reg.keeper == nil || a.r.Filtering() {
		return min(n, 1)
	}
	return min(n, a.r.reg.keeper.Together(&at.ctx, to.Bare()))
}

// handleTogether handles the first n inputs that wait. They count as handled when all are written.
func (a *Actor) handleTogether(at *Attached, n int) {
	run := append([]event(nil), at.pending[:n]...)
	at.pending = at.pending[n:]
	defer func() { at.behind, at.alone = 0, false }()
	a.Together(func() {
		for i := range run {
			at.behind = at.held
			a.handleInputGuarded(&run[i])
			if at.early { // it is of the moment, and must not overtake those before it
				at.early, at.current = false, run[i].seq-1
				at.pending = append(run[i:], at.pending...)
				return
			}
			if at.held > at.behind+1 || at.alone { // a feature has more to do with it
				at.pending = append(run[i+1:], at.pending...)
				return
			}
		}
	})
}
