package pubsub

import (
	"slices"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router/stanza"
)

var serviceFederated = config.Bool("pubsub.service_federated", false, config.Cluster,
	"Let all federated users list and use the nodes of the pubsub service, as far as each node's access model allows. "+
		"While it is not set, a node admits only those whom it lists as members or subscribers. Setting it to false shuts those out too.")

// internal reports whether a JID is a local user's, a peer cluster's or an external component's.
func (f *Feature) internal(who jid.JID) bool {
	r := f.reg.Router()
	return r.IsLocalDomain(who.Domain) || r.IsPeer(who) || f.isComponent(who.Domain)
}

// admitsEverywhere reports whether only the access models limit a JID.
func (f *Feature) admitsEverywhere(who jid.JID) bool {
	return f.internal(who) || f.reg.Router().Live().Bool(serviceFederated)
}

// admits reports whether a JID may use the service at all.
func (f *Feature) admits(who jid.JID) bool {
	if f.admitsEverywhere(who) {
		return true
	}
	_, source, _ := config.Effective(f.reg.Router().State(), serviceFederated.Name(), 0)
	return source == "default"
}

// admitsTo reports whether a JID may use a service node, as far as its access model allows. A federated user must be
// subscribed or affiliated, or belong to an affiliated domain.
func (f *Feature) admitsTo(service jid.JID, node string, who jid.JID) bool {
	if f.admitsEverywhere(who) {
		return true
	}

	r := f.reg.Router().State()
	own, domain := state.GetPerson(r, service, node, who), state.GetPerson(r, service, node, jid.JID{Domain: who.Domain})
	listed := isMember(own) || isMember(domain) || len(running(own)) > 0
	return listed && f.admits(who)
}

func isMember(p state.Person) bool {
	return slices.Contains([]string{"member", "publisher", "owner"}, p.Affiliation)
}

// closedToPartner refuses a federated user's request for a service node that does not admit that user. The error does
// not reveal whether the node exists.
func (q *request) closedToPartner() *stanza.Error {
	if !q.service() || q.node == "" || q.f.admitsTo(q.c.User(), q.node, q.asker) {
		return nil
	}

	subscriptions := state.GetPerson(q.c.State(), q.c.User(), q.node, q.asker).Subscriptions
	if q.action.Local == "unsubscribe" && len(subscriptions) > 0 { // a pending one
		return nil
	}
	return stanza.NewError(stanza.Forbidden, "federated users need a membership to use a pubsub node; ask its owner")
}
