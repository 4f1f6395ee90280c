package session

import (
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// The session's node ensures that each IQ request to this cluster or a peer gets exactly one answer (RFC 6120 section 8.2.3). A
// request or its answer can be lost with an actor that moves or fails, and a replayed request can be answered twice.

const (
	// answerTimeout is how long after the home node has passed a request on its answer can still come. It is twice the
	// limit of an actor's log write or RPC.
	answerTimeout = 20 * time.Second
	maxRequests   = 4096 // open IDs per session; further requests are refused
)

// request is an IQ ID that awaits an answer.
type request struct {
	to    jid.JID
	open  int       // more than one if the client reuses the ID
	seq   uint64    // of the latest request
	since time.Time // when ExpireRequests found that one processed; zero before
}

// openRequest is an unanswered request in a Transfer.
type openRequest struct {
	ID string `json:"id"`
	To string `json:"to,omitempty"`
}

// answersHere reports whether this cluster or a peer answers the IQs to a JID. A full JID stands for a client, which may
// take as long as its user does.
func (t *Table) answersHere(to jid.JID) bool {
	return to.IsZero() || to.Resource == "" && (t.node.IsLocal(to) || t.node.IsService(to) || t.node.IsPeer(to))
}

// noteRequest is called for a request that answersHere selects. The caller must hold the s.mu mutex.
func (s *Session) noteRequest(id string, to jid.JID) {
	if s.requests == nil {
		s.requests = map[string]request{}
		s.t.asking.Store(s, nil)
	}
	s.requests[id] = request{to: to, open: s.requests[id].open + 1, seq: s.seq}
}

// answersNothing reports whether a stanza is an answer without an open request. Otherwise it closes that request.
func (s *Session) answersNothing(p *stanza.Packet) bool {
	if p.Kind != stanza.KindIQ || p.IsRequest() || !s.t.answersHere(p.From) {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	r, known := s.requests[p.ID]
	r.open--
	if r.open > 0 {
		s.requests[p.ID] = r
	} else {
		delete(s.requests, p.ID)
	}
	return !known
}

// ExpireRequests answers the requests whose answers can no longer come. Call it every few seconds.
func (t *Table) ExpireRequests() {
	for key := range t.asking.Range {
		s := key.(*Session)
		for _, failure := range s.overdueRequests() {
			t.unanswered.Add(1)
			s.Deliver(failure, nil)
		}
	}
}

// overdueRequests returns the errors for the requests that are still open. Their delivery closes them.
func (s *Session) overdueRequests() (failures []*stanza.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, r := range s.requests {
		switch {
		case s.isOver():
			delete(s.requests, id)
		case r.seq > s.settled || s.custody() != owned: // a home node will process it, or another node will have it
		case r.since.IsZero():
			r.since = time.Now()
			s.requests[id] = r
		case time.Since(r.since) < answerTimeout:
		default:
			r.since = time.Now()
			s.requests[id] = r
			for range r.open {
				failures = append(failures, s.unansweredError(id, r.to))
			}
		}
	}

	if len(s.requests) == 0 {
		s.requests = nil
		s.t.asking.Delete(s)
	}
	return failures
}

func (s *Session) unansweredError(id string, to jid.JID) *stanza.Packet {
	err := fault.New(fault.Timeout, "session.request", to.String(), "the answer was lost, so it is not known whether the request took effect; try again")
	return stanza.WithInner(stanza.KindIQ, stanza.TypeError, id, to, s.full, stanza.FromFault(err).Append(nil))
}

// openRequests lists the unanswered requests that the client will not send again. The caller must hold the s.mu mutex.
func (s *Session) openRequests() (all []openRequest) {
	for id, r := range s.requests {
		for n := r.open; n > 0 && r.seq <= s.settled; n-- {
			all = append(all, openRequest{id, r.to.String()})
		}
	}
	return all
}

// restoreRequests takes over the requests of a Transfer.
func (s *Session) restoreRequests(all []openRequest) {
	for _, r := range all {
		to, _ := jid.Parse(r.To) // the zero JID for the user's own account
		s.noteRequest(r.ID, to)
	}
}

// Unanswered counts the requests that this node has answered with an error, because their answers were lost.
func (t *Table) Unanswered() uint64 { return t.unanswered.Load() }
