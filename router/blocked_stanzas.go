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
func (g *Registry) OnStopped(fn func(c *Ctx, p *stanza.Packet, by Stopper)) { g.onStopped = fn }

// Stopped tells the OnStopped handler that an ethical wall or a message filter has blocked a stanza.
func (c *Ctx) Stopped(p *stanza.Packet, by Stopper) {
	if fn := c.r.reg.onStopped; fn != nil {
		fn(c, p, by)
	}
}

// OnRejected registers fn to run whenever a filter rejects a message: an admission filter, or else an outbound filter.
func (g *Registry) OnRejected(fn func(p *stanza.Packet, why *stanza.Error, admission bool)) {
	g.onRejected = fn
}

func (r *Router) noteRejected(p *stanza.Packet, why *stanza.Error, admission bool) {
	if fn := r.reg.onRejected; fn != nil && p.Kind == stanza.KindMessage {
		fn(p, why, admission)
	}
}
