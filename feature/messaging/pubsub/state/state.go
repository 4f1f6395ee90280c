// Package state stores PEP nodes (XEP-0163, XEP-0060) with their items, affiliations and subscriptions in replicated
// state. The standalone service uses the same rows (service.go).
//
// Callers: the pubsub feature proposes and reads; features that offer the same data in a legacy format read nodes and
// propose their own entries.
//
// Invariants: items are numbered in publication order, and a full node evicts the oldest; counters equal the number of
// rows; a deleted user is removed from their own nodes and from those of others.
package state

import (
	"fmt"
	"strconv"
	"time"

	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/log"
)

// Limits that are settings.
var (
	MaxItemsPerNode = config.Int("pubsub.max_items", 10_000, 10, 100_000, config.Cluster,
		"Maximum items per PEP or pubsub service node, such as a user's bookmarks.")
	MaxItemBytes = config.Int("pubsub.max_item_bytes", 200<<10, 1<<10, 250<<10, config.Cluster,
		"Maximum size of one PEP or pubsub service item, in bytes. Avatars are usually the largest.").Size(config.Bytes)
	MaxAccountBytes = config.Int("pubsub.max_account_bytes", 10<<20, 100<<10, 1<<30, config.Cluster,
		"Maximum total size of a user's PEP items, in bytes.").Size(config.Bytes)
	MaxContributedBytes = config.Int("pubsub.max_contributed_bytes", 5<<20, 0, 1<<30, config.Cluster,
		"Maximum total size of the items that others publish to a user's PEP nodes, in bytes, in addition to the user's own quota. 0: others cannot publish.").Size(config.Bytes)
	MaxContributorBytes = config.Int("pubsub.max_contributor_bytes", 256<<10, 1<<10, 1<<30, config.Cluster,
		"Maximum total size of the items that one JID publishes to another user's PEP nodes or to one pubsub service node, in bytes. JIDs with the publisher or owner affiliation are exempt.").Size(config.Bytes)
)

// Limits that are fixed.
const (
	MaxNodes   = 1000 // of a user: some clients have one for each device
	MaxPeople  = 1000 // listed in a node
	maxClients = 20   // subscriptions of one person to a node
	maxName    = 1023 // bytes of a node's or an item's name
)

// Tables of this module.
var (
	Nodes     = fsm.NewTable[NodeKey, *pubsubpb.NodeRow]("pubsub.nodes", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	Items     = fsm.NewTable[ItemKey, *pubsubpb.ItemRow]("pubsub.items", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	order     = fsm.NewTable[orderKey, string]("pubsub.order", fsm.ByKey(1, fsm.WithAccount, fsm.Internal))           // → item ID
	Retracted = fsm.NewTable[retractedKey, fsm.None]("pubsub.retracted", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)) // others are to be told
	People    = fsm.NewTable[personKey, *pubsubpb.PersonRow]("pubsub.people", fsm.ByKey(1, fsm.WithAccount, fsm.Exported))
	guests    = fsm.NewTable[guestKey, fsm.None]("pubsub.guests", fsm.ByKey(1, fsm.WithAccount, fsm.Shown))
	accounts  = fsm.NewTable[string, *pubsubpb.AccountRow]("pubsub.accounts", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)) // by user
)

// Tables that came with cluster version 4.
var (
	contributed = fsm.NewTable[contributedKey, string]("pubsub.contributed", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)) // items of others than the user → bytes, in decimal
	leases      = fsm.NewTable[leaseKey, fsm.None]("pubsub.leases", fsm.Naming(fsm.WithAccount, fsm.Internal))            // subscriptions that end by themselves
)

// NodeKey names a node. Holder is the bare JID of a user, or the domain of a standalone service.
type NodeKey struct{ Holder, Node string }

// ItemKey names an item of a node.
type ItemKey struct{ Holder, Node, ID string }

type (
	orderKey       struct{ Holder, Node, Number string }    // Number is sortable
	retractedKey   struct{ Holder, Node, Index, ID string } // Index, of the log, is sortable; no ID: all items
	personKey      struct{ Holder, Node, JID string }
	guestKey       struct{ JID, Holder, Node string }
	contributedKey struct{ Author, Holder, Node, ID string }
	leaseKey       struct{ End, JID, Holder, Node, Resource string }
)

// sortable returns a number as keys store it.
func sortable(n uint64) string { return fmt.Sprintf("%016x", n) }

// Module returns the module of publish-subscribe.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/messaging/pubsub/state",
		Tables: []fsm.AnyTable{Nodes, Items, order, Retracted, People, guests, accounts},
		Handlers: map[log.Kind]fsm.Handler{
			log.PubSubPublish: fsm.Handle(publish), log.PubSubRetract: fsm.Handle(retract), log.PubSubConfigure: fsm.Handle(configure),
			log.PubSubRemove: fsm.Handle(remove), log.PubSubEntity: fsm.Handle(person),
		},
		UserDeleted:    DeleteUser,
		UserRenamed:    renameUser,
		UserDeparted:   deleteNodes,
		ContactRenamed: fsm.ForContacts(renameUser),
		RightsShelved:  renameUser,
		ContactDeleted: fsm.AsForUsers(DeleteUser),
	}
}

// LaterModule returns what came with a later cluster version, with tables that nodes of earlier releases do not compare: others
// publish, and subscriptions have options. Module forgets deleted users there too.
func LaterModule() fsm.Module {
	return fsm.Module{
		Name:     "feature/messaging/pubsub/state",
		Tables:   []fsm.AnyTable{contributed, leases, served, owners, created, quotas},
		Handlers: map[log.Kind]fsm.Handler{log.PubSubContribute: fsm.Handle(contribute), log.PubSubSubscribe: fsm.Handle(subscribeWith), log.PubSubLapse: fsm.Handle(lapse)},
	}
}

// Choices returns what an option can be in this cluster; nil: any text.
func Choices(r fsm.Reader, o Option) []string { return o.Offered(cluster.Version(r)) }

// Item is one item of a node.
type Item struct {
	ID     string // "" in an entry: the log gives it one, which is in the result
	XML    []byte // payload, canonical with its own namespace; empty: none
	Number uint64
	Time   time.Time
	Author string // bare address; "": the user
}

// Node is a node with its configuration.
type Node struct {
	Name    string
	Config  Config
	Items   int
	Service bool    // it belongs to a standalone service
	Creator jid.JID // of a service node; zero once that user is deleted
}

// Given is an option as a client gave it.
type Given struct {
	Name   string
	Values []string
}

func wire(options []Given) (out []*pubsubpb.Option) {
	for _, o := range options {
		values := make([]string, len(o.Values))
		for i, v := range o.Values {
			values[i] = fsm.Text(v)
		}
		out = append(out, &pubsubpb.Option{Name: fsm.Text(o.Name), Values: values})
	}
	return out
}

// PublishEntry publishes items. options are for a node that is made by that; one
// that exists must have them, else the result is Conflict. The result's value is for Published.
func PublishEntry(u jid.JID, node string, options []Given, items ...Item) *log.Entry {
	body := &pubsubpb.Publish{User: u.Bare().String(), Node: fsm.Text(node), Options: wire(options)}
	for _, it := range items {
		body.Items = append(body.Items, &pubsubpb.Item{Id: fsm.Text(it.ID), Xml: it.XML})
	}
	return log.New(log.PubSubPublish, body)
}

// Published returns the names of the items that an entry published.
func Published(result []byte) []string { return fsm.SplitKey(result) }

// RetractEntry removes items; NotFound if one of them is not there.
func RetractEntry(u jid.JID, node string, notify bool, items ...string) *log.Entry {
	body := &pubsubpb.Retract{User: u.Bare().String(), Node: fsm.Text(node), Notify: notify}
	for _, id := range items {
		body.Items = append(body.Items, fsm.Text(id))
	}
	return log.New(log.PubSubRetract, body)
}

// CreateEntry makes a node; Conflict if it exists.
func CreateEntry(u jid.JID, node string, options []Given) *log.Entry {
	return log.New(log.PubSubConfigure, &pubsubpb.Configure{User: u.Bare().String(), Node: fsm.Text(node), Options: wire(options), Create: true})
}

// ConfigureEntry changes options of a node.
func ConfigureEntry(u jid.JID, node string, options []Given) *log.Entry {
	return log.New(log.PubSubConfigure, &pubsubpb.Configure{User: u.Bare().String(), Node: fsm.Text(node), Options: wire(options)})
}

// DeleteEntry deletes a node with all that is in it.
func DeleteEntry(u jid.JID, node string) *log.Entry {
	return log.New(log.PubSubRemove, &pubsubpb.Remove{User: u.Bare().String(), Node: fsm.Text(node)})
}

// PurgeEntry removes all items of a node.
func PurgeEntry(u jid.JID, node string) *log.Entry {
	return log.New(log.PubSubRemove, &pubsubpb.Remove{User: u.Bare().String(), Node: fsm.Text(node), Purge: true})
}

// AffiliateEntry gives a person an affiliation with a node: publisher, member, outcast or none.
func AffiliateEntry(u jid.JID, node string, who jid.JID, affiliation string) *log.Entry {
	return log.New(log.PubSubEntity, &pubsubpb.Person{User: u.Bare().String(), Node: fsm.Text(node), Jid: who.Bare().String(), Affiliation: fsm.Text(affiliation)})
}

// SubscribeEntry gives an address a subscription to a node: subscribed, pending or none.
func SubscribeEntry(u jid.JID, node string, who jid.JID, subscription string) *log.Entry {
	return log.New(log.PubSubEntity, &pubsubpb.Person{User: u.Bare().String(), Node: fsm.Text(node), Jid: who.String(), Subscription: fsm.Text(subscription)})
}

// GetNode returns a user's node.
func GetNode(r fsm.Reader, u jid.JID, node string) (Node, bool) {
	row, ok := Nodes.Get(r, NodeKey{u.Bare().String(), node})
	return nodeOf(u, node, row), ok
}

func nodeOf(holder jid.JID, name string, row *pubsubpb.NodeRow) Node {
	n := Node{Name: name, Config: configOf(row.Options), Items: int(row.Items), Service: IsService(holder)}
	if row.Creator != "" {
		n.Creator = jid.MustParse(row.Creator)
	}
	return n
}

// List returns a user's nodes in order of name.
func List(r fsm.Reader, u jid.JID) (all []Node) {
	for key, row := range Nodes.All(r, u.Bare().String()) {
		all = append(all, nodeOf(u, key.Node, row))
	}
	return all
}

// GetItem returns an item of a node.
func GetItem(r fsm.Reader, u jid.JID, node, id string) (Item, bool) {
	row, ok := Items.Get(r, ItemKey{u.Bare().String(), node, id})
	if !ok {
		return Item{}, false
	}
	return itemOf(id, row), true
}

func itemOf(id string, row *pubsubpb.ItemRow) Item {
	return Item{ID: id, XML: row.Xml, Number: row.Number, Time: time.Unix(0, row.Time).UTC(), Author: row.Author}
}

// Newest calls fn with a node's items, the latest first, until it returns false.
// before is the number of an item whose elders are wanted; 0: all.
func Newest(r fsm.Reader, u jid.JID, node string, before uint64, fn func(Item) bool) {
	name := u.Bare().String()
	elders := order.Range(r, name, node).Backward()
	if before > 0 {
		elders = elders.Before(orderKey{name, node, sortable(before)})
	}
	for id := range elders.Values() {
		if it, ok := GetItem(r, u, node, id); ok && !fn(it) {
			return
		}
	}
}

// Numbers calls fn with the numbers of a node's items, the latest first, until it returns false.
func Numbers(r fsm.Reader, u jid.JID, node string, fn func(number uint64) bool) {
	for key := range order.Range(r, u.Bare().String(), node).Backward().Keys() {
		number, _ := strconv.ParseUint(key.Number, 16, 64)
		if !fn(number) {
			return
		}
	}
}

// Last returns the latest item of a node.
func Last(r fsm.Reader, u jid.JID, node string) (last Item, ok bool) {
	Newest(r, u, node, 0, func(it Item) bool { last, ok = it, true; return false })
	return last, ok
}

// Person is somebody whom a node lists.
type Person struct {
	JID           jid.JID // bare
	Affiliation   string  // publisher, member, outcast or none; in a service also owner
	Subscriptions []Subscription
}

// Subscription is a subscription that somebody asked for.
type Subscription struct {
	JID     jid.JID
	Pending bool // its user has not granted it yet
	Options Config
}

// String returns the subscription's state as the protocol has it.
func (s Subscription) String() string {
	if s.Pending {
		return "pending"
	}
	return "subscribed"
}

func personOf(who string, row *pubsubpb.PersonRow) Person {
	p := Person{JID: jid.MustParse(who), Affiliation: row.Affiliation}
	if p.Affiliation == "" {
		p.Affiliation = "none"
	}
	for _, s := range row.Subscriptions {
		p.Subscriptions = append(p.Subscriptions, Subscription{p.JID.WithResource(s.Resource), s.Pending, configOf(s.Options)})
	}
	return p
}

// GetPerson returns what a node lists of a person; affiliation none if that is nothing.
func GetPerson(r fsm.Reader, u jid.JID, node string, who jid.JID) Person {
	name := who.Bare().String()
	return personOf(name, People.Value(r, personKey{u.Bare().String(), node, name}))
}

// Listed returns the people whom a node lists, in order of address.
func Listed(r fsm.Reader, u jid.JID, node string) (all []Person) {
	ScanListed(r, u, node, "", func(p Person) bool {
		all = append(all, p)
		return true
	})
	return all
}

// ScanListed calls fn for the JIDs that a node lists after the given one, in order, until it returns false.
func ScanListed(r fsm.Reader, u jid.JID, node, after string, fn func(Person) bool) {
	holder := u.Bare().String()
	for key, row := range People.Range(r, holder, node).After(personKey{holder, node, after}).All() {
		if !fn(personOf(key.JID, row)) {
			return
		}
	}
}

// DecodeKey tells whose item in which node changed.
func DecodeKey(c fsm.Change) (owner jid.JID, node, item string) {
	key := Items.KeyOf(c)
	return jid.MustParse(key.Holder), key.Node, key.ID
}

// ChangedNode returns the node of a change of Items, Retracted or Nodes.
func ChangedNode(c fsm.Change) NodeKey {
	switch c.Table {
	case Items:
		key := Items.KeyOf(c)
		return NodeKey{key.Holder, key.Node}
	case Retracted:
		key := Retracted.KeyOf(c)
		return NodeKey{key.Holder, key.Node}
	}
	return Nodes.KeyOf(c)
}

// Event is a change of a node that others are to be told of.
type Event struct {
	User  jid.JID
	Node  Node
	Item  Item   // that was published
	Gone  string // id of the item that was removed
	What  What
	Index uint64 // of the entry
}

// What says what happened to a node.
type What uint8

// What can happen.
const (
	IsPublished What = iota
	IsRetracted
	IsPurged
	IsDeleted
	IsConfigured
)

// DecodeChange says what a change of Items, Retracted or Nodes means to others;
// ok is false if it means nothing to them. r has the state after the change.
func DecodeChange(r fsm.Reader, c fsm.Change) (e Event, ok bool) {
	key := ChangedNode(c)
	e = Event{User: jid.MustParse(key.Holder), Index: c.Index}
	switch c.Table {
	case Nodes:
		return e, e.nodeChanged(key.Node, c)
	case Items:
		e.Node, ok = GetNode(r, e.User, key.Node)
		if !ok || c.After == nil {
			return e, false // it was retracted, of which Retracted tells, or others came after it
		}
		row, _ := Items.After(c)
		e.Item = itemOf(Items.KeyOf(c).ID, row)
		if moved(r, c, key.Holder, e.Item) {
			return e, false
		}
		authorRemoved := e.Node.Service && e.Item.Author == "" // a user was deleted; nothing was published
		return e, !authorRemoved
	case Retracted:
		e.Node, ok = GetNode(r, e.User, key.Node)
		if !ok || c.After == nil {
			return e, false
		}
		e.What, e.Gone = IsRetracted, Retracted.KeyOf(c).ID
		if e.Gone == "" {
			e.What = IsPurged
		}
		return e, true
	}
	return e, false
}

func (e *Event) nodeChanged(name string, c fsm.Change) bool {
	before, existed := Nodes.Before(c)
	if !existed {
		return false
	}
	e.Node, e.What = nodeOf(e.User, name, before), IsDeleted
	if c.After == nil {
		return e.Node.Config.Is(NotifyDelete)
	}
	after, _ := Nodes.After(c)
	now := nodeOf(e.User, name, after)
	changed := now.Config.unmet(e.Node.Config) != "" || e.Node.Config.unmet(now.Config) != ""
	e.Node, e.What = now, IsConfigured
	return changed && now.Config.Is(NotifyConfig)
}
