package router

import (
	"hash/maphash"
	"time"

	"muster/router/stanza"
)

// recentMessages is how many transient (not persisted) messages an actor remembers after delivering them to all of the
// user's sessions. A client is expected to have fewer unacknowledged messages than this, so older messages are assumed
// to have arrived.
const recentMessages = 64

// takeoverWindow is how long an actor redelivers messages that it does not recognize, after a session has moved here
// from another home node.
//
// A session may report as undelivered a message that the previous home node sent. This actor cannot know whether the
// user's other sessions got that message, so it sends the message again. A duplicate is better than a loss (ADR 8).
const takeoverWindow = 10 * time.Second

// recentDeliveries remembers the latest messages that were sent to all of a user's sessions without being stored.
//
// A session may end without acknowledging such a message. The actor then resends the message only to sessions that
// became available after the first delivery. The sender gets at most one error.
type recentDeliveries struct {
	ring []recentDelivery
	next int
}

// recentDelivery tracks one message that was delivered without being persisted. Its fields include:
//   - bound: the highest session number (Attached.number) at delivery. Sessions with higher numbers did not get the
//     message.
//   - copies: how many sessions were sent the message and have not reported it undelivered.
//   - bounced: whether the sender was sent an error.
type recentDelivery struct {
	key     uint64
	bound   uint64
	copies  int
	bounced bool
}

var recentSeed = maphash.MakeSeed()

func messageKey(p *stanza.Packet) uint64 {
	var h maphash.Hash
	h.SetSeed(recentSeed)
	_, _ = h.WriteString(p.From.Local)
	_, _ = h.WriteString(p.From.Resource)
	_, _ = h.WriteString(p.ID)
	_, _ = h.Write(p.Inner)
	return h.Sum64()
}

// find returns the entry for a message, or nil.
func (r *recentDeliveries) find(p *stanza.Packet) *recentDelivery {
	if len(r.ring) == 0 {
		return nil
	}
	key := messageKey(p)
	for i := range r.ring {
		if r.ring[i].key == key {
			return &r.ring[i]
		}
	}
	return nil
}

// add records that a message is delivered to the given number of sessions.
func (r *recentDeliveries) add(p *stanza.Packet, bound uint64, copies int) {
	g := recentDelivery{key: messageKey(p), bound: bound, copies: copies}
	if have := r.find(p); have != nil {
		*have = g
		return
	}
	if len(r.ring) < recentMessages {
		r.ring = append(r.ring, g)
		return
	}
	r.ring[r.next] = g
	r.next = (r.next + 1) % recentMessages
}

// resetCopies stops assuming that any client has received the recent messages. It is called when a node fails, because
// messages sent to that node may never have reached its clients.
func (r *recentDeliveries) resetCopies() {
	for i := range r.ring {
		r.ring[i].copies = 0
	}
}

// rerouteTransient handles a message that a client did not receive and that is not stored in the log. It sends the
// message to the user's other sessions, or returns an error to the sender.
//
// Sessions that are ending do not count as recipients, even if still attached, because their clients are gone. One of
// them may be the very session that reported this failure. It would not report the failure twice, so the message would
// be lost.
func (a *Actor) rerouteTransient(p *stanza.Packet) {
	g := a.recent.find(p)
	staying := a.staying()
	switch {
	case g != nil && g.bounced:
		return
	case g != nil:
		var to []*Attached
		for _, at := range staying {
			if at.number > g.bound {
				to = append(to, at)
			}
		}
		g.bound, g.copies = a.bound, max(0, g.copies-1)+len(to)
		if len(to) > 0 {
			a.deliver(&a.self, p, to)
		}
		if len(staying) > 0 || g.copies > 0 {
			return // the other sessions have the message, or will report it as undelivered themselves
		}
		g.bounced = true
	case p.To.Resource == "" && len(staying) > 0 && time.Since(a.tookOver) > takeoverWindow:
		return // the message went to the bare JID, so the user's other sessions already have it
	}
	a.perform(&a.self, p, decide(p.Kind, p.MessageType(), targetGone, a.presence()))
}

// staying returns the available sessions of priority 0 or more that are not ending.
func (a *Actor) staying() []*Attached {
	var out []*Attached
	for _, at := range a.eligible() {
		if at.state() != ending {
			out = append(out, at)
		}
	}
	return out
}
