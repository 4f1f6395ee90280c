package state

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A standalone service stores its nodes in the tables of PEP, under its domain in the place of a user. It differs in three ways:
// owners are affiliations, every item has an author, and a node counts against the quota of its creator.

// serviceVersion is the cluster version that introduces standalone services.
const serviceVersion = 5

// Limits of standalone services.
var (
	MaxServiceNodes = config.Int("pubsub.service_max_nodes", 100, 1, 100_000, config.Cluster,
		"Maximum nodes that one user or component may create on the pubsub service.")
	MaxServiceBytes = config.Int("pubsub.service_max_bytes", 10<<20, 100<<10, 1<<30, config.Cluster,
		"Storage quota per user or component on the pubsub service, in bytes. It covers the items in all pubsub nodes that the user or component has created.").Size(config.Bytes)
	MaxSubscribers = config.Int("pubsub.service_max_subscribers", 20_000, 1, 100_000, config.Cluster,
		"Maximum subscribed or affiliated bare JIDs per node of the pubsub service. Each may hold up to 20 subscriptions.")
)

var (
	served  = fsm.NewTable[NodeKey, string]("pubsub.served", fsm.Impersonal).Since(serviceVersion) // → number of its rows in People, in decimal
	owners  = fsm.NewTable[personKey, fsm.None]("pubsub.owners", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(serviceVersion)
	created = fsm.NewTable[createdKey, fsm.None]("pubsub.created", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(serviceVersion)
	quotas  = fsm.NewTable[string, *pubsubpb.AccountRow]("pubsub.quotas", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(serviceVersion) // by creator; by the stored NodeKey once the creator is deleted
)

type createdKey struct{ Creator, Service, Node string }

// IsService reports whether the JID that holds a node is a standalone service and not an account.
func IsService(holder jid.JID) bool { return holder.Local == "" }

func isService(name string) bool { return !strings.Contains(name, "@") }

// serviceDefaultItems is how many items a new service node keeps, unless pubsub.max_items is lower.
const serviceDefaultItems = 100

// ServiceDefaults returns the configuration of a service node that is created without one.
func ServiceDefaults(r fsm.Reader) Config {
	items := min(serviceDefaultItems, MaxItemsPerNode.Get(r, 0))
	return Config{AccessModel: {"open"}, SendLast: {"on_sub"}, MaxItems: {strconv.FormatInt(items, 10)}}
}

// CreateServiceEntry creates a node of a service, with its creator as owner. Faults: Conflict if it exists, TooLarge
// if the creator has the maximum number of nodes.
func CreateServiceEntry(service jid.JID, node string, creator jid.JID, options []Given) *log.Entry {
	return log.New(log.PubSubConfigure, &pubsubpb.Configure{User: service.String(), Node: fsm.Text(node), Options: wire(options),
		Create: true, Creator: creator.Bare().String()})
}

// ServiceNode identifies a node of a standalone service.
type ServiceNode struct {
	Service jid.JID
	Name    string
	Listed  int // subscribed or affiliated JIDs
}

// ServiceNodes calls fn for the nodes that sort after the given one, in order, until it returns false. The zero service
// selects the nodes of all services.
func ServiceNodes(r fsm.Reader, service jid.JID, after ServiceNode, fn func(ServiceNode) bool) {
	nodes := served.Range(r)
	if !service.IsZero() {
		nodes = served.Range(r, service.String())
	}
	if after.Name != "" {
		nodes = nodes.After(NodeKey{after.Service.String(), after.Name})
	}

	for key, decimal := range nodes.All() {
		listed, _ := strconv.Atoi(decimal)
		if !fn(ServiceNode{jid.JID{Domain: key.Holder}, key.Node, listed}) {
			return
		}
	}
}

// ServiceNodesOf returns the service nodes with which a JID has a subscription or an affiliation.
func ServiceNodesOf(r fsm.Reader, who jid.JID) (all []ServiceNode) {
	for key := range guests.Keys(r, who.Bare().String()) {
		if isService(key.Holder) {
			all = append(all, ServiceNode{Service: jid.JID{Domain: key.Holder}, Name: key.Node})
		}
	}
	return all
}

// quota returns the row that the node's items count against.
func (s *shelf) quota() (*fsm.Table[string, *pubsubpb.AccountRow], string) {
	switch {
	case !s.service:
		return accounts, s.user
	case s.node.Creator != "":
		return quotas, s.node.Creator
	}
	return quotas, string(Nodes.EncodeKey(NodeKey{s.user, s.name}))
}

// known refuses a JID of an IM domain that has no account: whoever got that name later would inherit its rights.
func (s *shelf) known(who jid.JID) error {
	if user.IsLocal(s.tx, who) && !user.Exists(s.tx, who.Bare().String()) {
		return s.refuse(fault.NotAcceptable, "there is no user "+who.Bare().String())
	}
	return nil
}

// createServiceNode is create for a service.
func (s *shelf) createServiceNode(creator string, c Config) error {
	who, err := jid.Parse(creator)
	if err != nil || !who.IsBare() && !who.IsDomain() {
		return s.refuse(fault.BadRequest, "a service node requires the bare JID of its creator")
	}
	if err := s.known(who); err != nil {
		return err
	}
	s.node.Creator = who.String()
	if quota, ok := quotas.Get(s.tx, s.node.Creator); ok {
		s.account = quota
	}
	if limit := MaxServiceNodes.Get(s.tx, 0); int64(s.account.Nodes) >= limit {
		return s.refuse(fault.TooLarge, fmt.Sprintf("you have created the maximum of %d nodes; delete one first", limit))
	}
	s.account.Nodes++
	s.node.Options = ServiceDefaults(s.tx).with(c).rows()
	created.Add(s.tx, createdKey{s.node.Creator, s.user, s.name})
	return s.list(who, &pubsubpb.PersonRow{Affiliation: "owner"}, false)
}

// countListed changes the number of JIDs that a service node lists, and returns it.
func countListed(tx *fsm.Tx, service, node string, by int64) int64 {
	n, _ := strconv.ParseInt(served.Value(tx, NodeKey{service, node}), 10, 64)
	if by != 0 {
		served.Put(tx, NodeKey{service, node}, strconv.FormatInt(n+by, 10))
	}
	return n + by
}

// admit checks that the node has room for one more JID.
func (s *shelf) admit(who jid.JID) error {
	if !s.service {
		if len(Listed(s.tx, jid.MustParse(s.user), s.name)) >= MaxPeople {
			return s.refuse(fault.TooLarge, fmt.Sprintf("the node lists %d people already", MaxPeople))
		}
		return nil
	}
	if limit := MaxSubscribers.Get(s.tx, 0); countListed(s.tx, s.user, s.name, 1) > limit {
		return s.refuse(fault.TooLarge, fmt.Sprintf("the node has the maximum of %d subscribers and affiliates", limit))
	}
	return s.known(who)
}

// keepsOwner refuses to take the last owner from a service node. row is what the node lists of who before the change.
func (s *shelf) keepsOwner(who jid.JID, row *pubsubpb.PersonRow, affiliation string) error {
	if row.Affiliation != "owner" || affiliation == "" || affiliation == "owner" {
		return nil
	}
	for _, owner := range Owners(s.tx, jid.MustParse(s.user), s.name) {
		if owner != who.Bare() {
			return nil
		}
	}
	return s.refuse(fault.NotAcceptable, "a node requires an owner; add another owner first")
}

// Owners returns the owners of a service node.
func Owners(r fsm.Reader, service jid.JID, node string) (all []jid.JID) {
	for key := range owners.Keys(r, service.String(), node) {
		all = append(all, jid.MustParse(key.JID))
	}
	return all
}

// indexOwner keeps the table owners in step with a JID's affiliation, so that finding them does not read every subscriber.
func indexOwner(tx *fsm.Tx, service, node, who, affiliation string) {
	owners.PutOrDelete(tx, personKey{service, node, who}, fsm.None{}, affiliation == "owner")
}

// fitsService is fits for a service node, which always drops its oldest items. named: the author is an owner or publisher.
func (s *shelf) fitsService(author string, named bool) error {
	s.trim()
	if limit := MaxServiceBytes.Get(s.tx, 0); int64(s.account.Bytes) > limit {
		return s.refuse(fault.TooLarge, fmt.Sprintf("the nodes of this node's creator may hold at most %d bytes; retract items or lower pubsub#max_items", limit))
	}
	if named {
		return nil
	}
	return s.withinShare(author, s.user, s.name)
}

// forgetAuthor keeps an item of a deleted user without its author, so that a new user of that name has no rights to it.
func (s *shelf) forgetAuthor(id string) {
	key := ItemKey{s.user, s.name, id}
	if row, ok := Items.Get(s.tx, key); ok {
		s.disown(id, row.Author, row.Xml)
		row.Author = ""
		Items.Put(s.tx, key, row)
	}
}

// releaseNodes handles the service nodes that a deleted user created, after the user was removed from all lists. A node
// that lists nobody else is deleted. Any other stays for its subscribers and affiliates, with a quota of its own.
func releaseNodes(tx *fsm.Tx, creator string) error {
	nodes := slices.Collect(created.Keys(tx, creator))
	for _, n := range nodes {
		s, err := existing(tx, "pubsub.release", n.Service, n.Node)
		if err != nil {
			return err
		}
		if countListed(tx, s.user, s.name, 0) == 0 {
			s.empty()
			s.destroy()
			continue
		}
		created.Delete(tx, n)
		s.node.Creator = ""
		s.account.Nodes, s.account.Bytes, s.account.Contributed = 1, 0, 0
		Newest(tx, jid.MustParse(s.user), s.name, 0, func(it Item) bool {
			s.account.Bytes += size(it.ID, it.XML)
			if it.Author != "" {
				s.account.Contributed += size(it.ID, it.XML)
			}
			return true
		})
		s.save()
	}
	if len(nodes) > 0 {
		quotas.Delete(tx, creator)
	}
	return nil
}

// DecodeArrival returns the JID that a change of People has added to the list of a service node.
func DecodeArrival(c fsm.Change) (node ServiceNode, who jid.JID, ok bool) {
	key := People.KeyOf(c)
	if c.Before != nil || c.After == nil || !isService(key.Holder) {
		return node, who, false
	}
	return ServiceNode{Service: jid.JID{Domain: key.Holder}, Name: key.Node}, jid.MustParse(key.JID), true
}

// DecodeDeparture returns what a node listed of a JID whose row a change of People has deleted. The Service of a PEP
// node is its account.
func DecodeDeparture(c fsm.Change) (node ServiceNode, p Person, ok bool) {
	key := People.KeyOf(c)
	row, existed := People.Before(c)
	if !existed || c.After != nil {
		return node, p, false
	}
	return ServiceNode{Service: jid.MustParse(key.Holder), Name: key.Node}, personOf(key.JID, row), true
}
