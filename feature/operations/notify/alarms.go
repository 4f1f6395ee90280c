package notify

import "muster/monitor"

// The alarms of this package.
var (
	alarmFailed = monitor.DeclareAlarm("notify-failed/CHANNEL", monitor.Warning,
		"Alarm delivery to this destination failed and is being retried, or the destination refused a message or a recipient.",
		"Diagnose with `muster test alarm CHANNEL`.")
)
