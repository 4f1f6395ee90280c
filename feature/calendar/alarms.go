package calendar

import "muster/monitor"

// The alarms of this package.
var (
	alarmFailed = monitor.DeclareAlarm("calendar-failed", monitor.Warning,
		"Calendars cannot be read. Cached meetings apply for `calendar.keep`.",
		"Diagnose with `muster calendar test`.")
)
