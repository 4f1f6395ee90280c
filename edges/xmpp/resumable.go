package xmpp

import (
	"slices"
	"sync"
	"time"

	"muster/router/stanza"
)

// maxStale is how many ended sessions' counts are remembered, so that their clients learn what was handled; about 3 MiB.
const maxStale = 20_000

// resumables finds sessions by resumption id.
type resumables struct {
	mu    sync.Mutex
	live  map[string]*session
	stale map[string]lastState // of sessions that have ended
	order []string             // of stale, the oldest first
}

// lastState is a session's claim number on this node and, once it has ended, its count.
type lastState struct {
	claims  uint64
	handled uint32
	bounced bool // the count covers a message whose error the client has not acknowledged
}

func newResumables() *resumables {
	return &resumables{live: map[string]*session{}, stale: map[string]lastState{}}
}

// add makes a session resumable. Its mu is held.
func (r *resumables) add(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live[s.sm.id] = s
}

// find returns the session with that ID on this node. If it has ended, there is only its last state.
func (r *resumables) find(id string) (s *session, last lastState, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.live[id]; s != nil {
		return s, lastState{claims: s.sm.claims}, true
	}
	last, known = r.stale[id]
	return nil, last, known
}

// remove reports whether sm was the live one. A later claim on this node has the same ID. r.mu is held.
func (r *resumables) remove(sm *management) bool {
	s := r.live[sm.id]
	if s == nil || s.sm != sm {
		return false
	}
	delete(r.live, sm.id)
	return true
}

// expire takes a session that has ended out, and remembers its count. The session's mu is held.
func (r *resumables) expire(sm *management, handled uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.remove(sm) {
		return
	}
	if len(r.order) >= maxStale {
		delete(r.stale, r.order[0])
		r.order = r.order[1:]
	}
	r.stale[sm.id] = lastState{sm.claims, handled, slices.ContainsFunc(sm.unacked, (*stanza.Packet).IsBounce)}
	r.order = append(r.order, sm.id)
}

// forget takes a session out that goes on at another node: only the cluster knows what becomes of it.
func (r *resumables) forget(sm *management) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remove(sm)
}

// all returns the resumable sessions.
func (r *resumables) all() []*session {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]*session, 0, len(r.live))
	for _, s := range r.live {
		out = append(out, s)
	}
	return out
}

func (s *session) isOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.over
}

// expired reports whether the session waited long enough for its client.
func (s *session) expired(now time.Time, extension time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.st != nil || s.sm == nil || s.sm.until.IsZero() {
		return false
	}

	if s.sm.silent {
		extension = 0
	}
	return now.After(s.sm.until.Add(extension))
}
