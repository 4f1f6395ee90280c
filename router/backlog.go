package router

import (
	"maps"
	"slices"

	"muster/fsm"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// This file tracks which of a user's persisted messages each session has been sent. The message log numbers its
// messages, and each session remembers the number that it has reached. No message is therefore repeated or skipped when
// sessions start, end or move.

// Input returns the sequence number of the client stanza that is being handled. The stanza keeps this number if it is
// handled again at another home node.
func (at *Attached) Input() uint64 { return at.current }

// NodeDown reports whether the session ended because its node is down.
func (at *Attached) NodeDown() bool { return at.out.nodeDown }

// eligible reports whether the session receives messages addressed to the bare JID.
func (at *Attached) eligible() bool { return at.Presence != nil && at.Priority >= 0 }

// Eligible reports whether the session is available with priority 0 or more.
func (at *Attached) Eligible() bool { return at.eligible() }

// Offered returns the session's delivery position: all persisted messages up to this number were sent to the session or
// are not meant for it.
func (at *Attached) Offered() uint64 { return at.offered }

// SetOffered records that all persisted messages up to the given number were sent to the session or are not meant for
// it.
func (at *Attached) SetOffered(number uint64) { at.offered = max(at.offered, number) }

// Followed is Offered for carbon copies.
func (at *Attached) Followed() uint64 { return at.followed }

// SetFollowed is SetOffered for carbon copies.
func (at *Attached) SetFollowed(number uint64) { at.followed = max(at.followed, number) }

// follow moves the session's position for carbon copies to a new message. It returns false if the session has passed
// that message, or is still catching up on older ones.
func (at *Attached) follow(number uint64) bool {
	if at.followed >= number || at.resendFrom != 0 || at.eligible() && at.Attr(BacklogAttr) != "" {
		return false
	}
	at.followed = number
	return true
}

// DeliveredEarly reports whether the session received the given persisted message while it was still unavailable or had
// negative priority.
func (at *Attached) DeliveredEarly(number uint64) bool { return at.deliveredEarly[number] }

// PassedEarly reports whether a session that is not eligible has a message to its full JID, or had a later one when it attached.
func (at *Attached) PassedEarly(number uint64) bool {
	return number <= at.hadEarly || at.deliveredEarly[number]
}

// ready sends the offline messages to a session that has just become available with non-negative priority.
func (a *Actor) ready(at *Attached) {
	if a.r.reg.Parts.MessageStore != nil {
		a.BeginCopies(at)
		a.r.reg.Parts.MessageStore.Ready(&at.ctx)
		a.offerAddressed()
	}
}

// RecentlyDelivered reports whether the persisted message with the given number was recently sent to one of the user's
// clients. The message may stay in the user's offline queue until the client
// acknowledges it, but it does not need to be sent again.
func (a *Actor) RecentlyDelivered(number uint64) bool { return a.delivered.has(number) }

// due reports whether a persisted message should be delivered to the session now. It returns false while the session is
// still catching up on older messages, so that the new one follows them in order.
func (at *Attached) due(number uint64) bool {
	return at.eligible() && at.offered < number && at.Attr(BacklogAttr) == ""
}

// pruneEarlyEvery is after how many early deliveries a session forgets those that have left the offline queue.
const pruneEarlyEvery = 256

// RecordEarly notes that a session that is not eligible gets a persisted message to its full JID, so that the message is
// not among its offline messages later. It returns false if the session has passed the message.
func (a *Actor) RecordEarly(at *Attached, number uint64) (due bool) {
	if at.PassedEarly(number) {
		return false
	}
	if at.deliveredEarly == nil {
		at.deliveredEarly = map[uint64]bool{}
	}

	if len(at.deliveredEarly)%pruneEarlyEvery == pruneEarlyEvery-1 {
		queue := a.r.reg.Parts.MessageStore.Queue(a.user)
		maps.DeleteFunc(at.deliveredEarly, func(n uint64, _ bool) bool {
			_, queued := slices.BinarySearch(queue, n)
			return !queued && n <= at.followed // a later one could come again from the archive
		})
	}
	at.deliveredEarly[number] = true
	a.delivered.add(number)
	return true
}

// numberRing is a ring buffer that remembers recently delivered persisted messages by their number in the message log.
type numberRing struct {
	ring []uint64
	next int
}

// numberRingSize is how many delivered messages a numberRing remembers. A client is expected to have fewer
// unacknowledged messages than this. Older messages are treated as undelivered, because a duplicate is better than a
// loss.
const numberRingSize = 64

func (g *numberRing) add(number uint64) {
	if len(g.ring) < numberRingSize {
		g.ring = append(g.ring, number)
		return
	}
	g.ring[g.next] = number
	g.next = (g.next + 1) % numberRingSize
}

func (g *numberRing) remove(number uint64) {
	if i := slices.Index(g.ring, number); i >= 0 {
		g.ring[i] = 0
	}
}

func (g *numberRing) has(number uint64) bool { return slices.Contains(g.ring, number) }

// reroutePersisted handles a persisted message that was sent to a session but never acknowledged by the client. The
// message is still in the user's offline queue.
//   - A message to the bare JID needs no action. Its first delivery already covered the other sessions.
//   - A message to the session's full JID goes to the user's other sessions that lack it, unless the client may resume.
func (a *Actor) reroutePersisted(p *stanza.Packet) {
	a.delivered.remove(p.Number)
	if p.To.Resource != "" && !a.resumes(p) {
		a.reroute(p.To.Resource, p.Number)
	}
}

// rerouteAll is reroutePersisted for a resource whose node could not report the unacknowledged messages.
// A later session of that resource has them.
func (a *Actor) rerouteAll(resource string) {
	if a.SessionByResource(resource) == nil {
		a.reroute(resource, 0)
	}
}

func (a *Actor) reroute(resource string, number uint64) {
	if a.r.reg.Parts.MessageStore != nil && a.presence() == stateReady {
		a.r.reg.Parts.MessageStore.Reroute(&a.self, resource, number)
	}
}

// resumes reports whether the addressed client gets a persisted message by resuming its stream: it has resumed and was
// sent the message, or its session is lost and has not lapsed.
func (a *Actor) resumes(p *stanza.Packet) bool {
	if at := a.SessionByResource(p.To.Resource); at != nil && at.claims > 0 && at.state() != ending && at.given.has(p.Number) {
		return true
	}
	return slices.ContainsFunc(a.r.presenceStore.Heads(a.user), func(row presencestore.Row) bool {
		return row.Resource == p.To.Resource && row.Lingers && a.r.isDown(row.Node, row.Incarnation)
	})
}

// offerMissed delivers persisted messages that this node stored without notifying the actor, such as those in a Raft
// snapshot.
func (a *Actor) offerMissed() {
	if a.moved {
		return
	}
	for _, at := range a.Sessions() {
		a.catchUp(at)
	}
}

// catchUp sends a session the persisted messages that it has missed: those numbered higher than Attached.Offered.
func (a *Actor) catchUp(at *Attached) {
	if a.r.reg.Parts.MessageStore != nil && at.eligible() {
		a.r.reg.Parts.MessageStore.Missed(&at.ctx)
	}
	a.offerAddressed()
}

// offerAddressed catches up the sessions that are not eligible. It covers all of them, because a message to one can
// wait for its sender's earlier message until another session has that.
func (a *Actor) offerAddressed() {
	if a.r.reg.Parts.MessageStore != nil && slices.ContainsFunc(a.sessions, func(at *Attached) bool { return !at.eligible() }) {
		a.r.reg.Parts.MessageStore.Addressed(&a.self)
	}
}

// ArchiveAttr is set on a session whose client fetches older messages from the archive itself. Its value is the number
// of the last such message, in hexadecimal.
const ArchiveAttr = "archive"

// BaselineAttr is the session attribute that holds the number of the last message persisted before the login, in
// hexadecimal. After a resumption at another node, it holds the number of the last message that the client had
// acknowledged.
//
// The session receives messages up to this number only if they are still in the offline queue. They are never delivered
// from the archive.
const BaselineAttr = "had"

// lastStored returns a message number that separates past messages from future ones. All messages that this node has
// applied from the message log have this number or a lower one. All later messages will have a higher one.
func (r *Router) lastStored() uint64 { return (r.messages.Index()+1)<<fsm.OrdinalBits - 1 }

// continueBacklog sends the next batch of queued messages to a session that is still catching up.
func (a *Actor) continueBacklog(at *Attached) {
	if !a.moved && !at.Gone() && at.Attr(BacklogAttr) != "" && at.eligible() {
		a.catchUp(at)
	}
}
