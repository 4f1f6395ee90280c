package router

import (
	"slices"

	"muster/fsm"
	"muster/router/hot"
	"muster/router/stanza"
)

// What sessions were offered of the kept messages. A session's place in the order of the message log is a number, so that
// nothing is offered twice and nothing left out when sessions come, go and move.

// Input returns the number of the stanza of the session that is being handled;
// the same one if another home handles it again.
func (at *Attached) Input() uint64 { return at.current }

// NodeOver reports whether the session ended because its node is down.
func (at *Attached) NodeOver() bool { return at.over }

// able reports whether the session gets messages to the account.
func (at *Attached) able() bool { return at.Presence != nil && at.Priority >= 0 }

// Able reports whether the session is available with priority 0 or more.
func (at *Attached) Able() bool { return at.able() }

// Offered returns the number up to which kept messages were offered to the session.
func (at *Attached) Offered() uint64 { return at.offered }

// SetOffered says that all kept messages up to number were offered to the session, or are not for it.
func (at *Attached) SetOffered(number uint64) { at.offered = max(at.offered, number) }

// Holds reports whether the session got a kept message before it was ready for messages to the account.
func (at *Attached) Holds(number uint64) bool { return at.given[number] }

// ready has a session offered what waits: it gets messages to the account from now on.
func (a *Actor) ready(at *Attached) {
	if a.r.reg.keeper != nil {
		a.r.reg.keeper.Ready(&at.ctx)
	}
}

// Handed reports whether a client was just given a kept message: it may stand in
// the inbox until something shows that it arrived, and nobody waits for it.
func (a *Actor) Handed(number uint64) bool { return a.handed.has(number) }

// due reports whether a session gets a kept message now: one with a backlog gets it in its turn.
func (at *Attached) due(number uint64) bool {
	return at.able() && at.offered < number && at.Mark(BacklogMark) == ""
}

// maxGiven is how many kept messages a session that is not ready may get and not confirm; more wait until it is ready.
const maxGiven = 256

// giveEarly notes a kept message for a session that is addressed but not ready.
func (a *Actor) giveEarly(at *Attached, p *stanza.Packet) []*Attached {
	if at.given[p.Number] || len(at.given) >= maxGiven {
		return nil
	}
	if at.given == nil {
		at.given = map[uint64]bool{}
	}
	at.given[p.Number] = true
	return []*Attached{at}
}

// singles are the numbers of the latest kept messages that somebody got: a session those to its resource, an actor's sessions any.
type singles struct {
	ring []uint64
	next int
}

// maxSingles is more than a client leaves unconfirmed. What is older is taken not to have come: twice is better than never.
const maxSingles = 64

func (g *singles) add(number uint64) {
	if len(g.ring) < maxSingles {
		g.ring = append(g.ring, number)
		return
	}
	g.ring[g.next] = number
	g.next = (g.next + 1) % maxSingles
}

func (g *singles) forget(number uint64) {
	if i := slices.Index(g.ring, number); i >= 0 {
		g.ring[i] = 0
	}
}

func (g *singles) has(number uint64) bool { return slices.Contains(g.ring, number) }

// lostStored takes up a kept message that a session did not confirm. The message still waits in the log. One to the account
// was offered to the other sessions, too. One to this session alone goes to the others now, as if its resource had not been
// there. Those that found it in the inbox have it: the client may have come back before its earlier session gave it back.
func (a *Actor) lostStored(p *stanza.Packet) {
	a.handed.forget(p.Number)
	if p.To.Resource == "" || a.resumes(p) {
		return
	}
	var to []*Attached
	for _, at := range a.sessions {
		if at.able() && !at.given[p.Number] && !at.single.has(p.Number) {
			to = append(to, at)
		}
	}
	if len(to) > 0 {
		a.deliver(&a.self, p, to)
	}
}

// resumes reports whether the addressee of a persisted message gets it by resuming its session: it has done so, or its
// node is down and its presence is retained. The other sessions may have a carbon copy already.
func (a *Actor) resumes(p *stanza.Packet) bool {
	if at := a.SessionByResource(p.To.Resource); at != nil && at.claims > 0 && !at.ending && at.single.has(p.Number) {
		return true
	}
	return slices.ContainsFunc(a.r.hot.Heads(a.user), func(row hot.Row) bool {
		return row.Resource == p.To.Resource && row.Lingers && a.r.isOver(row.Node, row.Incarnation)
	})
}

// offerMissed has the sessions offered what the feed did not show.
func (a *Actor) offerMissed() {
	if a.moved {
		return
	}
	for _, at := range a.Sessions() {
		if at.able() {
			a.missed(at)
		}
	}
}

// missed has a session offered what it was not offered yet.
func (a *Actor) missed(at *Attached) {
	if a.r.reg.keeper != nil {
		a.r.reg.keeper.Missed(&at.ctx)
	}
}

// ArchiveMark is the mark of a session whose client reads the archive up to a
// message by itself. Its value is that message's number, hexadecimal.
const ArchiveMark = "archive"

// HadMark holds a message number in hexadecimal, up to which the session is offered only the offline queue and not the
// archive: the last message before its login, or the last that it confirmed before resuming at another node.
const HadMark = "had"

// lastStored returns a number that no kept message that this node knows exceeds, and every later one does.
func (r *Router) lastStored() uint64 { return (r.messages.Index()+1)<<fsm.OrdinalBits - 1 }

// more offers a session the next part of what waits.
func (a *Actor) more(at *Attached) {
	if !a.moved && !at.gone && at.Mark(BacklogMark) != "" && at.able() {
		a.missed(at)
	}
}
