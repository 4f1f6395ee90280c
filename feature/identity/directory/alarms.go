package directory

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmGroups = health.DeclareAlarm(health.Condition{Name: "directory-groups", Scope: health.Cluster, Severity: health.Warning,
		Title: "LDAP groups are out of date", Page: "integrations/ldap", System: "ldap", Action: "directory.groups",
		Effect: "LDAP groups cannot be synchronized. The previous members stay. It is also raised for a group that is too large for rosters.",
		Remedy: "Read the error in the synchronization status, and fix its cause."})
	alarmRemovals = health.DeclareAlarm(health.Condition{Name: "directory-removals", Scope: health.Cluster, Severity: health.Warning,
		Title: "Removals from LDAP groups await confirmation", Page: "integrations/ldap", System: "ldap", Action: "directory.sync agree=true",
		Effect: "Unusually many users have left LDAP groups, as in a reorganization. They were added to their new groups, but also stay in the old ones. They can still read those groups' private MUC rooms, and keep their roles and contacts.",
		Remedy: "If the change is intended, confirm it with `muster ldap sync-groups --agree`. Otherwise correct the groups in LDAP, `ldap.groups_base` or the read access of `ldap.bind_dn`."})
	alarmListing = health.DeclareAlarm(health.Condition{Name: "directory-listing", Scope: health.Cluster, Severity: health.Warning,
		Title: "LDAP accounts cannot be listed", Page: "integrations/ldap", System: "ldap",
		Effect: "The LDAP server refuses to list all users' account states, or is too slow. Each poll searches for every user separately, which loads the node and the LDAP server. Disabled users are still suspended, but it can take longer.",
		Remedy: "Raise the server's size and time limits for `ldap.bind_dn`, or raise `ldap.timeout`. The listing is retried every hour, and its success clears the alarm."})
	alarmAccounts = health.DeclareAlarm(health.Condition{Name: "directory-accounts", Scope: health.Cluster, Severity: health.Warning,
		Title: "LDAP account states are not up to date", Page: "integrations/ldap", System: "ldap", Action: "directory.test",
		Effect: "Polling LDAP for disabled and deleted accounts failed, or unusually many users are missing from LDAP. The affected users are not suspended and stay logged in.",
		Remedy: "Test the LDAP connection. If the users were removed from LDAP on purpose, suspend them with `muster ldap poll --confirm`."})
	alarmUnknown = health.DeclareAlarm(health.Condition{Name: "directory-unreadable", Scope: health.Cluster, Severity: health.Warning,
		Title: "LDAP does not reveal the state of some accounts", Page: "integrations/ldap", System: "ldap", Action: "directory.poll",
		Effect: "LDAP withholds attributes of the account state, or several entries have a user's name. The affected users keep their last known state, so a leaver may stay logged in.",
		Remedy: "Let the bind account read the attributes that the alarm names, and replicate them to the global catalog if you use one. For duplicate names, narrow `ldap.filter`. Then poll LDAP again."})
	alarmUsers = health.DeclareAlarm(health.Condition{Name: "directory-users", Scope: health.Cluster, Severity: health.Warning,
		Title: "LDAP user synchronization is failing", Page: "integrations/ldap", System: "ldap", Action: "directory.users",
		Effect: "LDAP user synchronization failed. New and renamed LDAP users cannot log in.",
		Remedy: "Read the error in the synchronization status, and diagnose with `muster test ldap`."})
	alarmReplaced = health.DeclareAlarm(health.Condition{Name: "directory-replaced", Scope: health.Cluster, Severity: health.Warning,
		Title: "A user's LDAP entry was deleted and re-created", Page: "integrations/ldap", System: "ldap", Action: "directory.suspended",
		Effect: "A user's LDAP entry was re-created with a new ID. The account is suspended.",
		Remedy: "If the new entry belongs to the same person, reactivate the account with `muster ldap accept`. Otherwise delete the account with `muster user delete`."})
)
