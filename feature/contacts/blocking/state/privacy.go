package state

import (
	"cmp"
	"fmt"
	"slices"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Privacy lists (XEP-0016). The blocklist consists of the default list's complete blocks (XEP-0191 section 5), and
// each handler updates both.

// Limits of privacy lists.
var (
	MaxLists = config.Int("privacy.max_lists", 20, 1, 100, config.Cluster,
		"Maximum privacy lists (XEP-0016) per user.")
	MaxItems = config.Int("privacy.max_items", 1000, 1, 10_000, config.Cluster,
		"Maximum items in all privacy lists of a user together. Blocked JIDs in the default list count against blocking.max_blocked instead.")
)

// maxText is the limit of a list's name and an item's value, in bytes: that of a JID's three parts.
const maxText = 3071

// PrivacyTable holds the privacy lists. A row stays until its user is deleted, so that its revision only rises.
var PrivacyTable = fsm.NewTable[string, *blockingpb.PrivacyRow]("blocking.privacy", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(5)

// Traffic is a set of stanza classes that an item applies to.
type Traffic uint32

// The classes. Other stands for what only an item without children covers: subscription stanzas, probes and
// outbound messages and IQs.
const (
	Message Traffic = 1 << iota
	IQ
	PresenceIn
	PresenceOut
	Other
)

// The types of items.
const (
	ByJID          = "jid"
	ByGroup        = "group"
	BySubscription = "subscription"
)

// Item is a rule of a privacy list.
type Item struct {
	Order   uint32
	Type    string // "": matches everyone
	Value   string
	Deny    bool
	Traffic Traffic // 0: all stanzas
	JID     jid.JID // Value, parsed; set by the readers of this package
}

// Covers reports whether the item applies to a class of stanzas.
func (i *Item) Covers(t Traffic) bool { return i.Traffic == 0 || i.Traffic&t != 0 }

// blocks reports whether the item is an entry of the blocklist.
func (i *Item) blocks() bool { return i.Type == ByJID && i.Deny && i.Traffic == 0 }

// PrivacyList is a named list of rules, in ascending order.
type PrivacyList struct {
	ID    uint64 // stays when the list is edited
	Name  string
	Items []Item
}

// Privacy holds a user's privacy lists.
type Privacy struct {
	Revision uint64
	Default  uint64 // ID; 0: none
	Lists    []PrivacyList
}

// ByID returns a list; nil if there is none. p may be nil.
func (p *Privacy) ByID(id uint64) *PrivacyList {
	return p.find(func(l PrivacyList) bool { return l.ID == id })
}

// ByName returns a list; nil if there is none. p may be nil.
func (p *Privacy) ByName(name string) *PrivacyList {
	return p.find(func(l PrivacyList) bool { return l.Name == name })
}

func (p *Privacy) find(match func(PrivacyList) bool) *PrivacyList {
	if p == nil {
		return nil
	}
	if i := slices.IndexFunc(p.Lists, match); i >= 0 {
		return &p.Lists[i]
	}
	return nil
}

// StoredPrivacy returns the lists that a user has written; nil if there never were any.
func StoredPrivacy(r fsm.Reader, u jid.JID) *Privacy {
	return DecodePrivacy(PrivacyTable.Get(r, u.Bare().String()))
}

// DecodePrivacy converts a row of PrivacyTable; nil if it does not exist.
func DecodePrivacy(row *blockingpb.PrivacyRow, exists bool) *Privacy {
	if !exists {
		return nil
	}
	p := &Privacy{Revision: row.Revision, Default: row.DefaultId}
	for _, l := range row.Lists {
		p.Lists = append(p.Lists, decodeList(l))
	}
	return p
}

func decodeList(l *blockingpb.List) PrivacyList {
	out := PrivacyList{ID: l.GetId(), Name: l.GetName()}
	for _, i := range l.GetItems() {
		item := Item{Order: i.Order, Type: i.Type, Value: i.Value, Deny: i.Deny, Traffic: Traffic(i.Traffic)}
		if item.Type == ByJID {
			item.JID, _ = jid.Parse(item.Value) // check rejects a malformed one
		}
		out.Items = append(out.Items, item)
	}
	return out
}

func (l *PrivacyList) encode() *blockingpb.List {
	out := &blockingpb.List{Id: l.ID, Name: fsm.Text(l.Name)}
	for _, i := range l.Items {
		out.Items = append(out.Items, &blockingpb.Item{Order: i.Order, Type: i.Type, Value: fsm.Text(i.Value), Deny: i.Deny, Traffic: uint32(i.Traffic)})
	}
	return out
}

// PrivacyOf returns a user's lists as clients see them: a blocklist without a default list appears as one.
func PrivacyOf(r fsm.Reader, u jid.JID) *Privacy {
	p := cmp.Or(StoredPrivacy(r, u), &Privacy{})
	if p.Default != 0 {
		return p
	}
	if blocked := List(r, u); len(blocked) > 0 {
		l := PrivacyList{ID: p.Revision + 1, Name: "blocklist"}
		for n := 2; p.ByName(l.Name) != nil; n++ {
			l.Name = fmt.Sprintf("blocklist-%d", n)
		}
		l.prepend(blocked)
		p.Revision, p.Default, p.Lists = l.ID, l.ID, append(p.Lists, l)
	}
	return p
}

// prepend puts complete blocks ahead of the items, and renumbers these if there is no room before them.
func (l *PrivacyList) prepend(blocked []jid.JID) {
	items := make([]Item, 0, len(blocked)+len(l.Items))
	for n, j := range blocked {
		items = append(items, Item{Order: uint32(n), Type: ByJID, Value: j.String(), JID: j, Deny: true})
	}
	renumber := len(l.Items) > 0 && int64(l.Items[0].Order) < int64(len(blocked))
	for _, item := range l.Items {
		if renumber {
			item.Order = uint32(len(items))
		}
		items = append(items, item)
	}
	l.Items = items
}

// PutListEntry creates or replaces a privacy list; without items it deletes it.
func PutListEntry(u jid.JID, name string, items []Item) *log.Entry {
	l := PrivacyList{Name: name, Items: items}
	return log.New(log.PrivacyPut, &blockingpb.PutList{User: u.Bare().String(), List: l.encode()})
}

// DefaultEntry makes a list the user's default; "" declines a default list.
func DefaultEntry(u jid.JID, name string) *log.Entry {
	return log.New(log.PrivacyDefault, &blockingpb.SetDefault{User: u.Bare().String(), Name: fsm.Text(name)})
}

// check sorts a list's items and validates them (XEP-0016 section 2.1).
func (l *PrivacyList) check() error {
	bad := func(text string) error { return fault.New(fault.BadRequest, "privacy.put", "", text) }
	if l.Name == "" || len(l.Name) > maxText {
		return bad("the list's name is missing or too long")
	}
	slices.SortStableFunc(l.Items, func(a, b Item) int { return cmp.Compare(a.Order, b.Order) })
	for n, i := range l.Items {
		switch {
		case n > 0 && i.Order == l.Items[n-1].Order:
			return bad("two items have the same order")
		case i.Traffic >= Other || len(i.Value) > maxText:
			return bad("an item is malformed or too long")
		case i.Type == "" && i.Value == "", i.Type == ByGroup && i.Value != "":
		case i.Type == ByJID && !i.JID.IsZero() && i.JID.String() == i.Value:
		case i.Type == BySubscription && slices.Contains([]string{"none", "to", "from", "both"}, i.Value):
		default:
			return bad("an item's value does not fit its type")
		}
	}
	return nil
}

func openPrivacy(tx *fsm.Tx, e *log.Entry, name string) (*Privacy, error) {
	u, err := jid.Parse(name)
	if err != nil || !user.Exists(tx, name) {
		return nil, fault.New(fault.NotFound, e.Kind.String(), name, "no such user")
	}
	return PrivacyOf(tx, u), nil
}

func noList(e *log.Entry) error {
	return fault.New(fault.NotFound, e.Kind.String(), "", "there is no such privacy list")
}

func putList(tx *fsm.Tx, e *log.Entry, body *blockingpb.PutList) error {
	p, err := openPrivacy(tx, e, body.User)
	if err != nil {
		return err
	}

	editsDefault := len(body.IfUnchanged) > 0 && CanEditDefault(tx)
	if editsDefault && !slices.Equal(body.IfUnchanged, p.digest()) {
		return errListsChanged.New(body.User)
	}

	next := decodeList(body.List)
	if err := next.check(); err != nil {
		return err
	}
	switch have, before := p.ByName(next.Name), p.size(); {
	case len(next.Items) == 0 && have == nil:
		return noList(e)
	case len(next.Items) == 0:
		p.drop(have.ID)
	case have == nil && int64(len(p.Lists)) >= MaxLists.Get(tx, 0):
		return fault.New(fault.TooLarge, "privacy.put", body.User, "too many privacy lists; delete one first")
	default:
		if have == nil {
			next.ID = p.nextRevision(tx)
			p.Lists = append(p.Lists, next)
		} else {
			have.Items = next.Items
		}
		if editsDefault {
			p.Default = p.ByName(next.Name).ID
		}
		if size := p.size(); size > before && size > MaxItems.Get(tx, 0) {
			return fault.New(fault.TooLarge, "privacy.put", body.User, "the privacy lists have too many items")
		}
	}
	return p.commit(tx, body.User)
}

func setDefault(tx *fsm.Tx, e *log.Entry, body *blockingpb.SetDefault) error {
	p, err := openPrivacy(tx, e, body.User)
	if err != nil {
		return err
	}
	if p.Default = 0; body.Name != "" {
		l := p.ByName(body.Name)
		if l == nil {
			return noList(e)
		}
		p.Default = l.ID
	}
	return p.commit(tx, body.User)
}

// size counts the items that privacy.max_items limits.
func (p *Privacy) size() (n int64) {
	for _, l := range p.Lists {
		for _, i := range l.Items {
			if l.ID != p.Default || !i.blocks() {
				n++
			}
		}
	}
	return n
}

func (p *Privacy) drop(id uint64) {
	p.Lists = slices.DeleteFunc(p.Lists, func(l PrivacyList) bool { return l.ID == id })
	if p.Default == id {
		p.Default = 0
	}
}

func (p *Privacy) nextRevision(tx *fsm.Tx) uint64 { return max(tx.Index(), p.Revision+1) }

// save writes the lists. The counter row exists for a user with lists, so that Any needs one read.
func (p *Privacy) save(tx *fsm.Tx, name string) {
	row := &blockingpb.PrivacyRow{Revision: p.nextRevision(tx), DefaultId: p.Default}
	for i := range p.Lists {
		row.Lists = append(row.Lists, p.Lists[i].encode())
	}
	PrivacyTable.Put(tx, name, row)
	if !countTable.Has(tx, name) {
		countTable.Add(tx, name)
	}
}

// commit saves the lists and derives the blocklist from the default one. A block of the blocking command
// stays unconditional unless the list now allows something ahead of it.
func (p *Privacy) commit(tx *fsm.Tx, name string) error {
	p.save(tx, name)
	before, wanted, allowed := count(tx, name), map[string]bool{}, false
	for _, i := range cmp.Or(p.ByID(p.Default), &PrivacyList{}).Items {
		allowed = allowed || !i.Deny
		if !i.blocks() || wanted[i.Value] {
			continue
		}
		wanted[i.Value] = true
		key := ListKey{name, i.Value}
		if origin, have := Lists.Get(tx, key); !have || allowed && origin != fromList {
			Lists.Put(tx, key, fromList)
		}
	}
	for key := range Lists.Keys(tx, name) {
		if !wanted[key.JID] {
			Lists.Delete(tx, key)
		}
	}
	if n := len(wanted); n > int(before) && int64(n) > MaxBlocked.Get(tx, 0) {
		return fault.New(fault.TooLarge, "privacy.put", name, "the default list blocks too many JIDs")
	}
	setCount(tx, name, uint32(len(wanted)))
	return nil
}

// mirror applies a blocking command to the stored default list, if there is one. It runs after the blocklist changed.
func mirror(tx *fsm.Tx, name string, added []string) {
	p := StoredPrivacy(tx, jid.MustParse(name))
	if p == nil || p.Default == 0 {
		return
	}
	var first []jid.JID
	moved := map[string]bool{}
	for _, text := range added {
		if !moved[text] {
			moved[text], first = true, append(first, jid.MustParse(text))
		}
	}
	l := p.ByID(p.Default)
	l.Items = slices.DeleteFunc(l.Items, func(i Item) bool {
		blocked := Lists.Has(tx, ListKey{name, i.Value})
		return i.blocks() && (!blocked || moved[i.Value])
	})
	l.prepend(first)
	if len(l.Items) == 0 {
		p.drop(l.ID)
	}
	p.save(tx, name)
}
