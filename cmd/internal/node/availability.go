package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/network/heartbeat"
	"muster/internal/process/pause"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/router"
)

// wordKeeps is how long a node's word about its services counts: some polls, each of which may take its time.
const wordKeeps = 4 * healthStep

// services is what the nodes said of their services, and since when they have been saying so.
type services struct {
	mu sync.Mutex
	of map[uint32]word
}

type word struct {
	operate.NodeLiveness
	heard time.Time
}

// update takes in a round of answers. Times are those of this node: nobody's clock is trusted.
func (s *services) update(now time.Time, nodes []replication.NodeHealth) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.of
	s.of = make(map[uint32]word, len(nodes))
	for _, h := range nodes {
		w := old[h.Node]
		if now.Sub(w.heard) > wordKeeps {
			w = word{}
		}
		switch {
		case !h.Reachable: // what it said last counts for a while
		case h.Service != "":
			if w.Bad == "" {
				w.BadSince = now
			}
			w.Bad, w.GoodSince, w.heard = h.Service, time.Time{}, now
		default:
			if w.GoodSince.IsZero() {
				w.GoodSince = now
			}
			w.Bad, w.BadSince, w.heard = "", time.Time{}, now
		}
		s.of[h.Node] = w
	}
}

// noteLag restarts ha.fallback_delay for the nodes that are behind. With an excuse, they report no failed service.
func (s *services) noteLag(t monitor.Topology) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, w := range s.of {
		if t.Reports[id].State.Behind != "" {
			w.GoodSince = time.Time{}
			s.of[id] = w
		}
	}
}

// get returns what is known of a node; nothing if that is too old.
func (s *services) get(now time.Time, node uint32) operate.NodeLiveness {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.of[node]
	if now.Sub(w.heard) > wordKeeps {
		return operate.NodeLiveness{}
	}
	return w.NodeLiveness
}

// liveness is what this node knows of the others beyond the log.
func (n *Node) liveness() operate.Liveness {
	now := time.Now()
	t := n.topology()
	l := operate.Liveness{Now: now, Observer: n.identity.NodeID, SilentAfter: heartbeat.SilentAfter,
		Nodes: map[uint32]operate.NodeLiveness{}, Logs: n.quorumsIn(t), LastBusy: n.drain.observeBusy(t, now)}
	if d := n.group.LeaderContact(); d > router.IsolationAfter {
		l.Unheard = n.identity.Name + " has no contact with a leader"
	}

	for _, peer := range cluster.Nodes(n.machine) {
		w := n.services.get(now, peer.ID)
		report, running := t.Reports[peer.ID]
		w.Draining = report.State.Draining
		w.Behind = report.State.Behind != ""
		if !peer.Up {
			w.Outage = report.State.Outage
		}
		if !running || l.Unheard != "" { // else only the link from here is broken
			w.Silent = t.Reports[n.identity.NodeID].Links[peer.ID].Silent
		}
		l.Nodes[peer.ID] = w
	}
	return l
}

// criticalDown is what this node tells the others of its services.
// Users of a node that is behind, whose disk is full or slow, or whose clock is wrong, are better off with their backups.
func (n *Node) criticalDown() string {
	if why := cmp.Or(n.diskFull(), n.wrongClock()); why != "" {
		return why
	}
	why := cmp.Or(n.lagFailure(), monitor.CriticalDown(n.runner.Report()))
	if why == "" && n.opened.Load() && n.slowDisk() > 0 {
		return n.slowerThanOthers(n.topology())
	}
	return why
}

// lagFailure reports replication lag as a failed service, unless a CPU shortage excuses it.
func (n *Node) lagFailure() string {
	lag := n.standing.lag()
	if lag.Excused {
		return ""
	}
	return lag.why
}

// leads reports whether this node may act for the cluster: it leads the control log, a quorum has just confirmed
// that, and it has been in service as the leader for a second (watchPeers).
func (n *Node) leads() bool { return n.standing.settled.Load() && n.confirmedLeader() }

func (n *Node) confirmedLeader() bool { return n.group.IsLeader() && n.group.LeaderContact() == 0 }

// keepAvailable has the control log's leader fail nodes over whose critical
// services are down, bring users home step by step, and rebalance where that was ordered.
func (n *Node) keepAvailable() {
	stepped := map[uint32]time.Time{}
	var balanced time.Time
	for wait := haStep; pause.For(n.ctx, wait) == nil; {
		if !n.leads() || !n.usersMayMove() {
			clear(stepped)
			balanced, wait = time.Time{}, pause.NextTick(dutyStep)
			continue
		}

		wait = haStep // not on ticks: a step that is due a moment after one would wait for the next
		facts := operate.HAFacts(n.machine, n.liveness())
		facts.LastStep = stepped
		for _, o := range monitor.PlanHA(facts) {
			if err := n.carryOut(o); err != nil {
				n.logger.Warn("ha_order_refused", "peer", o.Name, "failover", o.Failover, "away", o.Away, "error", err)
				continue
			}
			stepped[o.Node] = facts.Now
		}
		balanced = n.rebalance(facts, balanced)
	}
}

// usersMayMove reports whether a node is failed over or has a failed service, or a rebalancing is ordered.
func (n *Node) usersMayMove() bool {
	if _, ordered := cluster.BalanceRequested(n.machine); ordered {
		return true
	}
	return slices.ContainsFunc(cluster.Nodes(n.machine), func(peer cluster.Node) bool {
		return peer.Failover != nil || n.services.get(time.Now(), peer.ID).Bad != ""
	})
}

// carryOut writes what the plan orders; it is void if the node's state has changed since.
func (n *Node) carryOut(o monitor.HAAction) error {
	e := cluster.FallbackStepEntry(o.Node, o.Away, o.Cause)
	if o.Failover {
		e = cluster.ServiceFailoverEntry(o.Node, o.Detail)
	}
	e.Expect = o.Revision
	_, err := n.order(e)
	return err
}

// order proposes an entry of the leader's duties, with little patience: the next look decides anew.
func (n *Node) order(e *log.Entry) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(n.ctx, 5*time.Second)
	defer cancel()
	return n.propose(ctx, e)
}

// rebalance moves some users if that was ordered and the cluster is steady. It returns when it last did.
func (n *Node) rebalance(f monitor.HAFacts, last time.Time) time.Time {
	if _, ordered := cluster.BalanceRequested(n.machine); !ordered || !f.Steady() {
		return time.Time{}
	}
	if last.IsZero() {
		return f.Now // begins at the next look
	}
	elapsed := min(f.Now.Sub(last), 4*haStep)
	most := int(float64(n.live.Int(monitor.RebalanceRate)) * elapsed.Seconds())
	if most == 0 {
		return last
	}
	res, err := n.order(cluster.RebalanceEntry(most))
	switch {
	case err != nil:
		n.logger.Warn("rebalance_refused", "error", err, "reason", fault.Public(err))
	case cluster.RebalanceResult(res.Value) == 0:
		n.logger.Info("rebalance_done")
	}
	return f.Now
}

// tell logs the transitions among what was applied.
func (n *Node) tell(changes []fsm.Change) {
	for _, c := range changes {
		if t, ok := cluster.DecodeTransition(c); ok {
			n.logger.Info("ha_transition", "peer", t.Name, "event", t.Event.String(), "cause", t.Cause.String(), "by", t.By, "detail", t.Detail)
		}
	}
}

// haAlarms has an alarm for each node that is up and failed over, and for each whose critical services are down.
func (n *Node) haAlarms() (all []health.Alarm) {
	f := operate.HAFacts(n.machine, n.liveness())
	states, _ := monitor.Availability(f)
	for i, peer := range f.Nodes {
		if peer.Up && peer.Failover != nil {
			reason := textFailedOver.Text(peer.Name, states[i].State, states[i].Reason, states[i].Next)
			a := monitor.AlarmFailedOver.Of(peer.Name).AlarmSince(peer.Failover.Since, reason)
			a.Clearing = states[i].Returning
			all = append(all, a)
		}
		if peer.Up && peer.ServiceFailure != "" && f.Now.Sub(peer.UnhealthySince) >= f.ServiceDelay {
			all = append(all, alarmService.Of(peer.Name).AlarmSince(peer.UnhealthySince, textServiceDown.Text(peer.Name, peer.ServiceFailure)))
		}
	}
	return all
}
