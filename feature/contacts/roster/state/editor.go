package state

import (
	"slices"
	"sort"

	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// book is one user's roster within an entry: it keeps version, counters and tombstones in step with the items.
type book struct {
	tx   *fsm.Tx
	user jid.JID
	row  *rosterpb.RosterRow

	renaming bool // items only move, so roster.max_contacts does not apply
}

func openBook(tx *fsm.Tx, user jid.JID) *book {
	row, exists := rosterTable.Get(tx, rosterKey(user))
	if !exists && tx.Index() > 0 {
		// A version that a client kept from an earlier user of this name is too old for a delta.
		row.Floor = tx.Index() - 1
	}
	return &book{tx: tx, user: user, row: row}
}

// put replaces old, the zero Item if there was none, by next. The version rises if the user can see a difference.
func (b *book) put(old, next Item) error {
	wasNew := old.Contact.IsZero()
	wasVisible := !wasNew && !old.Hidden
	switch {
	case !wasVisible && !next.Hidden:
		limit := maxContacts(b.tx)
		if limit > 0 && !b.renaming && int64(b.row.Contacts)+int64(onlyFollowed(b.tx, b.user, next.Contact)) >= limit && !user.IsDuty(b.tx, b.user.String()) {
			return fault.New(fault.TooLarge, "roster.set", b.user.String(), "the roster is full; remove a contact first")
		}
		b.row.Contacts++
		if !wasNew {
			b.row.Hidden--
		}
	case wasNew:
		b.row.Hidden++
	}
	b.countRequest(old.PendingIn, next.PendingIn)
	if !next.Hidden && (!wasVisible || differs(old, next)) {
		next.Revision = b.bump()
	}
	indexApproval(b.tx, b.user, next.Contact, old.Approved, next.Approved)
	indexHolder(b.tx, b.user, next.Contact)
	Rosters.Put(b.tx, keyOf(b.user, next.Contact), encodeItem(next))
	b.save()
	return nil
}

// maxContacts returns the limit in force. One that nobody set was 1000 in the first cluster version.
func maxContacts(tx *fsm.Tx) int64 {
	if tx.Version() < 2 {
		if _, source, _ := config.Effective(tx, MaxContacts.Name(), 0); source == "default" {
			return 1000
		}
	}
	return MaxContacts.Get(tx, 0)
}

// drop removes an item and leaves a tombstone if the user could see it.
func (b *book) drop(old Item) {
	b.countRequest(old.PendingIn, false)
	deleteItem(b.tx, b.user, old)
	if old.Hidden {
		b.row.Hidden--
		if b.row.Hidden == 0 && !user.Exists(b.tx, b.user.String()) {
			rosterTable.Delete(b.tx, rosterKey(b.user)) // requests were all that there was
			return
		}
		b.save()
		return
	}
	b.row.Contacts--
	b.row.Removed++
	removedTable.Put(b.tx, removedKey{rosterKey(b.user), b.bump()}, old.Contact.String())
	if b.row.Removed > MaxRemoved {
		b.forgetOldest()
	}
	b.save()
}

func (b *book) forgetOldest() {
	if oldest, _, ok := removedTable.Range(b.tx, rosterKey(b.user)).First(); ok {
		removedTable.Delete(b.tx, oldest)
		b.row.Removed--
		b.row.Floor = oldest.Revision
	}
}

func (b *book) countRequest(before, after bool) {
	switch {
	case after && !before:
		b.row.Requests++
	case before && !after:
		b.row.Requests--
	}
}

// bump raises the roster's version: to the log index, or further if another change of the same record took that.
func (b *book) bump() uint64 {
	b.row.Version = max(b.tx.Index(), b.row.Version+1)
	return b.row.Version
}

func (b *book) save() { rosterTable.Put(b.tx, rosterKey(b.user), b.row) }

// differs reports whether a client sees a difference between two items.
func differs(a, b Item) bool {
	return a.Name != b.Name || !slices.Equal(a.Groups, b.Groups) || a.Sub != b.Sub || a.Ask != b.Ask || a.Approved != b.Approved
}

// Delta is one change of a roster since an earlier version.
type Delta struct {
	Item    Item // after a removal only Contact and Revision are set
	Removed bool
}

// Changed returns what changed in a roster after version since, each contact
// once in its final state, in order of modification with rising Revisions (RFC
// 6121 section 2.6). ok is false if the deltas are no longer known: send the
// full roster then.
func Changed(r fsm.Reader, user jid.JID, since uint64) (deltas []Delta, ok bool) {
	row := loadRoster(r, user)
	if since > row.Version || since < row.Floor {
		return nil, false
	}
	if since == row.Version {
		return nil, true
	}
	return deltasSince(r, user, since), true
}

// Missed is Changed for the version of a running session. There, 0 means that this account's roster was empty, so the
// deltas are known until a removal is no longer retained.
func Missed(r fsm.Reader, user jid.JID, since uint64) (deltas []Delta, ok bool) {
	if since == 0 && loadRoster(r, user).Removed < MaxRemoved {
		return deltasSince(r, user, 0), true
	}
	return Changed(r, user, since)
}

func deltasSince(r fsm.Reader, user jid.JID, since uint64) (deltas []Delta) {
	last := map[jid.JID]int{}
	name := rosterKey(user)
	for key, contact := range removedTable.Range(r, name).From(removedKey{name, since + 1}).All() {
		d := Delta{Item: Item{Contact: mustParse(contact), Revision: key.Revision}, Removed: true}
		if at, again := last[d.Item.Contact]; again {
			deltas[at] = d
		} else {
			last[d.Item.Contact] = len(deltas)
			deltas = append(deltas, d)
		}
	}
	for _, i := range OwnItems(r, user) {
		at, removed := last[i.Contact]
		switch {
		case removed:
			deltas[at] = Delta{Item: i} // removed and added again
		case i.Revision > since:
			deltas = append(deltas, Delta{Item: i})
		}
	}
	sort.Slice(deltas, func(a, b int) bool { return deltas[a].Item.Revision < deltas[b].Item.Revision })
	return deltas
}

func loadRoster(r fsm.Reader, user jid.JID) *rosterpb.RosterRow {
	return rosterTable.Value(r, rosterKey(user))
}

func collect(r fsm.Reader, user jid.JID, want func(*Item) bool) (out []Item) {
	name := rosterKey(user)
	for key, row := range itemsByStoredKey.All(r, name) {
		contact := mustParse(string(key[len(name)+1:]))
		if i := decodeItem(contact, row); want(&i) {
			out = append(out, i)
		}
	}
	return out
}

func rosterKey(user jid.JID) string { return user.Bare().String() }

func keyOf(user, contact jid.JID) itemKey { return itemKey{rosterKey(user), rosterKey(contact)} }

func (k itemKey) byContact() holderKey { return holderKey{k.Contact, k.User} }

// mustParse parses an address out of a row, where only normalised ones get.
func mustParse(s string) jid.JID { return jid.MustParse(s) }

func decodeItem(contact jid.JID, row *rosterpb.ItemRow) Item {
	return Item{
		Contact: contact, Name: row.Name, Groups: row.Groups, Sub: Sub(row.Sub), Ask: row.Ask, Approved: row.Approved,
		PendingIn: row.PendingIn, Request: row.Request, Revision: row.Revision, Hidden: row.Hidden,
	}
}

func encodeItem(i Item) *rosterpb.ItemRow {
	return &rosterpb.ItemRow{
		Name: i.Name, Groups: i.Groups, Sub: uint32(i.Sub), Ask: i.Ask, Approved: i.Approved,
		PendingIn: i.PendingIn, Request: i.Request, Revision: i.Revision, Hidden: i.Hidden,
	}
}
