package notify

import "muster/monitor"

// The alarms of this package.
var (
	alarmFailed = monitor.DeclareAlarm("notify-failed/CHANNEL", monitor.Warning,
		"Alarm delivery to this destination failed and is being retried.",
		"Diagnose with `muster alarm test CHANNEL`.")
)
