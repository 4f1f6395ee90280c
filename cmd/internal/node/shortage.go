package node

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/network/heartbeat"
	"muster/internal/phrase"
	"muster/internal/process/pause"
	"muster/monitor"
)

// shortage is what this node knows about its lack of CPU time.
type shortage struct {
	mu    sync.Mutex
	meter monitor.ShortageMeter

	others monitor.ShortageMemory // used only by faultAlarms

	delay    atomic.Int64 // monitor.ShortageMeter.Delay
	reported atomic.Int64 // monitor.ShortageMeter.Reported
	own      atomic.Int64 // monitor.ShortageMeter.Patience
	patience atomic.Int64 // monitor.Topology.Patience
	disk     atomic.Int64 // monitor.Topology.DiskPatience
}

// measureScheduling samples how long a goroutine waits for the kernel or the hypervisor, and then behind this process's other work.
func (n *Node) measureScheduling() {
	for {
		wait := pause.NextTick(heartbeat.Interval)
		due := time.Now().Add(wait)
		if pause.For(n.ctx, wait) != nil {
			return
		}
		runtime.Gosched() // a goroutine that a timer wakes runs ahead of the others
		delay := time.Since(due)
		n.shortage.mu.Lock()
		n.shortage.meter.Observe(due, delay)
		n.shortage.mu.Unlock()
	}
}

// congestion returns the factor by which this node admits fewer logins.
func (n *Node) congestion() float64 {
	commit := n.commits.delay() + n.router.Lag()

	n.shortage.mu.Lock()
	defer n.shortage.mu.Unlock()
	return n.shortage.meter.Congestion(commit)
}

// update derives the shortage's consequences from the latest samples and heartbeats.
func (s *shortage) update(now time.Time, t monitor.Topology) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.meter.Patience(now, t)
	s.delay.Store(int64(s.meter.Delay(now)))
	s.reported.Store(int64(s.meter.Reported(now)))
	s.own.Store(int64(own))
	s.patience.Store(int64(max(own, t.Patience())))
	s.disk.Store(int64(t.DiskPatience(own)))
}

func (s *shortage) withdrawn() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meter.Withdrawn(time.Now())
}

// factor returns by how much this node extends its timeouts; at least 1.
func (s *shortage) factor() int { return max(1, int(s.patience.Load())) }

// diskFactor returns by how much this node extends the time for a write; at least 1.
func (s *shortage) diskFactor() int { return max(1, int(s.disk.Load())) }

var textShortageFirst = phrase.New("alarm.cpu-first", "a CPU shortage is the probable cause, so resolve the alarm cpu-shortage first: %s")

// explain puts a CPU shortage of any node before the reason of an alarm that it can cause.
func (s *shortage) explain(reason string) string {
	if s.factor() == 1 {
		return reason
	}
	return textShortageFirst.Text(reason)
}

// commitMeter is a moving average of the time that this node's message log entries take to commit.
type commitMeter struct {
	mu      sync.Mutex
	average time.Duration
	last    time.Time
}

const (
	longestCommit = 4 * time.Second // a longer one has waited for an election or a storage pause
	commitWeight  = 8
)

func (m *commitMeter) observe(took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if idle := time.Since(m.last) - took; idle > 0 { // a quiet node has too few commits to outweigh old ones
		m.average -= min(idle, m.average)
	}

	m.average += (min(took, longestCommit) - m.average) / commitWeight
	m.last = time.Now()
}

// delay returns 0 if nothing was committed lately.
func (m *commitMeter) delay() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.last) > 2*longestCommit {
		m.average = 0
	}
	return m.average
}
