package router

import (
	"runtime"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
)

// A stanza for many recipients is bulk work. It has a queue of its own, which at most half of the cores serve, so that
// a large MUC room delays neither live nor background work. The fan-outs in that queue take turns.

// bulkRecipients is the number of recipients above which a fan-out is bulk work.
const bulkRecipients = 64

// bulkFanout lists the actors that a fan-out has yet to run.
type bulkFanout struct {
	actors []*Actor
	late   bool // see Fanout.late
}

// post queues a stanza at a recipient's actor, which may be nil, and reports whether it was accepted.
func (b *bulkFanout) post(a *Actor, p *stanza.Packet, to jid.JID) bool {
	if a == nil {
		return false
	}
	e := event{kind: eventRouted, bulk: true}
	if b.late = p.Kind == stanza.KindPresence; b.late { // a state update: a full mailbox must not drop it, or bounce messages because of it
		e.kind, e.call = eventCall, func(a *Actor) {
			a.handled-- // it was never added to the mailbox count
			a.handle(&event{kind: eventRouted, p: addressed(p, to)})
		}
	} else {
		e.p = addressed(p, to)
	}
	done, start := a.enqueue(e)
	if start {
		b.actors = append(b.actors, a)
	}
	return done == posted
}

func (r *Router) queueBulk(b bulkFanout) {
	if len(b.actors) > 0 && r.bulk.push(b) {
		r.start(&Fanout{r: r, refill: (*Router).runBulk})
	}
}

// runBulk runs one actor of the next fan-out, and returns false if there is none.
func (r *Router) runBulk(v *Fanout) bool {
	b, ok := r.bulk.pop()
	if !ok || r.ctx.Err() != nil { // after a stop, the stores may be closed
		return ok
	}
	r.queueBulk(bulkFanout{b.actors[1:], b.late})
	v.turn.pace(runtime.Gosched)
	v.mu.Lock()
	v.late = b.late
	v.mu.Unlock()
	if a := b.actors[0]; a.claim(&a.inBulk) {
		a.runHere(v)
	}
	return true
}

// handleFanoutFrame routes the stanza that sendFanout sent from another node.
func (r *Router) handleFanoutFrame(f frame.Fanout) {
	var b bulkFanout
	bulk := len(f.To) > bulkRecipients && f.Epoch <= r.applied.Load()
	for _, to := range f.To {
		if !bulk || !b.post(r.actors.get(to.Bare()), f.Packet, to) {
			r.receiveRouted(addressed(f.Packet, to), 0, f.Epoch, 0)
		}
	}
	r.queueBulk(b)
}
