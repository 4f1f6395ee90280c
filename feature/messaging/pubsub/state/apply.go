package state

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// shelf is a user's node while an entry changes it.
type shelf struct {
	tx         *fsm.Tx
	op         string
	user, name string
	node       *pubsubpb.NodeRow
	have       bool // the node exists
	service    bool // user is the domain of a standalone service
	account    *pubsubpb.AccountRow
}

func open(tx *fsm.Tx, op, name, node string) (*shelf, error) {
	s := &shelf{tx: tx, op: op, user: name, name: node, service: tx.Version() >= serviceVersion && isService(name)}
	if s.service {
		if j, err := jid.Parse(name); err != nil || j.String() != name || !j.IsDomain() {
			return nil, s.refuse(fault.BadRequest, "invalid service domain")
		}
	} else if !hasNodes(tx, op, name) {
		return nil, fault.New(fault.NotFound, op, name, "no such user")
	}
	if err := s.checkName("node", node); err != nil {
		return nil, err
	}
	s.node, s.have = Nodes.Get(tx, NodeKey{name, node})
	table, key := s.quota()
	s.account = table.Value(tx, key)
	return s, nil
}

// hasNodes reports whether a JID's PEP nodes can be changed. Those of a deleted account only lose the items of erased users.
func hasNodes(tx *fsm.Tx, op, name string) bool {
	if user.Exists(tx, name) {
		return true
	}
	_, deleted := user.GetDeleted(tx, name)
	return deleted && op == opWithdraw
}

// existing is open for a node that must be there.
func existing(tx *fsm.Tx, op, name, node string) (*shelf, error) {
	s, err := open(tx, op, name, node)
	if err == nil && !s.have {
		return nil, s.refuse(fault.NotFound, "there is no node "+node)
	}
	return s, err
}

func (s *shelf) refuse(code fault.Code, text string) error {
	return fault.New(code, s.op, s.user, text)
}

func (s *shelf) checkName(what, name string) error {
	if name == "" || len(name) > maxName || strings.Contains(name, "\x00") {
		return s.refuse(fault.BadRequest, fmt.Sprintf("the name of a %s has 1 to %d bytes", what, maxName))
	}
	return nil
}

func (s *shelf) save() {
	Nodes.Put(s.tx, NodeKey{s.user, s.name}, s.node)
	table, key := s.quota()
	table.Put(s.tx, key, s.account)
}

// create makes the node.
func (s *shelf) create(c Config) error {
	if s.account.Nodes >= MaxNodes {
		return s.refuse(fault.TooLarge, fmt.Sprintf("there are %d nodes already; delete one first", MaxNodes))
	}
	s.account.Nodes++
	s.node.Options = Config{}.with(c).rows()
	return nil
}

func publish(tx *fsm.Tx, body *pubsubpb.Publish) error {
	s, err := open(tx, "pubsub.publish", body.User, body.Node)
	if err != nil {
		return err
	}
	if s.service {
		return s.refuse(fault.BadRequest, "an item of a service requires an author")
	}
	wanted, err := read(body.Options, options, MaxItemsPerNode.Get(tx, 0), tx.Version())
	if err != nil {
		return err
	}
	if !s.have {
		err = s.create(wanted)
	} else if option := configOf(s.node.Options).unmet(wanted); option != "" {
		err = s.refuse(fault.Conflict, "the node has another "+option)
	}
	if err != nil {
		return err
	}
	ids := make([]string, len(body.Items))
	for i, it := range body.Items {
		if err := s.check(it); err != nil {
			return err
		}
		ids[i] = it.Id
		s.put(it, "")
	}
	s.trim()
	if limit := MaxAccountBytes.Get(tx, 0); len(ids) > 0 && int64(s.account.Bytes-s.account.Contributed) > limit {
		return s.refuse(fault.TooLarge, fmt.Sprintf("all items together have at most %d bytes; remove some first", limit))
	}
	s.save()
	tx.SetResult(fsm.Key(ids...))
	return nil
}

// check refuses an item that cannot be kept, and names one that has no name.
func (s *shelf) check(it *pubsubpb.Item) error {
	if it.Id == "" {
		it.Id = fmt.Sprintf("%x-%x", s.tx.Index(), s.node.Last+1)
	}
	if err := s.checkName("item", it.Id); err != nil {
		return err
	}
	if limit := MaxItemBytes.Get(s.tx, 0); int64(len(it.Xml)) > limit {
		return s.refuse(fault.TooLarge, fmt.Sprintf("an item has at most %d bytes here", limit))
	}
	return nil
}

// put adds an item as the latest one, in the place of an earlier one of its name. author is "" for the user.
func (s *shelf) put(it *pubsubpb.Item, author string) {
	s.drop(it.Id)
	s.node.Last++
	s.node.Items++
	s.account.Bytes += size(it.Id, it.Xml)
	if author != "" {
		s.account.Contributed += size(it.Id, it.Xml)
		contributed.Put(s.tx, contributedKey{author, s.user, s.name, it.Id}, strconv.FormatUint(size(it.Id, it.Xml), 10))
	}
	Items.Put(s.tx, ItemKey{s.user, s.name, it.Id}, &pubsubpb.ItemRow{Xml: it.Xml, Number: s.node.Last, Time: s.tx.Time().UnixNano(), Author: author})
	order.Put(s.tx, orderKey{s.user, s.name, sortable(s.node.Last)}, it.Id)
}

// size is what an item counts for: small ones cost something too.
func size(id string, xml []byte) uint64 { return uint64(len(id) + len(xml)) }

// drop removes an item, if it is there.
func (s *shelf) drop(id string) bool {
	key := ItemKey{s.user, s.name, id}
	row, ok := Items.Get(s.tx, key)
	if !ok {
		return false
	}
	Items.Delete(s.tx, key)
	order.Delete(s.tx, orderKey{s.user, s.name, sortable(row.Number)})
	s.node.Items--
	s.account.Bytes -= size(id, row.Xml)
	s.disown(id, row.Author, row.Xml)
	return true
}

// disown takes an item that goes off its author's account, if that is somebody else than the user.
func (s *shelf) disown(id, author string, xml []byte) {
	if author != "" {
		s.account.Contributed -= size(id, xml)
		contributed.Delete(s.tx, contributedKey{author, s.user, s.name, id})
	}
}

// marksKept is the cluster version from which on a node's row says where its rows in other tables begin. A store walks
// over what was deleted before them: without that each publication to a full node would cost more than the one before.
const marksKept = 3

// trim removes the oldest items beyond what the node keeps.
func (s *shelf) trim() {
	surplus := int(s.node.Items) - int(configOf(s.node.Options).limit(MaxItemsPerNode.Get(s.tx, 0)))
	if surplus <= 0 {
		return
	}
	var last string
	for key, id := range order.Range(s.tx, s.user, s.name).From(orderKey{s.user, s.name, sortable(s.node.First)}).Limit(surplus).All() {
		s.drop(id)
		last = key.Number
	}
	if number, err := strconv.ParseUint(last, 16, 64); err == nil && s.tx.Version() >= marksKept {
		s.node.First = number + 1
	}
}

func retract(tx *fsm.Tx, body *pubsubpb.Retract) error {
	s, err := existing(tx, "pubsub.retract", body.User, body.Node)
	if err != nil {
		return err
	}
	for _, id := range body.Items {
		if !s.drop(id) {
			return s.refuse(fault.NotFound, "there is no such item")
		}
	}
	if body.Notify {
		s.announce(body.Items...)
	}
	s.save()
	return nil
}

// announce has the change feed tell of items that are removed; what it told
// before is forgotten. Entries of one record keep one another's.
func (s *shelf) announce(items ...string) {
	told, now := sortable(s.node.Told), sortable(s.tx.Index())
	Retracted.Range(s.tx, s.user, s.name).From(retractedKey{s.user, s.name, told, ""}).Before(retractedKey{s.user, s.name, now, ""}).Delete(s.tx)
	if s.tx.Version() >= marksKept {
		s.node.Told = s.tx.Index()
	}
	for _, id := range items {
		Retracted.Add(s.tx, retractedKey{s.user, s.name, now, id})
	}
}

func configure(tx *fsm.Tx, body *pubsubpb.Configure) error {
	s, err := open(tx, "pubsub.configure", body.User, body.Node)
	if err != nil {
		return err
	}
	given, err := read(body.Options, options, MaxItemsPerNode.Get(tx, 0), tx.Version())
	switch {
	case err != nil:
		return err
	case body.Create && s.have:
		return s.refuse(fault.Conflict, "the node exists already")
	case body.Create && s.service:
		err = s.createServiceNode(body.Creator, given)
	case body.Create:
		err = s.create(given)
	case !s.have:
		return s.refuse(fault.NotFound, "there is no node "+body.Node)
	default:
		s.node.Options = configOf(s.node.Options).with(given).rows()
		s.trim()
	}
	if err != nil {
		return err
	}
	s.save()
	return nil
}

func remove(tx *fsm.Tx, body *pubsubpb.Remove) error {
	s, err := existing(tx, "pubsub.remove", body.User, body.Node)
	if err != nil {
		return err
	}
	s.empty()
	if body.Purge {
		s.announce("")
		s.save()
		return nil
	}
	s.destroy()
	return nil
}

// destroy deletes a node that has no items.
func (s *shelf) destroy() {
	tx := s.tx
	for _, p := range Listed(tx, jid.MustParse(s.user), s.name) {
		unlist(tx, s.user, s.name, p.JID.String())
	}
	Retracted.DeleteAll(tx, s.user, s.name)
	Nodes.Delete(tx, NodeKey{s.user, s.name})
	if s.service {
		served.Delete(tx, NodeKey{s.user, s.name})
		created.Delete(tx, createdKey{s.node.Creator, s.user, s.name})
	}
	table, key := s.quota()
	s.account.Nodes--
	table.PutOrDelete(tx, key, s.account, s.account.Nodes != 0)
}

// empty removes all items.
func (s *shelf) empty() {
	for key, row := range Items.All(s.tx, s.user, s.name) {
		s.account.Bytes -= size(key.ID, row.Xml)
		s.disown(key.ID, row.Author, row.Xml)
	}
	Items.DeleteAll(s.tx, s.user, s.name)
	order.DeleteAll(s.tx, s.user, s.name)
	s.node.Items = 0
	if s.tx.Version() >= marksKept {
		s.node.First = s.node.Last + 1
	}
}

func person(tx *fsm.Tx, body *pubsubpb.Person) error {
	s, err := existing(tx, "pubsub.person", body.User, body.Node)
	if err != nil {
		return err
	}
	who, err := jid.Parse(body.Jid)
	if err != nil || who.Bare().String() == body.User && body.Affiliation != "" {
		return s.refuse(fault.NotAcceptable, "the address is none that can be listed")
	}
	row, known := s.listed(who)
	if err := s.keepsOwner(who, row, body.Affiliation); err != nil {
		return err
	}
	if err := s.affiliate(row, body.Affiliation); err != nil {
		return err
	}
	if err := s.subscribe(row, who, body.Subscription); err != nil {
		return err
	}
	return s.list(who, row, known)
}

// listed returns what the node lists of a person.
func (s *shelf) listed(who jid.JID) (row *pubsubpb.PersonRow, known bool) {
	return People.Get(s.tx, personKey{s.user, s.name, who.Bare().String()})
}

// list keeps what the node lists of a person, who may be new there.
func (s *shelf) list(who jid.JID, row *pubsubpb.PersonRow, known bool) error {
	name := who.Bare().String()
	switch {
	case row.Affiliation == "" && len(row.Subscriptions) == 0:
		unlist(s.tx, s.user, s.name, name)
	case !known:
		if err := s.admit(who); err != nil {
			return err
		}
		fallthrough
	default:
		People.Put(s.tx, personKey{s.user, s.name, name}, row)
		guests.Add(s.tx, guestKey{name, s.user, s.name})
		if s.service {
			indexOwner(s.tx, s.user, s.name, name, row.Affiliation)
		}
	}
	return nil
}

// unlist forgets a person in a node, with all subscriptions.
func unlist(tx *fsm.Tx, owner, node, who string) {
	row, listed := People.Get(tx, personKey{owner, node, who})
	if listed && isService(owner) {
		countListed(tx, owner, node, -1)
		indexOwner(tx, owner, node, who, "")
	}
	for _, sub := range row.Subscriptions {
		unlease(tx, owner, node, who, sub)
	}
	People.Delete(tx, personKey{owner, node, who})
	guests.Delete(tx, guestKey{who, owner, node})
}

func (s *shelf) affiliate(row *pubsubpb.PersonRow, affiliation string) error {
	if s.service && affiliation == "owner" {
		row.Affiliation = affiliation
		return nil
	}
	switch affiliation {
	case "":
	case "none":
		row.Affiliation = ""
	case "member", "outcast":
		row.Affiliation = affiliation
	case "publisher":
		if s.tx.Version() >= othersPublish {
			row.Affiliation = affiliation
			return nil
		}
		fallthrough
	default:
		if s.service {
			return s.refuse(fault.NotAcceptable, "the affiliation must be owner, publisher, member, outcast or none")
		}
		if s.tx.Version() >= othersPublish {
			return s.refuse(fault.NotAcceptable, "the affiliation is publisher, member, outcast or none")
		}
		return s.refuse(fault.NotAcceptable, "the affiliation is member, outcast or none")
	}
	return nil
}

func (s *shelf) subscribe(row *pubsubpb.PersonRow, who jid.JID, subscription string) error {
	if subscription == "" {
		return nil
	}
	i := find(row, who)
	next := &pubsubpb.Subscription{Resource: who.Resource, Pending: subscription == "pending"}
	switch {
	case subscription == "none" && i < 0:
		return s.refuse(fault.NotFound, "there is no such subscription")
	case subscription == "none":
		unlease(s.tx, s.user, s.name, who.Bare().String(), row.Subscriptions[i])
		row.Subscriptions = slices.Delete(row.Subscriptions, i, i+1)
	case subscription != "subscribed" && subscription != "pending":
		return s.refuse(fault.NotAcceptable, "the subscription is subscribed, pending or none")
	case i >= 0:
		next.Options = row.Subscriptions[i].Options
		row.Subscriptions[i] = next
	case len(row.Subscriptions) >= maxClients:
		return s.refuse(fault.TooLarge, "too many subscriptions of one person")
	default:
		row.Subscriptions = append(row.Subscriptions, next)
	}
	return nil
}

// DeleteUser forgets a user's nodes, and the user in those of others; it is for user.Module.
func DeleteUser(tx *fsm.Tx, name string) error {
	withdraw(tx, name)
	if err := deleteNodes(tx, name); err != nil {
		return err
	}
	for key := range guests.Keys(tx, name) {
		unlist(tx, key.Holder, key.Node, name)
	}
	return releaseNodes(tx, name)
}

// deleteNodes removes a user's PEP nodes. The user's place in the nodes of others stays.
func deleteNodes(tx *fsm.Tx, name string) error {
	s := &shelf{tx: tx, user: name, account: accounts.Value(tx, name)}
	if s.account.Contributed > 0 {
		for key, row := range Items.All(tx, name) {
			s.name = key.Node
			s.disown(key.ID, row.Author, row.Xml)
		}
	}

	for _, t := range []fsm.AnyTable{Nodes, Items, order, Retracted} {
		t.Bytes().DeleteAll(tx, name)
	}
	for key := range People.Keys(tx, name) {
		unlist(tx, name, key.Node, key.JID)
	}
	accounts.Delete(tx, name)
	return nil
}
