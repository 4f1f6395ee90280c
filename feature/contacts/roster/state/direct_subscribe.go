package state

import (
	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// ConnectEntry subscribes a local user to a local contact and, unless oneWay, the contact to the user. The rosters end
// as after requests and approvals by both, at a fraction of the cost. A repeat changes nothing.
// Faults: NotFound, TooLarge if a roster is full.
func ConnectEntry(owner, contact jid.JID, oneWay bool) *log.Entry {
	return log.New(log.RosterConnect, &rosterpb.Connect{User: owner.Bare().String(), Contact: contact.Bare().String(), OneWay: oneWay})
}

func connect(tx *fsm.Tx, body *rosterpb.Connect) error {
	owner, contact, err := pair("roster.connect", body.User, body.Contact)
	if err != nil {
		return err
	}
	for _, name := range []string{body.User, body.Contact} {
		if !user.Exists(tx, name) {
			return noUser("roster.connect", name)
		}
	}
	own, theirs := Both, Both
	if body.OneWay {
		own, theirs = To, From
	}
	if err := grant(tx, owner, contact, own); err != nil {
		return err
	}
	return grant(tx, contact, owner, theirs)
}

// grant adds a subscription to an item, and ends the requests that it answers.
func grant(tx *fsm.Tx, owner, contact jid.JID, sub Sub) error {
	old, _ := Own(tx, owner, contact)
	next := old
	next.Contact, next.Hidden = contact, false
	next.Sub |= sub
	next.Ask = old.Ask && !sub.HasTo()
	if sub.HasFrom() {
		next.PendingIn, next.Request = false, nil
	}
	if next.State() == old.State() {
		return nil
	}
	return openBook(tx, owner).put(old, next)
}
