package simulation

import (
	"fmt"
	"slices"
	"strings"
)

func (d *device) announce() {
	d.session.status = d.w.unique("status")
	d.statuses = append(d.statuses, d.session.status)
	d.send(fmt.Sprintf("<presence id='%s'><status>%[1]s</status></presence>", d.session.status), nil)
}

func (w *world) status(args []string) bool {
	d := w.online(args[0], args[1])
	if d != nil {
		d.announce()
	}
	return d != nil
}

// subscribe requests a presence subscription, which every client approves.
func (w *world) subscribe(args []string) bool {
	d := w.online(args[0], "phone")
	if d != nil && args[0] != args[1] {
		d.send("<presence type='subscribe' to='"+userJID(args[1])+"'/>", nil)
	}
	return d != nil
}

func (d *device) receivePresence(e *element) {
	from, s := e.Attr("from"), d.session
	if room, ok := strings.CutSuffix(bare(from), roomDomain); ok {
		d.receiveOccupant(room, e)
		return
	}
	switch e.Attr("type") {
	case "subscribe":
		d.send("<presence type='subscribed' to='"+from+"'/>", nil)
	case "":
		s.presence[from] = e.Value("status")
	case "unavailable":
		for known := range s.presence {
			if known == from || bare(known) == from {
				delete(s.presence, known)
			}
		}
	case "error":
		if e.Attr("id") == s.status {
			s.status = "" // the audit sends it again
		}
	}
}

// checkPresence checks that a device sees the status of exactly those devices to which it is subscribed.
func (w *world) checkPresence(report reporter, d *device, online []*device) {
	for _, other := range filter(online, func(other *device) bool { return other != d }) {
		subscription := d.roster.items[userJID(other.name)].subscription
		subscribed := subscription == "to" || subscription == "both"
		status, seen := d.session.presence[other.jid()]
		switch {
		case d.showsPredecessor(other.name, other.resource):
			report("cache.presence-reused", "%v sees %v with the status %q of the JID's previous holder", d, other, status)
		case !seen && w.importedSubscription(d, other):
		case other.account == d.account || subscribed && !w.separated(d.account, other.account):
			w.count("presence views")
			if !seen && (w.tradedName(d.account) || w.tradedName(other.account)) {
				report("cache.presence-reused", "%v sees %v as offline", d, other)
			} else if status != other.session.status {
				report("cache.presence", "%v sees %v as %q instead of %q", d, other, status, other.session.status)
			}
		case seen && w.facts().walled(d.account, other.account):
			report("wall.presence", "%v sees %v as %q", d, other, status)
		case seen && w.importedApproval(other, d):
		case seen && !slices.Contains(d.account.blocked, other.account): // XEP-0191 leaves the blocking user's view to the client
			check := "leak.presence"
			if w.tradedName(d.account) || w.tradedName(other.account) {
				check = "leak.presence-reused"
			}
			report(check, "%v sees %v as %q with the subscription %q", d, other, status, subscription)
		}
	}
	for jid, status := range d.session.presence {
		blocked := slices.ContainsFunc(d.account.everBlocked, func(b *account) bool { // the block stopped its unavailable presence
			return slices.ContainsFunc(b.names, func(name string) bool { return userJID(name) == bare(jid) })
		})
		if !blocked && !slices.ContainsFunc(online, func(other *device) bool { return other.jid() == jid }) {
			report("cache.presence", "%v sees %s as %q, which is offline", d, jid, status)
		}
	}
}

// importedApproval reports whether an imported roster grants presence to a user of the other cluster, whose own item
// was removed when the exported account was erased.
func (w *world) importedApproval(contact, watcher *device) bool {
	subscription := contact.roster.items[userJID(watcher.name)].subscription
	return contact.account.origin != nil && w.clusterOf(contact.account) != w.clusterOf(watcher.account) &&
		(subscription == "from" || subscription == "both")
}

// importedSubscription reports whether an imported roster claims a subscription that the contact, a user of the other
// cluster, does not grant (migration.md).
func (w *world) importedSubscription(watcher, contact *device) bool {
	subscription := contact.roster.items[userJID(watcher.name)].subscription
	return watcher.account.origin != nil && w.clusterOf(contact.account) != w.clusterOf(watcher.account) &&
		subscription != "from" && subscription != "both"
}

// tradedName reports whether an account and another one were both renamed, have held the same JID, and one of them has moved.
func (w *world) tradedName(a *account) bool {
	return len(a.names) > 1 && slices.ContainsFunc(w.accounts, func(b *account) bool {
		return b != a && len(b.names) > 1 && (a.moved || b.moved) && slices.ContainsFunc(b.names, func(name string) bool { return slices.Contains(a.names, name) })
	})
}
