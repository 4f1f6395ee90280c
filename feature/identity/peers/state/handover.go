package state

import (
	"slices"

	"muster/fsm"
	"muster/fsm/user"
)

var (
	removedTable = fsm.NewTable[string, string]("peering.removed", fsm.Impersonal).Since(user.SinceHandover)                          // ID of a removed peer → its name
	grantees     = fsm.NewTable[string, uint64]("peering.grantees", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(user.SinceHandover) // user.PeerRightsJID → identity of the account that has those rights
)

// handOver runs before the peers that list a JID change, and after its identity has. If the JID passes to another
// account, the rights of its earlier holder are revoked.
//
// Where the identities do not decide that, it is assumed only if the JID passes from a removed peer to a cluster with
// another name. A present peer reports its deletions itself, so its user has moved.
func handOver(tx *fsm.Tx, name string, homes []string) error {
	if tx.Version() < user.SinceHandover {
		return nil
	}
	previous := user.TakeFormerPeer(tx, name)
	if old := Homes(tx, name); len(old) > 0 {
		previous = old[0]
	}
	if len(homes) == 0 {
		user.Unlisted(tx, name, previous)
		return nil
	}
	key := user.PeerRightsJID(tx, name)
	grantee, next := grantees.Value(tx, key), ListedIdentity(tx, homes[0], name)
	if key == "" || grantee != 0 && slices.ContainsFunc(homes, func(id string) bool { return ListedIdentity(tx, id, name) == grantee }) {
		return nil
	}
	if Replaces(next, grantee) || previous != "" && Peer(tx, previous) == nil && peerName(tx, previous) != peerName(tx, homes[0]) {
		if err := user.RevokePeerUser(tx, name); err != nil {
			return err
		}
	}
	if key == name {
		if err := user.Listed(tx, name, next); err != nil {
			return err
		}
	}
	if next != 0 {
		setListedIdentity(tx, homes[0], name, next) // a revocation has expired it
		putIdentity(tx, grantees, key, next)
	}
	return nil
}

// revokeReplaced runs before a peer's user is renamed. Another account can still have the new JID's rights if a restore
// has lost it, because the peer then reports no deletion.
func revokeReplaced(tx *fsm.Tx, from, to string) error {
	renamed, holder := grantees.Value(tx, from), grantees.Value(tx, user.PeerRightsJID(tx, to))
	if renamed == 0 || holder == 0 || renamed == holder {
		return nil
	}
	return user.RevokePeerUser(tx, to)
}

// moveGrantee runs when the rights of a peer's user move to another JID.
func moveGrantee(tx *fsm.Tx, from, to string) error {
	if identity := grantees.Value(tx, from); identity != 0 { // else the next listing shows whether the account has changed
		putIdentity(tx, grantees, to, identity)
	}
	expireIdentities(tx, to)
	return deleteGrantee(tx, from)
}

func deleteGrantee(tx *fsm.Tx, name string) error {
	putIdentity(tx, grantees, name, 0)
	expireIdentities(tx, name)
	return nil
}

// expireIdentities deletes the listed identities of a JID, which may predate a rename or deletion. The next pull fetches them again.
func expireIdentities(tx *fsm.Tx, name string) {
	for _, id := range Homes(tx, name) {
		setListedIdentity(tx, id, name, 0)
	}
}

// peerName returns the name of a present or removed peer.
func peerName(r fsm.Reader, id string) string {
	if c := Peer(r, id); c != nil {
		return c.Name
	}
	return removedTable.Value(r, id)
}
