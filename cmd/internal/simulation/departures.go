package simulation

import (
	"cmp"
	"time"
)

const (
	defaultResumeTimeout = 5 * time.Minute  // c2s.resume_timeout
	resumeGrace          = 30 * time.Second // session.resume_grace
	expiryDelay          = 10 * time.Second // in which a node notices that a timeout has passed
	transitTime          = time.Second      // in which a stanza has all its effects, unless there is a fault
)

// departure is the state of a session whose client has lost its connection.
type departure struct {
	lost        time.Time // when that last happened
	longAbsence time.Time // when it last resumed after the grace period
	deadline    time.Time // from which nobody may see it; zero while it is connected
}

func (w *world) resumeTimeout() time.Duration {
	return cmp.Or(w.result.Played.ResumeTimeout, defaultResumeTimeout)
}

// linger sets the time for which a disconnected client may look online: while its node keeps the session
// (XEP-0198 section 5), or else for the grace period of a failed node's users (availability.md).
func (s *session) linger() {
	limit := resumeGrace
	if s.device.managed() && !s.crashed() {
		limit = max(limit, s.device.w.resumeTimeout())
	}
	s.deadline = time.Now().Add(limit + expiryDelay)
}

func (s *session) connected() bool { return s.deadline.IsZero() }

func (s *session) lingers() bool { return time.Now().Before(s.deadline) }

// mayAppear reports whether others may see a disconnected session in a settled world.
func (s *session) mayAppear() bool { return s.lingers() && !s.revokedBy(s.device.w.facts()) }

func (s *session) revokedBy(f facts) bool {
	d := s.device
	return !d.authorized(f) || f.has(d.account.fact(atPeerFact)) != (s.cluster == d.w.peer)
}

// postponeDeadlines applies during a fault, because the timeouts begin again at the node that takes over.
func (w *world) postponeDeadlines() {
	for _, s := range filter(w.sessions, (*session).lingers) {
		s.linger()
	}
}

// detach leaves the connection open, but no longer uses it.
func (d *device) detach() {
	if d.stream != nil {
		d.session.lost = time.Now()
		d.session.linger()
	}
	d.stream = nil
}

func (d *device) disconnect() {
	if !d.managed() && d.session != nil {
		d.loseSession()
		return
	}
	d.stream.close()
	d.detach()
}

// forgetSession drops a session that the client or the server has ended. Only a fault can keep that from other nodes.
func (d *device) forgetSession() {
	s := d.session
	d.stream.close()
	d.detach()
	d.session, d.unfinished = nil, nil
	if s == nil {
		return
	}

	time.AfterFunc(transitTime, func() {
		if s.lingers() && !d.w.troubles.since(s.lost.Add(-transitTime)) {
			s.deadline = time.Now()
		}
	})
}

func (d *device) logout() {
	if d.stream != nil {
		d.acknowledge()
		d.stream.write("</stream:stream>")
		d.stream.closing = true
	}
	d.forgetSession()
}
