package state

import (
	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/fsm/user"
)

// renameUser moves a user's PEP nodes, and the user's subscriptions, affiliations and items in other nodes.
func renameUser(tx *fsm.Tx, from, to string) error {
	for _, key := range fsm.Keys(tx, People, fsm.Prefix(from)) {
		p := fsm.SplitKey(key)
		relist(tx, p[0], p[1], p[2], from, to)
	}
	for _, key := range fsm.Keys(tx, guests, fsm.Prefix(from)) {
		p := fsm.SplitKey(key)
		relist(tx, p[1], p[2], p[0], from, to)
	}
	tx.Scan(Items, fsm.Prefix(from), nil, func(k, v []byte) bool {
		p := fsm.SplitKey(k)
		if author := itemOf(p[2], v).Author; author != "" {
			tx.Move(contributed, fsm.Key(author, from, p[1], p[2]), fsm.Key(author, to, p[1], p[2]))
		}
		return true
	})
	for _, key := range fsm.Keys(tx, contributed, fsm.Prefix(from)) {
		var row pubsubpb.ItemRow
		if item := key[len(from)+1:]; fsm.Load(tx, Items, item, &row) {
			row.Author = to
			tx.Save(Items, item, &row)
		}
	}
	for _, key := range fsm.Keys(tx, created, fsm.Prefix(from)) {
		var row pubsubpb.NodeRow
		if node := key[len(from)+1:]; fsm.Load(tx, Nodes, node, &row) {
			row.Creator = to
			tx.Save(Nodes, node, &row)
		}
	}
	return fsm.MoveRows(Nodes, Items, order, accounts, contributed, created, quotas)(tx, from, to)
}

// relist moves what a node lists of a JID, where the node's holder or that JID is renamed.
func relist(tx *fsm.Tx, holder, node, who, from, to string) {
	var row pubsubpb.PersonRow
	if !fsm.Load(tx, People, fsm.Key(holder, node, who), &row) {
		return
	}
	unlist(tx, holder, node, who)
	if who == to {
		return // it named somebody else, who never had an account
	}
	holder, who = user.RenameJID(holder, from, to), user.RenameJID(who, from, to)
	unlist(tx, holder, node, who)
	tx.Save(People, fsm.Key(holder, node, who), &row)
	tx.Put(guests, fsm.Key(who, holder, node), nil)
	for _, sub := range row.Subscriptions {
		if end := configOf(sub.Options).Get(Expire); end != "" {
			tx.Put(leases, leaseKey(end, holder, node, who, sub), nil)
		}
	}
	if isService(holder) {
		countListed(tx, holder, node, 1)
		indexOwner(tx, holder, node, who, row.Affiliation)
	}
}

// moved reports whether a change of Items is due to a rename of the node's holder or the item's author.
func moved(r fsm.Reader, c fsm.Change, holder string, it Item) bool {
	if c.Before != nil {
		was := itemOf(it.ID, c.Before)
		return was.Number == it.Number && was.Author != it.Author
	}
	p, ok := user.PendingRename(r, holder)
	return ok && p.Index == c.Index || user.IsAlias(holder)
}
