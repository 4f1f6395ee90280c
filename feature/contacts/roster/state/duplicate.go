package state

import (
	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// While a local account has the JID of a peer cluster's user, the subscriptions with the peer's user are shelved.
// The contact in these keys is a placeholder JID.
var (
	shelvedItems    = fsm.NewTable[itemKey, *rosterpb.ItemRow]("roster.shelved", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover)
	shelvedContacts = fsm.NewTable[holderKey, fsm.None]("roster.shelved-contacts", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover)
)

// shelveContact implements fsm.Module.RightsShelved.
func shelveContact(tx *fsm.Tx, from, to string) error {
	if user.IsPlaceholder(from) || user.IsReserved(tx, from) {
		return unshelveContact(tx, from, to)
	}
	for _, holder := range holdersOf(tx, from) {
		item, _ := Own(tx, mustParse(holder), mustParse(from))
		dropPeerContact(tx, mustParse(holder), item)
		putShelved(tx, itemKey{holder, to}, encodeItem(item))
	}
	return nil
}

// unshelveContact restores the items under the JID that the peer's user has now, or deletes them if that is "".
func unshelveContact(tx *fsm.Tx, placeholder, name string) error {
	for key := range shelvedContacts.Keys(tx, placeholder) {
		row := takeShelved(tx, itemKey{key.User, placeholder})
		if name == "" {
			continue
		}
		if user.IsPlaceholder(name) {
			putShelved(tx, itemKey{key.User, name}, row)
			continue
		}
		if err := putBack(tx, mustParse(key.User), decodeItem(mustParse(name), row)); err != nil {
			return err
		}
	}
	return nil
}

// putBack writes an item that was set aside. If the owner has added the contact again, that item's name and groups stay.
func putBack(tx *fsm.Tx, owner jid.JID, item Item) error {
	b := openBook(tx, owner)
	b.renaming = true
	old, exists := Own(tx, owner, item.Contact)
	if exists && !old.Hidden {
		item.Name, item.Groups, item.Hidden = old.Name, old.Groups, false
	}
	item.Revision = old.Revision
	return b.put(old, item)
}

// moveShelved gives a local user's shelved items to the user's new JID, or deletes them if that is "".
func moveShelved(tx *fsm.Tx, from, to string) {
	for key := range shelvedItems.Keys(tx, from) {
		row := takeShelved(tx, key)
		if to != "" {
			putShelved(tx, itemKey{to, key.Contact}, row)
		}
	}
}

func putShelved(tx *fsm.Tx, key itemKey, row *rosterpb.ItemRow) {
	shelvedItems.Put(tx, key, row)
	shelvedContacts.Add(tx, key.byContact())
}

func takeShelved(tx *fsm.Tx, key itemKey) *rosterpb.ItemRow {
	row := shelvedItems.Value(tx, key)
	shelvedItems.Delete(tx, key)
	shelvedContacts.Delete(tx, key.byContact())
	return row
}
