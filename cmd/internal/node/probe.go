package node

import (
	message "muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/log"
	"muster/monitor"
	"muster/replication"
)

func (n *Node) probeControlLog() { n.probe(n.group, cluster.ProbeEntry()) }

func (n *Node) probeMessageLog() { n.probe(n.messages, message.TakenEntry(nil, nil).AsProbe()) }

// probe keeps a log from being idle for longer than monitor.ProbeInterval. A follower waits one step longer, so it
// probes only if the leader does not: that one runs an earlier release, or its clock is wrong.
func (n *Node) probe(g *replication.Group, entry *log.Entry) {
	for n.tick(dutyStep) {
		idle := monitor.ProbeInterval + dutyStep/2
		if g.IsLeader() {
			idle = monitor.ProbeInterval - dutyStep
		}
		if g.SinceCommit() > idle && g.Leader() != 0 {
			_, _ = g.Propose(n.ctx, entry) // a failure shows in SinceCommit
		}
	}
}
