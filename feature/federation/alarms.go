package federation

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmEmail = health.DeclareAlarm(health.Condition{Name: "federation-email", Scope: health.Cluster, Severity: health.Warning,
		Title: "Several users share a federated email address", Page: "integrations/federation",
		Effect: "Several users share an email address in `federation.email_domains`. Federated contacts reach only one of them at that address.",
		Remedy: "Make the email addresses unique."})
	alarmPartner = health.DeclareAlarm(health.Condition{Name: "federation-partner/DOMAIN", Scope: health.Node, Severity: health.Warning,
		Title: "Federation partner %s is unreachable", Page: "integrations/federation", Action: "federation.test domain=DOMAIN",
		Effect: "A partner domain is unreachable, and messages to it are queued.",
		Remedy: "Test the domain, and fix the step that fails."})
)
