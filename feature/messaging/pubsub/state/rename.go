package state

import (
	"muster/fsm"
	"muster/fsm/user"
)

// renameUser moves a user's PEP nodes, and the user's subscriptions, affiliations and items in other nodes.
func renameUser(tx *fsm.Tx, from, to string) error {
	for key := range People.Keys(tx, from) {
		relist(tx, key.Holder, key.Node, key.JID, from, to)
	}
	for key := range guests.Keys(tx, from) {
		relist(tx, key.Holder, key.Node, key.JID, from, to)
	}
	for key, row := range Items.All(tx, from) {
		if row.Author != "" {
			contributed.Move(tx, contributedKey{row.Author, from, key.Node, key.ID}, contributedKey{row.Author, to, key.Node, key.ID})
		}
	}
	for _, item := range Contributions(tx, from) {
		if row, ok := Items.Get(tx, item); ok {
			row.Author = to
			Items.Put(tx, item, row)
		}
	}
	for key := range created.Keys(tx, from) {
		node := NodeKey{key.Service, key.Node}
		if row, ok := Nodes.Get(tx, node); ok {
			row.Creator = to
			Nodes.Put(tx, node, row)
		}
	}
	return fsm.MoveRows(Nodes, Items, order, accounts, contributed, created, quotas)(tx, from, to)
}

// relist moves what a node lists of a JID, where the node's holder or that JID is renamed.
func relist(tx *fsm.Tx, holder, node, who, from, to string) {
	row, ok := People.Get(tx, personKey{holder, node, who})
	if !ok {
		return
	}
	unlist(tx, holder, node, who)
	if who == to {
		return // it named somebody else, who never had an account
	}
	holder, who = user.RenameJID(holder, from, to), user.RenameJID(who, from, to)
	unlist(tx, holder, node, who)
	People.Put(tx, personKey{holder, node, who}, row)
	guests.Add(tx, guestKey{who, holder, node})
	for _, sub := range row.Subscriptions {
		if end := configOf(sub.Options).Get(Expire); end != "" {
			leases.Add(tx, leaseKey{end, who, holder, node, sub.Resource})
		}
	}
	if isService(holder) {
		countListed(tx, holder, node, 1)
		indexOwner(tx, holder, node, who, row.Affiliation)
	}
}

// moved reports whether a change of Items is due to a rename of the node's holder or the item's author.
func moved(r fsm.Reader, c fsm.Change, holder string, it Item) bool {
	if was, ok := Items.Before(c); ok {
		return was.Number == it.Number && was.Author != it.Author
	}
	p, ok := user.PendingRename(r, holder)
	return ok && p.Index == c.Index || user.IsAlias(holder)
}
