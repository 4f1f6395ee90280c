package state

import (
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// While a local account has the JID of a peer cluster's user, the subscriptions with the peer's user are shelved.
var (
	shelvedItems    = fsm.NewTable[[]byte, []byte]("roster.shelved", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover)        // user, placeholder JID → item
	shelvedContacts = fsm.NewTable[[]byte, []byte]("roster.shelved-contacts", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover) // placeholder JID, user → empty
)

// shelveContact implements fsm.Module.RightsShelved.
func shelveContact(tx *fsm.Tx, from, to string) error {
	if user.IsPlaceholder(from) || user.IsReserved(tx, from) {
		return unshelveContact(tx, from, to)
	}
	for _, holder := range holdersOf(tx, from) {
		item, _ := Own(tx, mustParse(holder), mustParse(from))
		dropPeerContact(tx, mustParse(holder), item)
		putShelved(tx, holder, to, fsm.Encode(encodeItem(item)))
	}
	return nil
}

// unshelveContact restores the items under the JID that the peer's user has now, or deletes them if that is "".
func unshelveContact(tx *fsm.Tx, placeholder, name string) error {
	for _, key := range fsm.Keys(tx, shelvedContacts, fsm.Prefix(placeholder)) {
		holder := fsm.SplitKey(key)[1]
		row := takeShelved(tx, holder, placeholder)
		if name == "" {
			continue
		}
		if user.IsPlaceholder(name) {
			putShelved(tx, holder, name, row)
			continue
		}
		if err := putBack(tx, mustParse(holder), decodeItem(mustParse(name), row)); err != nil {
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
	for _, key := range fsm.Keys(tx, shelvedItems, fsm.Prefix(from)) {
		placeholder := fsm.SplitKey(key)[1]
		if row := takeShelved(tx, from, placeholder); to != "" {
			putShelved(tx, to, placeholder, row)
		}
	}
}

func putShelved(tx *fsm.Tx, holder, placeholder string, row []byte) {
	tx.Put(shelvedItems, fsm.Key(holder, placeholder), row)
	tx.Put(shelvedContacts, fsm.Key(placeholder, holder), nil)
}

func takeShelved(tx *fsm.Tx, holder, placeholder string) []byte {
	row, _ := tx.Get(shelvedItems, fsm.Key(holder, placeholder))
	tx.Delete(shelvedItems, fsm.Key(holder, placeholder))
	tx.Delete(shelvedContacts, fsm.Key(placeholder, holder))
	return row
}
