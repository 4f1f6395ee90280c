package cucm

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textSyncCurrent           = phrase.New("sync.current", "Users are in sync with CUCM.")
	textSyncCurrentAll        = phrase.New("sync.current-all", "Users are in sync with all %d CUCM clusters.")
	textSyncDND               = phrase.New("alarm.sync-dnd", "do not disturb cannot be written to %s, so phones keep their previous state: %s. Retrying")
	textSyncNoConfig          = phrase.New("sync.no-config", "No service profiles, LDAP hosts or redundancy groups have been read from CUCM.")
	textSyncDuplicates        = phrase.New("alarm.sync-duplicates", "user IDs in %s map to the same JID (conflicts: %d, such as %s and %s), so only one of each pair has an account; see muster status cucm")
	textSyncFailed            = phrase.New("alarm.sync-failed", "user synchronization with %s failed, and existing users are unchanged: %s. Diagnose with muster test cucm")
	textSyncFailing           = phrase.New("sync.failing", "Synchronization has been failing since %s: %s. Diagnose with muster test cucm.")
	textSyncIncomplete        = phrase.New("alarm.sync-incomplete", "%s does not return %s, so the last known state is kept; check the AXL access of cucm.user, then run muster cucm sync")
	textSyncLosses            = phrase.New("alarm.sync-losses", "%s deprovisioned in %s, which is unusually many; review them with muster status cucm and disable them with muster cucm confirm")
	textSyncNoLeader          = phrase.New("sync.no-leader", "Synchronization is paused because the control log has no leader. See muster status.")
	textSyncNoneDeprovisioned = phrase.New("sync.none-deprovisioned", "No deprovisioned users match.")
	textSyncOff               = phrase.New("sync.off", "CUCM is not configured. Set cucm.servers to turn synchronization on.")
	textSyncPending           = phrase.New("sync.pending", "%s deprovisioned in CUCM. They stay enabled until you run muster cucm confirm.")
	textSyncRefusals          = phrase.New("alarm.sync-refusals", "%d users cannot be imported from %s; see muster status cucm for the reasons")
	textSyncStarting          = phrase.New("sync.starting", "The first synchronization is about to start.")
	textSyncTestFailed        = phrase.New("sync.test-failed", "The test of %s failed at the step: %s.")
	textSyncTestPassed        = phrase.New("sync.test-passed", "All checks passed.")
	textSyncWorking           = phrase.New("sync.working", "In progress: %s.")
	textSyncConnected         = phrase.New("sync.connected", "CUCM cluster %s was saved. Set its password with muster secret set cucm --callmanager %s, then test it with muster test cucm.")
	textSyncDisconnected      = phrase.New("sync.disconnected", "CUCM cluster %s was removed. Its users are unchanged, and their lines are removed at the next synchronization.")
	textSyncPasswordSet       = phrase.New("sync.password-set", "The password is set. Verify it with muster test cucm.")
	textSyncStarted           = phrase.New("sync.started", "Synchronization has started. Follow it with muster status cucm.")
	textSyncUnchanged         = phrase.New("sync.unchanged", "%s Existing users are unchanged.")
)
