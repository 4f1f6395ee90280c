package state

import (
	"time"

	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
)

// PrivateNode is the name of a PEP node that only its owner may read (XEP-0223). Features of earlier subjects use it
// through an interface.
type PrivateNode string

// privateOptions is such a node's configuration, as the web chat creates it.
var privateOptions = []Given{
	{Name: AccessModel, Values: []string{"whitelist"}},
	{Name: MaxItems, Values: []string{"max"}},
	{Name: PersistItems, Values: []string{"true"}},
	{Name: SendLast, Values: []string{"never"}},
}

// Item returns an item's payload and the time of its publication, which is zero without one.
func (n PrivateNode) Item(r fsm.Reader, user jid.JID, id string) (xml []byte, published time.Time) {
	item, _ := GetItem(r, user, string(n), id)
	return item.XML, item.Time
}

// PublishEntry publishes an item, and creates the node if it does not exist. It is rejected if the node is not private.
func (n PrivateNode) PublishEntry(r fsm.Reader, user jid.JID, id string, xml []byte) *log.Entry {
	options := privateOptions
	if node, exists := GetNode(r, user, string(n)); exists && node.Config.Get(AccessModel) == "whitelist" {
		options = nil
	}
	return PublishEntry(user, string(n), options, Item{ID: id, XML: xml})
}

// Table returns the table whose changes Changed decodes.
func (PrivateNode) Table() fsm.AnyTable { return Items }

// Changed returns whose item has changed; false for an item of another node.
func (n PrivateNode) Changed(ch fsm.Change) (user jid.JID, ok bool) {
	user, name, _ := DecodeKey(ch)
	return user, name == string(n)
}
