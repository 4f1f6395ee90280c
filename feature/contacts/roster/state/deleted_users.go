package state

import (
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// A deletion ends all subscriptions, so both sides of each are set aside, by contact.
const (
	keptOwn    = "roster"        // the deleted user's item
	keptTheirs = "roster-theirs" // a local contact's item for the deleted user
	keptRemote = "roster-remote" // the contact had no local account
)

func retainUser(tx *fsm.Tx, name, alias string) error {
	owner := mustParse(name)
	for _, i := range collect(tx, owner, func(*Item) bool { return true }) {
		contact := i.Contact.String()
		user.Keep(tx, alias, keptOwn, contact, fsm.Encode(encodeItem(i)))
		if !user.Exists(tx, contact) {
			user.Keep(tx, alias, keptRemote, contact, nil)
		} else if theirs, ok := Own(tx, i.Contact, owner); ok {
			user.Keep(tx, alias, keptTheirs, contact, fsm.Encode(encodeItem(theirs)))
		}
	}
	return nil
}

func restoreUser(tx *fsm.Tx, alias, name string) error {
	kept := func(kind string) map[string][]byte {
		byContact := map[string][]byte{}
		for _, k := range user.TakeKept(tx, alias, kind) {
			byContact[k.Key] = k.Value
		}
		return byContact
	}
	owner, theirs, remote := mustParse(name), kept(keptTheirs), kept(keptRemote)
	for _, k := range user.TakeKept(tx, alias, keptOwn) {
		now := k.PresentJID(tx)
		counterpart, mutual := theirs[k.Key]
		_, wasRemote := remote[k.Key]
		if _, deleted := user.GetDeleted(tx, now); deleted && mutual { // the subscription returns with the contact
			user.Keep(tx, now, keptOwn, name, counterpart)
			user.Keep(tx, now, keptTheirs, name, k.Value)
		}
		if now == name || user.IsStandIn(now) {
			continue
		}
		own := decodeItem(mustParse(now), Rosters.Decode(k.Value))
		switch local := user.Exists(tx, now); {
		case local == wasRemote: // the contact has changed clusters, or got an account, without the other side
			own.Sub, own.Ask, own.Approved, own.PendingIn, own.Request = None, false, false, false, nil
		case mutual:
			if err := restoreItem(tx, own.Contact, decodeItem(owner, Rosters.Decode(counterpart)), user.OriginalJID(alias), k.Key); err != nil {
				return err
			}
		case !local && Federated(tx, own.Contact):
			own = resubscribed(own)
		}
		if err := restoreItem(tx, owner, own, k.Key, user.OriginalJID(alias)); err != nil {
			return err
		}
	}
	b := openBook(tx, owner)
	b.row.Floor = b.bump() // no client gets a delta from before the deletion
	b.save()
	return nil
}

// restoreItem replaces the owner's item for the contact. The two JIDs are those that a stored request names.
func restoreItem(tx *fsm.Tx, owner jid.JID, i Item, formerContact, formerOwner string) error {
	if i.Hidden && !i.PendingIn {
		return nil
	}
	i.Request = user.RenameInStanza(user.RenameInStanza(i.Request, formerContact, i.Contact.String()), formerOwner, owner.String())
	return putBack(tx, owner, i)
}
