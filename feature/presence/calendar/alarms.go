package calendar

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "calendar-failed", Scope: health.Cluster, Severity: health.Warning,
		Title: "Calendars cannot be read", Page: "integrations/calendars", System: "calendar", Action: "calendar.test",
		Effect: "Users' calendars cannot be read from the calendar server. Presence still shows cached meetings until the cache expires (`calendar.keep`).",
		Remedy: "Test the connection to the calendar server, and fix the step that fails."})
	alarmLag = health.DeclareAlarm(health.Condition{Name: "calendar-lag", Scope: health.Cluster, Severity: health.Warning,
		Title: "Calendar polling is behind", Check: "calendar-interval", Passed: "Calendar polling keeps its interval", Group: health.Integrations, Page: "integrations/calendars", System: "calendar",
		Effect: "Calendar polling is more than two minutes behind `calendar.interval`. New and changed meetings appear late.",
		Remedy: "Check the calendar server's response time and rate limits, or raise `calendar.interval`."})
)
