package node

import (
	"time"

	"muster/fsm/cluster"
	"muster/monitor"
	"muster/router/session"
)

// sessionCopyDelay outlasts the detection of a failed node, which has an alarm of its own.
const sessionCopyDelay = 15 * time.Second

// sessionCopyAlarms returns an alarm for each running node that accepts no view copies, by node name.
func sessionCopyAlarms(failures []session.CopyFailure, nodes []cluster.Node) map[string]monitor.Alarm {
	alarms := map[string]monitor.Alarm{}
	for _, failure := range failures {
		if time.Since(failure.Since) < sessionCopyDelay {
			continue
		}

		for _, n := range nodes {
			if n.ID == failure.Node && n.Up {
				reason := textSessionCopies.Text(n.Name, failure.Err.Error())
				alarms[n.Name] = monitor.Alarm{Severity: monitor.Warning, Since: failure.Since, Reason: reason}
			}
		}
	}
	return alarms
}
