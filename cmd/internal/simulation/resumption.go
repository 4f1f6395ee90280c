package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// commitWindow is the time in which a node commits what its client has acknowledged (xmpp.md).
const commitWindow = 6 * time.Second

// requestResumption returns <resume/>, which the caller sends to a node.
func (s *session) requestResumption(m *machine) string {
	s.mayMoveTo(m)
	if !s.connected() { // the request can succeed although the client never learns that
		s.linger()
	}
	return fmt.Sprintf("<resume%s previd='%s' h='%d'/>", smNamespace, s.id, s.handled)
}

func (d *device) resume(s *stream, m *machine) error {
	session := d.session
	reply, err := s.negotiate(session.requestResumption(m), "resumed")
	if reply != nil && reply.Name == "failed" && d.session == session {
		d.refused(reply)
	}
	if err != nil || d.session != session {
		return fmt.Errorf("not resumed: %v", err)
	}

	d.w.count("resumptions")
	d.stream, session.deadline = s, time.Time{}
	if time.Since(session.lost) >= resumeGrace-transitTime {
		session.longAbsence = time.Now()
	}
	session.confirmDeliveries()
	d.acknowledged(reply)

	// Replies in the memory of a failed node are lost (xmpp.md).
	failed := session.outageSince(session.lost.Add(-clientTimeout))
	if failed {
		session.assumeLeft()
	}

	for _, o := range session.unacked {
		s.write(o.xml)
		session.noteRequest(o.xml)
		if o.token != nil {
			o.token.resent = true
		}
		session.restartStay(o.xml)
	}
	s.write("<r" + smNamespace + "/>")

	if failed && d.roster.pending {
		d.requestRoster()
	}
	return nil
}

// refused handles <failed/>, which needs a cause.
func (d *device) refused(failed *element) {
	w, s := d.w, d.session
	w.observe()
	inPeerRoom := s.cluster == w.main && s.requests[peerRoom] != nil
	nodeFailed := s.outageSince(s.lost.Add(-commitWindow))
	switch {
	case w.versions[s.first:].any(s.revokedBy):
		w.count("resumptions refused: revoked")
	case time.Since(s.lost) >= w.resumeTimeout()-w.smallSkew-transitTime:
		w.count("resumptions refused: expired")
	case inPeerRoom && len(s.cluster.machines) == 1 && s.cluster.machines[0].stops.since(s.lost):
		w.count("resumptions refused: in a peer's room, and the only node stopped")
	case !nodeFailed && s.resetByRoom && s.cluster.lostSeveral(s.lost.Add(-recoveryTime)): // a stream would have ended with <reset/>
		w.count("resumptions refused: reset while the client was away")
	case !nodeFailed:
		w.violate("loss.session", "%v cannot resume the session that it lost at %s, although its node has not failed", d, clock(s.lost))
	case inPeerRoom:
		w.count("resumptions refused: in a peer's room")
	case s.mayLackCopy():
		w.count("resumptions refused: no copy of the view")
	default:
		w.violate("loss.session", "%v cannot resume the session that it lost at %s, although only one node has failed", d, clock(s.lost))
	}

	if failed.Attr("h") != "" {
		d.acknowledged(failed)
	}
	d.loseSession()
}

// mayLackCopy reports whether the outage of a session's node may have left no node with its view (availability.md): there
// is no second node, that one was lost too, or the session had only just arrived.
func (s *session) mayLackCopy() bool {
	from := s.lost.Add(-clientTimeout - commitWindow)
	justArrived := slices.ContainsFunc(s.hosts, func(h *host) bool {
		return h.outages.since(from) && h.outages.between(h.from.Add(-watchInterval), h.from.Add(commitWindow))
	})
	return s.cluster.alone() || s.cluster.lostSeveral(from) || justArrived
}

func (c *cluster) nodes() []*machine {
	return filter(c.machines, func(m *machine) bool { return !m.Witness })
}

// alone reports whether no second node can keep a copy of what is in a node's memory.
func (c *cluster) alone() bool { return len(c.nodes()) == 1 }

// lostSeveral reports whether a node has had an outage, and a second one an outage or an absence.
func (c *cluster) lostSeveral(from time.Time) bool {
	lost := filter(c.nodes(), func(m *machine) bool { return m.outages.since(from) || m.absences.since(from) })
	return len(lost) > 1 && c.hadOutage(from)
}

func (c *cluster) hadOutage(from time.Time) bool {
	return slices.ContainsFunc(c.machines, func(m *machine) bool { return m.outages.since(from) })
}

// reset handles the stream error by which a node says that it cannot bring the client up to date (xmpp.md): failures
// have erased a room's numbering or a peer room's stanzas, or a roster group has changed while the session or its home was moving.
func (d *device) reset() {
	w, s := d.w, d.session
	w.observe()
	from := time.Now()
	if time.Since(s.hosts[len(s.hosts)-1].from) < recoveryTime && !s.lost.IsZero() {
		from = s.lost
	}
	from = from.Add(-recoveryTime)

	switch c := s.cluster; {
	case len(s.requests) > 0 && (c.alone() && c.hadOutage(from) || c.lostSeveral(from)):
		w.count("sessions reset: no copy of a room")
	case c == w.main && s.requests[peerRoom] != nil && s.outageSince(from):
		w.count("sessions reset: in a peer's room")
	case s.outageSince(time.Now().Add(-transitTime)):
		w.count("sessions reset: the node is behind the client")
	case w.rosterGroupChangedSince(d.account, from):
		w.count("sessions reset: a roster group changed")
	default:
		w.violate("loss.session", "the session of %v was reset, although at most one node has failed", d)
	}
	d.loseSession()
}

// noteRoomReset records that a room has logged the reset of a full JID's session.
func (w *world) noteRoomReset(jid string) {
	for _, s := range w.sessions {
		if s.jid == jid {
			s.resetByRoom = true
		}
	}
}

// rosterGroupChangedSince reports whether one of an account's roster groups has changed.
func (w *world) rosterGroupChangedSince(member *account, from time.Time) bool {
	members := func(f facts) facts {
		names := facts{}
		for key := range f {
			own := key
			own.of = member.number
			if key.kind == groupFact && strings.HasPrefix(key.name, party("roster-group", "")) && f.has(own) {
				a := w.accounts[key.of-1]
				names[key] = fmt.Sprint(f.name(a), f.enabled(a), f.has(a.fact(atPeerFact)))
			}
		}
		return names
	}

	for i, v := range w.versions[1:] {
		if (v.confirmed.IsZero() || v.confirmed.After(from)) && !maps.Equal(members(w.versions[i].facts), members(v.facts)) {
			return true
		}
	}
	return false
}

// unfinished is what a client carries from a session that it has lost to the next one.
type unfinished struct {
	cluster  *cluster
	rooms    []string
	messages []outgoing
}

// loseSession makes the client log in again, and resend its unacknowledged messages. The server recognizes those that
// it has stored by the client's resource (xmpp.md). A client that gets a new one at each login resends nothing, because
// that could duplicate a message (XEP-0198 section 4).
func (d *device) loseSession() {
	s := d.session
	d.forgetSession()

	messages := filter(s.unacked, func(o outgoing) bool { return o.token != nil && !o.token.bounced && !d.generatesResource() })
	d.unfinished = &unfinished{s.cluster, s.wantedRooms(), messages}
}

// catchUp rejoins the rooms of the lost session, and resends its messages.
func (d *device) catchUp() {
	u := d.unfinished
	d.unfinished = nil
	if u == nil || u.cluster != d.session.cluster {
		return
	}

	for _, room := range u.rooms {
		d.join(room)
	}
	for _, o := range u.messages {
		d.w.count("messages sent again after a login")
		o.token.sentAfterLogin = true
		d.send(o.xml, o.token)
	}
}
