package notify

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "notify-failed/CHANNEL", Scope: health.Cluster, Severity: health.Warning, Checklist: "alarms",
		Title: "Alarm delivery by %s failed", Page: "integrations/alarms", System: "alarm-CHANNEL", Action: "alarm.test channel=CHANNEL",
		Effect: "Alarm delivery to this destination failed and is being retried, or the destination refused a message or a recipient.",
		Remedy: "Send a test alarm, and fix the step that fails."})
)
