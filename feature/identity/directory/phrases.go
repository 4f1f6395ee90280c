package directory

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textDirectoryAccountsFailed     = phrase.New("alarm.directory-accounts.failed", "LDAP account polling failed: %s. Users disabled in LDAP keep their sessions; diagnose with muster test ldap")
	textDirectoryAccountsMissing    = phrase.New("alarm.directory-accounts.missing", "%d users are missing from LDAP and keep their sessions; check ldap.base, ldap.filter and the read access of ldap.bind_dn, or run muster ldap poll --confirm")
	textDirectoryGroups             = phrase.New("alarm.directory-groups", "LDAP groups may be out of date: %s")
	textListingFailed               = phrase.New("alarm.directory-listing", "LDAP accounts cannot be listed, so each poll searches for every user separately: %s")
	textRemovalsHeld                = phrase.New("alarm.directory-removals", "users stay in their old LDAP groups and private rooms: %s")
	textDirectoryGroupsNoNode       = phrase.New("directory.groups-no-node", "No node is synchronizing LDAP groups. Try again in a moment.")
	textDirectoryGroupsOff          = phrase.New("directory.groups-off", "No LDAP groups are configured. Set ldap.groups or ldap.policy_groups.")
	textDirectoryGroupsStale        = phrase.New("directory.groups-stale", "LDAP groups may be out of date.")
	textDirectoryGroupsSynchronized = phrase.New("directory.groups-synchronized", "LDAP groups were synchronized at %s UTC.")
	textDirectoryOff                = phrase.New("directory.off", "LDAP is not configured. Set ldap.servers to turn it on.")
	textDirectoryReplaced           = phrase.New("alarm.directory-replaced", "%s has a new LDAP entry and cannot log in; run muster ldap accept if it is the same person, otherwise muster user delete")
	textDirectoryTestFailed         = phrase.New("directory.test-failed", "The LDAP test failed.")
	textDirectoryTestPartial        = phrase.New("directory.test-partial", "The LDAP test failed for some servers.")
	textDirectoryTestPassed         = phrase.New("directory.test-passed", "All checks passed.")
	textDirectoryGroupsStarted      = phrase.New("directory.groups-started", "Group synchronization has started. Follow it with muster ldap groups.")
	textDirectoryGroupsTooLarge     = phrase.New("directory.groups-too-large", "too large for a roster (limit: %d members), so rosters show no new members of: %s. Move them from ldap.groups to ldap.policy_groups")
	textDirectoryGroupsWriting      = phrase.New("directory.groups-writing", "Updating groups: %d of %d changes.")
	textDirectoryPasswordSet        = phrase.New("directory.password-set", "The password is set. Verify it with muster test ldap.")
)

// Messages of user synchronization.
var (
	textUsersAmbiguous      = phrase.New("directory.users-ambiguous", "several LDAP entries have the name %s: narrow ldap.filter")
	textUsersDone           = phrase.New("directory.users-done", "Users were synchronized at %s UTC. LDAP entries: %d, created: %d, updated: %d, renamed: %d, skipped: %d.")
	textUsersFailed         = phrase.New("alarm.directory-users", "LDAP user synchronization failed: %s. New and renamed users may be unable to log in")
	textUsersHeld           = phrase.New("directory.users-held", "Users missing from LDAP: %d. Suspending them requires muster ldap sync-users --confirm")
	textUsersLocalPassword  = phrase.New("directory.users-local-password", "the account has a local password: switch it to LDAP authentication to synchronize it")
	textUsersNoDomain       = phrase.New("directory.users-no-domain", "the LDAP user name has no domain, and the cluster has several IM domains: set ldap.users_domain")
	textUsersNoJID          = phrase.New("directory.users-no-jid", "the user name is not a valid JID in an IM domain of this cluster")
	textUsersNoNode         = phrase.New("directory.users-no-node", "No node is synchronizing LDAP users. Try again in a moment.")
	textUsersOff            = phrase.New("directory.users-off", "LDAP user synchronization is not scheduled. To schedule it, set ldap.users_interval.")
	textAcceptedUnknown     = phrase.New("directory.accepted-unknown", "The user is active. LDAP does not reveal whether the entry is disabled or has expired.")
	textUsersOtherEntry     = phrase.New("directory.users-other-entry", "the account belongs to another LDAP entry: run muster ldap accept if it is the same person, otherwise rename or delete the account")
	textUsersPeerAccount    = phrase.New("directory.users-peer-account", "the user has the account %s on peer %s: synchronize users there to rename it")
	textUsersPeerFailed     = phrase.New("directory.users-peer-failed", "no account is created until peer %s confirms that it has none for the same LDAP entry: %s")
	textUsersPreview        = phrase.New("directory.users-preview", "LDAP entries: %d. To create: %d, update: %d, rename: %d, suspend: %d, reactivate: %d, skip: %d. Nothing was changed.")
	textUsersDutyJID        = phrase.New("directory.users-duty-jid", "%s is or was the JID of a duty, and can never be a user's: change the LDAP entry, or exclude it")
	textUsersRenameBlocked  = phrase.New("directory.users-rename-blocked", "the new JID %s is taken: rename or delete that account")
	textUsersRenamesPending = phrase.New("directory.users-renames-pending", "some user renames are postponed to the next synchronization (%d)")
	textUsersRunning        = phrase.New("directory.users-running", "Synchronization is running. LDAP entries: %d, created: %d, updated: %d, renamed: %d. Follow it with muster ldap users.")
	textUsersSchemeChanging = phrase.New("directory.users-scheme-changing", "user synchronization is paused until the IM address scheme change is complete on all clusters")
	textUsersUnconfigured   = phrase.New("directory.users-unconfigured", "user synchronization requires ldap.servers and ldap.base; with ldap.user_dn it also requires ldap.bind_dn")
)

// Messages about what LDAP does not reveal.
var (
	textUnknownAmbiguous  = phrase.New("alarm.directory-unreadable.ambiguous", "several LDAP entries have the same user name (affected users: %d, such as %s). These users keep their last known state; narrow ldap.base or ldap.filter")
	textUnknownAttributes = phrase.New("alarm.directory-unreadable.attributes", "LDAP does not return %s (affected users: %d, such as %s). These users keep their last known state, so a leaver may stay logged in. Let ldap.bind_dn read these attributes, or disable unused accounts with muster user disable")
	textUnknownIdentity   = phrase.New("alarm.directory-unreadable.identity", "LDAP does not return %s (affected users: %d, such as %s). Users whose entry cannot be identified cannot log in, and a leaver may stay logged in. Let ldap.bind_dn read these attributes")
	textUnknownCatalog    = phrase.New("alarm.directory-unreadable.catalog", "LDAP does not return %s (affected users: %d, such as %s). These users keep their last known state, so a leaver may stay logged in. Let ldap.bind_dn read these attributes, and replicate them to the global catalog if you use one")
	textUnknownID         = phrase.New("directory.unknown-id", "LDAP does not return %s, so the entry cannot be matched to an account: let ldap.bind_dn read it")
	textUnknownPolled     = phrase.New("directory.unknown-polled", "Some account states are unknown.")
	textUnknownPrimary    = phrase.New("directory.unknown-primary", "the primary group of %s is unknown, because LDAP does not return %s; let ldap.bind_dn read it, or confirm with muster usergroup remove")
	textUnknownTested     = phrase.New("directory.unknown-tested", "The connection works, but the bind account cannot read all attributes of users or groups.")
	textUnknownWalls      = phrase.New("directory.unknown-walls", "no account is created until the LDAP groups of ethical walls are synchronized: %s")
)
