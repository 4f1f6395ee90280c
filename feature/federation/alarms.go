package federation

import "muster/monitor"

// The alarms of this package.
var (
	alarmEmail = monitor.DeclareAlarm("federation-email", monitor.Warning,
		"Several users share an email address in `federation.email_domains`. Federated contacts reach only one of them at that address.",
		"Make the email addresses unique.")
	alarmPartner = monitor.DeclareAlarm("federation-partner/DOMAIN", monitor.Warning,
		"A partner domain is unreachable, and messages to it are queued.",
		"Diagnose with `muster test federation DOMAIN`.")
)
