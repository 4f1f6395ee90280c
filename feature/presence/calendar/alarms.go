package calendar

import "muster/monitor"

// The alarms of this package.
var (
	alarmFailed = monitor.DeclareAlarm("calendar-failed", monitor.Warning,
		"Users' calendars cannot be read from the calendar server. Presence still shows cached meetings until the cache expires (`calendar.keep`).",
		"Diagnose with `muster test calendar`.")
	alarmLag = monitor.DeclareAlarm("calendar-lag", monitor.Warning,
		"Calendar polling is more than two minutes behind `calendar.interval`. New and changed meetings appear late.",
		"Check the calendar server's response time and rate limits, or raise `calendar.interval`.")
)
