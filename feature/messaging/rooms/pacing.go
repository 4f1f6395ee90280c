package rooms

import (
	"time"

	"muster/feature/presence"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A room sends presence at a limited rate, so that a crowd cannot use up its node's CPU or links. Joins and status
// changes wait for their turn. Messages, leaves and moderation never do.

const (
	presenceCost   = 10 * time.Microsecond // of one stanza for one client: 100,000 per second and room
	joinCost       = 100                   // a join's other work, in stanzas: at most 1,000 joins per second
	deliveryFactor = 16                    // multiplies the room's own time: most of the work is done by the recipients' actors and connections
	maxSlowdown    = 4                     // of the nominal rate, so that 1,000 broadcast joins fit into maxJoinWait
	paceEvery      = 100 * time.Millisecond
	paceBurst      = 2 * paceEvery                    // work that an idle room does at once
	maxJoinWait    = presenceRetryFor - 5*time.Second // the room answers before the home node gives up
	maxPaceDebt    = 2 * time.Second                  // bounds the wait after work that is never queued
	maxJoinWrites  = router.MaxMailbox / 4            // records of joins and leaves in flight; the rest of the actor's limit is for messages
)

// pacer holds the presence work that waits for its turn.
type pacer struct {
	spent     time.Time // until when the budget is used up
	joins     []*queuedJoin
	bySession map[uint64]*queuedJoin
	newcomers map[jid.JID]struct{} // users with a queued join who are not occupants
	updates   []func(c *router.Ctx)
	scheduled bool
}

// queuedJoin is a join or nickname change whose RPC is still open.
type queuedJoin struct {
	q     *question
	reply func([]byte, error)
	since time.Time
}

func (p *pacer) charge(stanzas int) {
	now := time.Now()
	p.spent = now.Add(min(max(p.spent.Sub(now), 0)+time.Duration(stanzas)*presenceCost, maxPaceDebt))
}

// run charges for the time that fn takes, if that exceeds the nominal cost. A slow or busy node thus lowers the rate.
func (p *pacer) run(fn func()) {
	p.charge(0)
	began, spent := time.Now(), p.spent
	fn()
	took, nominal := time.Since(began), p.spent.Sub(spent)
	cost := max(min(deliveryFactor*took, maxSlowdown*nominal), 2*took) // the room itself works half of the time at most
	if measured := spent.Add(min(cost, paceBurst)); measured.After(p.spent) {
		p.spent = measured
	}
}

func (p *pacer) hasBudget() bool { return time.Until(p.spent) < paceBurst }

func (r *room) mayJoinNow() bool {
	return r.pacer.hasBudget() && r.auditing+r.attendance.writing < maxJoinWrites
}

// after runs fn after a delay, once the room is not held.
func (r *room) after(c *router.Ctx, d time.Duration, fn func(c *router.Ctx)) {
	c.After(d, func(c *router.Ctx) { r.f.in(c, func(c *router.Ctx, _ *room) { fn(c) }) })
}

// paced runs fn now if the budget allows, and otherwise in its turn.
func (r *room) paced(c *router.Ctx, fn func(c *router.Ctx)) {
	if p := &r.pacer; p.scheduled || !p.hasBudget() {
		p.updates = append(p.updates, fn)
		r.schedulePaced(c)
		return
	}
	r.pacer.run(func() { fn(c) })
}

// queuePresence answers askPresence. A remote occupant's request is not queued, because nothing repeats it after a timeout.
func (f *Feature) queuePresence(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	p, s := &r.pacer, r.seatOf(q)
	joins := q.packet.Type == "" && (s == nil || s.who.nick != q.packet.To.Resource || q.packet.Has(stanza.NSMUC, "x"))
	if !joins || q.session == 0 || r.outdated(q) {
		f.takePresence(c, r, q, reply)
		return
	}
	if len(p.joins) == 0 && r.mayJoinNow() {
		p.run(func() { f.takePresence(c, r, q, reply) })
		return
	}
	if have := p.bySession[q.session]; have != nil && have.q.version() == q.version() { // a retry keeps its place
		first := have.reply
		have.reply = func(answer []byte, err error) {
			first(answer, err)
			reply(answer, err)
		}
		return
	}
	if p.bySession == nil {
		p.bySession, p.newcomers = map[uint64]*queuedJoin{}, map[jid.JID]struct{}{}
	}
	j, user := &queuedJoin{q, reply, time.Now()}, q.packet.From.Bare()
	if p.joins, p.bySession[q.session] = append(p.joins, j), j; len(r.users[user]) == 0 {
		p.newcomers[user] = struct{}{}
	}
	r.schedulePaced(c)
}

func (r *room) schedulePaced(c *router.Ctx) {
	if !r.pacer.scheduled {
		r.pacer.scheduled = true
		r.after(c, paceEvery, r.runPaced)
	}
}

// runPaced divides the budget evenly between joins and updates.
func (r *room) runPaced(c *router.Ctx) {
	p := &r.pacer
	r.expireJoins(c)
	p.charge(0)
	var lead time.Duration // of the joins over the updates
	for began := time.Now(); r.held == 0 && p.hasBudget() && time.Since(began) < paceEvery/2; {
		before := p.spent
		if len(p.joins) > 0 && r.mayJoinNow() && (lead <= 0 || len(p.updates) == 0) {
			p.run(func() { r.runJoin(c) })
			lead += p.spent.Sub(before)
			continue
		}
		if len(p.updates) == 0 {
			break
		}
		next := p.updates[0]
		p.updates = p.updates[1:]
		p.run(func() { next(c) })
		lead -= p.spent.Sub(before)
	}
	if p.scheduled = false; len(p.joins)+len(p.updates) > 0 {
		r.schedulePaced(c)
		return
	}
	*p = pacer{spent: p.spent}
	r.resize(c, 0) // queued joins may have been refused
}

func (p *pacer) nextJoin() *queuedJoin {
	j := p.joins[0]
	p.joins = p.joins[1:]
	delete(p.newcomers, j.q.packet.From.Bare())
	if p.bySession[j.q.session] == j {
		delete(p.bySession, j.q.session)
	}
	return j
}

// expireJoins refuses the joins that have waited too long.
func (r *room) expireJoins(c *router.Ctx) {
	for p := &r.pacer; len(p.joins) > 0 && time.Since(p.joins[0].since) > maxJoinWait; {
		j := p.nextJoin()
		if !r.outdated(j.q) {
			r.refuseJoin(c, j.q, stanza.NewError(stanza.ResourceConstraint, "too many users are joining this room; try again in a moment"))
		}
		j.reply(nil, nil)
	}
}

func (r *room) runJoin(c *router.Ctx) {
	j := r.pacer.nextJoin()
	r.f.dispatch(c, j.q, j.reply, r.f.takePresence)
	if s := r.seatOf(j.q); s != nil {
		if n, _ := cluster.NodeByID(c.State(), s.node); !n.Up { // it failed while the join was queued
			r.verify(c, s)
		}
	}
}

// statusChanged announces an occupant's new status within presence.max_updates. Of delayed ones, only the last is sent.
func (r *room) statusChanged(c *router.Ctx, o *occupant) {
	o.delayed = true
	if !o.scheduled {
		r.scheduleStatus(c, o)
	}
	if o.delayed {
		for _, s := range o.seats {
			r.note(c, s.jid, o.nick)
		}
	}
}

func (r *room) scheduleStatus(c *router.Ctx, o *occupant) {
	o.scheduled = true
	if wait := o.meter.Take(time.Now(), r.f.r.Live().Int(presence.MaxUpdates)); wait > 0 {
		r.after(c, wait, func(c *router.Ctx) { r.scheduleStatus(c, o) })
		return
	}
	r.paced(c, func(c *router.Ctx) {
		if o.scheduled = false; o.delayed && len(o.seats) > 0 {
			r.show(c, o, event{}, nil)
		}
	})
}

// pace holds the room while the link to a user's home is full.
func (r *room) pace(c *router.Ctx, user jid.JID) {
	if r.f.r.LinkFull(user) {
		r.held++
		r.giveWay(c, user, time.Now())
	}
}

// giveWay lets what comes to the room wait until the way to a user's home is free.
func (r *room) giveWay(c *router.Ctx, user jid.JID, since time.Time) {
	if time.Since(since) >= wayMost || !r.f.r.LinkFull(user) {
		r.release(c)
		return
	}
	c.After(wayEvery, func(c *router.Ctx) { r.giveWay(c, user, since) })
}

// Who enters is told of all who are there. When a thousand enter at once, the links between nodes take that only bit by bit.
const (
	wayEvery = 5 * time.Millisecond // between looks whether a link has room again
	wayMost  = 5 * time.Second      // that the room waits for it: the link may be cut
)
