package callcontrol

import (
	"muster/internal/phrase"
	"muster/monitor/health"
)

var alarmRate = health.DeclareAlarm(health.Condition{Name: "callcontrol-rate-limited", Scope: health.Node, Severity: health.Warning,
	Title: "A user exceeded the call rate limit", Page: "integrations/callcontrol",
	Effect: "A user exceeded the call rate limit within the last hour, which may indicate toll fraud.",
	Remedy: "Review the `callcontrol.*` entries in `muster audit list`. Disable the user, or raise `callcontrol.calls_per_hour`."})

// Alarm reasons and status messages. The console translates them by key.
var (
	textRateAlarm    = phrase.New("alarm.callcontrol-rate-limited", "%s exceeded callcontrol.calls_per_hour and further calls are rejected; check the audit log for toll fraud")
	textOn           = phrase.New("callcontrol.on", "Remote call control is on.")
	textOff          = phrase.New("callcontrol.off", "Remote call control is off.")
	textTestPassed   = phrase.New("callcontrol.test-passed", "Remote call control is ready.")
	textNoCalls      = phrase.New("callcontrol.no-calls", "The user has no call under remote call control.")
	textTestDegraded = phrase.New("callcontrol.test-degraded", "Remote call control can place calls, but at least one trunk does not respond.")
	textTestFailed   = phrase.New("callcontrol.test-failed", "Remote call control cannot place calls.")
)
