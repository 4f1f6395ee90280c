package state

import (
	"cmp"
	"slices"

	peering "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// unsubscribed indexes the items without a subscription. Any other item has a counterpart in the contact's own roster.
var unsubscribed = fsm.NewMentions("roster.mentions", user.SinceRename, storedItems, func(key itemKey, value []byte) []string {
	if subOf(value) != None {
		return nil
	}
	return []string{key.Contact}
})

// subField is the number of the field sub in rosterpb.ItemRow.
const subField = 3

// subOf reads only the subscription of an item, because building the index reads every item of the cluster.
func subOf(item []byte) (sub Sub) {
	fsm.EachField(Rosters, item, func(f fsm.Field) {
		if f.Number == subField {
			sub = Sub(f.Varint)
		}
	})
	return sub
}

// renameUser copies a user's roster to the new JID and replaces the old JID in the rosters of local users.
func renameUser(tx *fsm.Tx, oldName, newName string) error {
	from, to := mustParse(oldName), mustParse(newName)
	items := collect(tx, from, func(i *Item) bool { return i.Contact != to })
	moveShelved(tx, oldName, newName)
	var holders []jid.JID
	for _, key := range unsubscribed.Rows(tx, oldName) {
		holders = append(holders, mustParse(key.User))
	}
	for _, i := range items {
		holders = append(holders, i.Contact)
	}
	for _, holder := range holders {
		if err := replaceContact(tx, holder, from, to); err != nil {
			return err
		}
	}
	b := openBook(tx, to)
	b.renaming = true
	version := b.row.Version
	for _, i := range items {
		if Federated(tx, i.Contact) {
			if i = resubscribed(i); i.Hidden {
				continue
			}
		}
		i.Request = user.RenameInStanza(i.Request, oldName, newName)
		waiting, _ := Own(tx, to, i.Contact) // a request for the new JID
		if !waiting.Contact.IsZero() {
			b.drop(waiting)
		}
		b.row.Version = version // all items get one version, and no client gets a delta from before it
		if err := b.put(Item{}, i); err != nil {
			return err
		}
	}
	if rosterTable.Has(tx, rosterKey(from)) {
		b.row.Version = version
		b.row.Floor = b.bump()
		b.save()
	}
	return nil
}

// Federated reports whether a contact is on a server that does not learn of renames: neither this cluster nor a peer.
func Federated(r fsm.Reader, contact jid.JID) bool {
	if user.IsLocal(r, contact) || user.RemoteTransport(r, contact) == peering.Transport {
		return false
	}
	for _, peer := range peering.Peers(r) { // a peer's user who is being renamed there is missing from the directory
		if !config.IsDomain(r, contact.Domain) && slices.Contains(peer.Domains, contact.Domain) {
			return false
		}
	}
	return true
}

// resubscribed returns the item of a federated contact, whose server knows only the old JID. The user asks again for the
// contact's presence, and pre-approves the contact's request.
func resubscribed(i Item) Item {
	i.Ask, i.Approved = i.Ask || i.Sub.HasTo(), i.Approved || i.Sub.HasFrom()
	i.Sub, i.PendingIn, i.Request = None, false, nil
	return i
}

// replaceContact replaces from by to in one roster, if it has from. An item for to is merged into it.
func replaceContact(tx *fsm.Tx, holder, from, to jid.JID) error {
	item, ok := Own(tx, holder, from)
	if !ok {
		return nil
	}
	b := openBook(tx, holder)
	b.renaming = true
	b.drop(item)
	if holder == to {
		return nil
	}
	other, _ := Own(tx, holder, to)
	item.Contact, item.Name = to, cmp.Or(item.Name, other.Name)
	item.Request = user.RenameInStanza(item.Request, from.String(), to.String())
	if len(item.Groups) == 0 {
		item.Groups = other.Groups
	}
	item.Hidden = item.Hidden && (other.Contact.IsZero() || other.Hidden)
	item.Revision = other.Revision
	if request, ok := Own(tx, to, holder); ok {
		openBook(tx, to).drop(request)
	}
	return b.put(other, item)
}

// RenameStanzas returns the subscription stanzas that a rename owes to federated contacts: they end the subscriptions
// of the old JID, so that its next holder has none, and ask for those of the new JID.
func RenameStanzas(r fsm.Reader, from, to jid.JID) (all []Stanza) {
	for _, i := range OwnItems(r, to) {
		if !Federated(r, i.Contact) {
			continue
		}
		if i.Approved || i.Sub.HasFrom() {
			all = append(all, Stanza{Type: Unsubscribed, From: from, To: i.Contact})
		}
		if i.Ask || i.Sub.HasTo() {
			all = append(all, Stanza{Type: Unsubscribe, From: from, To: i.Contact}, Stanza{Type: Subscribe, From: to, To: i.Contact})
		}
	}
	return slices.DeleteFunc(all, func(s Stanza) bool { return user.IsAlias(s.From.String()) }) // the deletion has ended those
}
