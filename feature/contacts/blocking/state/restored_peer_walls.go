package state

import (
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// A peer reports a deleted account by its old JID until it has applied the deletion, then by its alias, and after a
// restore by its new JID. The memberships of the old JID count as the account's until the peer says that it has parted
// the two.

const followedPrefix = "followed:"

// Followed is a peer's statement that the old JID of a deleted account no longer stands for it, and that it reports the
// account by the given JID or alias. It has the form of a member, which earlier releases store and ignore.
func Followed(alias, reportedAs string) PeerMember {
	return PeerMember{Party: followedPrefix + reportedAs, JID: alias}
}

// IsFollowed reports whether m is a result of Followed.
func (m PeerMember) IsFollowed() bool { return strings.HasPrefix(m.Party, followedPrefix) }

// follows reports whether a peer reports a deleted account by one of the names, other than its old JID.
func follows(reports func(PeerMember) bool, alias string, names []string) bool {
	original := user.OriginalJID(alias)
	return slices.ContainsFunc(names, func(name string) bool {
		return name != original && reports(Followed(alias, name))
	})
}

// restorePeerWalls covers a restored user until the peers have applied the restore.
func restorePeerWalls(tx *fsm.Tx, alias, name string) {
	original := user.OriginalJID(alias)
	if tx.Version() < log.RestoredPeerWalls {
		if original != name {
			extendPeerMemberships(tx, original, name)
		}
		return
	}

	for key := range PeerWallMembers.Keys(tx, original) {
		reports := func(m PeerMember) bool { return PeerWallMembers.Has(tx, peerMemberKey{m.JID, key.PeerID, m.Party}) }
		if original != name && !follows(reports, alias, []string{alias, name}) {
			copyPeerMembership(tx, key, name, original, alias)
		}
	}

	for key := range PeerWallMembers.Keys(tx, alias) {
		if !key.member().IsFollowed() {
			copyPeerMembership(tx, key, name, alias, original)
		}
		PeerWallMembers.Delete(tx, key)
	}
}

// Confirmed reports whether a peer's report still has a stored member, by its JID or one of its former JIDs. The JID
// under which the member was deleted does not count once the peer follows the account.
func (m PeerMember) Confirmed(former []string, report map[PeerMember]bool) bool {
	if report[m] {
		return true
	}

	names := append(slices.Clip(former), m.JID)
	reports := func(m PeerMember) bool { return report[m] }
	followedFrom := func(jid string) bool {
		return slices.ContainsFunc(former, func(alias string) bool {
			return user.IsAlias(alias) && user.OriginalJID(alias) == jid && follows(reports, alias, names)
		})
	}

	return slices.ContainsFunc(former, func(jid string) bool {
		return report[PeerMember{Party: m.Party, JID: jid}] && !followedFrom(jid)
	})
}
