package state

import (
	"bytes"

	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/internal/jid"
)

// BookmarksNode is the PEP node of XEP-0402.
const BookmarksNode = "urn:xmpp:bookmarks:1"

// AddedExtensions is the whole content of a bookmark that the server has added for a room's member.
const AddedExtensions = `<extensions><added xmlns="urn:muster:chat"/></extensions>`

// IsAdded reports whether an item is a bookmark as the server has added it. It holds nothing of the user's, so an import replaces it.
func IsAdded(node string, it Item) bool {
	return node == BookmarksNode && bytes.HasSuffix(it.XML, []byte(`">`+AddedExtensions+"</conference>"))
}

// HasOwnBookmarks reports whether a user has a bookmark that the server has not added.
func HasOwnBookmarks(r fsm.Reader, owner jid.JID) (has bool) {
	Newest(r, owner, BookmarksNode, 0, func(it Item) bool {
		has = !IsAdded(BookmarksNode, it)
		return !has
	})
	return has
}

// AddPrivateItem publishes an item to a user's private node within another module's entry, unless the node has an item
// with that ID. It displaces nothing: if the item exceeds a limit, it changes nothing and returns false.
func AddPrivateItem(tx *fsm.Tx, owner, node, id string, xml []byte) bool {
	if Items.Has(tx, ItemKey{owner, node, id}) {
		return true
	}
	s, err := open(tx, "pubsub.publish", owner, node)
	item, maxItems := &pubsubpb.Item{Id: id, Xml: xml}, MaxItemsPerNode.Get(tx, 0)
	if err != nil || s.check(item) != nil || int64(s.node.Items) >= maxItems ||
		int64(s.account.Bytes-s.account.Contributed+size(id, xml)) > MaxAccountBytes.Get(tx, 0) {
		return false
	}
	if !s.have && s.create(Config{SendLast: {"never"}}) != nil {
		return false
	}
	fixed := Config{}
	for _, option := range enforced {
		fixed[option.Name] = option.Values
	}
	s.node.Options = configOf(s.node.Options).with(fixed).rows()
	s.put(item, "")
	s.save()
	return true
}

// RemoveItem retracts a user's item, if it exists, within another module's entry. Subscribers are notified.
func RemoveItem(tx *fsm.Tx, owner, node, id string) {
	if s, err := existing(tx, "pubsub.retract", owner, node); err == nil && s.drop(id) {
		s.announce(id)
		s.save()
	}
}
