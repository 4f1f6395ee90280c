// Package roster serves roster gets, sets, pushes and versioning (RFC 6121 section 2).
//
// Invariants: a roster's version is the log index of its last visible change, including changes to directory display
// names. Clients receive it prefixed with the cluster's incarnation, because an index from before a restore is
// meaningless afterwards. Pushes are generated only from the change feed, on the node of the user's actor, so a change
// made on any node through any interface reaches every client that fetched the roster, in log order. After a
// resumption at another node, pushes that the client has not answered are repeated, or the session is ended. A contact
// that has only requested a subscription is never listed.
//
// Scenario tests are in feature/contacts/roster/testdata.
package roster

import (
	"slices"
	"strings"

	"muster/feature/contacts/following"
	"muster/feature/contacts/roster/outbox"
	"muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// mark is set on a session whose client fetched the roster and wants pushes
// (an "interested resource"). Its value is the last version that was sent; a
// session that moves to a new home takes it along, and gets what it missed.
// What the client is known to have received is in unansweredAttr.
const mark = "interested"

// Feature serves rosters.
type Feature struct {
	reg *router.Registry

	importPeers ImportPeers
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	reg.HandleIQ(router.Account, stanza.NSRoster, "query", handle)
	reg.Advertise(router.Domain, stanza.NSRoster)
	reg.Advertise(router.Account, stanza.NSRoster)
	b := stanza.NewBuilder("")
	b.Open("ver", stanza.NSRosterVer).Close()
	b.Open("sub", stanza.NSPreApproval).Close()
	xml := b.Bytes()
	reg.StreamFeature(func() []byte { return xml })
	reg.Watch(state.Rosters, f.changed)
	reg.Watch(user.Table, f.userChanged)
	reg.Watch(company.Rosters, f.groupChanged)
	reg.OnWalls(f.wallsChanged)
	following.Watch(reg, followedChanged)
	reg.Pipeline.Observe.Add(observeReply)
	reg.OnBind(catchUp)
	outbox.Setup(reg)
	return nil
}

func handle(c *router.Ctx, iq *stanza.Packet) {
	switch {
	case !c.Own(): // as for a user who does not exist; the router refuses sets
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	case iq.Type == stanza.TypeGet:
		get(c, iq)
	default:
		set(c, iq)
	}
}

// get answers a fetch. With a version that is still known it answers that
// nothing came, and pushes what changed since (RFC 6121 section 2.6.3).
func get(c *router.Ctx, iq *stanza.Packet) {
	query, _ := iq.Payload()
	el := iq.Element(query)
	shared, followed := sharedGroupsOf(c), following.ContactsOf(c.Router(), c.User())
	now := version{items: state.Version(c.State(), c.User()), groups: shared.version, followed: followed.Digest()}
	have, versioned := el.LookupAttr("ver") // ver='' asks for versioning without having anything
	if since, ok := known(c.State(), have); versioned && ok && since.groups == now.groups && since.followed == now.followed {
		if deltas, ok := state.Changed(c.State(), c.User(), since.items); ok {
			if interested(c, iq, since, shared, followed) {
				clearUnanswered(c) // the client has stated what it has
				c.Reply(iq.Result(nil))
				pushNames(c, pushDeltas(c, deltas, since))
			}
			return
		}
	}
	items := followed.AddTo(Items(c.Router(), c.User()))
	now.names = fillNames(c.State(), items)
	if !interested(c, iq, now, shared, followed) {
		return
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSRoster)
	if versioned {
		b.Attr("ver", told(c.State(), now))
	}
	for _, item := range items {
		appendItem(b, item)
	}
	c.Reply(iq.Result(b.Bytes()))
}

// interested marks the session for pushes, or answers why it cannot.
func interested(c *router.Ctx, iq *stanza.Packet, has version, shared sharedGroups, followed following.Contacts) bool {
	setShared(c.Session, shared)
	setFollowed(c.Session, followed)
	err := c.SetAttr(c.Session, mark, has.String())
	if cluster.RecoveryID(c.State()) != "" && err == nil {
		err = c.SetAttr(c.Session, historyMark, cluster.HistoryID(c.State()))
	}
	if err != nil {
		c.Reply(iq.ErrorReply(stanza.FromFault(err)))
	}
	return err == nil
}

func set(c *router.Ctx, iq *stanza.Packet) {
	ch, refusal := parseSet(iq)
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	groups := SharedGroups(c.Router(), c.User(), ch.contact)
	followed := following.ContactsOf(c.Router(), c.User())
	own, hasOwn := state.Own(c.State(), c.User(), ch.contact)
	ch.groups = slices.DeleteFunc(ch.groups, func(g string) bool { // they are not the user's
		return slices.Contains(groups, g) || slices.Contains(followed[ch.contact].Groups, g) && !slices.Contains(own.Groups, g)
	})
	if old := followed.Complete(presentDelta(c, ch.contact).Item); old.Name == "" && named(c.State(), old).Name == ch.name && len(old.Groups)+len(ch.groups) > 0 {
		ch.name = "" // a client that changes the groups repeats the directory's name, which must keep following the directory
	}
	if !ch.remove {
		c.ProposeReply(iq, state.SetEntry(c.User(), ch.contact, ch.name, ch.groups))
		return
	}

	if names := followed[ch.contact].Groups; names != nil && (!hasOwn || own.Hidden) {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "this contact is in the group "+strings.Join(names, ", ")+"; remove the whole group in the web chat")))
		return
	}
	if groups != nil && (!hasOwn || own.Hidden) {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.NotAllowed, "this contact is in the LDAP group "+strings.Join(groups, ", ")+" and cannot be removed")))
		return
	}
	c.ProposeUntilKnown(router.ReplyOnResult(iq, func(c *router.Ctx, res fsm.Result) {
		outbox.Flush(c, res)
		c.Reply(iq.Result(nil))
	}), state.RemoveAndSendEntry(c.User(), ch.contact))
}

// deltaOf returns what a change did to somebody's contact list; false: nothing that is seen.
func deltaOf(ch fsm.Change) (owner jid.JID, d state.Delta, ok bool) {
	owner, before, after, _ := state.DecodeChange(ch)
	switch seen := before != nil && !before.Hidden; {
	case after != nil && !after.Hidden && (!seen || after.Revision != before.Revision):
		return owner, state.Delta{Item: *after}, true
	case seen && (after == nil || after.Hidden):
		return owner, state.Delta{Item: state.Item{Contact: before.Contact, Revision: ch.Index}, Removed: true}, true
	}
	return owner, d, false
}

// Told returns what somebody is told of a change who may read everybody's contact list: whose it is, and the <query/> of a push; nil: nothing.
func Told(r *router.Router, ch fsm.Change) (owner jid.JID, query []byte) {
	owner, d, ok := deltaOf(ch)
	if !ok {
		return owner, nil
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSRoster)
	appendDelta(r, owner, b, d, nil)
	return owner, b.Bytes()
}

// changed pushes one change to the owner's interested clients, if the owner is active on this node.
func (f *Feature) changed(ch fsm.Change) {
	owner, d, ok := deltaOf(ch)
	if !ok {
		return
	}
	f.reg.Router().Active(owner, func(c *router.Ctx) {
		for _, at := range c.Sessions() {
			if has := at.Attr(mark); has != "" {
				v, _ := parseVersion(has)
				v.items = d.Item.Revision
				push(c, at, d, v)
			}
		}
	})
}

// appendDelta adds a contact as it is now.
func appendDelta(r *router.Router, owner jid.JID, b *stanza.Builder, d state.Delta, followed following.Contacts) {
	if item, ok := Get(r, owner, d.Item.Contact); ok && !item.Hidden && SharedGroups(r, owner, d.Item.Contact) != nil {
		d = state.Delta{Item: item} // whatever becomes of what the user has of a colleague
	}
	if _, stays := followed[d.Item.Contact]; d.Removed && !stays {
		b.Leaf("item", "", "jid", d.Item.Contact.String(), "subscription", "remove")
		return
	}
	appendItem(b, named(r.State(), followed.Complete(d.Item)))
}

func appendItem(b *stanza.Builder, item state.Item) {
	b.Open("item", "", "jid", item.Contact.String(), "name", item.Name)
	b.Attr("subscription", item.Sub.String()) // also "none": some clients need it
	if item.Ask {
		b.Attr("ask", "subscribe")
	}
	if item.Approved {
		b.Attr("approved", "true")
	}
	for _, g := range item.Groups {
		b.TextElement("group", "", g)
	}
	b.Close()
}

// told returns a version as clients get it (RFC 6121 section 2.6.1: to them it is opaque).
func told(r fsm.Reader, v version) string { return cluster.HistoryID(r) + "-" + v.String() }

// known reads a version that a client has; false if it is from another history, and the client needs the whole roster.
func known(r fsm.Reader, have string) (v version, ok bool) {
	rest, ok := strings.CutPrefix(have, cluster.HistoryID(r)+"-")
	if ok {
		v, ok = parseVersion(rest)
	}
	return v, ok && v.items+v.groups > 0
}
