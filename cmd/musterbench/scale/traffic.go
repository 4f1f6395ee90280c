package scale

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"muster/internal/process/pause"
)

// startTraffic sends messages and presence updates at the given rates per second until stop is called.
func (p *pool) startTraffic(ctx context.Context, messages, updates float64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	senders.Go(func() {
		p.pace(ctx, messages, func(s *session) {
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
		p.pace(ctx, updates, func(s *session) {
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

// pace lets the online clients act in turn.
func (p *pool) pace(ctx context.Context, rate float64, act func(*session)) {
	turn := 0
	atRate(ctx, rate, func() {
		for range p.sessions {
			turn = (turn + 1) % len(p.sessions)
			if p.sessions[turn].ifOnline(act) {
				break
			}
		}
	})
}

// atRate calls act rate times per second until ctx ends. The loop is open: a slow server does not lower the rate.
func atRate(ctx context.Context, rate float64, act func()) {
	if rate == 0 {
		return
	}
	interval := time.Duration(float64(time.Second) / rate)
	for due := time.Now(); pause.For(ctx, time.Until(due)) == nil; due = due.Add(interval) {
		act()
	}
}
