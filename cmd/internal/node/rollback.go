package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"muster/fsm/cluster"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/pki"
)

// clearMarked empties the logs that this node has to take from the others once more.
func (n *Node) clearMarked() error {
	for _, name := range []string{replication.ControlLog, replication.MessageLog} {
		a, done, err := replication.PrepareResync(n.o.FS, replication.LogDir(n.o.Config.Data, name))
		if err != nil {
			return err
		}
		if a == nil {
			continue
		}
		n.logger.Warn("log_emptied", "log", name, "reason", a.Reason)
		n.alarms.Raise(alarmAnew.Of(name).AlarmSince(a.At, textBeganAnew.Text(name, a.Reason, replication.LogDir(n.o.Config.Data, name))))
		if len(a.Peers) > 0 { // without its state the node knows the others from here
			n.identity.Peers = a.Peers
			err = n.identity.Save(n.o.Config.Data)
		}
		if err == nil {
			err = done()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// peers are the members with their addresses.
func (n *Node) peers() (out []pki.Peer) {
	for _, m := range cluster.Nodes(n.machine) {
		out = append(out, pki.Peer{ID: m.ID, Addr: m.ClusterAddr})
	}
	return out
}

// rollbackAlarms tells of nodes that came back with older data than they had.
func (n *Node) rollbackAlarms() (all []health.Alarm) {
	nodes := map[string]health.Alarm{}
	for _, g := range n.logs() {
		for _, p := range g.Rollbacks() {
			if p.Node == 0 {
				all = append(all, alarmLost.Of(g.Name()).AlarmSince(p.Since, textRecordsLost.Text(p.Has, g.Name(), p.Had)))
				continue
			}
			name := fmt.Sprint(p.Node)
			if m, ok := cluster.NodeByID(n.machine, p.Node); ok {
				name = m.Name
			}
			nodes[name] = rollbackAlarm(nodes[name], name, g.Name(), p)
		}

		if _, err := n.o.FS.Stat(replication.LogDir(n.o.Config.Data, g.Name()) + ".replaced"); errors.Is(err, fs.ErrNotExist) {
			n.alarms.Clear(alarmAnew.Of(g.Name()).ID())
		}
	}
	return slices.AppendSeq(all, maps.Values(nodes))
}

// rollbackAlarm is the alarm about a node, with what one more log of it says.
func rollbackAlarm(a health.Alarm, name, log string, p replication.Rollback) health.Alarm {
	if a.Reason == "" {
		a = alarmPutBack.Of(name).AlarmSince(p.Since, textNodePutBack.Text(name))
	}
	progress := textPutBackDone
	if !p.Done {
		a.Severity, progress = health.Critical, textPutBackRunning
	}
	a.Reason = progress.Text(a.Reason, log, p.Has, p.Had)
	return a
}
