package xmpp

import (
	"slices"
	"sync"
	"time"

	"muster/router/stanza"
)

// A client moves to another node when its connection breaks: its session waits here, and the node at which it resumes
// claims it. The caller sets the pace, from the Load of all nodes.

// moveLease is how long a disconnected client counts as moving, unless it resumes earlier.
const moveLease = 2 * time.Second

// Load is what a node's clients cost it now.
type Load struct {
	Connected int  // sessions with a connection
	Moving    int  // clients that Move has just disconnected and that have not resumed
	Backlog   int  // connections that wait for this node to log them in
	Refusing  bool // clients were turned away or kept waiting in the last seconds
}

// moves are the clients that are moving.
type moves struct {
	mu   sync.Mutex
	list []move
}

type move struct {
	from *stream
	at   time.Time
}

// pending reports whether the client may still be on its way. One that cannot resume gives no sign of its arrival.
func (m move) pending(now time.Time) bool {
	s := m.from.sess.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	arrived := s.resumable() && (s.over || s.st != nil && s.st != m.from)
	return !arrived && now.Sub(m.at) < moveLease
}

// Load returns the present load.
func (s *Server) Load() Load {
	r := s.running()
	if r == nil {
		return Load{}
	}
	now := time.Now()
	r.moves.mu.Lock()
	defer r.moves.mu.Unlock()
	r.moves.list = slices.DeleteFunc(r.moves.list, func(m move) bool { return !m.pending(now) })
	return Load{
		Connected: int(s.counters.sessions.Load() - s.counters.hibernated.Load()),
		Moving:    len(r.moves.list),
		Backlog:   s.admission.slots.waiting() + s.admission.turns.waiting(),
		Refusing:  s.admission.refusedLately(),
	}
}

// Move disconnects at most limit clients so that they connect to another node, and returns their number.
// With displacedOnly it takes only clients that came here by resuming another node's session, and so are known to resume.
func (s *Server) Move(limit int, displacedOnly bool) int {
	r := s.running()
	if r == nil || limit <= 0 {
		return 0
	}
	var chosen []move
	now := time.Now()
	r.streams.each(func(st *stream) {
		if len(chosen) < limit && st.sess.Load() != nil && !st.closed.Load() && !st.ending.Load() && (!displacedOnly || st.displaced.Load()) {
			chosen = append(chosen, move{st, now})
		}
	})
	for _, m := range chosen {
		m.from.sendAway()
	}
	r.moves.mu.Lock()
	defer r.moves.mu.Unlock()
	r.moves.list = append(r.moves.list, chosen...)
	s.counters.moved.Add(int64(len(chosen)))
	return len(chosen)
}

// sendAway makes a client connect again. A stream error would end a resumable session (XEP-0198 section 5), so that one gets none.
func (st *stream) sendAway() {
	s := st.sess.Load()
	s.mu.Lock()
	bound, resumable := s.bound, s.resumable()
	s.mu.Unlock()
	var other string
	if st.run.srv.o.Redirect != nil && bound != nil && !resumable && !s.web && !s.direct { // see-other-host cannot announce direct TLS
		other = bound.Location(false)
	}
	switch {
	case resumable:
		st.kill()
	case other != "" && st.run.srv.o.Redirect(other):
		st.end(stanza.StreamSeeOtherHost, other, nil)
	default:
		st.end(stanza.StreamSystemShutdown, "this node is being drained; connect to another node", nil)
	}
}
