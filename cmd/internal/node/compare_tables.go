package node

import (
	"strings"

	"muster/cmd/internal/node/operate"
	"muster/monitor/health"
	"muster/replication"
)

// compareTables compares what the nodes noted at the same index, which the logs'
// leaders have them do every few minutes. A node that the majority contradicts
// stops serving clients, and does not lead: what it shows and hands on may be wrong.
func (n *Node) compareTables(logs [][]replication.NodeHealth) (all []health.Alarm) {
	var odd []string
	for i, alarm := range []health.Condition{alarmDigests, alarmMessageDigests} {
		name := []string{replication.ControlLog, replication.MessageLog}[i]
		if tables := operate.Outvoted(logs[i], n.identity.NodeID); len(tables) > 0 {
			odd = append(odd, textLogTables.Text(strings.Join(tables, ", "), name))
		}
		if differ, _ := operate.Compare(logs[i]); len(differ) > 0 {
			all = append(all, alarm.Alarm(textTablesDiffer.Text(differ, name)))
		}
	}
	var why string
	if len(odd) > 0 {
		why = textNodeDiffersCause.Text(strings.Join(odd, " and "))
	} else if n.messages.Status().Damaged {
		why = textSnapshotDamaged.Text()
	}
	if why == "" {
		n.odd.Store(nil)
		return all
	}
	n.odd.Store(&why)
	return append(all, alarmOdd.Alarm(textNodeDiffers.Text(why)))
}
