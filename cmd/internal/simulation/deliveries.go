package simulation

import (
	"cmp"
	"slices"
	"time"
)

// lateAfter is the age from which a message needs a delay stamp (xmpp.md), and the time that it may spend in transit.
const lateAfter = 2*time.Second + transitTime

// delivery is a token's latest arrival in a session.
type delivery struct {
	at, confirmed time.Time // confirmed is zero until the client acknowledges it
	stanzaID      string
}

func (s *session) confirmDeliveries() {
	for _, one := range s.received {
		one.confirmed = cmp.Or(one.confirmed, time.Now())
	}
}

// copyIn returns the message inside a carbon copy (XEP-0280), or nil.
func copyIn(e *element) *element {
	return cmp.Or(e.Child("received", "forwarded", "message"), e.Child("sent", "forwarded", "message"))
}

// checkDelivery checks that a session receives a token once, as the original or as a copy. It is repeated, with the same
// ID, only if the session's node fails before it has committed the client's acknowledgement (XEP-0198 section 4, xmpp.md).
func (d *device) checkDelivery(t *token, message *element) {
	d.checkLateness(t, message)

	s, stanzaID := d.session, message.Child("stanza-id").Attr("id")
	last := s.received[t]
	s.received[t] = &delivery{at: time.Now(), stanzaID: stanzaID}
	if last == nil {
		d.checkEarlierSessions(t)
		s.sequence = append(s.sequence, t)
		return
	}

	committed := cmp.Or(last.confirmed, time.Now()).Add(commitWindow)
	if last.stanzaID == stanzaID && s.outageBetween(last.at, committed) {
		d.w.count("excused: repeated after a failure of the session's node")
		return
	}
	d.w.violate("loss.repeat", "%v received %v at %s as %q, and again as %q", d, t, clock(last.at), last.stanzaID, stanzaID)
}

// checkLateness checks that a late message says when this cluster stored it (XEP-0203).
func (d *device) checkLateness(t *token, message *element) {
	w := d.w
	if t.acked.IsZero() || t.session.cluster != d.session.cluster || t.crossing || t.room != "" && w.hostOf(t.room) != d.session.cluster {
		return // the model does not know that time
	}

	tolerance := lateAfter + w.smallSkew
	if !w.calmAround(t.sent, t.acked) { // it may have been held up on its way to the session's node
		tolerance = clockTolerance
	}

	stamp, err := time.Parse(time.RFC3339, message.Child("delay").Attr("stamp"))
	switch {
	case err != nil && time.Since(t.acked) > tolerance:
		w.violate("time.late", "%v received %v without a delay stamp, %v after it was acknowledged", d, t, time.Since(t.acked))
	case err != nil:
	case stamp.Before(t.sent.Add(-tolerance)) || stamp.After(t.acked.Add(tolerance)):
		w.violate("time.late", "%v received %v with the delay stamp %s", d, t, clock(stamp))
	default:
		w.count("late messages")
	}
}

// checkSessionDeliveries compares what each session of an account has received with the account's archive.
func (w *world) checkSessionDeliveries(report reporter, reader *account, archive []*token) {
	for _, s := range filter(w.sessions, func(s *session) bool { return s.device.account == reader }) {
		s.checkDeliveries(report, filter(archive, s.isOwed))
	}
}

// isOwed reports whether a session must get an archived message: it was sent while the session was available and had
// carbons enabled. A later wall or block also stops the messages that wait.
func (s *session) isOwed(t *token) bool {
	w, reader := s.device.w, s.device.account
	if s.listening.IsZero() || !t.sent.After(s.listening) || t.session == s || t.rolledBack || t.archiveExpired || slices.Contains(s.transient, t) {
		return false
	}

	return !w.versions[t.first:].any(func(f facts) bool {
		return s.revokedBy(f) || f.walled(reader, t.from) || f.blocks(reader, t.from)
	})
}

// checkDeliveries checks that a session has received its messages in the order of the archive, and without gaps. Only a
// disconnected session may lack the latest ones.
func (s *session) checkDeliveries(report reporter, owed []*token) {
	d := s.device
	got := filter(s.sequence, func(t *token) bool { return slices.Contains(owed, t) })
	for i, t := range owed {
		switch {
		case i < len(got) && got[i] == t:
			d.w.count("deliveries to sessions")
		case s.received[t] != nil:
			report("loss.session-order", "%v received %v before %v, unlike the archive", d, got[i], t)
			return
		case i < len(got) || s.connected():
			report("loss.session-delivery", "%v has had its session since %s, but received neither %v nor a copy", d, clock(s.listening), t)
			return
		}
	}
}

// noteListening notes when the server has both enabled carbons and taken the session's presence.
func (s *session) noteListening() {
	if s.listening.IsZero() && s.device.kind != auditor && s.copies && s.presence[s.jid] != "" {
		s.listening = time.Now()
	}
}
