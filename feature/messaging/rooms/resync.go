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

// change dates a change of an occupant's presence.
type change struct {
	After  uint64    `json:"after"` // number of the last message before it
	Time   time.Time `json:"time"`
	serial uint64    // counts the changes at this node
}

func (r *room) nextChange() change {
	r.serial++
	return change{After: r.delivered, Time: time.Now(), serial: r.serial}
}

// departure is the last unavailable presence of a nickname.
type departure struct {
	change
	User string `json:"user"` // bare JID
}

// departures are by nickname.
type departures map[string]departure

// maxDepartures bounds them per room. Beyond it the older half is dropped, and a resuming client may keep showing those occupants.
const maxDepartures = 4096

// merge adds the departures that are newer than those it has.
func (d *departures) merge(more departures) {
	for nick, left := range more {
		if *d == nil {
			*d = departures{}
		}
		if !left.Time.Before((*d)[nick].Time) {
			(*d)[nick] = left
		}
	}
	if all := *d; len(all) > maxDepartures {
		oldest := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[a].Time.Compare(all[b].Time) })
		for _, nick := range oldest[:len(oldest)-maxDepartures/2] {
			delete(all, nick)
		}
	}
}

// noteDeparture records that the other occupants were sent an occupant's unavailable presence.
func (r *room) noteDeparture(c *router.Ctx, o *occupant) {
	left := departures{o.nick: {r.nextChange(), o.user.String()}}
	r.departed.merge(left)
	r.uncopied.merge(left)
	r.scheduleCopy(c)
}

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
	r.resend(c, s, m, interrupted)
	return s, interrupted
}

// lossWindow is how far back presence may have been lost or overtaken when a session's home changes: longer than a failover takes.
const lossWindow = 30 * time.Second

// resend sends a client the presence that it may have missed. After an interruption that is every change since the
// last message that it confirmed, and otherwise the changes within lossWindow.
func (r *room) resend(c *router.Ctx, s *seat, m sessionAttr, interrupted bool) {
	missed := func(ch change) bool {
		return ch.serial >= s.welcomed && (interrupted && ch.After >= s.heard || time.Since(ch.Time) < lossWindow)
	}
	unwelcomed := interrupted && s.heard <= s.joined // it has confirmed nothing since the occupant list
	var all []*stanza.Packet
	for _, nick := range slices.Sorted(maps.Keys(r.departed)) {
		left, o := r.departed[nick], r.nicks[nick]
		if who, err := jid.Parse(left.User); err == nil && missed(left.change) && (o == nil || o != s.who && !r.told(o)) {
			all = append(all, r.stamped(r.departedView(c, nick, who), nil))
		}
	}
	for _, o := range r.occupants {
		if o != s.who && r.told(o) && (unwelcomed || missed(o.changed)) {
			all = append(all, r.stamped(r.view(o, r.open(s.who)), nil))
		}
	}
	// The room's next node takes nickname and role from the mark, which only a self-presence updates.
	if o := s.who; interrupted || missed(o.changed) || m.nick != o.nick || m.role != o.role || m.owner != (o.is == state.Owner) {
		all = append(all, r.stamped(r.selfView(o, s, event{}), s))
	}
	if unwelcomed {
		all = append(all, r.subjectMessage())
	}
	if !interrupted {
		if last := r.lastMessage(c); last != nil {
			all = append(all, last)
		}
	}
	if len(all) > 0 {
		c.RouteAll(s.jid, all)
	}
}

func (r *room) departedView(c *router.Ctx, nick string, who jid.JID) *stanza.Packet {
	was := &occupant{nick: nick, user: who, is: r.person(c, who).Affiliation, id: r.occupantID(c, who)}
	return r.presence(was, stanza.TypeUnavailable, jid.JID{}, event{none: true})
}

// flightWindow is how long before a room's failover its presence may still have been queued on a failing link.
const flightWindow = 8 * time.Second

// repeatPresence broadcasts the changes again that may have been lost with the room's previous node. Sessions that keep
// their home do not resynchronize. changed has the backup's dates; a seat that it lacks is newer than the copy.
// After an orderly handover nothing was lost, but a lost session's record may have been committed after its removal.
func (r *room) repeatPresence(c *router.Ctx, changed map[string]time.Time, unsure map[string]bool, handedOver bool) {
	failed := !handedOver && len(changed) > 0
	for _, nick := range slices.Sorted(maps.Keys(r.departed)) {
		left := r.departed[nick]
		if who, err := jid.Parse(left.User); failed && err == nil && time.Since(left.Time) < flightWindow && r.nicks[nick] == nil {
			r.spread(c, slices.DeleteFunc(r.everybody(), func(s *seat) bool { return r.f.r.Separated(who, s.who.user) }), r.departedView(c, nick, who))
		}
	}
	recent := func(s *seat) bool {
		at, copied := changed[s.jid.String()]
		return unsure[s.jid.String()] || failed && (!copied || time.Since(at) < flightWindow) ||
			s.away && (!copied || r.departed[s.who.nick].Time.After(at))
	}
	for _, o := range r.occupants {
		if !r.told(o) || !slices.ContainsFunc(o.seats, recent) {
			continue
		}
		for i, to := range r.others(o) {
			r.spread(c, to, r.view(o, i == 1))
		}
	}
}
