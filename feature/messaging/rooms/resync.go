package rooms

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A session that attaches to a home sends its membership to each of its rooms. The room answers with the removal
// notice, or with the presence that the client may have missed.

// takeBack answers askBack. If the client may lack messages, the answer has two numbers: the last message that it
// has, and the last that the room has sent.
func (f *Feature) takeBack(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	if s, interrupted := r.resync(c, q); interrupted {
		reply(append(numberAnswer(s.heard), numberAnswer(r.delivered)...), nil)
		r.pace(c, q.packet.From)
		return
	}
	reply(nil, nil)
}

// lastSent returns the second number of takeBack's answer, or 0.
func lastSent(answer []byte) uint64 {
	_, size := binary.Uvarint(answer)
	n, _ := binary.Uvarint(answer[max(size, 0):])
	return n
}

// resync applies a session's claim to be in the room. interrupted: it is in, and did not receive from the room for a while.
func (r *room) resync(c *router.Ctx, q *question) (s *seat, interrupted bool) {
	m, ok := parseSessionAttr(q.mark)
	if !ok || r.outdated(q) {
		return nil, false
	}
	s = r.seats[q.packet.From]
	interrupted = s == nil || s.away || s.session != q.session || m.how == returning || m.predates(q.claims)
	switch {
	case s == nil:
		s = r.readmit(c, q)
	case s.session != q.session && r.void(q.session, m):
		s = nil
	case s.session != q.session: // the seat has the status of another session with this JID
		r.reseat(c, s, q)
		if r.setStatus(s, r.sanitize(q.packet).Inner) {
			r.show(c, s.who, event{}, s)
		}
	default:
		r.reseat(c, s, q)
	}
	if s == nil {
		r.notifyRemoved(c, q)
		return nil, false
	}
	r.resend(c, s, m, q.position, interrupted)
	return s, interrupted
}

// beforeAll is a number below every change's.
const beforeAll = 1

// knownUpTo returns the number up to which a client needs no departures: it has them, or they precede its join.
func (r *room) knownUpTo(s *seat, m sessionAttr, position uint64) uint64 {
	switch known := max(position, s.welcomed); {
	case known != 0:
		return known
	case firstNumber(m.order.Epoch) >= r.floor: // the room has lost the seat, but had it under this numbering
		return r.floor
	}
	return beforeAll
}

// resend makes a client's occupant list equal to a newcomer's. With a position from this membership it sends the later
// changes, and otherwise all occupants and the departures. If the room lacks some of those, it ends the session.
func (r *room) resend(c *router.Ctx, s *seat, m sessionAttr, position uint64, interrupted bool) {
	known := r.knownUpTo(s, m, position)
	if s.welcomed == 0 {
		s.welcomed = known
	}
	if known < r.floor || !r.departed.completeAfter(known) {
		r.reset(s)
		return
	}

	exact := s.listed != 0 && position >= s.listed && r.issued(position)
	missed := func(ch change) bool { return ch.Serial > known || ch.Serial == 0 && !exact }
	changes := r.changesFor(c, s, missed, !exact)

	span := stanza.Step{From: position, To: r.position}
	if !exact {
		span = stanza.Step{To: r.nextChange().Serial}
		s.listed = span.To
		r.note(c, s.jid, s.who.nick)
	}

	// The room's next node takes nickname and role from the mark, which only a self-presence updates.
	var self *stanza.Packet
	o := s.who
	markOutdated := m.nick != o.nick || m.role != o.role || m.owner != (o.is == state.Owner) || m.large != r.large
	if interrupted || !exact || missed(o.changed) || markOutdated {
		self = r.selfView(o, s, event{})
	}

	all := r.chain(s, span, changes, self)
	switch {
	case !interrupted:
		if last := r.lastMessage(c); last != nil {
			all = append(all, last)
		}
	case s.heard > s.joined, exact && position > s.listed: // it has confirmed a stanza that followed the subject
	case exact: // first, so that a higher position covers it
		all = slices.Insert(all, 0, r.subjectMessage())
	default:
		all = append(all, r.subjectMessage())
	}
	r.sendBatch(c, s, all)
}

// reset ends a session whose occupant list cannot be repaired, so that its client logs in and joins again. If the
// session's home changes first, its next resynchronization has the same result.
func (r *room) reset(s *seat) {
	r.f.r.Logger().Info("room_occupant_reset", "room", r.jid, "session", s.jid)
	r.f.r.EndSessions(s.jid, s.jid.Resource, stanza.StreamReset,
		stanza.ReloginText("the session missed changes of a MUC room's occupants that cannot be resent"))
}

// flightWindow is how long before a room's failover its presence may still have been queued on a failing link.
const flightWindow = 8 * time.Second

// repeatPresence broadcasts the changes again that may have been lost with the room's previous node. Sessions that keep
// their home do not resynchronize. changed has the backup's dates; a seat that it lacks is newer than the copy.
// After an orderly handover nothing was lost, but a lost session's record may have been committed after its removal.
func (r *room) repeatPresence(c *router.Ctx, changed map[string]time.Time, handedOver bool) {
	failed := !handedOver && len(changed) > 0
	for _, nick := range slices.Sorted(maps.Keys(r.departed)) {
		left, o := r.departed[nick], r.nicks[nick]
		if who, err := jid.Parse(left.User); failed && err == nil && time.Since(left.Time) < flightWindow && (o == nil || !o.broadcast) {
			skip := func(s *seat) bool {
				behind := s.unconfirmed()
				return s.who == o || s.welcomed > left.Serial || behind != 0 && behind < left.Serial || !r.f.r.May(who, router.ShareRoom, s.who.user)
			}
			r.spread(c, slices.DeleteFunc(r.everybody(), skip), r.stepped(r.departedView(c, nick), nil, left.repeat()))
		}
	}
	recent := func(s *seat) bool {
		at, copied := changed[s.jid.String()]
		return failed && (!copied || time.Since(at) < flightWindow) ||
			s.away && (!copied || r.departed[s.who.nick].Time.After(at))
	}
	for _, o := range r.occupants {
		if !o.broadcast || !slices.ContainsFunc(o.seats, recent) {
			continue
		}
		r.tellOthers(c, o, o.changed.repeat(), func(open bool) *stanza.Packet { return r.view(o, open) })
	}
}
