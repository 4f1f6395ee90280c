package simulation

import (
	"maps"
	"slices"
	"strings"
)

// seats returns the sessions that are in a room, and those that may be without knowing it.
func (w *world) seats(room string) (present, lingering []*session) {
	for _, s := range filter(w.sessions, func(s *session) bool { return s.requests[room] != nil && s.device.kind != auditor }) {
		if s.connected() && s.device.in(room) {
			present = append(present, s)
		} else if s.mayAppear() || s.missedWelcome(room) {
			lingering = append(lingering, s)
		}
	}
	return present, lingering
}

// missedWelcome reports whether a fault can have lost the answer of another cluster's room to a join. The room has then
// admitted the client, which stays an occupant until it leaves (XEP-0045 sections 7.2 and 7.14).
func (s *session) missedWelcome(room string) bool {
	w, r := s.device.w, s.requests[room]
	unanswered := s.connected() && !r.leaves && !r.refused && !r.answered
	return unanswered && w.hostOf(room) != s.cluster && !w.calmAround(r.sent, r.sent)
}

func byNickname(sessions []*session) map[string][]*session {
	seats := map[string][]*session{}
	for _, s := range sessions {
		seats[s.device.nickname()] = append(seats[s.device.nickname()], s)
	}
	return seats
}

// occupantsIn returns the statuses that a device shows in a room, without those of auditors.
func (d *device) occupantsIn(room string) map[string]string {
	if !d.in(room) {
		return nil
	}
	shown := maps.Clone(d.session.rooms[room].occupants)
	maps.DeleteFunc(shown, func(nickname, _ string) bool { return strings.HasPrefix(nickname, auditor) })
	return shown
}

// checkOccupants checks that the occupants agree on who is in a room, and have received all that was said since they joined.
func (w *world) checkOccupants(report reporter, room string) {
	listed := w.listOccupants(room)
	present, lingering := w.seats(room)
	allowed := byNickname(slices.Concat(present, lingering))
	for _, nickname := range listed {
		if allowed[nickname] == nil {
			report("cache.occupants", "%s lists %s, who is not in it", room, nickname)
		}
	}

	for _, s := range present {
		w.count("occupant views")
		d := s.device
		if !w.admits(d.account, room) {
			report("revoked.room", "%v is still in %s", d, room)
		}
		if !slices.Contains(listed, d.nickname()) {
			report("cache.occupants", "%v believes that it is in %s, which does not list it", d, room)
		}
		for _, other := range present {
			if w.facts().walled(d.account, other.device.account) {
				report("wall.room", "both %v and %v are in %s", d, other.device, room)
			}
		}

		d.checkOccupantList(report, room, listed, allowed)
		d.checkRoomMessages(report, room)
	}
}

// listOccupants returns the sorted nicknames that an administrator sees.
func (w *world) listOccupants(room string) (nicknames []string) {
	var list struct{ Occupants []struct{ Nickname string } }
	if c := w.hostOf(room); c != nil {
		_ = w.do(c, "room.occupants", input{"room": room + roomDomain}, &list) // the room may not exist
	}

	for _, o := range list.Occupants {
		nicknames = append(nicknames, o.Nickname)
	}
	slices.Sort(nicknames)
	return slices.Compact(nicknames)
}

// checkOccupantList checks the nicknames that a device shows. Each has the status of any one of its sessions (XEP-0045
// section 7.2.8).
func (d *device) checkOccupantList(report reporter, room string, expected []string, seats map[string][]*session) {
	if threshold := d.w.thresholdOf(room); threshold > 0 && len(expected) > threshold {
		expected = []string{d.nickname()} // no device is a moderator
	}

	shown := d.session.rooms[room].occupants
	if nicknames := slices.Sorted(maps.Keys(shown)); !slices.Equal(nicknames, expected) {
		report("cache.occupants", "%v sees %v in %s instead of %v", d, nicknames, room, expected)
		return
	}

	for _, nickname := range expected {
		status := shown[nickname]
		if seats[nickname] != nil && !slices.ContainsFunc(seats[nickname], func(s *session) bool { return s.mayShow(room, status) }) {
			report("cache.occupant-status", "%v sees %s in %s as %q, which is the status of none of its devices there", d, nickname, room, status)
		}
	}
}

// mayShow reports whether a status can be the last one that a room has received from the session.
func (s *session) mayShow(room, status string) bool {
	w, r := s.device.w, s.requests[room]
	inDoubt := !s.connected() || r.refused || w.hostOf(room) != s.cluster && !w.calmAround(r.sent, r.sent) // peering.md: lost in transit
	return w.senders[status] == s && (status == r.status || status == s.status || inDoubt)
}

func (d *device) checkRoomMessages(report reporter, room string) {
	w, since := d.w, d.session.rooms[room].since
	for _, t := range w.tokens {
		if d.session.received[t] == nil && t.sent.After(since) && w.readable(d.account, t, room) && w.reachesOccupants(t) {
			report("loss.room", "%v has been in %s since %s, but did not receive %v", d, room, clock(since), t)
		}
	}
}

// reachesOccupants reports whether a room message must reach all occupants. Between clusters, a fault can lose it while
// it is in transit (peering.md).
func (w *world) reachesOccupants(t *token) bool {
	return t.accepted() && !t.archiveExpired && (t.room != peerRoom || t.delivered && w.calmAround(t.sent, t.acked))
}
