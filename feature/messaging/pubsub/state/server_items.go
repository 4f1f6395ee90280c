package state

import (
	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
)

// AddPrivateItem publishes an item to a user's private node within another module's entry, unless the node has an item
// with that ID. It displaces nothing: if the item exceeds a limit, it changes nothing and returns false.
func AddPrivateItem(tx *fsm.Tx, owner, node, id string, xml []byte) bool {
	if _, have := tx.Get(Items, fsm.Key(owner, node, id)); have {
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
