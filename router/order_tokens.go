package router

import (
	"time"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/order"
	"muster/router/stanza"
)

// This file keeps a persisted message from overtaking its sender's earlier stanzas. The sender's actor sends a marker
// (token) behind those stanzas, and the recipient's actor waits for it. See package order.

// Token is an ordering marker that keeps a persisted message from overtaking its sender's earlier stanzas.
type Token = order.Token

// recordLinkUse records that one of the client's stanzas was sent directly to the given node. The client's next
// persisted message to that node must not overtake the stanza; see Ctx.OrderToken.
func (at *Attached) recordLinkUse(node uint32) {
	if at.linksUsed == nil {
		at.linksUsed = map[uint32]bool{}
	}
	at.linksUsed[node] = true
}

// OrderToken keeps a message that is about to be persisted from overtaking the session's earlier stanzas. The message
// travels through the message log, whereas those stanzas took the direct link to the recipient's home node.
//
// OrderToken sends a marker (token) over that link, behind the stanzas, and returns the marker. The recipient's node
// delays the message until the marker arrives. If no earlier stanza used the link, the result is the zero Token.
func (c *Ctx) OrderToken(to jid.JID) Token {
	at := c.Session
	if at == nil || len(at.linksUsed) == 0 {
		return Token{}
	}
	home, where := c.r.locate(to.Bare())
	if where != elsewhere || !at.linksUsed[home.Node] {
		return Token{}
	}
	delete(at.linksUsed, home.Node)
	k := Token{Session: at.ID, Input: at.current}
	_ = c.r.links.Send(home.Node, frame.KindToken, frame.EncodeToken(k), true)
	return k
}

// waitingMessage is a persisted message whose delivery is delayed to preserve order. Either its sender's earlier
// stanzas have not arrived yet, or another delayed message is ahead of it. A marker (Token) follows those stanzas and
// shows when they have arrived.
type waitingMessage struct {
	p     *stanza.Packet
	token Token
	until time.Time
	then  []event // later stanzas from the same sender, which are handled after this message
}

// waitsForMessage keeps an incoming stanza from overtaking a delayed persisted message. If earlier messages from the
// same sending session are still delayed, it queues the stanza behind the last of them and returns true.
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

// scheduleWaiting sets a timer for the oldest delayed message. When the timer fires, the message is delivered even if
// its sender's earlier stanzas have not arrived.
func (a *Actor) scheduleWaiting() {
	a.busy.Add(1)
	time.AfterFunc(time.Until(a.waitingMessages[0].until), func() {
		a.post(event{urgent: true, call: func(a *Actor) { a.busy.Add(-1); a.deliverWaiting() }})
	})
}

// deliverWaiting delivers, in order, the messages that were waiting for their sender's earlier stanzas. A message is
// ready when its token (a marker sent behind those stanzas) has arrived, or the wait has timed out.
func (a *Actor) deliverWaiting() {
	waited := len(a.waitingMessages) > 0
	for len(a.waitingMessages) > 0 {
		b := a.waitingMessages[0]
		if late := !time.Now().Before(b.until); !late && !a.r.tokens.Arrived(b.token, a) {
			break
		}
		a.r.tokens.Cancel(b.token)
		a.waitingMessages[0] = waitingMessage{}
		if a.waitingMessages = a.waitingMessages[1:]; !a.moved {
			a.receivePersisted(b.p)
		}
		a.handleAll(b.then)
	}
	if waited && len(a.waitingMessages) > 0 {
		a.scheduleWaiting()
	}
}

// dropWaiting discards the persisted messages that are waiting for their sender's earlier stanzas. The user's next home
// node delivers those messages from the log.
func (a *Actor) dropWaiting() {
	waiting := a.waitingMessages
	a.waitingMessages = nil
	for _, b := range waiting {
		a.r.tokens.Cancel(b.token)
		a.handleAll(b.then) // forwards the stanzas queued behind the message to the user's next home node
	}
}

func (a *Actor) handleAll(events []event) {
	for i := range events {
		a.handle(&events[i])
	}
}
