package groups

import "muster/internal/phrase"

// Alarm reasons and messages. The console translates them by key.
var (
	textIncomplete = phrase.New("alarm.usergroup-incomplete", "user groups that are in use may have the wrong members: %s")
	textEmptied    = phrase.New("usergroup.emptied", "%s has become empty, which may be an access problem, so its last known members are retained as unconfirmed. For LDAP, first check that ldap.bind_dn can read member, uniqueMember or memberUid. If they have left, confirm their removal with muster usergroup remove, or for all LDAP groups with muster ldap sync-groups --agree")
	textNotBack    = phrase.New("usergroup.not-back", "%s was empty or unreadable, and some of its members have not returned, so they are retained as unconfirmed; confirm their removal with muster usergroup remove, or for all LDAP groups with muster ldap sync-groups --agree")
	textUnread     = phrase.New("usergroup.unread", "the members of a group cannot be read; find the cause with muster usergroup list")
	textNoUser     = phrase.New("usergroup.no-user", "the entry of %s is still listed, but is not found as a user; check the user filter and the access rights, or confirm with muster usergroup remove")
	textLosses     = phrase.New("usergroup.losses", "%d of %d group memberships would be removed, which suggests an error in the source or in the settings. None was removed. To confirm, run %s")
	textMembers    = phrase.New("usergroup.members", "Members of the user group %s: %d.")
	textOversized  = phrase.New("usergroup.oversized", "Members of the user group %s: %d. That is too many for rosters, so new members do not appear there.")
	textCreated    = phrase.New("usergroup.created", "A new user group was created. %s")
	textExists     = phrase.New("usergroup.exists", "there is already a user group %s; choose another name")
	textDeleted    = phrase.New("usergroup.deleted", "The user group %s is deleted.")
	textInUse      = phrase.New("usergroup.in-use", "the user group %s cannot be deleted while it is in use: %s")
	textNoMember   = phrase.New("usergroup.no-member", "%s is not in the user group %s")
	textNotLocal   = phrase.New("usergroup.not-local", "the user group %s comes from %s: change it there")

	textUnidentified = phrase.New("usergroup.unidentified", "LDAP does not return objectGUID or entryUUID of %s, so the group is matched by name and grants new members nothing; let ldap.bind_dn read that attribute")

	textRosterDeleted  = phrase.New("roster.group-deleted", "The shared roster group %s is deleted.")
	textRosterInRule   = phrase.New("roster.group-in-rule", "the shared roster group %s has a retention rule, so it cannot be deleted or emptied: first run muster compliance retain group NAME default")
	textRosterInWall   = phrase.New("roster.group-in-wall", "the shared roster group %s is used by the ethical wall %s, so it cannot be deleted or emptied: change or delete the wall first")
	textRosterMembers  = phrase.New("roster.group-members", "Members of the shared roster group %s: %d.")
	textRosterNoMember = phrase.New("roster.group-no-member", "%s is not in the shared roster group %s")
	textRosterUnknown  = phrase.New("roster.group-unknown", "there is no local shared roster group %s")
)
