package router

import (
	"context"
	"strings"
	"sync"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// What a place was told by sessions outlives its node: each session carries a
// mark for it (Ctx.SetMark). A place that begins on another node asks all nodes
// which of their sessions have its mark.

// PlaceMark begins the marks of places: "place/lobby@conference.example.com".
const PlaceMark = "place/"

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

func (x *marked) update(s *Session, key, value string) {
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
	var keys []string
	for k := range s.marks.m {
		if strings.HasPrefix(k, PlaceMark) {
			keys = append(keys, k)
		}
	}
	s.mu.Unlock()
	for _, k := range keys {
		x.update(s, k, "")
	}
}

// MarkedHere returns the sessions of this node that have the mark of a place.
func (r *Router) MarkedHere(place jid.JID) []Marked {
	key := PlaceMark + place.Bare().String()
	r.marked.mu.RLock()
	sessions := make([]*Session, 0, len(r.marked.m[key]))
	for s := range r.marked.m[key] {
		sessions = append(sessions, s)
	}
	r.marked.mu.RUnlock()
	all := make([]Marked, 0, len(sessions))
	for _, s := range sessions {
		s.out.Lock()
		var heard uint64
		if h := s.heardAt[place.Bare()]; h != nil {
			heard = h.confirmed
		}
		s.out.Unlock()
		s.mu.Lock()
		if value := s.marks.m[key]; value != "" && s.ending == nil && s.state != finished {
			all = append(all, Marked{Session: s.id, JID: s.full, Value: value, Claims: s.claims, Presence: s.presence, Heard: heard})
		}
		s.mu.Unlock()
	}
	return all
}

// MarkedPlaces returns the places whose mark a session of this node has.
func (r *Router) MarkedPlaces() []jid.JID {
	r.marked.mu.RLock()
	defer r.marked.mu.RUnlock()
	all := make([]jid.JID, 0, len(r.marked.m))
	for key := range r.marked.m {
		if place, err := jid.Parse(key[len(PlaceMark):]); err == nil {
			all = append(all, place)
		}
	}
	return all
}

// NodeQuestion answers a question to a node itself, outside any actor; the answer must not depend on what it waits for.
type NodeQuestion func(body []byte) []byte

// OnAskNode registers the handler of a question to nodes. It panics if the question has a handler.
func (g *Registry) OnAskNode(question string, h NodeQuestion) {
	if g.nodeAsks[question] != nil {
		panic("router: two handlers for the question " + question)
	}
	g.nodeAsks[question] = h
}

// AskNodes puts a question to all nodes that are up, this one too, and returns
// the answers by node. Who has not answered when ctx ends is missing.
func (r *Router) AskNodes(ctx context.Context, question string, body []byte) map[uint32][]byte {
	var (
		mu  sync.Mutex
		wg  sync.WaitGroup
		out = map[uint32][]byte{}
	)
	for id, n := range r.homes.Nodes() {
		if !n.Up {
			continue
		}
		wg.Go(func() {
			if answer, err := r.AskNode(ctx, id, question, body); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[id] = answer
			}
		})
	}
	wg.Wait()
	return out
}

// AskNode puts a question to one node. Faults: Unavailable, Timeout; NotSupported if its release does not know the question.
func (r *Router) AskNode(ctx context.Context, node uint32, question string, body []byte) ([]byte, error) {
	if node == r.node {
		return r.answerNode(question, body)
	}
	a := r.askPeer(ctx, cluster.Home{Node: node}, "", question, body)
	if a.lost {
		return nil, fault.New(fault.Unavailable, "router.ask", question, "the node is gone")
	}
	return a.body, a.err
}

func (r *Router) answerNode(question string, body []byte) ([]byte, error) {
	h := r.reg.nodeAsks[question]
	if h == nil {
		return nil, fault.New(fault.NotSupported, "router.ask", question, "this node's release does not support this request")
	}
	return h(body), nil
}

// OnRehome registers fn to run when places may have other homes: a node went or came. It runs on a goroutine of its own.
func (g *Registry) OnRehome(fn func()) { g.onRehome = append(g.onRehome, fn) }

// tellRehome tells the features of new homes.
func (r *Router) tellRehome() {
	for _, fn := range r.reg.onRehome {
		go r.guard("rehome", fn)
	}
}
