package node

import (
	"time"

	"muster/fsm/cluster"
	"muster/monitor/health"
	"muster/router/session"
)

// sessionCopyDelay outlasts the detection of a failed node, which has an alarm of its own.
const sessionCopyDelay = 15 * time.Second

// sessionCopyAlarms returns an alarm for each running node that accepts no view copies.
func sessionCopyAlarms(failures []session.CopyFailure, nodes []cluster.Node) (alarms []health.Alarm) {
	for _, failure := range failures {
		if time.Since(failure.Since) < sessionCopyDelay {
			continue
		}

		for _, n := range nodes {
			if n.ID == failure.Node && n.Up {
				reason := textSessionCopies.Text(n.Name, failure.Err.Error())
				alarms = append(alarms, alarmSessionCopies.Of(n.Name).AlarmSince(failure.Since, reason))
			}
		}
	}
	return alarms
}
