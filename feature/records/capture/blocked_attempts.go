package capture

import (
	"muster/feature/records/state"
	"muster/router"
	"muster/router/stanza"
)

// isAttempt reports whether a user means to communicate with a stanza, unlike with the queries that clients send on their own.
func isAttempt(p *stanza.Packet) bool {
	switch p.Kind {
	case stanza.KindMessage:
		return HasContent(p)
	case stanza.KindPresence:
		return p.Type == stanza.TypeSubscribe || p.Has(stanza.NSMUC, "x") || hasStatus(p)
	}
	return p.Type == stanza.TypeSet
}

// Stopped records an attempt that an ethical wall or the compliance server has stopped.
func (rec *Recorder) Stopped(c *router.Ctx, p *stanza.Packet, by router.Stopper) {
	if !rec.Covers(p.From, p.To) || !isAttempt(p) {
		return
	}
	r := rec.describe(c, p)
	if r.Type, r.Key = state.StoppedByWall, ""; by == router.ByFilter {
		r.Type = state.StoppedByPolicy
	}
	if p.Has(stanza.NSMUC, "x") {
		r.Room, p = p.To.Bare().String(), p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSMUC }) // it has the password
	}
	rec.after(c, &r, inputEntry(c, r, p))
}

// walled marks the record of an inbound stanza that a wall is going to stop. Those of local clients are stopped earlier.
func (rec *Recorder) walled(r state.Record, p *stanza.Packet) state.Record {
	if !rec.r.May(p.From, router.Route, p.To) && !rec.r.CrossesWalls(p) {
		r.Type = state.StoppedByWall
	}
	return r
}
