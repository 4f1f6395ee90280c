package router

import "muster/router/stanza"

// Stopper tells what blocked a stanza: an ethical wall or a message filter.
type Stopper uint8

// The compliance controls that can block a stanza.
const (
	ByWall   Stopper = iota
	ByFilter         // an admission filter, such as the compliance server's, rejected the stanza with a stanza error
)

// OnStopped registers fn to run whenever an ethical wall or an admission filter blocks a stanza.
func (g *Registry) OnStopped(fn func(c *Ctx, p *stanza.Packet, by Stopper)) {
	g.onStopped = append(g.onStopped, fn)
}

// Stopped tells the OnStopped handlers that an ethical wall or a message filter has blocked a stanza.
func (c *Ctx) Stopped(p *stanza.Packet, by Stopper) {
	for _, fn := range c.r.reg.onStopped {
		fn(c, p, by)
	}
}

// Rejection tells why a message was not delivered.
type Rejection uint8

// The causes of a rejection.
const (
	RejectedOutbound  Rejection = iota // by a filter of the sender
	RejectedAdmission                  // by an admission filter
	RejectedInbound                    // by a filter of the recipient; a persisted message is still in the queue
	RejectedNoSession                  // no session can receive it, and it is not persisted
	RejectedNoAccount
)

// OnRejected registers fn to run whenever a message is rejected. v is the filter's decision, or Drop.
func (g *Registry) OnRejected(fn func(p *stanza.Packet, v Verdict, cause Rejection)) {
	g.onRejected = fn
}

func (r *Router) noteRejected(p *stanza.Packet, v Verdict, cause Rejection) {
	if fn := r.reg.onRejected; fn != nil && p.Kind == stanza.KindMessage {
		fn(p, v, cause)
	}
}
