package scale

import (
	"context"
	"fmt"
	"sync"
	"time"

	"muster/internal/process/pause"
)

const (
	nsChatStates = "http://jabber.org/protocol/chatstates"
	typingPause  = 4 * time.Second // after which the web chat no longer reports typing
)

// Activity accounts for the typing and the phone calls of the steady phase.
type Activity struct {
	ChatStatesSent     int `json:"chat_states_sent"`
	ChatStatesReceived int `json:"chat_states_received"`
	Calls              int `json:"calls"`
	CallsSeen          int `json:"calls_seen"` // presence stanzas that showed a call to a sampled client
}

func (a *Activity) add(o Activity) {
	a.ChatStatesSent += o.ChatStatesSent
	a.ChatStatesReceived += o.ChatStatesReceived
	a.Calls += o.Calls
	a.CallsSeen += o.CallsSeen
}

func (p *pool) count(a Activity) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status.Activity.add(a)
}

// steady adds typing and phone calls to the chat. All of them have ended when it returns.
func (r *run) steady(ctx context.Context) error {
	active, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()

	all.Go(func() { r.chatters.keepTyping(active, r.TypingRate) })
	all.Go(func() {
		if err := r.makeCalls(active); err != nil {
			r.report.Failures = append(r.report.Failures, "steady: "+err.Error())
		}
	})
	return r.observe(ctx, r.Steady)
}

// keepTyping lets rate users per second begin to type, until ctx ends.
func (p *pool) keepTyping(ctx context.Context, rate float64) {
	var typists sync.WaitGroup
	p.inTurn(ctx, rate, func(s *session) {
		to := p.partnerOf(s)
		s.sendChatState(to, "composing")
		typists.Go(func() {
			_ = pause.For(ctx, typingPause) // the end of the phase ends the typing too
			s.ifOnline(func(s *session) { s.sendChatState(to, "active") })
		})
	})
	typists.Wait()
}

// sendChatState sends a chat state (XEP-0085) as the web chat does. s is locked.
func (s *session) sendChatState(to, state string) {
	s.Queue(fmt.Appendf(nil, `<message type='chat' to='%s'><%s xmlns='%s'/><no-store xmlns='urn:xmpp:hints'/></message>`,
		to, state, nsChatStates))
	s.pool.count(Activity{ChatStatesSent: 1})
}
