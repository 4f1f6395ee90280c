package session

import (
	"strings"
	"sync"

	"muster/internal/jid"
	"muster/router/stanza"
)

// What a place was told by sessions outlives its node: each session carries a
// mark for it (Ctx.SetMark). A place that begins on another node asks all nodes
// which of their sessions have its mark.

// Marked is a session that has the mark of a place.
type Marked struct {
	Session  uint64
	JID      jid.JID        // full
	Value    string         // of the mark
	Claims   uint64         // how often it was resumed at another node
	Presence *stanza.Packet // last published; nil: not available
	Heard    uint64         // number of the last kept message of the place that the client has confirmed here; 0: none
}

// marked finds this node's sessions by the places whose mark they have.
type marked struct {
	mu sync.RWMutex
	m  map[string]map[*Session]struct{}
}

// update follows a change of a session's mark. The caller holds the session's mu.
func (x *marked) update(s *Session, key, value string) {
	if value == "" && (strings.HasPrefix(key, PlaceMark) || strings.HasPrefix(key, JoinMark)) {
		_, name, _ := strings.Cut(key, "/")
		s.unmarked(name)
	}
	if !strings.HasPrefix(key, PlaceMark) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if value == "" {
		if delete(x.m[key], s); len(x.m[key]) == 0 {
			delete(x.m, key)
		}
		return
	}
	if x.m == nil {
		x.m = map[string]map[*Session]struct{}{}
	}
	if x.m[key] == nil {
		x.m[key] = map[*Session]struct{}{}
	}
	x.m[key][s] = struct{}{}
}

// forget drops a session that is no more.
func (x *marked) forget(s *Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.marks.m {
		x.update(s, key, "")
	}
}

// MarkedHere returns the sessions of this node that have the mark of a place.
func (t *Table) MarkedHere(place jid.JID) []Marked {
	key := PlaceMark + place.Bare().String()
	t.marked.mu.RLock()
	sessions := make([]*Session, 0, len(t.marked.m[key]))
	for s := range t.marked.m[key] {
		sessions = append(sessions, s)
	}
	t.marked.mu.RUnlock()
	all := make([]Marked, 0, len(sessions))
	for _, s := range sessions {
		s.out.Lock()
		var heard uint64
		if h := s.heardAt[place.Bare()]; h != nil {
			heard = h.confirmed
		}
		s.out.Unlock()
		s.mu.Lock()
		if value := s.marks.m[key]; value != "" && !s.isOver() {
			all = append(all, Marked{Session: s.id, JID: s.full, Value: value, Claims: s.claims, Presence: s.presence, Heard: heard})
		}
		s.mu.Unlock()
	}
	return all
}

// MarkedPlaces returns the places whose mark a session of this node has.
func (t *Table) MarkedPlaces() []jid.JID {
	t.marked.mu.RLock()
	defer t.marked.mu.RUnlock()
	all := make([]jid.JID, 0, len(t.marked.m))
	for key := range t.marked.m {
		if place, err := jid.Parse(key[len(PlaceMark):]); err == nil {
			all = append(all, place)
		}
	}
	return all
}
