package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const externalDomain, contactName = "@partner.invalid", "name"

// rosterCache is a client's copy of its roster, which it updates by version (RFC 6121, section 2.6).
type rosterCache struct {
	version string
	items   map[string]rosterItem
	pending bool // a request is unanswered
}

type rosterItem struct{ name, subscription string }

const rosterRequestID = "roster"

func (d *device) requestRoster() {
	d.roster.pending = true
	d.send(fmt.Sprintf("<iq type='get' id='%s'><query xmlns='jabber:iq:roster' ver='%s'/></iq>", rosterRequestID, d.roster.version), nil)
}

// update applies a roster push, or the reply to requestRoster. It ignores other IQs.
func (r *rosterCache) update(iq *element) {
	query, answer := iq.Child("query"), iq.Attr("id") == rosterRequestID && iq.Attr("type") == "result"
	r.pending = r.pending && !answer
	if query == nil || query.Space != "jabber:iq:roster" || !answer && (iq.Attr("type") != "set" || r.pending) {
		return
	}
	if answer {
		r.items = map[string]rosterItem{}
	}
	r.version = query.Attr("ver")
	applyItems(r.items, query)
}

func applyItems(items map[string]rosterItem, query *element) {
	for _, item := range query.All("item") {
		items[item.Attr("jid")] = rosterItem{item.Attr("name"), item.Attr("subscription")}
		if item.Attr("subscription") == "remove" {
			delete(items, item.Attr("jid"))
		}
	}
}

// store is change with an IQ set from a device.
func (w *world) store(name, resource, payload string, key fact, value string) bool {
	return w.change(func() error {
		reply, err := w.online(name, resource).ask("set", "", payload)
		if value == "no" && reply.Child("error", "item-not-found") != nil {
			return nil
		}
		return err
	}, func(f facts) { f.put(key, value) })
}

// contact sets or removes a roster item for a federated JID.
func (w *world) contact(args []string) bool {
	a, jid, name := w.holder(args[0]), args[2]+externalDomain, either(args[3], w.unique(contactName), "no")
	item := fmt.Sprintf("<item jid='%s' %s/>", jid, either(args[3], "name='"+name+"'", "subscription='remove'"))
	return a != nil && w.store(args[0], args[1], "<query xmlns='jabber:iq:roster'>"+item+"</query>", a.named(contactFact, jid), name)
}

// block has the first user block or unblock the second.
func (w *world) block(args []string) bool {
	a, b := w.holder(args[0]), w.holder(args[1])
	if a == nil || b == nil || a == b || !w.inForce().all(func(f facts) bool { return f.name(b) == args[1] }) {
		return false
	}
	payload := fmt.Sprintf("<%s xmlns='urn:xmpp:blocking'><item jid='%s'/></%[1]s>", either(args[2], "block", "unblock"), w.jid(b))
	return w.store(args[0], "phone", payload, fact{kind: blockFact, of: a.number, to: b.number}, args[2])
}

const notePayload = "<query xmlns='jabber:iq:private'><note xmlns='urn:example:note'>%s</note></query>"

// note stores a token as private XML.
func (w *world) note(args []string) bool {
	a := w.holder(args[0])
	if a == nil {
		return false
	}
	text := w.newToken(a).text()
	return w.store(args[0], args[1], fmt.Sprintf(notePayload, text), a.fact(noteFact), text)
}

// checkUserData compares the roster, the block list and the private XML with the model.
func (w *world) checkUserData(report reporter, d *device) {
	f := w.facts()
	if d.roster.pending {
		d.requestRoster()
	}
	reply, err := d.ask("get", "", "<query xmlns='jabber:iq:roster'/>")
	roster := map[string]rosterItem{}
	same := func(a, b rosterItem) bool { // docs/operator/peering.md: the display name of a peer's user changes at the next login
		return a == b || w.peer != nil && a.subscription == b.subscription && !strings.HasPrefix(a.name, contactName)
	}
	if applyItems(roster, reply.Child("query")); err != nil || !maps.EqualFunc(roster, d.roster.items, same) {
		report("cache.roster", "%v has %v, but a new client gets %v (%v)", d, d.roster.items, roster, err)
	}
	for _, name := range aContact.values {
		jid := name + externalDomain
		if expected := f[d.account.named(contactFact, jid)]; roster[jid].name != expected {
			report("loss.roster", "%v has %s as %q instead of %q", d, jid, roster[jid].name, expected)
		}
	}
	if reply, err := d.ask("get", "", fmt.Sprintf(notePayload, "")); reply.Value("query", "note") != f[d.account.fact(noteFact)] {
		report("loss.note", "%v has the note %q instead of %q (%v)", d, reply.Value("query", "note"), f[d.account.fact(noteFact)], err)
	}
	reply, err = d.ask("get", "", "<blocklist xmlns='urn:xmpp:blocking'/>")
	d.account.blocked = nil
	for _, item := range reply.Child("blocklist").All("item") {
		d.account.blocked = append(d.account.blocked, item.Attr("jid"))
	}
	for _, other := range filter(w.accounts, f.enabled) {
		if f.blocks(d.account, other) && !slices.Contains(d.account.blocked, w.jid(other)) {
			report("loss.block", "%v no longer blocks %v (%v)", d, other, err)
		}
	}
}

// separated reports whether a wall or a block list is between two accounts. A block list keeps the JID of a deleted
// user (revocation.md), so the lists of the last audit can cover more accounts than the facts say.
func (w *world) separated(a, b *account) bool {
	f := w.facts()
	return f.walled(a, b) || f.blocks(a, b) || f.blocks(b, a) || slices.Contains(a.blocked, w.jid(b)) || slices.Contains(b.blocked, w.jid(a))
}

// blocks reports whether the device's account blocks a JID now. That stops its unavailable presence too (XEP-0191
// section 3.3), so the client may show its last status until the block ends.
func (d *device) blocks(jid string) bool {
	return slices.Contains(d.account.blocked, bare(jid)) || slices.ContainsFunc(d.w.accounts, func(b *account) bool {
		return d.w.facts().blocks(d.account, b) && b.had(jid)
	})
}
