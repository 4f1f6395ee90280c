package ldap

import "muster/monitor"

// The alarms of this package.
var (
	Alarm = monitor.DeclareAlarm("directory-away", monitor.Varies,
		"One or more LDAP servers are unavailable. If no LDAP server is available, LDAP users cannot log in.",
		"Diagnose with `muster test ldap`.")
)
