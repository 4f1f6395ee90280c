package monitor

import (
	"slices"
	"time"

	"muster/fsm/cluster"
)

// A node that is short of CPU time looks like one with a broken link or a slow disk. Treating it so makes the shortage
// worse, because failovers and reconnections cost CPU time. Such a node therefore asks for patience: a factor by which
// the cluster extends its timeouts (DESIGN.md).
const (
	lateDelay   = 100 * time.Millisecond // a goroutine that waits so long for a processor is late
	lateTotal   = 750 * time.Millisecond // so much lateness within lateWindow is a shortage,
	lateSamples = 3                      // if it is spread over so many samples; one is a pause, such as a VM migration
	lateWindow  = 5 * time.Second
	busyDelay   = 25 * time.Millisecond // two such delays within lateWindow show that a shortage is not over
	// ShortageHold is how long a shortage lasts after its last sign.
	ShortageHold = 30 * time.Second

	firstPatience    = 4
	maxPatience      = 16
	withdrawalMemory = 10 * time.Minute
)

// Logins yield to Raft and to connected users well before a delay could cost an election.
const (
	congestedScheduling = 50 * time.Millisecond
	congestedCommit     = 500 * time.Millisecond
	longestSample       = time.Second // a longer delay is a pause
	sampleWeight        = 4
)

// ShortageMeter detects a CPU shortage from this process's scheduling delays. It is not safe for concurrent use.
type ShortageMeter struct {
	average     time.Duration // moving average of all samples
	late        []lateSample
	confirmed   time.Time
	delay       time.Duration // the average of the late samples at that time
	continued   time.Time     // the last sign, however weak, of that shortage
	busy        time.Time     // the end of the last delay of at least busyDelay
	withdrawals []time.Time
}

type lateSample struct {
	at    time.Time
	delay time.Duration
}

// Observe adds a sample: a goroutine that was due at now ran so much later.
func (m *ShortageMeter) Observe(now time.Time, delay time.Duration) {
	m.average += (min(delay, longestSample) - m.average) / sampleWeight
	m.sustain(now, delay)
	if delay < lateDelay {
		return
	}

	m.late = slices.DeleteFunc(m.late, func(s lateSample) bool { return now.Sub(s.at) > lateWindow })
	m.late = append(m.late, lateSample{now.Add(delay), delay})
	var total time.Duration
	for _, s := range m.late {
		total += s.delay
	}
	if len(m.late) >= lateSamples && total >= lateTotal {
		m.confirmed, m.delay = now.Add(delay), total/time.Duration(len(m.late))
		m.continued = m.confirmed
	}
}

// sustain continues a reported shortage on weak signs. Admission control keeps a saturated node's delays below
// lateDelay for most of the time.
func (m *ShortageMeter) sustain(now time.Time, delay time.Duration) {
	if delay < busyDelay {
		return
	}

	repeated := now.Sub(m.busy) <= lateWindow
	m.busy = now.Add(delay)
	if m.Reported(now) > 0 && (repeated || delay >= lateTotal) {
		m.continued = m.busy
	}
}

// Reported is Delay for the alarm. Weaker signs sustain it than begin it, so that a shortage that hovers around the
// threshold is reported once. They extend no timeouts by themselves.
func (m *ShortageMeter) Reported(now time.Time) time.Duration {
	if now.Sub(m.continued) >= ShortageHold {
		return 0
	}
	return m.delay
}

// Delay returns a typical delay during a shortage, and otherwise 0.
func (m *ShortageMeter) Delay(now time.Time) time.Duration {
	if now.Sub(m.confirmed) >= ShortageHold {
		return 0
	}
	return m.delay
}

// Congestion returns the factor by which the node admits fewer logins, given the present commit time; at least 1.
func (m *ShortageMeter) Congestion(commit time.Duration) float64 {
	return max(1, float64(m.average)/float64(congestedScheduling), float64(commit)/float64(congestedCommit))
}

// Withdrawn notes that this node was declared down while it ran.
func (m *ShortageMeter) Withdrawn(now time.Time) {
	m.withdrawals = slices.DeleteFunc(m.withdrawals, func(at time.Time) bool { return now.Sub(at) > withdrawalMemory })
	if m.Delay(now) > 0 {
		m.withdrawals = append(m.withdrawals, now)
	}
}

// Patience returns the factor that this node asks for; 0 without a shortage. It doubles with each recent withdrawal. It
// is highest while the other nodes could not take this node's load, or one of them is withdrawn during a shortage.
func (m *ShortageMeter) Patience(now time.Time, t Topology) int {
	if m.Delay(now) == 0 {
		return 0
	}
	if t.othersAreShort() {
		return maxPatience
	}
	for _, n := range t.Nodes {
		if n.ID != t.Self && !n.Up && t.Reports[n.ID].Patience > 0 {
			return maxPatience
		}
	}
	factor := firstPatience
	for _, at := range m.withdrawals {
		if now.Sub(at) <= withdrawalMemory {
			factor = min(2*factor, maxPatience)
		}
	}
	return factor
}

// othersInService returns the other nodes that could take this node's users.
func (t Topology) othersInService() []cluster.Node {
	return slices.DeleteFunc(slices.Clone(t.Nodes), func(n cluster.Node) bool { return n.ID == t.Self || !n.Up || n.Witness })
}

// othersAreShort reports whether there are other nodes in service, and each reports a CPU shortage.
func (t Topology) othersAreShort() bool {
	others := t.othersInService()
	return len(others) > 0 && !slices.ContainsFunc(others, func(n cluster.Node) bool { return t.Reports[n.ID].State.CPUDelay == 0 })
}

// DiskPatience returns the factor for this node's writes, given the one that it asks for. A leader's slow writes delay
// all commits, so it is 1 while a node without a shortage is known to be caught up. Readiness does not count, because a
// leader's hung write ends that of all nodes.
func (t Topology) DiskPatience(own int) int {
	for _, n := range t.othersInService() {
		if r, reports := t.Reports[n.ID]; reports && r.State.CPUDelay == 0 && r.State.Behind == "" {
			return 1
		}
	}
	return max(1, own)
}

// Patience returns the highest factor that a running node asks for; at least 1.
func (t Topology) Patience() int {
	factor := 1
	for _, r := range t.Reports {
		factor = max(factor, r.Patience)
	}
	return factor
}

// shortageSilence is how long a node's shortage is assumed to last while its heartbeats are missing.
const shortageSilence = time.Minute

// ShortageMemory bridges the gaps that a shortage causes in a node's heartbeats. It is not safe for concurrent use.
type ShortageMemory struct {
	last map[uint32]lateSample
}

// Silent returns the faults of the nodes that send no report now, and whose last one showed a shortage.
func (m *ShortageMemory) Silent(now time.Time, t Topology) (out []Fault) {
	before := m.last
	m.last = map[uint32]lateSample{}

	for _, n := range t.Nodes {
		if r, reports := t.Reports[n.ID]; reports {
			m.last[n.ID] = lateSample{now, r.State.CPUDelay}
		} else if s := before[n.ID]; s.delay > 0 && now.Sub(s.at) < shortageSilence {
			m.last[n.ID] = s
			out = append(out, shortageFault(n.Name, s.delay))
		}
	}
	return out
}

func shortageFault(node string, delay time.Duration) Fault {
	return Fault{FaultCPU, []string{node}, textFaultCPU.Text(node, delay.Round(100*time.Millisecond).String())}
}

// SuspendAfter is ClientGrace without a shortage.
const SuspendAfter = 3 * time.Second

// ClientGrace returns how long this node keeps its clients while it is out of service and another node is ready. Within
// that time, a return to service costs them no reconnection.
func (t Topology) ClientGrace() time.Duration {
	if t.Reports[t.Self].Patience == 0 {
		return SuspendAfter
	}
	for id, r := range t.Reports {
		if id != t.Self && r.State.Ready && r.Patience == 0 {
			return 15 * time.Second
		}
	}
	return 2 * time.Minute // no node is clearly better off
}
