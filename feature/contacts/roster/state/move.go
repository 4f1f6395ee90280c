package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Snapshot encodes a roster, with its pending requests, for Adopt on another cluster.
func Snapshot(r fsm.Reader, owner jid.JID) []byte {
	var all rosterpb.Snapshot
	for _, i := range collect(r, owner, func(*Item) bool { return true }) {
		i.Revision = 0
		all.Items = append(all.Items, &rosterpb.Snapshot_Item{Contact: i.Contact.String(), Row: encodeItem(i)})
	}
	return fsm.Encode(&all)
}

// Unchanged is the condition that a roster is still as it is now.
func Unchanged(r fsm.Reader, owner jid.JID) fsm.Condition {
	return rosterTable.Unchanged(r, rosterKey(owner))
}

// Adopt gives a user who moves here the roster of a Snapshot, within another module's entry. It writes only the
// differences from an earlier snapshot, which may be empty, so that changes made here since then stay.
// It changes no other roster: for a local contact, that contact's own item decides the subscription.
func Adopt(tx *fsm.Tx, owner jid.JID, earlier, snapshot []byte) error {
	before, err := readSnapshot(owner, earlier)
	if err != nil {
		return err
	}
	after, err := readSnapshot(owner, snapshot)
	if err != nil {
		return err
	}
	known := map[jid.JID]*rosterpb.ItemRow{}
	for _, i := range before {
		known[i.Contact] = encodeItem(i)
	}
	b := openBook(tx, owner)
	b.renaming = true
	for _, i := range after {
		same := proto.Equal(known[i.Contact], encodeItem(i))
		if delete(known, i.Contact); same {
			continue
		}
		if user.Exists(tx, i.Contact.String()) {
			theirs, _ := Own(tx, i.Contact, owner)
			i = mirrored(i, theirs)
		}
		if old, ok := Own(tx, owner, i.Contact); ok {
			b.drop(old)
		}
		if i.Hidden && !i.PendingIn {
			continue
		}
		if err := b.put(Item{}, i); err != nil {
			return err
		}
	}
	for _, i := range before {
		if old, ok := Own(tx, owner, i.Contact); ok && known[i.Contact] != nil && old.Hidden {
			b.drop(old) // a withdrawn request
		}
	}
	b.row.Floor = b.bump() // versions of the other cluster mean nothing here
	b.save()
	return nil
}

// mirrored returns an item with the subscription state that the contact's item for the user implies.
func mirrored(i, theirs Item) Item {
	i.Sub = None
	switch to, from := theirs.Sub.HasFrom(), theirs.Sub.HasTo(); {
	case to && from:
		i.Sub = Both
	case to:
		i.Sub = To
	case from:
		i.Sub = From
	}
	if i.Ask, i.PendingIn = theirs.PendingIn, theirs.Ask; !i.PendingIn {
		i.Request = nil
	}
	i.Approved = i.Approved && !i.Sub.HasFrom() && !i.PendingIn
	i.Hidden = i.Hidden && i.Sub == None && !i.Ask
	return i
}

func readSnapshot(owner jid.JID, snapshot []byte) (items []Item, err error) {
	malformed := fault.New(fault.BadRequest, "roster.adopt", owner.String(), "malformed roster")
	var all rosterpb.Snapshot
	if proto.Unmarshal(snapshot, &all) != nil {
		return nil, malformed
	}
	for _, in := range all.Items {
		row := in.GetRow()
		_, contact, err := pair("roster.adopt", owner.String(), in.Contact)
		if err != nil || row == nil || row.Sub > uint32(Both) || len(row.Request) > MaxRequest || CheckItem(row.Name, row.Groups) != nil {
			return nil, malformed
		}
		i := Item{Contact: contact, Name: row.Name, Groups: slices.Clone(row.Groups), Sub: Sub(row.Sub), Request: row.Request}
		i.Ask, i.PendingIn = row.Ask && !i.Sub.HasTo(), row.PendingIn && !i.Sub.HasFrom()
		i.Approved, i.Hidden = row.Approved, row.Hidden && i.Sub == None && !i.Ask && !row.Approved
		items = append(items, i)
	}
	return items, nil
}

// departUser removes the roster of a user who has moved to a peer cluster. The contacts keep their items.
func departUser(tx *fsm.Tx, name string) error {
	owner := mustParse(name)
	for _, i := range collect(tx, owner, func(*Item) bool { return true }) {
		deleteItem(tx, owner, i)
		if _, ok := Own(tx, i.Contact, owner); ok && indexStarted(tx) {
			remoteHolders.Add(tx, keyOf(i.Contact, owner).byContact())
		}
	}
	moveShelved(tx, name, "")
	rosterTable.Delete(tx, rosterKey(owner))
	removedTable.DeleteAll(tx, rosterKey(owner))
	return nil
}

// renameContact replaces the JID of a peer cluster's user in the rosters of local users.
func renameContact(tx *fsm.Tx, oldName, newName string, contacts []string) error {
	holders := slices.Concat(contacts, holdersOf(tx, oldName))
	for _, key := range unsubscribed.Rows(tx, oldName) {
		holders = append(holders, key.User)
	}
	for _, holder := range holders {
		if err := replaceContact(tx, mustParse(holder), mustParse(oldName), mustParse(newName)); err != nil {
			return err
		}
	}
	return nil
}

// dropPeerContact removes a peer cluster's user from a roster. A request that the holder sent after that user's deletion
// waits here for the JID's next account, whose approval would give presence to a roster without the item.
func dropPeerContact(tx *fsm.Tx, holder jid.JID, item Item) {
	openBook(tx, holder).drop(item)
	if tx.Version() < log.WaitingRequests {
		return
	}

	if request, ok := Own(tx, item.Contact, holder); ok && request.Hidden && request.State() == (State{PendingIn: true}) {
		openBook(tx, item.Contact).drop(request)
	}
}

// deleteContact removes a peer cluster's deleted user from the rosters of local users, as DeleteUser does for a local one.
func deleteContact(tx *fsm.Tx, name string, contacts []string) error {
	if err := unshelveContact(tx, name, ""); err != nil {
		return err
	}
	deleted := mustParse(name)
	for _, contact := range slices.Concat(contacts, holdersOf(tx, name)) {
		if item, ok := Own(tx, mustParse(contact), deleted); ok {
			dropPeerContact(tx, mustParse(contact), item)
		}
	}
	if tx.Version() >= user.SinceHandover { // holdersOf includes the items below, whose first lookup scans all rosters
		return nil
	}
	for _, key := range unsubscribed.Rows(tx, name) { // requests that were in transit, and pre-approvals
		holder := mustParse(key.User)
		if item, ok := Own(tx, holder, deleted); ok && item.State() != (State{}) {
			openBook(tx, holder).drop(item)
		}
	}
	return nil
}

// Removed returns the contacts that were most recently removed from a roster.
func Removed(r fsm.Reader, owner jid.JID) (all []jid.JID) {
	for contact := range removedTable.Values(r, rosterKey(owner)) {
		all = append(all, mustParse(contact))
	}
	return all
}
