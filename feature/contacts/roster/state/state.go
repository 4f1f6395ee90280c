// Package state stores roster items and presence subscriptions (RFC 6121 sections 2 and 3 and appendix A) in replicated
// state.
//
// Callers: the roster and presence features propose entries built here, read with Items, Get, Changed and Pending, and
// decode the change feed with DecodeChange.
//
// Invariants: a subscription change between two local users updates both rosters in one entry, so they never diverge; a
// roster's version increases with each change visible to its owner, and each item records the version of its last
// change (the log index, unless several changes share a record); an item that only represents an inbound request is
// hidden; a roster's counters match its items.
package state

import (
	"muster/feature/contacts/roster/state/rosterpb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/log"
)

// Limits of a roster.
const (
	MaxName    = 1023    // bytes of a contact's name
	MaxGroup   = 1023    // bytes of a group's name
	MaxGroups  = 64      // groups of one contact
	MaxRequest = 4 << 10 // bytes of a stored subscription request
	MaxRemoved = 256     // removals remembered, for roster versioning
)

// Settings of this module.
var (
	MaxContacts = config.Int("roster.max_contacts", 0, 0, 100_000, config.Cluster,
		"Maximum contacts in a user's roster. 0: no limit.")
	MaxRequests = config.Int("roster.max_requests", 1000, 1, 100_000, config.Cluster,
		"Maximum unanswered presence subscription requests that a user can have from senders who are not in the user's roster. Further requests are dropped. A local sender's request is dropped only if requests from local senders alone reach the limit.")
)

// Tables of this module. rosterTable has each user's version and counters, and removedTable the removed contacts.
var (
	Rosters      = fsm.NewTable[itemKey, *rosterpb.ItemRow]("roster.items", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	rosterTable  = fsm.NewTable[string, *rosterpb.RosterRow]("roster.rosters", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))
	removedTable = fsm.NewTable[removedKey, string]("roster.removed", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))
)

// Views of Rosters for the reads of every login and presence. They decode no more than these need.
var (
	itemsByStoredKey = Rosters.As[[]byte, *rosterpb.ItemRow]()
	storedItems      = Rosters.As[itemKey, []byte]()
)

type (
	itemKey    struct{ User, Contact string }
	holderKey  struct{ Contact, User string } // in an index of items by contact
	removedKey struct {
		User     string
		Revision uint64
	}
)

// Module returns the module of rosters.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/contacts/roster/state",
		Tables: []fsm.AnyTable{Rosters, rosterTable, removedTable, approvals, unsubscribed.Table, holderTable, shelvedItems, shelvedContacts, Outbox},
		Handlers: map[log.Kind]fsm.Handler{
			log.RosterSet:     fsm.HandleEntry(setItem),
			log.RosterIndex:   indexHolders,
			log.RosterRemove:  fsm.HandleEntry(removeItem),
			log.Subscription:  fsm.Handle(subscribe),
			log.RosterConnect: fsm.Handle(connect),
			log.RosterSent:    fsm.Handle(deleteSent),
		},
		UserDeleted:    DeleteUser,
		UserRenamed:    renameUser,
		UserRetained:   retainUser,
		UserRestored:   restoreUser,
		UserDeparted:   departUser,
		ContactRenamed: renameContact,
		ContactDeleted: deleteContact,
		RightsShelved:  shelveContact,
		UserDeleting:   recordFederated,
	}
}

// Item is a contact in a user's roster.
type Item struct {
	Contact   jid.JID // bare
	Name      string
	Groups    []string
	Sub       Sub
	Ask       bool   // the user has asked and not been answered (RFC 6121: ask='subscribe')
	Approved  bool   // a request of the contact will be accepted by itself (RFC 6121 section 3.4)
	PendingIn bool   // the contact has asked and not been answered
	Request   []byte // the contact's complete request; empty without PendingIn
	Revision  uint64 // roster version of the item's last change
	Hidden    bool   // only a request: not part of the roster that clients see
	Followed  bool   // it is in a group that the user follows; never stored
}

// State returns the item's subscription state.
func (i Item) State() State {
	return State{Sub: i.Sub, Ask: i.Ask, PendingIn: i.PendingIn, Approved: i.Approved}
}

// Known reports whether the roster's owner may learn the contact's name: one of the two let the other
// see presence, or the contact asked for it. An address that was only written down tells nothing.
func (i Item) Known() bool { return i.Sub != None || i.PendingIn || i.Followed }

// SetEntry creates or replaces name and groups of a contact; its subscription stays.
func SetEntry(user, contact jid.JID, name string, groups []string) *log.Entry {
	body := &rosterpb.Set{User: user.Bare().String(), Contact: contact.Bare().String(), Name: fsm.Text(name)}
	for _, g := range groups {
		body.Groups = append(body.Groups, fsm.Text(g))
	}
	return log.New(log.RosterSet, body)
}

// RemoveEntry removes a contact and both subscriptions. The result is an Outcome.
func RemoveEntry(user, contact jid.JID) *log.Entry {
	return log.New(log.RosterRemove, &rosterpb.Remove{User: user.Bare().String(), Contact: contact.Bare().String()})
}

// RemoveAndSendEntry is RemoveEntry whose stanzas go to the Outbox.
func RemoveAndSendEntry(user, contact jid.JID) *log.Entry {
	return log.New(log.RosterRemove, &rosterpb.Remove{User: user.Bare().String(), Contact: contact.Bare().String(), Send: true})
}

// Request is a presence stanza that changes a subscription.
type Request struct {
	From, To jid.JID // made bare
	Type     Type
	Payload  []byte // the complete stanza, of which at most MaxRequest bytes are kept: a longer one is kept without it
	Blocked  bool   // the recipient's blocking list refuses the sender: only the sender's roster changes
	Approve  bool   // a request is approved without asking the recipient
	Checked  uint64 // if not 0, the entry fails with Unavailable if either JID was released after this control log index
	Send     bool   // the resulting stanzas go to the Outbox
}

// SubscriptionEntry applies a subscription stanza to the rosters of both sides,
// as far as their domains are the cluster's. The result is an Outcome.
func SubscriptionEntry(r Request) *log.Entry {
	body := &rosterpb.Subscription{
		From: r.From.Bare().String(), To: r.To.Bare().String(), Type: uint32(r.Type),
		Blocked: r.Blocked, Approve: r.Approve, Checked: r.Checked, Send: r.Send,
	}
	if len(r.Payload) <= MaxRequest {
		body.Payload = r.Payload
	} else if r.Send {
		body.LargePayload = r.Payload
	}
	return log.New(log.Subscription, body)
}

// Outcome says what the runtime has to do after a subscription entry or a removal.
type Outcome struct {
	Stanzas []Stanza // presence stanzas to deliver or to send on, in order, unless they are in the Outbox
	Gained  []Watch  // who now receives whose presence
	Lost    []Watch  // who no longer does
	Stored  bool     // the request is kept, and delivered again at each login until it is answered
}

// Stanza is a subscription stanza between bare addresses that has to be passed on.
type Stanza struct {
	Type     Type
	From, To jid.JID
	Local    bool // To is a user of the cluster: deliver to its available sessions; else route to To's domain
	Auto     bool // made by the server; the first stanza of an entry is the client's own, if it is listed at all
}

// Watch is a pair of bare addresses: Watcher receives Subject's presence.
type Watch struct{ Watcher, Subject jid.JID }

// Own returns a contact that a user's roster holds, hidden or not. See Get for what clients see.
func Own(r fsm.Reader, user, contact jid.JID) (Item, bool) {
	row, ok := storedItems.Get(r, keyOf(user, contact))
	if !ok {
		return Item{}, false
	}
	return decodeItem(contact.Bare(), Rosters.Decode(row)), true
}

// Version returns the version of a user's roster; 0 if it never held anything.
func Version(r fsm.Reader, user jid.JID) uint64 { return loadRoster(r, user).Version }

// OwnItems returns the contacts that a user's roster holds, by address, without the hidden ones. See Items for what clients see.
func OwnItems(r fsm.Reader, user jid.JID) []Item {
	return collect(r, user, func(i *Item) bool { return !i.Hidden })
}

// CountOwn returns the number of OwnItems of a bare JID.
func CountOwn(r fsm.Reader, bare string) int { return int(rosterTable.Value(r, bare).Contacts) }

// Pending returns the items that hold an unanswered request, hidden ones
// included. It is quick if there are none.
func Pending(r fsm.Reader, user jid.JID) []Item {
	if loadRoster(r, user).Requests == 0 {
		return nil
	}
	return collect(r, user, func(i *Item) bool { return i.PendingIn })
}

// DecodeChange tells whose roster changed and the item before and after (nil: none), which callers must not modify.
// Hidden items are reported too. ok is false for a change of another table.
func DecodeChange(c fsm.Change) (user jid.JID, before, after *Item, ok bool) {
	if c.Table != Rosters {
		return jid.JID{}, nil, nil, false
	}
	d := fsm.Decoded(c, decodeChange)
	return d.user, d.before, d.after, true
}

type itemChange struct {
	user          jid.JID
	before, after *Item
}

func decodeChange(c fsm.Change) *itemChange {
	key := Rosters.KeyOf(c)
	contact := mustParse(key.Contact)
	d := &itemChange{user: mustParse(key.User)}
	if row, ok := Rosters.Before(c); ok {
		d.before = new(decodeItem(contact, row))
	}
	if row, ok := Rosters.After(c); ok {
		d.after = new(decodeItem(contact, row))
	}
	return d
}
