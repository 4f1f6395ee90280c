package node

import (
	"context"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/feature/operations/notify"
	"muster/internal/rpc"
	"muster/monitor"
)

const (
	askAlarms  rpc.Member[rpc.Null, nodeAlarms] = "alarms"
	alarmsTime                                  = 2 * time.Second
)

// nodeAlarms is a node's word about its alarms.
type nodeAlarms struct {
	Node   string          `json:"node"`
	Active []monitor.Alarm `json:"active"`
}

// serveAlarms answers another node, or this one.
func (n *Node) serveAlarms(context.Context, uint32, rpc.Null) (nodeAlarms, error) {
	return nodeAlarms{n.identity.Name, n.alarms.Active()}, nil
}

// named returns the alarms under their cluster-wide names: a node's own has the name under which the others repeat it.
func (one nodeAlarms) named() (all []monitor.Alarm) {
	for _, a := range one.Active {
		if _, copied := jobAlarm(a.Name); copied {
			continue
		}
		if ownAlarm(a.Name) {
			a.Name += noticeMark + one.Node
			a.Reason = "on " + one.Node + ": " + a.Reason
		}
		all = append(all, a)
	}
	return all
}

// teller is the node as alarm notifications see it.
type teller struct{ n *Node }

var _ notify.Host = teller{}

// Name implements notify.Host.
func (t teller) Name() string { return t.n.identity.Name }

// Alarms implements notify.Host.
func (t teller) Alarms(ctx context.Context) (map[string][]monitor.Alarm, []string) {
	all := map[string][]monitor.Alarm{}
	return all, askAll(ctx, t.n, askAlarms, alarmsTime, rpc.Null{}, func(one nodeAlarms) { all[one.Node] = one.named() })
}

// HAFacts implements notify.Host.
func (t teller) HAFacts() monitor.HAFacts { return operate.HAFacts(t.n.machine, t.n.liveness()) }

// Quorum implements notify.Host.
func (t teller) Quorum() monitor.Quorum { return t.n.quorums()[monitor.ControlLog] }

// OwnAlarms implements notify.Host.
func (t teller) OwnAlarms() []monitor.Alarm { return t.n.alarms.Active() }
