package blocking

import (
	"crypto/rand"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The privacy list protocol (XEP-0016), which is also that of invisibility (XEP-0126).

const nsPrivacy = "jabber:iq:privacy"

// privacyAttr is set on a session whose client has used privacy lists.
const privacyAttr = "privacy"

var trafficNames = []struct {
	local string
	class state.Traffic
}{{"iq", state.IQ}, {"message", state.Message}, {"presence-in", state.PresenceIn}, {"presence-out", state.PresenceOut}}

func badRequest(text string) *stanza.Error { return stanza.NewError(stanza.BadRequest, text) }

func noList() *stanza.Error {
	return stanza.NewError(stanza.ItemNotFound, "there is no such privacy list")
}

// privacy repeats the query in item-not-found, as the examples of XEP-0016 do. Cisco's client library reads the
// list's name from it.
func (f *Feature) privacy(c *router.Ctx, iq *stanza.Packet) {
	switch refusal := f.servePrivacy(c, iq); {
	case refusal == nil:
	case refusal.Condition == stanza.ItemNotFound:
		c.Reply(iq.ErrorReplyWithRequest(refusal))
	default:
		c.Reply(iq.ErrorReply(refusal))
	}
}

func (f *Feature) servePrivacy(c *router.Ctx, iq *stanza.Packet) *stanza.Error {
	if !c.Own() {
		return stanza.NewError(stanza.ServiceUnavailable, "")
	}
	if err := c.SetAttr(c.Session, privacyAttr, "on"); err != nil {
		return stanza.FromFault(err)
	}
	payload, _ := iq.Payload()
	children, lists := iq.Element(payload).Elements(), state.PrivacyOf(c.State(), c.User())
	if iq.Type == stanza.TypeGet && len(children) == 0 {
		c.Reply(iq.Result(renderNames(lists, reach.TagOf(c.Session).Active)))
		return nil
	}
	if len(children) != 1 || children[0].Space != nsPrivacy {
		return badRequest("the query must have exactly one child element")
	}
	el := children[0]
	name, named := el.LookupAttr("name")
	list := lists.ByName(name)
	switch {
	case el.Local == "list" && name == "":
		return badRequest("a list needs a name")
	case el.Local == "list" && iq.Type == stanza.TypeSet && len(el.Elements()) > 0:
		return f.editList(c, iq, name, el)
	case el.Local != "list" && (iq.Type != stanza.TypeSet || el.Local != "active" && el.Local != "default"):
		return badRequest("unknown privacy list request")
	case named && list == nil:
		return noList()
	case iq.Type == stanza.TypeGet:
		c.Reply(iq.Result(renderList(list)))
	case el.Local == "active":
		f.activate(c, iq, name, list != nil && list.ID == lists.Default)
	case el.Local == "default" && list == lists.ByID(lists.Default):
		c.Reply(iq.Result(nil))
	case el.Local == "default" && usedByOthers(c, lists, 0):
		return stanza.NewError(stanza.Conflict, "the default privacy list cannot be changed while another session uses it")
	case el.Local == "default":
		f.write(c, iq, state.DefaultEntry(c.User(), name), nil)
	case usedByOthers(c, lists, list.ID):
		return stanza.NewError(stanza.Conflict, "this privacy list cannot be removed while another session uses it")
	default:
		f.write(c, iq, state.PutListEntry(c.User(), name, nil), nil)
	}
	return nil
}

// isClient reports whether a session speaks XMPP itself. Others cannot choose a list and get no pushes.
func isClient(at *router.Attached) bool { return at.Transport != "sip" && at.Transport != "component" }

// usedByOthers reports whether a list is in force for another client; for id 0, whether the default list is as such.
func usedByOthers(c *router.Ctx, lists *state.Privacy, id uint64) bool {
	return slices.ContainsFunc(c.Sessions(), func(at *router.Attached) bool {
		switch active := reach.TagOf(at).Active; {
		case at == c.Session || !isClient(at):
			return false
		case active != 0:
			return active == id
		}
		return lists.Default != 0 && (id == 0 || id == lists.Default)
	})
}

// write proposes a change, and applies it to the sessions before it answers.
func (f *Feature) write(c *router.Ctx, iq *stanza.Packet, e *log.Entry, then func(c *router.Ctx)) {
	c.Propose(router.ReplyOnResult(iq, func(c *router.Ctx, _ fsm.Result) {
		if f.reload(c); then != nil {
			then(c)
		}
		c.Reply(iq.Result(nil))
	}), e)
}

// activate sets the session's active list; "" declines it.
func (f *Feature) activate(c *router.Ctx, iq *stanza.Packet, name string, isDefault bool) {
	apply := func(c *router.Ctx) {
		rules, id := reach.Of(c), uint64(0)
		if l := rules.Privacy.ByName(name); l != nil {
			id = l.ID
		}
		retag(c, c.Session, id)
		f.tell(c)
	}
	if reach.Forget(c); isDefault && reach.Of(c).Privacy.ByName(name) == nil { // the blocklist, which is not stored as a list yet
		f.write(c, iq, state.DefaultEntry(c.User(), name), apply)
		return
	}
	apply(c)
	c.Reply(iq.Result(nil))
}

// retag updates a session's tag, and its presence row if other nodes would decide differently with the old one.
func retag(c *router.Ctx, at *router.Attached, active uint64) {
	rules := reach.Of(c)
	before := reach.TagOf(at)
	if rules.Privacy == nil || rules.Privacy.Revision < before.Revision { // a new home that has not applied the lists yet
		return
	}
	after := rules.TagFor(active)
	if c.SetAttr(at, router.TagAttr, after.String()) != nil {
		c.Router().Logger().Warn("privacy_list_not_applied", "session", at.JID, "reason", "too many session attributes")
		return
	}
	if at.Available() && (before.Active != after.Active || before.Conceals != after.Conceals) {
		c.Publish(at, at.Presence)
	}
}

func bound(c *router.Ctx) { retag(c, c.Session, reach.TagOf(c.Session).Active) }

// reload applies the user's current lists to all sessions.
func (f *Feature) reload(c *router.Ctx) {
	reach.Forget(c)
	for _, at := range c.Sessions() {
		retag(c, at, reach.TagOf(at).Active)
	}
	f.tell(c)
}

func (f *Feature) tell(c *router.Ctx) {
	for _, fn := range f.onRules {
		fn(c)
	}
}

// OnRules registers fn to run in a user's actor after the list in force may have changed for a session. Call it before the router starts.
func (f *Feature) OnRules(fn func(c *router.Ctx)) { f.onRules = append(f.onRules, fn) }

func (f *Feature) editList(c *router.Ctx, iq *stanza.Packet, name string, el *stanza.Element) *stanza.Error {
	var items []state.Item
	var groups map[string]bool
	for _, child := range el.Elements() {
		item, refusal := parseItem(child)
		if refusal != nil {
			return refusal
		}
		if item.Type == state.ByGroup && groups == nil {
			groups = rosterGroups(c)
		}
		if item.Type == state.ByGroup && !groups[item.Value] {
			return stanza.NewError(stanza.ItemNotFound, "your roster has no group "+strconv.Quote(item.Value))
		}
		items = append(items, item)
	}
	f.write(c, iq, state.PutListEntry(c.User(), name, items), nil)
	return nil
}

func rosterGroups(c *router.Ctx) map[string]bool {
	groups := map[string]bool{}
	for _, contact := range roster.Items(c.State(), c.User()) {
		for _, g := range contact.Groups {
			groups[g] = true
		}
	}
	return groups
}

func parseItem(el *stanza.Element) (item state.Item, refusal *stanza.Error) {
	order, err := strconv.ParseUint(el.Attr("order"), 10, 32)
	action := el.Attr("action")
	if el.Space != nsPrivacy || el.Local != "item" || err != nil || action != "allow" && action != "deny" {
		return item, badRequest("an item needs an order from 0 to 4294967295 and the action allow or deny")
	}
	item = state.Item{Order: uint32(order), Type: el.Attr("type"), Value: el.Attr("value"), Deny: action == "deny"}
	if item.Type == state.ByJID {
		j, err := jid.Parse(item.Value)
		if err != nil || hasOverlongLabel(j.Domain) {
			return item, stanza.NewError(stanza.JIDMalformed, "an item's value is not a JID")
		}
		item.Value = j.String()
	}
	known := 0
	for _, t := range trafficNames {
		if n := len(el.All(nsPrivacy, t.local)); n > 0 {
			item.Traffic, known = item.Traffic|t.class, known+n
		}
	}
	if known != len(el.Elements()) { // ignoring it would widen the item to all stanzas
		return item, badRequest("an item may contain only iq, message, presence-in and presence-out")
	}
	return item, nil
}

// maxLabel is the length of a DNS label, in bytes. It applies to a domainpart (RFC 7622 section 3.2).
const maxLabel = 63

func hasOverlongLabel(domain string) bool {
	labels := strings.Split(jid.ASCIIDomain(domain), ".")
	return slices.ContainsFunc(labels, func(label string) bool { return len(label) > maxLabel })
}

func renderNames(lists *state.Privacy, active uint64) []byte {
	b := stanza.NewBuilder("").Open("query", nsPrivacy)
	if l := lists.ByID(active); l != nil {
		b.Leaf("active", "", "name", l.Name)
	}
	if l := lists.ByID(lists.Default); l != nil {
		b.Leaf("default", "", "name", l.Name)
	}
	for _, l := range lists.Lists {
		b.Leaf("list", "", "name", l.Name)
	}
	return b.Bytes()
}

func renderList(l *state.PrivacyList) []byte {
	b := stanza.NewBuilder("").Open("query", nsPrivacy).Open("list", "", "name", l.Name)
	for _, i := range l.Items {
		action := "allow"
		if i.Deny {
			action = "deny"
		}
		b.Open("item", "", "type", i.Type, "value", i.Value, "action", action, "order", strconv.FormatUint(uint64(i.Order), 10))
		for _, t := range trafficNames {
			if i.Traffic&t.class != 0 {
				b.Leaf(t.local, "")
			}
		}
		b.Close()
	}
	return b.Bytes()
}

// privacyChanged applies a change of the lists, and pushes the name of each changed one (XEP-0016 section 2.6).
func (f *Feature) privacyChanged(ch fsm.Change) {
	owner, err := state.Owner(ch)
	if err != nil {
		return
	}
	f.r.Active(owner, func(c *router.Ctx) {
		f.reload(c)
		before, after := state.DecodePrivacy(state.PrivacyTable.Before(ch)), state.DecodePrivacy(state.PrivacyTable.After(ch))
		for _, side := range []*state.Privacy{after, before} {
			for i := 0; side != nil && i < len(side.Lists); i++ {
				name := side.Lists[i].Name
				was, is := before.ByName(name), after.ByName(name)
				if side == after && !reflect.DeepEqual(was, is) || side == before && is == nil {
					pushList(c, name, isClient)
				}
			}
		}
	})
}

// pushBlocklist announces a changed blocklist as a privacy list, unless a stored default list holds it and is pushed anyway.
func pushBlocklist(c *router.Ctx) {
	interested := func(at *router.Attached) bool { return at.Attr(privacyAttr) != "" }
	if stored := reach.Of(c).Privacy; stored != nil && stored.Default != 0 || !slices.ContainsFunc(c.Sessions(), interested) {
		return
	}
	lists := state.PrivacyOf(c.State(), c.User())
	if l := lists.ByID(lists.Default); l != nil {
		pushList(c, l.Name, interested)
	}
}

func pushList(c *router.Ctx, name string, wanted func(*router.Attached) bool) {
	inner := renderList(&state.PrivacyList{Name: name})
	for _, at := range c.Sessions() {
		if wanted(at) {
			c.Deliver(at, stanza.WithInner(stanza.KindIQ, stanza.TypeSet, "push-"+rand.Text(), c.User(), at.JID, inner))
		}
	}
}
