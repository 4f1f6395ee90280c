package ldap

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	Alarm = health.DeclareAlarm(health.Condition{Name: "directory-away", Scope: health.Node, Severity: health.Warning, Escalates: true,
		Title: "LDAP servers are not responding", Page: "integrations/ldap", System: "ldap", Action: "directory.test",
		Effect: "One or more LDAP servers are unavailable. If no LDAP server is available, LDAP users cannot log in.",
		Remedy: "Test the LDAP connection from the affected node, and fix the step that fails."})
)
