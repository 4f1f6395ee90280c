package simulation

import (
	"fmt"
	"slices"
)

// newStatus returns a status text that identifies the device's session.
func (d *device) newStatus() string {
	status := d.w.unique("status")
	d.w.senders[status] = d.session
	return status
}

// announce sends a new status to the contacts and the rooms.
func (d *device) announce() {
	s, priority := d.session, ""
	if d.kind == auditor {
		priority = "<priority>-1</priority>"
	}

	s.status = d.newStatus()
	d.send(fmt.Sprintf("<presence id='%s'><status>%[1]s</status>%s</presence>", s.status, priority), nil)
	for _, room := range filter(s.wantedRooms(), d.in) {
		d.sendStatus(room, "")
	}
}

// repeatRefused repeats the changes of presence that the server has refused, or has not confirmed.
func (d *device) repeatRefused() {
	if d.session != nil && d.session.status == "" {
		d.announce()
	}
	if d.session != nil && d.session.unconfirmed {
		d.setInvisible(d.session.invisible)
	}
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
	if room, ok := roomOf(from); ok {
		d.receiveOccupant(room, e)
		return
	}
	switch e.Attr("type") {
	case "subscribe":
		d.send("<presence type='subscribed' to='"+from+"'/>", nil)
	case "":
		d.checkReturn(from, e.Value("status"))
		s.presence[from] = e.Value("status")
	case "unavailable":
		for known, status := range s.presence {
			if known == from || bare(known) == from {
				s.noteWithdrawal(known, status)
				delete(s.presence, known)
			}
		}
	case "error":
		if e.Attr("id") == s.status {
			s.status = "" // the audit sends it again
		}
	}
}

// checkPresence checks that a device sees the status of exactly those sessions that it is entitled to see.
func (w *world) checkPresence(report reporter, d *device, online []*device) {
	for _, other := range filter(online, func(other *device) bool { return other != d && !d.blocks(other.session.jid) }) {
		w.checkPresenceOf(report, d, other)
	}

	for jid, status := range d.session.presence {
		sender := w.senders[status]
		switch {
		case d.blocks(jid) || slices.ContainsFunc(online, func(other *device) bool { return other.session.jid == jid }):
		case sender == nil || !sender.mayAppear():
			report("cache.presence", "%v sees %s as %q, which is offline", d, jid, status)
		case w.facts().walled(d.account, sender.device.account):
			report("wall.presence", "%v sees %s as %q", d, jid, status)
		}
	}
}

func (w *world) checkPresenceOf(report reporter, d, other *device) {
	s := other.session
	status, seen := d.session.presence[s.jid]
	subscription := d.roster.items[userJID(other.name)].subscription
	own := other.account == d.account
	subscribed := own || subscription == "to" || subscription == "both"
	hidden := !own && (s.invisible || w.separated(d.account, other.account))

	w.count("presence views")
	switch {
	case !seen:
		owed := subscribed && !w.importedSubscription(d, other) || s.owesDirected(d)
		if owed && !hidden && !w.mayInheritWall(d.account, other.account) {
			report("cache.presence", "%v sees %v as offline, with the subscription %q", d, other, subscription)
		}
	case w.facts().walled(d.account, other.account):
		report("wall.presence", "%v sees %v as %q", d, other, status)
	case w.senders[status] != s:
		report("cache.presence", "%v sees %v as %q, which is the status of an earlier session", d, other, status)
	case hidden:
		report("leak.presence", "%v sees %v as %q, despite a block or invisibility", d, other, status)
	case s.directedTo(d, status):
	case !subscribed && !w.importedApproval(other, d):
		report("leak.presence", "%v sees %v as %q with the subscription %q", d, other, status, subscription)
	case status != s.status:
		report("cache.presence", "%v sees %v as %q instead of %q", d, other, status, s.status)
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
