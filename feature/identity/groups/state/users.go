package state

import (
	"cmp"
	"slices"

	"muster/feature/identity/groups/state/groupspb"
	roles "muster/feature/identity/roles/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// Memberships follow the account through renames, deletions and moves, so a member's JID always stands for one account.

// eachMembership lets fn change each of a user's groups.
func eachMembership(tx *fsm.Tx, name string, fn func(id string, row *groupspb.GroupRow, m Member)) {
	for _, id := range Of(tx, name) {
		row := Groups.Value(tx, id)
		m, _ := MemberOf(tx, id, name)
		fn(id, row, m)
		save(tx, id, row)
	}
}

// createUser applies the groups that kept a user who returns from a peer cluster. That cluster could set the password,
// so an administrator or a synchronization has to confirm the membership in a group with a role.
func createUser(tx *fsm.Tx, name string) error {
	dropPredecessor(tx, name)
	eachMembership(tx, name, func(id string, row *groupspb.GroupRow, m Member) {
		if m.Restricted = true; row.Role != "" {
			putMember(tx, id, row, m)
		}
	})
	return derive(tx, name)
}

// derive updates the holds, rosters and role that follow from a user's groups.
func derive(tx *fsm.Tx, name string) error {
	if len(Of(tx, name)) == 0 {
		return nil
	}
	eachMembership(tx, name, func(id string, row *groupspb.GroupRow, _ Member) {
		holdMembers(tx, id, []string{name})
		project(tx, id, row)
	})
	return deriveRoles(tx, name)
}

func departUser(tx *fsm.Tx, name string) error {
	roles.ForgetGroups(tx, name)
	moveInViews(tx, name, "")
	return leaveRosters(tx, name)
}

func deleteUser(tx *fsm.Tx, name string) error {
	eachMembership(tx, name, func(id string, row *groupspb.GroupRow, _ Member) { removeMember(tx, id, row, name) })
	return departUser(tx, name)
}

func renameUser(tx *fsm.Tx, from, to string) error {
	renameInRosters(tx, from, to)
	moveInViews(tx, from, to)
	if err := moveMemberships(tx, from, to); err != nil || len(Of(tx, to)) == 0 {
		return err
	}
	return deriveRoles(tx, to)
}

func moveMemberships(tx *fsm.Tx, from, to string) error {
	dropPredecessor(tx, to)
	movePeriods(tx, from, to)
	eachMembership(tx, from, func(id string, row *groupspb.GroupRow, m Member) {
		removeMember(tx, id, row, from)
		m.JID = to
		putMember(tx, id, row, m)
	})
	return nil
}

// deletePeerUser leaves the JID behind its walls until it has another holder, because the peer may restore the user
// long before this cluster learns of it.
func deletePeerUser(tx *fsm.Tx, name string) error {
	if user.IsStandIn(name) {
		keepOnlyIDs(tx, name, name)
	}
	eachMembership(tx, name, func(id string, row *groupspb.GroupRow, m Member) {
		if m.Restricted, m.deleted = true, cmp.Or(m.deleted, tx.Index()); user.IsStandIn(name) {
			removeMember(tx, id, row, name)
		} else {
			putMember(tx, id, row, m)
		}
	})
	return nil
}

// dropPredecessor ends the memberships of the deleted peer user who had a JID. A removed peer's user counts as deleted
// only in the entry that takes the JID over; the new account may be the same person, and keeps the walls.
func dropPredecessor(tx *fsm.Tx, name string) {
	eachMembership(tx, name, func(id string, row *groupspb.GroupRow, m Member) {
		if m.deleted == tx.Index() {
			m.deleted = 0
			putMember(tx, id, row, m)
		} else if m.deleted != 0 {
			noteChange(tx, id, name, nil)
			removeMember(tx, id, row, name)
		}
	})
}

const keptGroups = "groups" // group ID → Kept

// keptMemberships decodes those values.
var keptMemberships = Members.As[string, *groupspb.Kept]()

func retainUser(tx *fsm.Tx, name, alias string) error {
	retainFollows(tx, name, alias)
	movePeriods(tx, name, alias)
	for _, id := range slices.DeleteFunc(Of(tx, name), IsHolders) { // a restored user is not on duty
		row := Groups.Value(tx, id)
		m, _ := MemberOf(tx, id, name)
		m.JID = ""
		kept := &groupspb.Kept{Member: m.encode(), Group: &groupspb.GroupRow{Name: row.Name, Rostered: row.Rostered, Created: row.Created}}
		user.Keep(tx, alias, keptGroups, id, fsm.Encode(kept))
	}
	return nil
}

// restoreUser errs on the side of walls: it recreates a roster group that ended with its last other member, and
// restricts the user in a new local group of the same name.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	if tx.Version() >= log.FormerGroups {
		formerGroups.Delete(tx, user.ReleaseKey(alias))
	}
	dropPredecessor(tx, name)
	for _, k := range user.TakeKept(tx, alias, keptGroups) {
		kept := keptMemberships.Decode(k.Value)
		m := memberOf(kept.Member)
		row, exists := Groups.Get(tx, k.Key)
		switch g := groupOf(k.Key, row); {
		case !exists && (g.Source() != Local || !kept.Group.Rostered):
			continue
		case !exists:
			row = kept.Group
		case g.Source() != Local && (g.Role != "" || g.Gone): // until a synchronization confirms it
			m.Restricted = true
		case g.Source() == Local && row.Created != kept.Group.Created:
			m.Restricted = true
		}
		m.JID = name
		putMember(tx, k.Key, row, m)
		save(tx, k.Key, row)
	}
	restoreFollows(tx, alias, name)
	movePeriods(tx, alias, name)
	return derive(tx, name)
}

// shelveUser implements fsm.Module.RightsShelved. A local duplicate of a peer's user is subject to that user's walls.
func shelveUser(tx *fsm.Tx, from, to string) error {
	switch {
	case user.IsReserved(tx, to):
		return retainUser(tx, from, to)
	case user.IsReserved(tx, from):
		return restoreUser(tx, from, to)
	case !user.Exists(tx, from):
		return moveMemberships(tx, from, to)
	}
	eachMembership(tx, from, func(id string, row *groupspb.GroupRow, m Member) {
		shelved := m
		shelved.JID, m.Restricted = to, true
		putMember(tx, id, row, shelved)
		putMember(tx, id, row, m)
	})
	return derive(tx, from)
}
