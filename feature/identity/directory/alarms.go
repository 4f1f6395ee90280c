package directory

import "muster/monitor"

// The alarms of this package.
var (
	alarmGroups = monitor.DeclareAlarm("directory-groups", monitor.Warning,
		"LDAP groups cannot be synchronized, or the removal of unusually many group members awaits confirmation. The previous members stay. It is also raised for a group that is too large for rosters.",
		"Check the synchronization status with `muster ldap groups`. Confirm an intended removal with `muster ldap sync-groups --agree`.")
	alarmAccounts = monitor.DeclareAlarm("directory-accounts", monitor.Warning,
		"Polling LDAP for disabled and deleted accounts failed, or unusually many users are missing from LDAP. The affected users are not suspended and stay logged in.",
		"Diagnose with `muster test ldap`. If the users were removed from LDAP on purpose, suspend them with `muster ldap poll --confirm`.")
	alarmUnknown = monitor.DeclareAlarm("directory-unreadable", monitor.Warning,
		"LDAP withholds attributes of the account state, or several entries have a user's name. The affected users keep their last known state, so a leaver may stay logged in.",
		"Let the bind account read the attributes that the alarm names, and replicate them to the global catalog if you use one. For duplicate names, narrow `ldap.filter`. Verify with `muster ldap poll`.")
	alarmUsers = monitor.DeclareAlarm("directory-users", monitor.Warning,
		"LDAP user synchronization failed. New and renamed LDAP users cannot log in.",
		"See `muster ldap users`, and diagnose with `muster test ldap`.")
	alarmReplaced = monitor.DeclareAlarm("directory-replaced", monitor.Warning,
		"A user's LDAP entry was re-created with a new ID. The account is suspended.",
		"If the new entry belongs to the same person, reactivate the account with `muster ldap accept`. Otherwise delete the account with `muster user delete`.")
)
