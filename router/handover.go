package router

import (
	"slices"
	"time"

	"muster/router/frame"
	"muster/router/session"
)

// This file is the home node's side of a handover. While a session moves between two nodes, its actor holds the
// session's updates, and then sends the stanzas among them to the new node (DESIGN.md, Handover).

// A pause that exceeds a limit ends: the old node gets the updates, and the new node must fetch the queue again.
const (
	maxPause      = 15 * time.Second
	maxPauseBytes = 4 << 20
)

// pausedOutput holds the updates of a session whose queue another node has fetched.
type pausedOutput struct {
	number uint64 // unique among the session's pauses, on any home node
	items  []frame.Item
	bytes  int
}

// Pause implements session.Home.
func (h *localHome) Pause() {
	h.actor.post(event{call: func(a *Actor) { a.pause((*Attached)(h)) }})
}

func (a *Actor) pause(at *Attached) {
	if at.state() != active {
		return
	}

	if at.out.pause == nil {
		p := &pausedOutput{number: uint64(at.generation)<<32 | uint64(a.r.pauses.Add(1))}
		at.out.pause = p
		time.AfterFunc(maxPause, func() {
			a.post(event{call: func(a *Actor) {
				if at.out.pause == p {
					a.unpause(at)
				}
			}})
		})
	}
	a.updateNow(at, frame.Item{Op: frame.OpPaused, N: at.out.pause.number})
}

// holdUpdate keeps an update of a paused session.
func (a *Actor) holdUpdate(at *Attached, it frame.Item) {
	p := at.out.pause
	p.items = append(p.items, it)
	p.bytes += it.Size()
	if p.bytes > maxPauseBytes {
		a.unpause(at)
	}
}

// unpause sends the held updates to the node that has had the session so far.
func (a *Actor) unpause(at *Attached) {
	if at.out.pause == nil {
		return
	}

	for _, it := range at.endPause() {
		a.updateNow(at, it)
	}
	a.flushLater(at) // for the credit
}

func (at *Attached) endPause() []frame.Item {
	p := at.out.pause
	if p == nil {
		return nil
	}
	at.out.pause = nil
	return p.items
}

// pausedFor reports whether the actor holds every stanza that follows the moved queue. at may be nil.
func (at *Attached) pausedFor(m session.Move) bool {
	return at != nil && at.out.pause != nil && at.out.pause.number == m.Pause
}

// outdated reports whether a resumption must start again, because the session has changed since its node fetched it.
// Claims pass through this actor one at a time, so that none displaces a session whose queue it lacks.
func (a *Actor) outdated(req *attachRequest, m session.Move) bool {
	if m.Basis == nil {
		return false
	}
	if slices.ContainsFunc(a.resuming, func(other *attachRequest) bool { return other.Session == req.Session && other.node != req.node }) {
		return true
	}

	if a.r.sessions.Claims(req.Session) > *m.Basis {
		rec, _ := a.r.reg.Parts.Recorder.Lookup(req.Session)
		return rec.Node != req.node // otherwise it repeats its own claim
	}
	return m.Pause != 0 && !m.Final && !a.attachmentOf(req.Session).pausedFor(m)
}

// sendHeld gives the session's new node the stanzas of a pause. It has the other updates with the session's state.
func (a *Actor) sendHeld(at *Attached, held []frame.Item) {
	for _, it := range held {
		if it.Op == frame.OpDeliver || it.Op == frame.OpPresence || it.Op == frame.OpWithdraw {
			a.update(at, it)
		}
	}
}

// QueueClaim returns the claim under which the session's outbound queue began. It changes only when a resumption may
// have lost stanzas. A feature that stores it with a notification can so tell whether to repeat that.
func (at *Attached) QueueClaim() uint64 {
	return session.QueueClaim(at.Attr(session.QueueAttr), at.claims)
}

// HandedOver reports, in an OnBind handler, that the session has just moved between nodes and has missed no stanza.
func (at *Attached) HandedOver() bool { return at.snapshot != nil && at.snapshot.handedOver }

// Reconciled reports, in an OnBind handler, that the session has just been resumed and may have lost stanzas.
func (at *Attached) Reconciled() bool { return at.snapshot != nil && at.snapshot.reconciled }

// SetAdopter registers the protocol adapter that takes over the sessions of a stopping node.
func (r *Router) SetAdopter(fn Adopter) { r.sessions.SetAdopter(fn) }
