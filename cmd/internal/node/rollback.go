package node

import (
	"fmt"

	"muster/fsm/cluster"
	"muster/monitor"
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
		n.alarms.Raise(monitor.Alarm{Name: alarmAnew + name, Severity: monitor.Warning, Since: a.At,
			Reason: textBeganAnew.Text(name, a.Reason, replication.LogDir(n.o.Config.Data, name))})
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
func (n *Node) rollbackAlarms() {
	nodes, lost := map[string]monitor.Alarm{}, map[string]monitor.Alarm{}
	for _, g := range n.logs() {
		for _, p := range g.Rollbacks() {
			if p.Node == 0 {
				lost[g.Name()] = monitor.Alarm{Severity: monitor.Critical, Since: p.Since, Reason: textRecordsLost.Text(p.Has, g.Name(), p.Had)}
				continue
			}
			name := fmt.Sprint(p.Node)
			if m, ok := cluster.NodeByID(n.machine, p.Node); ok {
				name = m.Name
			}
			nodes[name] = rollbackAlarm(nodes[name], name, g.Name(), p)
		}
	}
	n.keepAlarms(alarmPutBack, nodes)
	n.keepAlarms(alarmLost, lost)
}

// rollbackAlarm is the alarm about a node, with what one more log of it says.
func rollbackAlarm(a monitor.Alarm, name, log string, p replication.Rollback) monitor.Alarm {
	if a.Reason == "" {
		a = monitor.Alarm{Severity: monitor.Warning, Since: p.Since,
			Reason: textNodePutBack.Text(name)}
	}
	progress := textPutBackDone
	if !p.Done {
		a.Severity, progress = monitor.Critical, textPutBackRunning
	}
	a.Reason = progress.Text(a.Reason, log, p.Has, p.Had)
	return a
}
