package s2s

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmLimited = health.DeclareAlarm(health.Condition{Name: "server-limited/DOMAIN", Scope: health.Node, Severity: health.Warning,
		Title: "Remote domain %s exceeds an s2s limit", Page: "integrations/federation",
		Effect: "The remote domain exceeds an s2s limit and is rate-limited or disconnected.",
		Remedy: "Raise the limit named in the alarm, or add the domain to `federation.refused`."})
)
