package router

import (
	"time"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/order"
	"muster/router/stanza"
)

// The actor's side of package order's tokens.

// Token names an input of a session.
type Token = order.Token

// noteLive remembers that a stanza of the session went to a node by its link.
func (at *Attached) noteLive(node uint32) {
	if at.live == nil {
		at.live = map[uint32]bool{}
	}
	at.live[node] = true
}

// Follow returns the token that a message to a user, which is about to be kept,
// must wait for at the recipient's home; zero if no live stanza went there before it.
func (c *Ctx) Follow(to jid.JID) Token {
	at := c.Session
	if at == nil || len(at.live) == 0 {
		return Token{}
	}
	home, where := c.r.locate(to.Bare())
	if where != elsewhere || !at.live[home.Node] {
		return Token{}
	}
	delete(at.live, home.Node)
	k := Token{Session: at.ID, Input: at.current}
	_ = c.r.links.Send(home.Node, frame.KindToken, frame.EncodeToken(k), true)
	return k
}

// waitingMessage is a kept message that waits for a token, or for one that does.
type waitingMessage struct {
	p     *stanza.Packet
	token Token
	until time.Time
	then  []event // stanzas that follow it
}

// waitsForMessage has a stanza wait for the last kept message of its session that it follows, if such a one waits for its token.
func (a *Actor) waitsForMessage(e *event) bool {
	if e.seq == 0 || a.moved {
		return false
	}
	for i := len(a.waitingMessages) - 1; i >= 0; i-- {
		if b := &a.waitingMessages[i]; b.p.Number <= e.seq && b.p.From == e.p.From {
			b.then = append(b.then, *e)
			return true
		}
	}
	return false
}

// scheduleWaiting looks again when the first message has waited long enough.
func (a *Actor) scheduleWaiting() {
	a.busy.Add(1)
	time.AfterFunc(time.Until(a.waitingMessages[0].until), func() {
		a.post(event{call: func(a *Actor) { a.busy.Add(-1); a.handOverWaiting() }})
	})
}

// handOverWaiting hands over what need not wait any longer, in order.
func (a *Actor) handOverWaiting() {
	waited := len(a.waitingMessages) > 0
	for len(a.waitingMessages) > 0 {
		b := a.waitingMessages[0]
		if late := !time.Now().Before(b.until); !late && !a.r.tokens.Arrived(b.token, a) {
			break
		}
		a.r.tokens.Cancel(b.token)
		a.waitingMessages[0] = waitingMessage{}
		if a.waitingMessages = a.waitingMessages[1:]; !a.moved {
			a.receiveStored(b.p)
		}
		a.handleAll(b.then)
	}
	if waited && len(a.waitingMessages) > 0 {
		a.scheduleWaiting()
	}
}

// dropWaiting forgets what waits: the user's next home offers it from the log.
func (a *Actor) dropWaiting() {
	waiting := a.waitingMessages
	a.waitingMessages = nil
	for _, b := range waiting {
		a.r.tokens.Cancel(b.token)
		a.handleAll(b.then) // they go on to the next home
	}
}

func (a *Actor) handleAll(events []event) {
	for i := range events {
		a.handle(&events[i])
	}
}
