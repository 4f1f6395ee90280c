package state

import (
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Holders returns, for each of the contacts, the users who have a subscription or a request with it. It reads the keys
// of all rosters, so log handlers must not call it.
func Holders(r fsm.Reader, contacts map[jid.JID]bool) map[jid.JID][]jid.JID {
	all := map[jid.JID][]jid.JID{}
	for key, row := range storedItems.All(r) {
		contact := mustParse(key.Contact)
		if contacts[contact] && decodeItem(contact, Rosters.Decode(row)).State() != (State{}) {
			all[contact] = append(all[contact], mustParse(key.User))
		}
	}
	return all
}

// Mirror gives a user whose JID was remote until now the other half of what holder's roster says about it. It only adds.
// If the user's roster is full, nothing changes.
func Mirror(tx *fsm.Tx, newcomer, holder jid.JID) error {
	theirs, ok := Own(tx, holder, newcomer)
	if !ok {
		return nil
	}
	old, exists := Own(tx, newcomer, holder)
	next := old
	next.Contact = holder
	if theirs.Sub.HasTo() {
		next.Sub |= From
	}
	if theirs.Sub.HasFrom() {
		next.Sub |= To
	}
	next.Ask = (old.Ask || theirs.PendingIn) && !next.Sub.HasTo()
	if next.PendingIn = (old.PendingIn || theirs.Ask) && !next.Sub.HasFrom(); !next.PendingIn {
		next.Request = nil
	}
	if next.State() == old.State() {
		return nil
	}
	next.Hidden = next.State() == State{PendingIn: true} && (!exists || old.Hidden)
	if err := openBook(tx, newcomer).put(old, next); !fault.Is(err, fault.TooLarge) {
		return err
	}
	return nil
}
