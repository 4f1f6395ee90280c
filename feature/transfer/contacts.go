package transfer

import (
	"cmp"
	"slices"
	"strings"

	blocking "muster/feature/blocking/state"
	roster "muster/feature/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

const nsPrivacy = "jabber:iq:privacy"

// absent reports whether the export's user of a local JID has no account. A dry run has created none, so it detects only reassigned JIDs.
func (im *imported) absent(j jid.JID) bool {
	return im.reassigned(j) || !im.dryRun && j.Local != "" && user.IsLocal(im.r, j) && !user.Exists(im.r, j.String())
}

const noAccount = "there is no account with that JID, or it is no longer the imported one"

// contact imports a roster item. The import of the contact's own roster may have created it already, without name and groups.
func (im *imported) contact(el *stanza.Element) {
	who, err := jid.Parse(el.Attr("jid"))
	if err != nil || who.Bare() == im.who {
		im.skip(item{kind: migrate.Contacts, what: "contact " + el.Attr("jid")}, "invalid contact JID")
		return
	}
	who = who.Bare()
	name, groups := el.Attr("name"), []string(nil)
	for _, g := range el.All(stanza.NSRoster, "group") {
		if text := strings.TrimSpace(g.Text()); text != "" && len(groups) <= roster.MaxGroups && !slices.Contains(groups, text) {
			groups = append(groups, text)
		}
	}
	have, known := roster.Own(im.r, im.who, who)
	it, ok := im.fresh(migrate.Contacts, "contact "+who.String(), []byte(name+"\x00"+strings.Join(groups, "\x00")))
	unnamed := have.Name == "" && len(have.Groups) == 0
	switch err := roster.CheckItem(name, groups); {
	case !ok && !known: // removed since
		if sub := el.Attr("subscription"); sub != "" && sub != "none" || el.Attr("ask") == "subscribe" {
			im.out.Kinds.Have(migrate.Subscriptions)
		}
		return
	case !ok:
	case err != nil:
		im.skip(it, fault.Public(err))
	case !known || have.Hidden || unnamed && (name != "" || len(groups) > 0):
		im.add(it, roster.SetEntry(im.who, who, name, groups))
	case unnamed:
		im.reached(it)
	default:
		im.add(it)
	}
	im.subscription(who, have, el.Attr("subscription"), el.Attr("ask") == "subscribe")
}

func (im *imported) subscription(who jid.JID, have roster.Item, sub string, asked bool) {
	to, from := sub == "to" || sub == "both", sub == "from" || sub == "both"
	if !to && !from && !asked {
		return
	}
	it, ok := im.fresh(migrate.Subscriptions, "contact "+who.String(), []byte(sub))
	if !ok {
		return
	}
	if (to || from) && im.absent(who) || im.reassigned(who) {
		im.skip(it, noAccount)
		return
	}
	var entries []*log.Entry
	step := func(from, to jid.JID, t roster.Type) {
		entries = append(entries, roster.SubscriptionEntry(roster.Request{From: from, To: to, Type: t}))
	}
	if !have.Sub.HasTo() && (to || asked && !have.Ask) {
		step(im.who, who, roster.Subscribe)
	}
	if !have.Sub.HasTo() && to {
		step(who, im.who, roster.Subscribed)
	}
	if !have.Sub.HasFrom() && from {
		step(who, im.who, roster.Subscribe)
		step(im.who, who, roster.Subscribed)
	}
	if len(entries) == 0 {
		im.reached(it)
	} else {
		im.add(it, entries...)
	}
}

// request imports a pending subscription request.
func (im *imported) request(el *stanza.Element) {
	from, err := jid.Parse(el.Attr("from"))
	it, ok := im.fresh(migrate.Requests, "request from "+el.Attr("from"), nil)
	if !ok {
		return
	}
	if err != nil || el.Attr("type") != "subscribe" {
		im.skip(it, "it is not a subscription request with a valid sender")
		return
	}
	from = from.Bare()
	switch have, _ := roster.Own(im.r, im.who, from); {
	case have.PendingIn || have.Sub.HasFrom():
		im.reached(it)
	case im.absent(from):
		im.skip(it, noAccount)
	default:
		var payload []byte
		if p, err := stanza.ParsePacket(el.Append(nil)); err == nil {
			p.From = from
			payload = p.AppendTo(nil)
		}
		im.add(it, roster.SubscriptionEntry(roster.Request{From: from, To: im.who, Type: roster.Subscribe, Payload: payload}))
	}
}

func (im *imported) block(address string) {
	it, ok := im.fresh(migrate.Blocked, "blocked "+address, nil)
	if !ok {
		return
	}
	if j, err := jid.Parse(address); err != nil {
		im.skip(it, "invalid JID")
	} else if slices.Contains(blocking.List(im.r, im.who), j) {
		im.add(it)
	} else {
		im.add(it, blocking.AddEntry(im.who, []jid.JID{j}))
	}
}

// privacy imports the complete blocks of the default privacy list, which is the blocklist (XEP-0191 section 5).
func (im *imported) privacy(el *stanza.Element) {
	inForce := ""
	if d := el.Find(nsPrivacy, "default"); d != nil {
		inForce = d.Attr("name")
	}
	for _, list := range el.All(nsPrivacy, "list") {
		for _, rule := range list.All(nsPrivacy, "item") {
			it := item{kind: migrate.Blocked, what: "privacy list " + list.Attr("name") + ", " + cmp.Or(rule.Attr("value"), "all")}
			switch {
			case inForce == "" || list.Attr("name") != inForce:
				im.skip(it, "the privacy list is not the default list, so it was not in force")
			case rule.Attr("type") != "jid" || rule.Attr("action") != "deny" || len(rule.Elements()) > 0:
				im.skip(it, "only privacy rules that block a JID completely are supported")
			default:
				im.block(rule.Attr("value"))
			}
		}
	}
}
