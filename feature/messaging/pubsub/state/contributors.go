package state

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/feature/messaging/pubsub/state/pubsubpb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Others publish in a user's node if it lets them. What they publish is counted apart: it never takes room from the user, and
// pushes nothing of anybody else's out. Only those whom the user named as publishers do as the user does, within the same room.

// maxContributed is how many items one person keeps with a user, but for named publishers.
const maxContributed = 500

// ContributeEntry publishes somebody else's items in a user's node, and removes items. The result's value is for Published.
func ContributeEntry(u jid.JID, node string, author jid.JID, options []Given, items []Item, notify bool, removed ...string) *log.Entry {
	body := &pubsubpb.Contribute{User: u.Bare().String(), Node: fsm.Text(node), Author: author.Bare().String(), Options: wire(options), Notify: notify}
	for _, it := range items {
		body.Items = append(body.Items, &pubsubpb.Item{Id: fsm.Text(it.ID), Xml: it.XML})
	}
	for _, id := range removed {
		body.Removed = append(body.Removed, fsm.Text(id))
	}
	return log.New(log.PubSubContribute, body)
}

// MayPublish reports whether a node takes items of somebody else who may read it.
func MayPublish(n Node, p Person) bool {
	switch {
	case p.Affiliation == "outcast":
		return false
	case p.Affiliation == "publisher", p.Affiliation == "owner":
		return true
	case n.Config.Get(PublishModel) == "subscribers":
		return slices.ContainsFunc(p.Subscriptions, func(s Subscription) bool { return !s.Pending })
	}
	return n.Config.Get(PublishModel) == "open"
}

func contribute(tx *fsm.Tx, body *pubsubpb.Contribute) error {
	s, err := existing(tx, "pubsub.contribute", body.User, body.Node)
	if err != nil {
		return err
	}
	author, err := jid.Parse(body.Author)
	if err != nil || author.String() == s.user || author != author.Bare() {
		return s.refuse(fault.BadRequest, "the author is somebody else")
	}
	if s.service {
		if err := s.known(author); err != nil {
			return err
		}
	}
	person := GetPerson(tx, jid.MustParse(s.user), s.name, author)
	if !MayPublish(nodeOf(jid.MustParse(s.user), s.name, s.node), person) {
		return s.refuse(fault.Forbidden, "you may not publish here")
	}
	wanted, err := read(body.Options, options, MaxItemsPerNode.Get(tx, 0), tx.Version())
	if err != nil {
		return err
	}
	if option := configOf(s.node.Options).unmet(wanted); option != "" {
		return s.refuse(fault.Conflict, "the node has another "+option)
	}
	named := person.Affiliation == "publisher" || person.Affiliation == "owner"
	for _, id := range body.Removed {
		if err := s.mine(id, body.Author, named); err != nil {
			return err
		}
		if !s.drop(id) {
			return s.refuse(fault.NotFound, "there is no such item")
		}
	}
	if body.Notify && len(body.Removed) > 0 {
		s.announce(body.Removed...)
	}
	ids := make([]string, len(body.Items))
	for i, it := range body.Items {
		if err := s.check(it); err != nil {
			return err
		}
		if err := s.mine(it.Id, body.Author, named); err != nil {
			return err
		}
		ids[i] = it.Id
		s.put(it, body.Author)
	}
	if len(ids) > 0 {
		if err := s.fits(body.Author, named); err != nil {
			return err
		}
	}
	s.save()
	tx.SetResult(fsm.Key(ids...))
	return nil
}

// mine refuses to touch an item of somebody else.
func (s *shelf) mine(id, author string, named bool) error {
	if named || !configOf(s.node.Options).Is(PersistItems) {
		return nil
	}
	if row, ok := Items.Get(s.tx, ItemKey{s.user, s.name, id}); ok && row.Author != author {
		return s.refuse(fault.Forbidden, "this item is somebody else's")
	}
	return nil
}

// fits makes room for what was published as the user's own items do, or refuses it where it is not the author's to push items out.
func (s *shelf) fits(author string, named bool) error {
	if s.service {
		return s.fitsService(author, named)
	}
	config := configOf(s.node.Options)
	if named || !config.Is(PersistItems) {
		s.trim()
	} else if s.node.Items > config.limit(MaxItemsPerNode.Get(s.tx, 0)) {
		return s.refuse(fault.TooLarge, "the node is full")
	}
	if limit := MaxContributedBytes.Get(s.tx, 0); int64(s.account.Contributed) > limit {
		return s.refuse(fault.TooLarge, "there is no more room for what others publish here")
	}
	if named {
		return nil
	}
	return s.withinShare(author, s.user)
}

// withinShare refuses an author whose items under leading fields of the table contributed exceed the limits of one contributor.
func (s *shelf) withinShare(leading ...string) error {
	items, bytes := 0, uint64(0)
	for decimal := range contributed.Range(s.tx, leading...).Limit(maxContributed + 1).Values() {
		n, _ := strconv.ParseUint(decimal, 10, 64)
		items, bytes = items+1, bytes+n
	}
	if limit := MaxContributorBytes.Get(s.tx, 0); int64(bytes) > limit || items > maxContributed {
		return s.refuse(fault.TooLarge, fmt.Sprintf("you have %d items here and may have %d with %d bytes; remove some first", items, maxContributed, limit))
	}
	return nil
}

// Contributions returns the items that a user has published with others.
func Contributions(r fsm.Reader, author string) []ItemKey {
	return contributed.Range(r, author).Map(func(key contributedKey, _ string) ItemKey { return ItemKey{key.Holder, key.Node, key.ID} })
}

// withdraw removes what a user who is deleted published with others: the next one of that name has no part in it.
func withdraw(tx *fsm.Tx, name string) {
	for _, it := range Contributions(tx, name) {
		if s, err := existing(tx, opWithdraw, it.Holder, it.Node); err == nil {
			if s.service {
				s.forgetAuthor(it.ID)
			} else {
				s.drop(it.ID)
			}
			s.save()
		}
	}
}

// SubscribeWithEntry subscribes an address as its options say: subscription is subscribed or pending. If it is empty the
// options of a subscription change, and NotFound means that there is none.
func SubscribeWithEntry(u jid.JID, node string, who jid.JID, subscription string, options []Given) *log.Entry {
	return log.New(log.PubSubSubscribe, &pubsubpb.Subscribe{User: u.Bare().String(), Node: fsm.Text(node), Jid: who.String(), Subscription: subscription, Options: wire(options)})
}

func find(row *pubsubpb.PersonRow, who jid.JID) int {
	return slices.IndexFunc(row.Subscriptions, func(sub *pubsubpb.Subscription) bool { return sub.Resource == who.Resource })
}

func subscribeWith(tx *fsm.Tx, body *pubsubpb.Subscribe) error {
	s, err := existing(tx, "pubsub.subscribe", body.User, body.Node)
	if err != nil {
		return err
	}
	who, err := jid.Parse(body.Jid)
	if err != nil || body.Subscription == "none" {
		return s.refuse(fault.BadRequest, "somebody subscribes")
	}
	given, err := read(body.Options, subscriptionOptions, 0, tx.Version())
	if err != nil {
		return err
	}
	if end, err := time.Parse(time.RFC3339, Config(given).Get(Expire)); err == nil && !end.After(tx.Time()) {
		return unacceptable(Expire, "the time in "+Expire+" is over")
	}
	row, known := s.listed(who)
	if err := s.subscribe(row, who, body.Subscription); err != nil {
		return err
	}
	i := find(row, who)
	if i < 0 {
		return s.refuse(fault.NotFound, "there is no such subscription")
	}
	sub := row.Subscriptions[i]
	unlease(tx, s.user, s.name, who.Bare().String(), sub)
	sub.Options = configOf(sub.Options).with(given).rows()
	if end := configOf(sub.Options).Get(Expire); end != "" {
		leases.Add(tx, leaseKey{end, who.Bare().String(), s.user, s.name, sub.Resource})
	}
	return s.list(who, row, known)
}

func unlease(tx *fsm.Tx, owner, node, who string, sub *pubsubpb.Subscription) {
	if end := configOf(sub.Options).Get(Expire); end != "" {
		leases.Delete(tx, leaseKey{end, who, owner, node, sub.Resource})
	}
}

// Over reports whether a subscription has ended by itself; its row goes a little later.
func (s Subscription) Over(now time.Time) bool {
	end, err := time.Parse(time.RFC3339, s.Options.Get(Expire))
	return err == nil && !end.After(now)
}

// Lease is a subscription that ends by itself.
type Lease struct {
	User jid.JID // whose node it is
	Node string
	JID  jid.JID // who subscribed
	End  string  // as its option Expire says
}

func leaseOf(key leaseKey, _ fsm.None) Lease {
	return Lease{User: jid.MustParse(key.Holder), Node: key.Node, JID: jid.MustParse(key.JID).WithResource(key.Resource), End: key.End}
}

// Lapsed returns subscriptions whose time is over, the earliest first.
func Lapsed(r fsm.Reader, now time.Time, most int) (all []Lease) {
	for key := range leases.Keys(r) {
		if key.End > now.UTC().Format(time.RFC3339) || len(all) == most {
			break
		}
		all = append(all, leaseOf(key, fsm.None{}))
	}
	return all
}

// Temporary returns the subscriptions that end when somebody goes; of everybody for the zero address.
func Temporary(r fsm.Reader, who jid.JID) []Lease {
	if who.IsZero() {
		return leases.Range(r, WhilePresent).Map(leaseOf)
	}
	return leases.Range(r, WhilePresent, who.Bare().String()).Map(leaseOf)
}

// LapseEntry ends subscriptions; those that were renewed meanwhile stay.
func LapseEntry(all []Lease) *log.Entry {
	body := &pubsubpb.Lapse{}
	for _, l := range all {
		body.Leases = append(body.Leases, &pubsubpb.Lease{User: l.User.String(), Node: l.Node, Jid: l.JID.String(), End: l.End})
	}
	return log.New(log.PubSubLapse, body)
}

func lapse(tx *fsm.Tx, body *pubsubpb.Lapse) error {
	for _, l := range body.Leases {
		who, err := jid.Parse(l.Jid)
		if err != nil {
			return fault.New(fault.BadRequest, "pubsub.lapse", l.Jid, "malformed address")
		}
		s, err := existing(tx, "pubsub.lapse", l.User, l.Node)
		if err != nil {
			continue // it went with its node
		}
		row, known := s.listed(who)
		if i := find(row, who); i < 0 || configOf(row.Subscriptions[i].Options).Get(Expire) != l.End {
			continue
		}
		if err := s.subscribe(row, who, "none"); err != nil {
			return err
		}
		if err := s.list(who, row, known); err != nil {
			return err
		}
	}
	return nil
}

const opWithdraw = "pubsub.withdraw"
