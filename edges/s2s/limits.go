package s2s

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/monitor/health"
	"muster/router/stanza"
)

// What one other server may do to a node. It is slowed down by reading it more slowly, which TCP tells it; what no
// reading more slowly can mend ends its stream.
var (
	setPeerStanzas = config.Int("federation.peer_stanza_rate", 500, 1, 1_000_000, config.Cluster,
		"Inbound s2s rate limit per remote domain and node, in stanzas per second. Burst: ten times this value.")
	setPeerBytes = config.Int("federation.peer_byte_rate", 1<<20, 10<<10, 1<<30, config.Cluster,
		"Inbound s2s rate limit per remote domain and node, in bytes per second. Burst: ten times this value.").Size(config.Bytes)
	setPeerStreams = config.Int("federation.peer_streams", 50, 1, 100_000, config.Cluster,
		"Maximum inbound s2s streams per remote domain and node. A remote cluster opens one from each of its nodes to each local domain.")
	setPeerOverrun = config.Duration("federation.peer_overrun", 30*time.Minute, 0, 24*time.Hour, config.Cluster,
		"Time for which a remote server may continuously exceed its s2s rate limits before its stream is closed. 0: rate-limit it without closing.")
	setStanzaBytes = config.Int("federation.max_stanza_bytes", maxStanza, 10_000, maxStanza, config.Cluster,
		"Maximum size of an inbound s2s stanza, in bytes. A larger one closes the stream.").Size(config.Bytes)
)

// Times of limits.
const (
	burst     = 10 * time.Second // worth of the rates that may come at once
	tellAfter = 10 * time.Second // slowed down for less is nobody's business
	tellFor   = 10 * time.Minute // an administrator sees it so long after it was last so
)

// meter says how far ahead of a rate something is.
type meter struct{ due time.Time }

func (m *meter) take(now time.Time, n, rate int64) time.Duration {
	if m.due.Before(now) {
		m.due = now
	}
	m.due = m.due.Add(time.Duration(float64(n) / float64(rate) * float64(time.Second)))
	return m.due.Sub(now) - burst
}

// peer is what a node counts of one domain's servers, over all of their streams.
type peer struct {
	domain string

	mu      sync.Mutex
	stanzas meter
	bytes   meter
	since   time.Time // since when it is slowed down without a pause; zero: it is not
	seen    time.Time // when it last sent something
	trouble string    // what it did beyond the limits
	told    time.Time // when it last did
}

// take counts what was read, and returns how long to wait before more is; an error if that has gone on for too long.
func (p *peer) take(now time.Time, bytes int, live *config.Live) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = now
	wait := max(p.stanzas.take(now, 1, live.Int(setPeerStanzas)), p.bytes.take(now, int64(bytes), live.Int(setPeerBytes)))
	switch overrun := live.Duration(setPeerOverrun); {
	case wait <= 0:
		p.since = time.Time{}
		return 0, nil
	case p.since.IsZero():
		p.since = now
	case overrun > 0 && now.Sub(p.since) > overrun:
		p.since = time.Time{}
		p.trouble, p.told = textServerLimitedClosed.Text(), now
		return 0, &streamEnd{stanza.StreamPolicyViolation, "rate limit exceeded for " + overrun.String()}
	case now.Sub(p.since) > tellAfter:
		p.trouble, p.told = textServerLimitedRate.Text(), now
	}
	return wait, nil
}

func (p *peer) slowed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.since.IsZero()
}

func (p *peer) note(now time.Time, trouble string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trouble, p.told = trouble, now
}

// maxPeers bounds what is counted; beyond it, those that were quiet are forgotten.
const maxPeers = 10_000

// peer returns what is counted of a domain that has proved itself.
func (s *Server) peer(domain string) *peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[domain]
	if p == nil {
		if len(s.peers) >= maxPeers {
			s.forgetPeers(time.Now())
		}
		p = &peer{domain: domain}
		s.peers[domain] = p
	}
	return p
}

// forgetPeers drops those about whom there is nothing to know. The caller holds mu.
func (s *Server) forgetPeers(now time.Time) {
	for domain, p := range s.peers {
		p.mu.Lock()
		if now.Sub(p.seen) > tellFor && now.Sub(p.told) > tellFor {
			delete(s.peers, domain)
		}
		p.mu.Unlock()
	}
}

// pace waits as long as the limits of a domain want it after something was read.
func (s *Server) pace(ctx context.Context, p *peer, bytes int) error {
	wait, err := p.take(time.Now(), bytes, s.n.Live)
	if err != nil {
		s.count.overrun.Add(1)
		return err
	}
	if wait <= 0 {
		return nil
	}
	s.count.slowed.Add(uint64(wait))
	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// crowded says that a domain has all the streams that it may have. in is the one that has just proved that it speaks for it.
func (s *Server) crowded(in *incoming, domain string) error {
	s.mu.Lock()
	n := 0
	for other := range s.incoming {
		if other != in && slices.ContainsFunc(other.pairs(), func(p pair) bool { return p.remote == domain }) {
			n++
		}
	}
	s.mu.Unlock()
	if n < int(s.n.Live.Int(setPeerStreams)) {
		return nil
	}
	s.peer(domain).note(time.Now(), textServerLimitedStreams.Text())
	s.count.overrun.Add(1)
	return &streamEnd{stanza.StreamPolicyViolation, "too many streams from " + domain}
}

// Alarms implements health.Reporter: who sends too much.
func (s *Server) Alarms() (all []health.Alarm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.peers {
		p.mu.Lock()
		if p.trouble != "" && time.Since(p.told) < tellFor {
			all = append(all, alarmLimited.Of(p.domain).Alarm(textServerLimited.Text(p.domain, p.trouble)))
		}
		p.mu.Unlock()
	}
	return all
}
