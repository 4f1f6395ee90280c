package user

import (
	"slices"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/jid"
	"muster/log"
)

// renameCursors stores, for each peer cluster, the sequence number of its last user rename that this cluster has
// applied.
var renameCursors = fsm.NewTable[string, uint64]("user.rename-cursors", fsm.Impersonal).Since(SinceRename)

// RemoteRename is the rename or the deletion of a peer cluster's user.
type RemoteRename struct {
	Position uint64   // sequence number, which increases with each rename in the peer cluster
	From, To string   // old and new bare JID; To is empty if the user was deleted; if both are empty, only the sequence number is recorded
	Contacts []string // local users who may have the old JID in their rosters or archives

	// Of a deletion, if the peer has cluster version 7. Retained means that a row from the account's alias follows:
	// a rename if it is restored, or a deletion if it is purged.
	Account  []byte `json:",omitempty"` // ID
	Retained bool   `json:",omitempty"`
}

// RemoteRenamesEntry returns the log entry that updates this cluster after a peer cluster has renamed or deleted users.
// A rename replaces the JID in this cluster's rosters, lists, MUC rooms and messages. A deletion removes the user's
// subscriptions, affiliations and other rights here. Local accounts are not affected.
//
// Each item is applied once, in order. The entry stops early at a JID whose messages are still being moved or purged.
// RenameCursor reports how far it got.
func RemoteRenamesEntry(peer string, renames []RemoteRename) *log.Entry {
	body := &userpb.RemoteRenames{Peer: peer}
	for _, r := range renames {
		body.Renames = append(body.Renames, &userpb.Rename{From: r.From, To: r.To, Index: r.Position, Contacts: r.Contacts, Account: r.Account, Retained: r.Retained})
	}
	return log.New(log.UserRemoteRenames, body)
}

// RenameCursor returns the sequence number of the last user rename from the given peer cluster that this cluster has
// applied.
func RenameCursor(r fsm.Reader, peer string) uint64 { return renameCursors.Value(r, peer) }

// IsAccountJID reports whether name is a normalized name@domain.
func IsAccountJID(name string) bool {
	j, err := jid.Parse(name)
	return err == nil && j.Local != "" && j.IsBare() && j.String() == name
}

func (h Hooks) remoteRenames(tx *fsm.Tx, body *userpb.RemoteRenames) error {
	for _, r := range body.Renames {
		if r.Index <= RenameCursor(tx, body.Peer) {
			continue
		}
		r.Contacts = slices.DeleteFunc(r.Contacts, func(name string) bool { return !Exists(tx, name) })
		if postponed, err := h.remoteRename(tx, r); err != nil || postponed {
			return err
		}
		if err := h.unlist(tx, body.Peer, r); err != nil {
			return err
		}
		renameCursors.Put(tx, body.Peer, r.Index)
	}
	return nil
}

func (h Hooks) remoteRename(tx *fsm.Tx, r *userpb.Rename) (postponed bool, err error) {
	fromAlias := IsReserved(tx, r.From)
	switch isShelved := Exists(tx, r.From) && shelved.Has(tx, r.From); {
	case isShelved && r.To == "":
		return false, h.deleteShelved(tx, r.From, r)
	case isShelved:
		return false, h.followShelved(tx, r.From, r.To)
	case !IsAccountJID(r.From) || Exists(tx, r.From) || IsReserved(tx, r.To):
	case r.To == "" && fromAlias:
		kept.DeleteAll(tx, r.From)
		return false, h.deleteContact(tx, r.From, nil)
	case r.To == "":
		return false, h.deletePeerUser(tx, r.From, r)
	case IsAccountJID(r.To) && r.From != r.To && !Exists(tx, r.To):
		if !MessagesSettled(tx, r.From) || !MessagesSettled(tx, r.To) {
			return true, nil
		}
		if err := h.vacate(tx, r.From, r.To); err != nil {
			return false, err
		}
		if fromAlias {
			return false, h.moveRights(tx, r.From, r.To)
		}
		return false, h.renameContact(tx, r)
	case becomesDuplicate(tx, r.To):
		if !fromAlias {
			putHandover(tx, r.From, tx.Time().UnixNano(), false)
		}
		return false, h.shelveRenamed(tx, r.From, r.To)
	}
	return false, nil
}

// unlist removes a renamed or deleted user's JID from the peer's directory, so that its next holder gets a new entry.
func (h Hooks) unlist(tx *fsm.Tx, peer string, r *userpb.Rename) error {
	if tx.Version() < SinceAccountIDs || h.Directory == nil || r.From == "" {
		return nil
	}
	err := h.Directory.Unlist(tx, peer, r.From)
	setJournalState(tx, r.From, journalReported)
	return err
}

func (h Hooks) renameContact(tx *fsm.Tx, r *userpb.Rename) error {
	for _, name := range []string{r.From, r.To} { // the old JID is vacant if the renamed account was never listed under it
		if err := h.evict(tx, name); err != nil {
			return err
		}
	}
	copyHandover(tx, r.From, r.To)
	for _, fn := range h.RenameContact {
		if err := fn(tx, r.From, r.To, r.Contacts); err != nil {
			return err
		}
	}
	departed.Move(tx, r.From, r.To)
	endTenure(tx, r.From, &userpb.Tenure{RenamedTo: r.To})
	queueRename(tx, r.From, r.To, r.Contacts)
	return nil
}

// deletePeerUser ends the rights that a peer cluster's user has under a JID or a placeholder. d is the peer's report, or nil.
func (h Hooks) deletePeerUser(tx *fsm.Tx, name string, d *userpb.Rename) error {
	if tx.Version() < SinceAccountIDs || VacatedBy(tx, name) != "" {
		return h.deleteContact(tx, name, d.GetContacts())
	}
	ended := &userpb.Tenure{Account: d.GetAccount(), Vacant: true}
	if h.Directory != nil {
		ended.Identity = h.Directory.Identity(tx, name)
	}
	if len(ended.Account) != idSize {
		ended.Account = []byte(deriveID(name, tx.Time(), Tick(tx)))
	} else if alias := Alias(name, ID(ended.Account)); d.Retained {
		keepSettings(tx, name, alias)
		if err := runRename(tx, name, alias, h.Shelve); err != nil {
			return err
		}
	}
	err := h.deleteContact(tx, name, d.GetContacts())
	endTenure(tx, name, ended)
	return err
}

func (h Hooks) deleteContact(tx *fsm.Tx, name string, contacts []string) error {
	for _, fn := range h.DeleteContact {
		if err := fn(tx, name, contacts); err != nil {
			return err
		}
	}
	config.RemoveUser(tx, name)
	if !IsPlaceholder(name) && !IsReserved(tx, name) {
		putHandover(tx, name, tx.Time().UnixNano(), false)
	}
	return nil
}
