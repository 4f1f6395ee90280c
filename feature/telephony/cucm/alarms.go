package cucm

import "muster/monitor"

// The alarms of this package.
var (
	alarmFailed = monitor.DeclareAlarm("sync-failed", monitor.Warning,
		"CUCM user synchronization is failing. Existing users are unchanged. For an additional CUCM cluster, its name is appended to the alarm's name.",
		"Diagnose with `muster test cucm`.")
	alarmDND = monitor.DeclareAlarm("sync-dnd", monitor.Warning,
		"Users' do-not-disturb (DND) status cannot be written to CUCM, so phones keep their previous state. Presence is not affected.",
		"Check that `cucm.user` has AXL write access, or turn `cucm.write_dnd` off.")
	alarmLosses = monitor.DeclareAlarm("sync-losses", monitor.Warning,
		"Unusually many users were deprovisioned in CUCM. Their Muster accounts stay enabled until you confirm that they should be disabled.",
		"Review them with `muster status cucm`, then run `muster cucm confirm`.")
	alarmDuplicates = monitor.DeclareAlarm("sync-duplicates", monitor.Warning,
		"Several CUCM user IDs map to the same JID. Only one of them has an account.",
		"Change one of the user IDs in CUCM. `muster status cucm` lists them.")
	alarmIncomplete = monitor.DeclareAlarm("sync-incomplete", monitor.Warning,
		"CUCM's AXL responses lack elements that the alarm names. The affected users, lines and configuration keep their last known state, and new users among them get no account.",
		"Check that `cucm.user` has the role Standard AXL API Access and that no proxy filters the responses, then run `muster cucm sync`.")
	alarmRefusals = monitor.DeclareAlarm("sync-refusals", monitor.Warning,
		"Some CUCM users cannot be imported.",
		"See `muster status cucm` for the reasons.")
)
