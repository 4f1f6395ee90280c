package roster

import (
	"slices"
	"strings"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	// A move does not use these elements: it adopts a snapshot in the entry that creates the account.
	return []userdata.Kind{{Name: "roster", Export: exportRoster, Import: map[string]func(*userdata.Import, *stanza.Element){
		stanza.NSRoster + " query":    userdata.Each(importContact),
		stanza.NSClient + " presence": importRequest,
		userdata.NS + " presence":     importRequest,
	}}}
}

// Snapshot encodes a roster for a move, with the condition that it has not changed since.
func (*Feature) Snapshot(r fsm.Reader, owner jid.JID) (snapshot []byte, unchanged fsm.Condition) {
	unchanged = state.Unchanged(r, owner) // first, so that a change during the scan fails the condition
	return state.Snapshot(r, owner), unchanged
}

// Subscribed reports whether a user has a subscription to a contact's presence.
func (*Feature) Subscribed(r fsm.Reader, owner, contact jid.JID) bool {
	item, _ := state.Own(r, owner, contact)
	return item.Sub.HasTo()
}

func exportRoster(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	b.Open("query", stanza.NSRoster)
	for _, item := range state.OwnItems(r, who) {
		ask := ""
		if item.Ask {
			ask = "subscribe"
		}
		b.Open("item", "", "jid", item.Contact.String(), "name", item.Name, "subscription", item.Sub.String(), "ask", ask)
		for _, g := range item.Groups {
			b.TextElement("group", "", g)
		}
		b.Close()
	}
	b.Close()
	for _, item := range state.Pending(r, who) {
		if p, err := stanza.ParsePacket(item.Request); err == nil {
			b.Embed(p)
		} else {
			b.Leaf("presence", stanza.NSClient, "type", "subscribe", "from", item.Contact.String())
		}
	}
}

// importContact imports a roster item. The import of the contact's own roster may have created it already, without name and groups.
func importContact(im *userdata.Import, el *stanza.Element) {
	who, err := jid.Parse(el.Attr("jid"))
	if err != nil || who.Bare() == im.User {
		im.Skip(userdata.Item{Kind: migrate.Contacts, What: "contact " + el.Attr("jid")}, "invalid contact JID")
		return
	}
	who = who.Bare()
	name, groups := el.Attr("name"), []string(nil)
	for _, g := range im.Children(el, stanza.NSRoster, "group", migrate.Other, "contact "+who.String()) {
		if text := strings.TrimSpace(g.Text()); text != "" && len(groups) <= state.MaxGroups && !slices.Contains(groups, text) {
			groups = append(groups, text)
		}
	}
	have, known := state.Own(im.State, im.User, who)
	it, ok := im.Fresh(migrate.Contacts, "contact "+who.String(), []byte(name+"\x00"+strings.Join(groups, "\x00")))
	unnamed := have.Name == "" && len(have.Groups) == 0
	switch err := state.CheckItem(name, groups); {
	case !ok && !known: // removed since
		if sub := el.Attr("subscription"); sub != "" && sub != "none" || el.Attr("ask") == "subscribe" {
			im.Report.Have(migrate.Subscriptions)
		}
		return
	case !ok:
	case err != nil:
		im.Skip(it, fault.Public(err))
	case !known || have.Hidden || unnamed && (name != "" || len(groups) > 0):
		im.Add(it, state.SetEntry(im.User, who, name, groups))
	case unnamed:
		im.Done(it)
	default:
		im.Add(it)
	}
	importSubscription(im, who, have, el.Attr("subscription"), el.Attr("ask") == "subscribe")
}

func importSubscription(im *userdata.Import, who jid.JID, have state.Item, sub string, asked bool) {
	to, from := sub == "to" || sub == "both", sub == "from" || sub == "both"
	if !to && !from && !asked {
		return
	}
	it, ok := im.Fresh(migrate.Subscriptions, "contact "+who.String(), []byte(sub))
	if !ok {
		return
	}
	if (to || from) && im.Absent(who) || im.Reassigned(who) {
		im.Skip(it, userdata.NoAccount)
		return
	}
	var entries []*log.Entry
	step := func(from, to jid.JID, t state.Type) {
		entries = append(entries, state.SubscriptionEntry(state.Request{From: from, To: to, Type: t}))
	}
	if !have.Sub.HasTo() && (to || asked && !have.Ask) {
		step(im.User, who, state.Subscribe)
	}
	if !have.Sub.HasTo() && to {
		step(who, im.User, state.Subscribed)
	}
	if !have.Sub.HasFrom() && from {
		step(who, im.User, state.Subscribe)
		step(im.User, who, state.Subscribed)
	}
	if len(entries) == 0 {
		im.Done(it)
	} else {
		im.Add(it, entries...)
	}
}

// importRequest imports a pending subscription request.
func importRequest(im *userdata.Import, el *stanza.Element) {
	el = userdata.AsClient(el)
	from, err := jid.Parse(el.Attr("from"))
	it, ok := im.Fresh(migrate.Requests, "request from "+el.Attr("from"), nil)
	if !ok {
		return
	}
	if err != nil || el.Attr("type") != "subscribe" {
		im.Skip(it, "it is not a subscription request with a valid sender")
		return
	}
	from = from.Bare()
	switch have, _ := state.Own(im.State, im.User, from); {
	case have.PendingIn || have.Sub.HasFrom():
		im.Done(it)
	case im.Absent(from):
		im.Skip(it, userdata.NoAccount)
	default:
		var payload []byte
		if p, err := stanza.ParsePacket(el.Append(nil)); err == nil {
			p.From = from
			payload = p.AppendTo(nil)
		}
		im.Add(it, state.SubscriptionEntry(state.Request{From: from, To: im.User, Type: state.Subscribe, Payload: payload}))
	}
}
