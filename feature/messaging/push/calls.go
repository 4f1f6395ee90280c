package push

import (
	"strings"
	"sync"
	"time"

	"muster/feature/messaging/jingle"
	message "muster/feature/messaging/message/state"
	"muster/router/stanza"
)

const (
	maxRinging = 25_000          // proposals that a node remembers: two for each user
	maxCallID  = 256             // bytes; a Web Push payload includes it
	ringingFor = 5 * time.Minute // after which a proposal may be forgotten; clients give up much earlier
)

// ringing has the unanswered calls for which this node's users were notified, so that only such a call is reported as
// missed. A new home node fills it from the replayed messages.
type ringing struct {
	mu    sync.Mutex
	calls map[parties]proposal
	swept time.Time
}

// parties has bare JIDs.
type parties struct{ callee, caller string }

type proposal struct {
	id string
	at time.Time
}

func (r *ringing) add(m *message.Message, p *stanza.Packet) {
	s, _ := jingle.Read(p)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.calls == nil {
		r.calls = map[parties]proposal{}
	}
	if time.Since(r.swept) > ringingFor {
		r.swept = time.Now()
		for key, call := range r.calls {
			if time.Since(call.at) > ringingFor {
				delete(r.calls, key)
			}
		}
	}
	if len(r.calls) < maxRinging && len(s.ID) <= maxCallID {
		r.calls[parties{m.To, m.From}] = proposal{strings.Clone(s.ID), m.Time}
	}
}

// end forgets a call, and reports whether it was ringing.
func (r *ringing) end(key parties, id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	call, ok := r.calls[key]
	if ok = ok && call.id == id; ok {
		delete(r.calls, key)
	}
	return ok
}

// missed reports whether a message is the caller's retraction of a ringing call that no other phone has taken.
func (r *ringing) missed(m *message.Message, p *stanza.Packet) bool {
	id, ok := jingle.Retracted(p)
	_, elsewhere := jingle.AnsweredElsewhere(p)
	return ok && r.end(parties{m.To, m.From}, id) && !elsewhere
}

// noteAnswer forgets a call that a message of the callee accepts or declines. It parses no other user's messages.
func (r *ringing) noteAnswer(m *message.Message) {
	key := parties{m.From, m.To}
	r.mu.Lock()
	_, ok := r.calls[key]
	r.mu.Unlock()
	if !ok {
		return
	}
	if p, err := stanza.ParsePacket(m.XML); err == nil {
		if id, ok := jingle.Answered(p); ok {
			r.end(key, id)
		}
	}
}
