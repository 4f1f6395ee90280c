package router

import (
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
)

// Class is the routing category of a JID.
type Class uint8

// The routing categories of a JID.
const (
	UnknownJID Class = iota // not routable
	LocalJID                // an IM domain of this cluster, or a user JID hosted here; the account need not exist (see IsUser)
	ServiceJID              // a JID of a service that the cluster hosts, such as a MUC room
	RemoteJID               // a JID that another system hosts, reached through a Transport; its domain may be shared with this cluster
)

// Resolution is the routing decision for a JID.
type Resolution struct {
	Class     Class
	Transport string // name of the transport that reaches the JID; set only if Class is RemoteJID

	service *ServiceDomain // the service whose actor handles the JID; nil for UnknownJID and LocalJID
	scope   Scope
}

// Resolve classifies a JID as local, service, remote or unknown. All routing decisions are based on this result. Code
// that applies log entries calls user.IsLocal instead; both functions treat the same JIDs as local.
func (r *Router) Resolve(j jid.JID) Resolution {
	own, transport := r.homes.IsDomain(j.Domain), ""
	if own {
		if transport = r.homes.Transport(j); transport == "" {
			return Resolution{Class: LocalJID}
		}
	}
	for i, h := range r.reg.services {
		scope := Account + 1 + Scope(i)
		if h.Transport == nil {
			if !own && h.Serves(j.Domain) {
				return Resolution{Class: ServiceJID, service: h, scope: scope}
			}
			continue
		}
		if !own {
			transport = h.Transport(j.Domain)
		}
		if transport != "" {
			return Resolution{Class: RemoteJID, Transport: transport, service: h, scope: scope}
		}
	}
	return Resolution{}
}

// IsLocal reports whether a JID is an IM domain of this cluster or a user JID hosted here. The account need not exist.
func (r *Router) IsLocal(j jid.JID) bool {
	return r.homes.IsDomain(j.Domain) && r.homes.Transport(j) == ""
}

// IsRemote reports whether a JID is hosted outside this cluster and a Transport can reach it.
func (r *Router) IsRemote(j jid.JID) bool { return r.Resolve(j).Class == RemoteJID }

// PeerTransport is the name of the transport to peer clusters.
const PeerTransport = user.PeerTransport

// IsPeer reports whether a JID belongs to a peer cluster. Stanzas for such a JID are routed like those for any remote
// JID. Policies, however, treat the JID as part of this organization.
func (r *Router) IsPeer(j jid.JID) bool { return r.Resolve(j).Transport == PeerTransport }

// IsMeshUser reports whether a bare JID is a user of this cluster or of a peer cluster.
func (r *Router) IsMeshUser(user jid.JID) bool {
	return r.IsUser(user) || user.Local != "" && r.IsPeer(user) && !r.IsPeerService(user)
}

// IsPeerService reports whether a JID belongs to a service of a peer cluster, such as a MUC room.
func (r *Router) IsPeerService(j jid.JID) bool {
	return r.reg.Parts.Peers.IsService != nil && r.reg.Parts.Peers.IsService(j.Domain) && r.IsPeer(j)
}

// PeerName returns the name of the peer cluster that a JID is routed to; "" for any other JID.
func (r *Router) PeerName(j jid.JID) string {
	if r.reg.Parts.Peers.Name == nil || !r.IsPeer(j) {
		return ""
	}
	return r.reg.Parts.Peers.Name(j)
}

// Peers holds the lookup functions for peer clusters.
type Peers struct {
	IsService func(domain string) bool   // reports whether a domain is the local name of a service, such as MUC, in a peer cluster; does no I/O
	Name      func(j jid.JID) string     // returns the name of the peer that a JID is routed to
	Items     func(domain string) []Item // returns the services of peer clusters to list in an IM domain's disco#items
}

// Serves reports whether a domain is the cluster's own: an IM domain or a service domain.
func (r *Router) Serves(domain string) bool {
	class := r.Resolve(jid.JID{Domain: domain}).Class
	return class == LocalJID || class == ServiceJID
}

// serviceOf returns the ServiceDomain of a service JID or remote JID, or nil.
func (r *Router) serviceOf(j jid.JID) (*ServiceDomain, Scope) {
	to := r.Resolve(j)
	return to.service, to.scope
}

// hasActor reports whether an actor of the cluster handles a JID.
func (r *Router) hasActor(j jid.JID) bool {
	to := r.Resolve(j)
	return to.service != nil || to.Class == LocalJID && j.Local != ""
}

// homeLocation tells where a JID's actor runs: on this node, on another node, or nowhere.
type homeLocation uint8

const (
	unknownUser homeLocation = iota // the user does not exist or is not assigned to a node
	nowhere                         // no node that could run the actor is up
	here                            // the actor runs on this node; a node that is isolated from the cluster treats every user's actor as local
	elsewhere
)

// locate finds the home node of a user or a service actor.
func (r *Router) locate(user jid.JID) (cluster.Home, homeLocation) {
	if r.ctx.Err() != nil {
		return cluster.Home{}, nowhere // the router has stopped and its database may be closed, but a late timer can still call this function
	}
	if h, _ := r.serviceOf(user); h != nil {
		return r.locateService(user.String())
	}
	a, ok := r.homes.Assignment(user)
	if !ok {
		return cluster.Home{}, unknownUser
	}
	if r.isolated.Load() {
		return cluster.Home{Node: r.node}, here
	}
	home, ok := r.homes.Resolve(a)
	switch {
	case !ok:
		return cluster.Home{}, nowhere
	case home.Node == r.node:
		return home, here
	}
	return home, elsewhere
}

// HomeOf returns the node that currently serves a user, as far as this node knows, taking failover into account. It
// returns false if the user is unknown or no node that could serve the user is up.
func (r *Router) HomeOf(user jid.JID) (cluster.Home, bool) {
	home, where := r.locate(user.Bare())
	return home, where == here || where == elsewhere
}

// IsUser reports whether a user with that bare JID exists, whether or not a home node is up.
func (r *Router) IsUser(user jid.JID) bool {
	_, ok := r.homes.Assignment(user)
	return ok
}

// IsLocalDomain reports whether domain is an IM domain of the cluster. To route a JID, use Resolve.
func (r *Router) IsLocalDomain(domain string) bool { return r.homes.IsDomain(domain) }

// IMDomains returns the cluster's IM domains, sorted.
func (r *Router) IMDomains() []string { return r.homes.Domains() }
