package user

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
)

// A local account can have the same JID as a user of a peer cluster. Rights, such as MUC room affiliations, are granted
// to a JID, so the local account would inherit the peer user's rights. To prevent this, the peer user's rights are
// "shelved": moved to a placeholder JID while the local account exists. Renaming or deleting the local account
// therefore does not affect them. From cluster version 7, the peer user's messages move with the rights.

// PeerTransport is the value in RemoteTable that routes a user's stanzas to a peer cluster.
const PeerTransport = "peer"

var shelved = fsm.NewTable[string, fsm.None]("user.shelved", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceRename) // JIDs of both a local account and a peer cluster's user

// placeholder returns a substitute JID in the reserved domain .invalid (RFC 6761). It is needed when a local account
// and a peer cluster's user have the same JID. The peer user's rights are then stored under the substitute, so that the
// local account does not inherit them.
func placeholder(name string) string {
	if readable := name + ".duplicate.invalid"; IsAccountJID(readable) {
		return readable
	}
	return fmt.Sprintf("%x@duplicate.invalid", sha256.Sum256([]byte(name)))
}

// IsPlaceholder reports whether a JID stands in for a peer cluster's user whose rights are shelved.
func IsPlaceholder(name string) bool { return strings.HasSuffix(name, "duplicate.invalid") }

func (h Hooks) shelve(tx *fsm.Tx, name string) error {
	shelved.Add(tx, name)
	return h.moveRights(tx, name, placeholder(name))
}

// unshelve runs after a local account is renamed or deleted. If a peer cluster's user had the same JID, that user's
// rights were set aside under a placeholder JID. unshelve moves them back to the real JID.
func (h Hooks) unshelve(tx *fsm.Tx, name string) error {
	if !shelved.Has(tx, name) {
		return nil
	}
	shelved.Delete(tx, name)
	return h.moveRights(tx, placeholder(name), name)
}

// deleteShelved handles the deletion of a peer cluster's user whose rights are shelved. d may be nil.
func (h Hooks) deleteShelved(tx *fsm.Tx, name string, d *userpb.Rename) error {
	putHandover(tx, name, tx.Time().UnixNano(), false)
	if err := h.deletePeerUser(tx, placeholder(name), &userpb.Rename{Account: d.GetAccount(), Retained: d.GetRetained()}); err != nil {
		return err
	}
	return h.evict(tx, placeholder(name))
}

// followShelved handles the rename of a peer cluster's user whose rights are shelved. They stay in place if the new JID is invalid.
func (h Hooks) followShelved(tx *fsm.Tx, from, to string) error {
	putHandover(tx, from, tx.Time().UnixNano(), false)
	switch {
	case IsAccountJID(to) && !Exists(tx, to):
		if err := h.vacate(tx, placeholder(from), to); err != nil {
			return err
		}
		return h.moveRights(tx, placeholder(from), to)
	case from != to && becomesDuplicate(tx, to):
		return h.shelveRenamed(tx, placeholder(from), to)
	}
	return nil
}

// becomesDuplicate reports whether a peer cluster's user who is renamed to a JID shares it with another, local account.
func becomesDuplicate(tx *fsm.Tx, to string) bool {
	return tx.Version() >= SinceHandover && Exists(tx, to) && ArrivalOf(tx, to) == NotArriving
}

// shelveRenamed moves the rights of a peer cluster's user to the placeholder of the new JID, which a local account has.
func (h Hooks) shelveRenamed(tx *fsm.Tx, from, to string) error {
	if err := h.evict(tx, from); err != nil { // it is vacant if the renamed account was never listed under it
		return err
	}
	if err := h.vacate(tx, from, to); err != nil {
		return err
	}
	shelved.Add(tx, to)
	return h.moveRights(tx, from, placeholder(to))
}

// PeerRightsJID returns the JID under which the rights of a peer cluster's user are stored: the user's own, or its
// placeholder. It returns "" if the user has no rights here because a local account had the JID first.
func PeerRightsJID(r fsm.Reader, name string) string {
	switch {
	case !Exists(r, name):
		return name
	case shelved.Has(r, name):
		return placeholder(name)
	}
	return ""
}

// moveRights moves a peer cluster's user to or from a placeholder, or from an alias.
func (h Hooks) moveRights(tx *fsm.Tx, from, to string) error {
	if err := runRename(tx, from, to, h.Shelve); err != nil {
		return err
	}
	config.RenameUser(tx, from, to)
	restoreSettings(tx, from, to)
	return h.transfer(tx, OriginalJID(from), from, to)
}
