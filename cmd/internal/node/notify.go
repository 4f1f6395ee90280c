package node

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"muster/feature/notify"
	"muster/feature/notify/state"
	"muster/monitor"
)

const (
	askAlarms  = "alarms" // the name of the request between nodes
	alarmsTime = 2 * time.Second
)

// nodeAlarms is a node's word about its alarms.
type nodeAlarms struct {
	Node   string          `json:"node"`
	Active []monitor.Alarm `json:"active"`
}

// serveAlarms answers another node, or this one.
func (n *Node) serveAlarms(context.Context, uint32, []byte) ([]byte, error) {
	return json.Marshal(nodeAlarms{n.identity.Name, n.alarms.Active()})
}

// tellAlarms has the feature tell alarms to the outside while this node runs.
func (n *Node) tellAlarms() {
	for _, f := range n.o.Features {
		if f, ok := f.(*notify.Feature); ok {
			f.Run(n.ctx)
		}
	}
}

// teller is the node as the feature sees it.
type teller struct{ vault }

var _ notify.Host = (*teller)(nil)

// Name implements notify.Host.
func (t *teller) Name() string { return t.n.identity.Name }

// Leads implements notify.Host.
func (t *teller) Leads() bool { return t.n.leads() }

// Alarms implements notify.Host.
func (t *teller) Alarms(ctx context.Context) ([]state.Alarm, []string) {
	var all []nodeAlarms
	silent := askAll(ctx, t.n, askAlarms, alarmsTime, nil, func(one nodeAlarms) { all = append(all, one) })
	return merged(all), silent
}

// merged makes one alarm of what several nodes say. A node's own one has the name under which the others repeat it.
func merged(all []nodeAlarms) (out []state.Alarm) {
	slices.SortFunc(all, func(a, b nodeAlarms) int { return strings.Compare(a.Node, b.Node) })
	at := map[string]int{}
	for _, one := range all {
		for _, a := range one.Active {
			if _, copied := jobAlarm(a.Name); copied {
				continue
			}
			if ownAlarm(a.Name) {
				a.Name += noticeMark + one.Node
				a.Reason = "on " + one.Node + ": " + a.Reason
			}
			i, known := at[a.Name]
			if !known {
				at[a.Name] = len(out)
				out = append(out, state.Alarm{Name: a.Name, Severity: string(a.Severity), Reason: a.Reason, Since: a.Since, Nodes: []string{one.Node}, Stage: a.Stage})
				continue
			}
			m := &out[i]
			m.Nodes = append(m.Nodes, one.Node)
			m.Stage = max(m.Stage, a.Stage)
			if a.Severity == monitor.Critical && m.Severity != string(monitor.Critical) {
				m.Severity, m.Reason = string(a.Severity), a.Reason
			}
			if a.Since.Before(m.Since) {
				m.Since = a.Since
			}
		}
	}
	return out
}

// Alone implements notify.Host: of the nodes that still reach each other one tells.
func (t *teller) Alone() (monitor.Alarm, bool) {
	quorums := t.n.quorums()
	if len(quorums) == 0 || !quorums[0].Lost() || len(quorums[0].Reached) > 0 && slices.Min(quorums[0].Reached) != t.n.identity.Name {
		return monitor.Alarm{}, false
	}
	for _, a := range t.n.alarms.Active() {
		if a.Name == monitor.AlarmMajority {
			return a, true
		}
	}
	return monitor.Alarm{}, false
}
