package scale

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"muster/cmd/musterbench/pace"
)

// startTraffic sends messages and presence updates at the given rates per second until stop is called.
func (p *pool) startTraffic(ctx context.Context, messages, updates float64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	senders.Go(func() {
		p.inTurn(ctx, messages, func(s *session) {
			if p.chatPaused.Load() {
				return
			}
			s.SendMessage(p.partnerOf(s))
			if s.tab != nil {
				s.tab.expectAck(time.Now())
			}
		})
	})
	senders.Go(func() {
		sequence := 0
		p.inTurn(ctx, updates, func(s *session) {
			sequence++
			s.status = "update " + strconv.Itoa(sequence)
			s.send(s.presence())
		})
	})
	return func() {
		cancel()
		senders.Wait()
	}
}

// partnerOf returns the JID of a random other user of the pool.
func (p *pool) partnerOf(s *session) string {
	to := s.user
	for to == s.user {
		to = p.sessions[rand.N(len(p.sessions))].user
	}
	return account(to).JID()
}

// pauseChat sets whether messages are skipped, until resume is called. Presence updates continue.
func (p *pool) pauseChat(paused bool) (resume func()) {
	p.chatPaused.Store(paused)
	return func() { p.chatPaused.Store(false) }
}

// inTurn lets the online clients act in turn.
func (p *pool) inTurn(ctx context.Context, rate float64, act func(*session)) {
	turn := 0
	for range pace.At(ctx, rate) {
		for range p.sessions {
			turn = (turn + 1) % len(p.sessions)
			if p.sessions[turn].ifOnline(act) {
				break
			}
		}
	}
}
