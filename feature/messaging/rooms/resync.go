package rooms

import (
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

// takeBack answers askBack. If the client may lack messages, the answer is the number of the last one that it has.
func (f *Feature) takeBack(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	if s, interrupted := r.resync(c, q); interrupted {
		reply(numberAnswer(s.heard), nil)
		r.pace(c, q.packet.From)
		return
	}
	reply(nil, nil)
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

// lossWindow is how far back presence may have been lost or overtaken when a session's home changes: longer than a failover takes.
const lossWindow = 30 * time.Second

// resend sends a client the presence changes after its position. Without a position from this membership, it estimates:
// after an interruption every change since the last confirmed message, and otherwise those within lossWindow.
func (r *room) resend(c *router.Ctx, s *seat, m sessionAttr, position uint64, interrupted bool) {
	exact := s.listed != 0 && position >= s.listed && position <= r.serial
	missed := func(ch change) bool {
		if exact {
			return ch.Serial > position
		}
		return s.behind != 0 && ch.Serial > s.behind ||
			ch.Serial >= s.welcomed && (interrupted && ch.After >= s.heard || time.Since(ch.Time) < lossWindow)
	}
	unwelcomed := interrupted && s.heard <= s.joined // it has confirmed no message since the occupant list
	changes := r.changesFor(c, s, missed, unwelcomed && !exact)
	var span stanza.Step
	switch {
	case exact:
		span = stanza.Step{From: position, To: r.position}
	case unwelcomed:
		span.To = r.nextChange().Serial
		if s.listed == 0 {
			s.listed = span.To
			r.note(c, s.jid, s.who.nick)
		}
	}
	// The room's next node takes nickname and role from the mark, which only a self-presence updates.
	var self *stanza.Packet
	if o := s.who; interrupted || missed(o.changed) || m.nick != o.nick || m.role != o.role || m.owner != (o.is == state.Owner) || m.large != r.large {
		self = r.selfView(o, s, event{})
	}
	all := r.chain(s, span, changes, self)
	if unwelcomed {
		all = append(all, r.subjectMessage())
	}
	if !interrupted {
		if last := r.lastMessage(c); last != nil {
			all = append(all, last)
		}
	}
	r.sendBatch(c, s, all)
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
				return s.who == o || s.welcomed > left.Serial || behind != 0 && behind < left.Serial || r.f.r.Separated(who, s.who.user)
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
