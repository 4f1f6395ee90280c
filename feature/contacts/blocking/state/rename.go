package state

import (
	"muster/feature/contacts/blocking/state/blockingpb"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
)

var blockers = fsm.NewMentions("blocking.mentions", user.SinceRename, Lists, func(key ListKey, _ string) []string {
	return []string{key.JID}
})

var listers = fsm.NewMentions("blocking.privacy-mentions", 5, PrivacyTable, func(_ string, row *blockingpb.PrivacyRow) (jids []string) {
	for _, l := range row.Lists {
		for _, i := range l.Items {
			if i.Type == ByJID {
				jids = append(jids, i.Value)
			}
		}
	}
	return jids
})

// renameUser moves the user's lists and wall group memberships, and keeps the user in the lists of others.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, key := range blockers.Rows(tx, from) {
		next := ListKey{key.User, user.RenameJID(key.JID, from, to)}
		if Lists.Has(tx, next) {
			countTable.Put(tx, key.User, &blockingpb.CountRow{Count: count(tx, key.User) - 1})
		}
		Lists.Move(tx, key, next)
	}
	editLists(tx, from, func(l *PrivacyList) {
		for n, i := range l.Items {
			if i.Type == ByJID {
				l.Items[n].Value = user.RenameJID(i.Value, from, to)
			}
		}
	})
	for group := range groups.WallGroups.Keys(tx) {
		groups.WallMembers.Move(tx, groups.MemberKey{Group: group, JID: from}, groups.MemberKey{Group: group, JID: to})
	}
	extendPeerMemberships(tx, from, to)
	return moveLists(tx, from, to)
}

// moveAllowances keeps the privacy list items that allow an account with that account, when its JID passes to another
// or it is restored. Items that deny stay with the JID, so an allowance that one of them restricts is deleted instead.
func moveAllowances(tx *fsm.Tx, from, to string) error {
	editLists(tx, from, func(l *PrivacyList) {
		var kept []Item
		restricted := false
		for _, i := range l.Items {
			switch {
			case i.Type != ByJID || i.JID.Bare().String() != from:
			case i.Deny:
				restricted = true
			case restricted:
				continue
			default:
				i.Value = user.RenameJID(i.Value, from, to)
			}
			kept = append(kept, i)
		}
		l.Items = kept
	})
	return nil
}

// editLists changes all privacy lists of the users who list a JID.
func editLists(tx *fsm.Tx, listed string, edit func(*PrivacyList)) {
	for _, name := range listers.Rows(tx, listed) {
		p := DecodePrivacy(PrivacyTable.Get(tx, name))
		for n := range p.Lists {
			edit(&p.Lists[n])
		}
		p.save(tx, name)
	}
}

// shelveWalls keeps the wall group memberships of a peer cluster's user. They restrict, so the local duplicate has them too.
func shelveWalls(tx *fsm.Tx, from, to string) error {
	if user.IsReserved(tx, from) {
		restorePeerWalls(tx, from, to)
	}
	for group := range groups.WallGroups.Keys(tx) {
		if key := (groups.MemberKey{Group: group, JID: from}); groups.WallMembers.Has(tx, key) {
			groups.WallMembers.Add(tx, groups.MemberKey{Group: group, JID: to})
			if !user.Exists(tx, from) {
				groups.WallMembers.Delete(tx, key)
			}
		}
	}
	return nil
}
