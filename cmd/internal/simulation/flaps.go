package simulation

import (
	"slices"
	"time"
)

// withdrawal is the end of a status that a client has shown.
type withdrawal struct {
	sender *session
	status string
	at     time.Time
	first  int // the oldest version that can have caused it
}

// noteWithdrawal is called before a session stops showing a contact's resource or an occupant. status may be empty.
func (s *session) noteWithdrawal(jid, status string) {
	w := s.device.w
	if sender := w.senders[status]; sender != nil && sender != s {
		s.withdrawn[jid] = withdrawal{sender, status, time.Now(), s.calmVersion}
	}
}

// checkReturn checks that a user who resumes within the grace period never appears offline (availability.md). It finds
// the sessions that a client shows again, although they neither left nor stayed away that long.
func (d *device) checkReturn(jid, status string) {
	w, s := d.w, d.session
	last, withdrawn := s.withdrawn[jid]
	delete(s.withdrawn, jid)
	if !withdrawn || w.senders[status] != last.sender || last.sender.cluster != s.cluster {
		return
	}

	if cause := d.causeOf(jid, last); cause != "" {
		w.count("returns: " + cause)
		return
	}
	w.violate("cache.flap", "%v saw %s as offline from %s, although its session went on", d, jid, clock(last.at))
}

// causeOf returns why a sender was rightly withdrawn, or "". A sleeping client learns of that only when it resumes.
func (d *device) causeOf(jid string, last withdrawal) string {
	w, s, sender := d.w, d.session, last.sender
	from := last.at.Add(-transitTime)
	if s.calm.Before(from) {
		from = s.calm
	}

	room, inRoom := roomOf(jid)
	switch {
	case last.first < len(w.versions)-1:
		return "a fact changed"
	case inRoom && (sender.requests[room].sent.After(from) || w.hostOf(room) != s.cluster), !inRoom && sender.toggled.After(from):
		return "the user hid or left"
	case inRoom && w.thresholdOf(room) > 0:
		return "the room crossed its presence threshold"
	case !sender.device.managed() && sender.outageSince(from):
		return "the session was not resumable"
	case sender.overdue(from):
		return "the grace period ended"
	case !inRoom && sender.directedTo(d, last.status) && (s.outageSince(from) || s.cluster.alone() && s.cluster.machines[0].stops.since(from)):
		return "directed presence was asked for again"
	case s.cluster.lostSeveral(from.Add(-resumeGrace)):
		return "several nodes failed"
	case inRoom && w.thresholdChangedSince(last.at.Add(-transitTime)):
		return "the presence threshold had just been lifted"
	}
	return ""
}

// noteCalm records the latest moment at which the client had everything that the server owed it.
func (s *session) noteCalm() {
	if w := s.device.w; s.connected() && w.calmFor(commitWindow) {
		s.calm, s.calmVersion = time.Now().Add(-transitTime), w.oldest
	}
}

// overdue reports whether a session, or its node, may have been out of reach for the whole grace period.
func (s *session) overdue(from time.Time) bool {
	const limit = resumeGrace - transitTime
	long := func(p period) bool { return p.until.After(from) && p.until.Sub(p.from) >= limit-commitWindow }
	return !s.connected() && time.Since(s.lost) >= limit || s.longAbsence.After(from) || slices.ContainsFunc(s.device.w.troubles, long) && s.outageSince(from)
}
