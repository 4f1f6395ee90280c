package cucm

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "sync-failed", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "CUCM user synchronization failed", Page: "integrations/cucm", System: "cucm", Action: "sync.preflight",
		Effect: "CUCM user synchronization is failing. Existing users are unchanged. For an additional CUCM cluster, its name is appended to the alarm's name.",
		Remedy: "Test the connection to CUCM, and fix the step that fails."})
	alarmDND = health.DeclareAlarm(health.Condition{Name: "sync-dnd", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "DND status cannot be written to CUCM", Page: "integrations/cucm", System: "cucm",
		Effect: "Users' do-not-disturb (DND) status cannot be written to CUCM, so phones keep their previous state. Presence is not affected.",
		Remedy: "Check that `cucm.user` has AXL write access, or turn `cucm.write_dnd` off."})
	alarmLosses = health.DeclareAlarm(health.Condition{Name: "sync-losses", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "Bulk deprovisioning in CUCM needs confirmation", Page: "integrations/cucm", System: "cucm", Action: "sync.confirm",
		Effect: "Unusually many users were deprovisioned in CUCM. Their Muster accounts stay enabled until you confirm that they should be disabled.",
		Remedy: "Review them with `muster status cucm`, then confirm the disabling."})
	alarmDuplicates = health.DeclareAlarm(health.Condition{Name: "sync-duplicates", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "Several CUCM users map to the same JID", Page: "integrations/cucm", System: "cucm", Action: "sync.status",
		Effect: "Several CUCM user IDs map to the same JID. Only one of them has an account.",
		Remedy: "Change one of the user IDs in CUCM. The synchronization status lists them."})
	alarmIncomplete = health.DeclareAlarm(health.Condition{Name: "sync-incomplete", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "CUCM's responses are incomplete", Page: "integrations/cucm", System: "cucm", Action: "sync.now",
		Effect: "CUCM's AXL responses lack elements that the alarm names. The affected users, lines and configuration keep their last known state, and new users among them get no account.",
		Remedy: "Check that `cucm.user` has the role Standard AXL API Access and that no proxy filters the responses, then synchronize again."})
	alarmRefusals = health.DeclareAlarm(health.Condition{Name: "sync-refusals", Scope: health.Cluster, Severity: health.Warning, Separate: true,
		Title: "Some CUCM users cannot be imported", Page: "integrations/cucm", System: "cucm", Action: "sync.status",
		Effect: "Some CUCM users cannot be imported.",
		Remedy: "Read the reasons in the synchronization status."})
)
