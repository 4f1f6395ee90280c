package presence

import (
	"slices"

	"muster/feature/contacts/blocking/reach"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Contacts on other servers. Each has a place in the cluster, on one node: that node tells them how people here are. How
// they are their own servers say, when they change and when they are asked.

// sendsTo reports whether this node sends the stanzas for a remote JID.
func sendsTo(r *router.Router, remote jid.JID) bool {
	node, ok := r.ServiceHome(remote)
	return ok && node == r.Node()
}

// notifyRemote sends a change of a resource's presence to a watcher abroad, from the node that has the watcher's place.
func (f *Feature) notifyRemote(r *router.Router, watcher jid.JID, n *notice) {
	if !sendsTo(r, watcher) || n.deniedTo(r, watcher) || !r.May(n.from, router.Route, watcher) || f.approvals.withholds(n.from.Bare(), watcher) {
		return
	}
	p := n.stanza.Clone()
	p.To = watcher
	r.RoutePacket(p)

	if n.mayEndPresence() {
		if absence := f.noticeFor(n.from.Bare(), watcher); absence != nil {
			r.RoutePacket(absence)
		}
	}
}

// introduceRemote tells a watcher abroad how a user is whom it may see from now on, or hides the user from it.
func (f *Feature) introduceRemote(subject, watcher jid.JID, has bool) {
	r := f.reg.Router()
	if !sendsTo(r, watcher) || f.approvals.withholds(subject, watcher) {
		return
	}
	rows, _ := reach.Visible(r, subject, watcher)
	if !has {
		rows = slices.DeleteFunc(r.PresenceStore().Rows(subject), func(row presencestore.Row) bool {
			return f.concealed.hides(subject.WithResource(row.Resource), watcher)
		})
	}
	for i := range rows {
		p := stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", subject.WithResource(rows[i].Resource), watcher, nil)
		if has {
			p = current(&rows[i], watcher)
		}
		r.RoutePacket(p)
	}

	if notice := f.noticeFor(subject, watcher); has && notice != nil {
		r.RoutePacket(notice)
	} else if !has && f.hasNotice(subject) {
		r.RoutePacket(unavailable(subject, watcher))
	}
}

// probeRemote asks a contact's server how the contact is, and repeats a request that has no answer yet (RFC 6121 sections 4.3 and 3.1.2).
func probeRemote(c *router.Ctx, item rosterstate.Item) {
	if item.Ask {
		c.Route(stanza.WithInner(stanza.KindPresence, stanza.TypeSubscribe, "", c.User(), item.Contact, nil))
	}
	if item.Sub.HasTo() {
		c.Route(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", c.User(), item.Contact, nil))
	}
}

// callAnswerProbe asks a remote subscriber's actor to send it the presence of the user in the body.
const callAnswerProbe rpc.Actor[string, rpc.None] = "presence.answer-probe"

// delegateProbe has a remote subscriber's probe answered by the node that also sends it the changes. An answer from
// another node could arrive after a newer change. It returns false if this actor has to answer.
func delegateProbe(c *router.Ctx, probe *stanza.Packet) bool {
	r := c.Router()
	elsewhere := r.IsRemote(probe.From) && !sendsTo(r, probe.From)
	if !elsewhere || !probe.From.IsBare() || !probe.To.IsBare() {
		return false
	}

	c.Call(probe.From, callAnswerProbe, c.User().String(), func(*router.Ctx, rpc.None, error) {}) // transient, like the answer
	return true
}

func (f *Feature) answerRemoteProbe(c *router.Ctx, name string) (rpc.None, error) {
	subject, err := jid.Parse(name)
	if err == nil {
		f.approvals.mu.Lock()
		defer f.approvals.mu.Unlock()
		f.introduceApproved(subscription{subject, c.User()}, &approval{})
	}
	return rpc.None{}, err
}

// Current returns the available presence or the notice of a user that a watcher may see now; subscribed is false if it may see none.
func (f *Feature) Current(subject, watcher jid.JID) (all []*stanza.Packet, subscribed bool) {
	rules, subscribed := f.audience.shows(subject, watcher)
	if !subscribed {
		return nil, false
	}
	r := f.reg.Router()
	rows, _ := rules.Visible(r, f.rowsFor(subject, watcher), watcher)
	for i := range rows {
		all = append(all, current(&rows[i], watcher))
	}
	if notice := f.noticeFor(subject, watcher); notice != nil {
		all = append(all, notice)
	}
	return all, true
}

// nsResources marks the internal stanza of ShowOnly. It is a probe, which never reaches a client.
const nsResources = "urn:muster:presence:resources"

// ShowOnly withdraws all other resources of c's JID that a local watcher's clients show. The list travels as a stanza,
// so that it keeps its place among the contact's presence.
func (*Feature) ShowOnly(c *router.Ctx, watcher jid.JID, resources []string) {
	list := stanza.NewBuilder("").Open("resources", nsResources)
	for _, name := range resources {
		list.Leaf("resource", "", "name", name)
	}
	c.Route(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", c.User(), watcher, list.Bytes()))
}

// takeResources applies that list in the watcher's actor.
func takeResources(c *router.Ctx, contact jid.JID, list *stanza.Element) {
	var resources []string
	for _, e := range list.All(nsResources, "resource") {
		resources = append(resources, e.Attr("name"))
	}
	forAvailable(c, func(at *router.Attached) { c.WithdrawPresence(at, contact, resources) })
}
