package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
	"muster/internal/process/metric"
	"muster/internal/rpc"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
)

const heartbeatRPC rpc.Member[[]byte, []byte] = "heartbeat"

// standing is what the node derives from the heartbeats about itself. watchPeers writes it.
type standing struct {
	measured  atomic.Pointer[lag]
	ready     atomic.Bool
	closed    atomic.Bool                         // monitor.NodeState.Closed
	outdated  atomic.Pointer[string]              // see Node.outdated
	settled   atomic.Bool                         // see Node.leads
	clocks    atomic.Pointer[[]heartbeat.Reading] // of the other nodes; nil until they cover a quorum
	suspended atomic.Pointer[time.Time]           // since when the edges are stopped because the node is withdrawn; nil: they are not
}

// lag is the latest verdict on this node's replication.
type lag struct {
	monitor.LagVerdict
	why string // monitor.NodeState.Behind
}

func (s *standing) lag() lag {
	if l := s.measured.Load(); l != nil {
		return *l
	}
	return lag{}
}

// whyOutdated returns the reason why the node accepts no credentials; "" if it accepts them.
func (s *standing) whyOutdated() string { return textOf(&s.outdated) }

// starts remembers when this node first saw each node's incarnation.
type starts struct {
	mu      sync.Mutex
	seen    map[uint32]start
	rollout string // monitor.Topology.Rollout
}

type start struct {
	incarnation uint64
	release     string
	at          time.Time
}

// recent returns the nodes whose start is newer than the oldest valid report, and the release to which a node changed last.
func (s *starts) recent(nodes []cluster.Node, patience int) (ids []uint32, rollout string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := make(map[uint32]start, len(nodes))
	for _, n := range nodes {
		st, known := s.seen[n.ID]
		if !known || st.incarnation != n.Incarnation {
			if st.release != "" && st.release != n.Software {
				s.rollout = n.Software
			}
			st = start{n.Incarnation, n.Software, time.Now()}
		}
		if seen[n.ID] = st; time.Since(st.at) < heartbeat.MaxAge*time.Duration(patience) {
			ids = append(ids, n.ID)
		}
	}
	s.seen = seen
	return ids, s.rollout
}

func textOf(p *atomic.Pointer[string]) string {
	if s := p.Load(); s != nil {
		return *s
	}
	return ""
}

// newDetector returns the failure detector. It may run once both logs are open.
func (n *Node) newDetector() *heartbeat.Detector[monitor.NodeState] {
	return heartbeat.New(heartbeat.Config[monitor.NodeState]{
		Self: n.identity.NodeID, State: n.nodeState, Patience: func() int { return int(n.shortage.own.Load()) },
		Peers: func() (ids []uint32) {
			for _, peer := range cluster.Nodes(n.machine) {
				ids = append(ids, peer.ID)
			}
			return ids
		},
		Call: func(ctx context.Context, peer uint32, request []byte) ([]byte, error) {
			return n.group.Call(ctx, peer, heartbeatRPC, request)
		},
		Received: func(peer uint32) uint64 { return n.mesh.Received(peer) },
	})
}

// logs returns the groups by monitor.LogID.
func (n *Node) logs() [2]*replication.Group { return [2]*replication.Group{n.group, n.messages} }

// nodeState is this node's part of its heartbeats.
func (n *Node) nodeState() monitor.NodeState {
	lag := n.standing.lag()
	s := monitor.NodeState{Lag: lag.Lag, Behind: lag.why, Excused: lag.Behind && lag.Excused, SlowDisk: n.slowDisk(),
		CPUDelay: time.Duration(n.shortage.reported.Load()), Stalled: n.stalled() != "", Clock: n.clockVerdict(),
		Leaving: n.stopping.Load() || n.removed.Load(), Ready: n.standing.ready.Load(), Closed: n.standing.closed.Load(), Outage: n.outageReason(),
		Draining: n.drain.active.Load(), Clients: int(n.drain.clients.Load()), Calls: int(n.drain.calls.Load()), Backlog: int(n.drain.backlog.Load()),
		Refusing: n.drain.refusing.Load(), Busy: n.drain.busy.Load()}
	if n.stopping.Load() { // it has declared itself down, and the last report outlives the process
		s.Outage = ""
	}
	if outdated := n.outdatedMembers(); len(outdated) > 0 { // the nodes that still serve must lead, and take this one's users
		s.Behind = monitor.OutdatedText(outdated)
	}

	for i, g := range n.logs() {
		p := g.Position()
		s.Logs[i] = monitor.LogState{Leader: p.Leader, Term: p.Term, LastTerm: p.LastTerm, LastIndex: p.LastIndex, Applied: p.Applied, Abstains: g.Abstains(), LostLeader: p.LostLeader}
		s.Write = max(s.Write, g.LatestWrite())
		s.Pressure += int(p.FreeSpace)
		s.Leaving = s.Leaving || g.Releasing()
	}
	return s
}

// slowDisk returns the duration of a recent write if either log's disk is slow, and otherwise 0. During a CPU
// shortage the duration says nothing about the disk.
func (n *Node) slowDisk() time.Duration {
	if n.shortage.delay.Load() > 0 {
		return 0
	}
	return max(n.group.SlowDisk(), n.messages.SlowDisk())
}

// stalled says that this node has left a log's replication because a write does not end; otherwise "".
func (n *Node) stalled() string {
	if n.group.Stalled() || n.messages.Stalled() {
		return monitor.StalledText(n.identity.Name)
	}
	return ""
}

// slowerThanOthers says that this node's disk is slow while another node could serve its users better; otherwise "".
func (n *Node) slowerThanOthers(t monitor.Topology) string {
	if write := n.slowDisk(); write > 0 && t.FasterElsewhere() {
		return monitor.SlowDiskText(n.identity.Name, write)
	}
	return ""
}

func (n *Node) topology() monitor.Topology {
	nodes := cluster.Nodes(n.machine)
	started, rollout := n.starts.recent(nodes, n.shortage.factor())
	return monitor.Topology{Self: n.identity.NodeID, Nodes: nodes, Started: started, Rollout: rollout, Reports: n.detector.Reports(),
		Voters: [2][]uint32{n.group.Voters(), n.messages.Voters()}, Stranded: n.strandedCounter(nodes)}
}

// strandedCounter returns monitor.Topology.Stranded. It reads the state at its first call.
func (n *Node) strandedCounter(nodes []cluster.Node) func(serving []uint32) int {
	type homed struct {
		users   int
		servers []uint32 // nil: any node
	}
	homes := sync.OnceValue(func() (out []homed) {
		counts, crossGroup := cluster.Counts(n.machine), cluster.CrossGroup(n.machine)
		for _, home := range nodes {
			h := homed{counts[home.ID], []uint32{home.ID}}
			for _, backup := range cluster.BackupCandidates(n.machine, home) {
				h.servers = append(h.servers, backup.ID)
			}
			if crossGroup && len(h.servers) > 1 {
				h.servers = nil
			}
			out = append(out, h)
		}
		return out
	})
	return func(serving []uint32) (users int) {
		for _, h := range homes() {
			if !slices.ContainsFunc(serving, func(id uint32) bool { return h.servers == nil || slices.Contains(h.servers, id) }) {
				users += h.users
			}
		}
		return users
	}
}

// eachHeartbeat calls fn at every heartbeat interval, and at once when a peer is lost or a leader is elected.
func (n *Node) eachHeartbeat(fn func()) {
	for n.ctx.Err() == nil {
		changed := n.detector.Changed()
		fn()
		select {
		case <-changed:
		case <-n.ctx.Done():
		}
	}
}

// watchPeers keeps this node's standing current. It never waits for a log.
func (n *Node) watchPeers() {
	var judge monitor.LagJudge
	// A leader that was paused hears nobody when it wakes, and may be deposed: it listens before it acts.
	looked, unsettled := time.Now(), time.Now()
	var included time.Time // when the node was last in service, or had no reason to send its clients away
	n.eachHeartbeat(func() {
		now := time.Now()
		if now.Sub(looked) > heartbeat.SilentAfter || !n.confirmedLeader() || !n.fresh.Load() {
			unsettled = now
		}
		looked = now
		n.standing.settled.Store(now.Sub(unsettled) >= heartbeat.SilentAfter)
		n.readClocks()
		t := n.topology()
		if n.shortage.update(now, t); n.shortage.delay.Load() > 0 {
			n.group.ForgetDiskLatency()
			n.messages.ForgetDiskLatency()
		}
		n.router.SetPatience(n.shortage.factor())
		n.router.SetRecovering(t.ReadyElsewhere() || t.ReachesQuorum() && n.diskFull() == "" && n.wrongClock() == "")
		n.router.LeaderContact(n.group.LeaderContact())
		n.standing.measured.Store(n.measureLag(t, &judge))
		n.services.noteLag(t)
		n.standing.ready.Store(n.readyIn(t).Ready)
		n.standing.closed.Store(n.clientsRefused())

		outdated, suspended := n.outdated(t), n.standing.suspended.Load() != nil
		n.standing.outdated.Store(&outdated)
		switch {
		case !n.routing.Load() || n.outageReason() == "" || !t.ReadyElsewhere() && outdated == "":
			included = now
			n.standing.suspended.Store(nil)
		case now.Sub(included) >= t.ClientGrace(), outdated != "":
			n.standing.suspended.Store(new(included))
		}
		if suspended || n.standing.suspended.Load() != nil {
			n.runner.Poke()
		}
	})
}

// clientsRefused reports whether this node would not be ready even with all links up: it is drained, or its disk or client service has failed.
func (n *Node) clientsRefused() bool {
	return n.drain.active.Load() || n.diskFull() != "" || n.slowDisk() > 0 || slices.ContainsFunc(n.runner.Report(), func(s monitor.ServiceStatus) bool {
		return s.Name == xmpp.ServiceName && s.State != monitor.Started
	})
}

// measureLag compares this node's logs with those of the others.
func (n *Node) measureLag(t monitor.Topology, judge *monitor.LagJudge) *lag {
	var logs [2]monitor.LogProgress
	for i, g := range n.logs() {
		var highest uint64
		for _, r := range t.Reports {
			highest = max(highest, r.State.Logs[i].Applied)
		}
		logs[i] = monitor.LogProgress{Applied: g.Applied(), Highest: highest}
	}

	l := &lag{LagVerdict: judge.Observe(time.Now(), t, logs, n.overridden())}
	if l.Behind {
		l.why = behindText(n.logs()[l.Log], logs[l.Log].Highest)
	}
	return l
}

// behindText says how far a log is from an index.
func behindText(g *replication.Group, wanted uint64) string {
	if copying := g.Status().Copying(); copying != "" {
		return textBehindCopying.Text(g.Name(), copying)
	}
	return textBehindIndex.Text(g.Name(), g.Applied(), wanted)
}

// faultAlarms has an alarm for each fault. That of a node that is down waits for the log (downAlarms).
func (n *Node) faultAlarms() (all []health.Alarm) {
	t := n.topology()
	for _, f := range append(n.faults(t), n.shortage.others.Silent(time.Now(), t)...) {
		if f.Kind == monitor.FaultLink {
			f.Text = n.shortage.explain(f.Text)
		}
		if f.Kind != monitor.FaultNode {
			all = append(all, f.Alarm())
		}
	}
	return all
}

func (n *Node) heartbeatSamples() []metric.Sample {
	out := []metric.Sample{
		metric.Gauge("muster_replication_lag_seconds", "Time for which this node has been behind the other nodes in either log.", n.standing.lag().Lag.Seconds()),
		metric.Gauge("muster_cpu_delay_seconds", "Time for which musterd waits for a processor during a CPU shortage. 0: no shortage.", time.Duration(n.shortage.reported.Load()).Seconds()),
		metric.Gauge("muster_message_commit_seconds", "Recent average time to commit this node's message log entries. Above 0.5, logins are admitted more slowly.", n.commits.delay().Seconds()),
		metric.Gauge("muster_disk_slow", "1 while this node's log writes are slow.", metric.Flag(n.slowDisk() > 0)),
		metric.Gauge("muster_disk_stalled", "1 while this node has left replication because a write does not end.", metric.Flag(n.stalled() != "")),
		metric.Gauge("muster_clock_wrong", "1 while this node's clock does not agree with a majority of the nodes.", metric.Flag(n.clockVerdict().State != monitor.ClockAgreed)),
	}
	links := n.detector.Links()
	for _, peer := range cluster.Nodes(n.machine) {
		if l, ok := links[peer.ID]; ok {
			out = append(out, metric.Gauge("muster_heartbeat_age_seconds", "Time since the node answered a heartbeat of this node.",
				l.Unanswered.Seconds(), metric.Label{Name: "peer", Value: peer.Name}))
		}
	}
	return out
}
