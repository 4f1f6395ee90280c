package router

import (
	"muster/fsm/cluster"
	"muster/internal/jid"
)

// whereabouts is where a user's actor lives, seen from this node.
type whereabouts uint8

const (
	unknownUser whereabouts = iota // no such user, or one without a home
	nowhere                        // the user's nodes are down
	here                           // on this node; also for everybody while this node is isolated
	elsewhere
)

// locate finds the home of a user, or of a place.
func (r *Router) locate(user jid.JID) (cluster.Home, whereabouts) {
	if r.ctx.Err() != nil {
		return cluster.Home{}, nowhere // a timer that came too late: the state may be closed
	}
	if h, _ := r.hostOf(user.Domain); h != nil {
		return r.locatePlace(user.String())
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

// HomeOf returns the effective home of a user as this node knows it; false for an unknown user or if no home is up.
func (r *Router) HomeOf(user jid.JID) (cluster.Home, bool) {
	home, where := r.locate(user.Bare())
	return home, where == here || where == elsewhere
}

// IsUser reports whether a user of that bare address exists, wherever the home is, or if there is none now.
func (r *Router) IsUser(user jid.JID) bool {
	_, ok := r.homes.Assignment(user)
	return ok
}

// IsLocalDomain reports whether domain is an IM domain of the cluster: its names are users. OwnerOf knows hosts too.
func (r *Router) IsLocalDomain(domain string) bool { return r.homes.IsDomain(domain) }

// IMDomains returns the cluster's IM domains, sorted.
func (r *Router) IMDomains() []string { return r.homes.Domains() }

// hasActor reports whether an address is one that an actor of the cluster handles: a user's, or a place's.
func (r *Router) hasActor(to jid.JID) bool {
	switch r.OwnerOf(to.Domain) {
	case Users:
		return to.Local != ""
	case Hosted:
		return true
	}
	return false
}

// Owner says what a domain is to this cluster.
type Owner uint8

// The owners.
const (
	Foreign Owner = iota // another server's
	Users                // an IM domain: names are users
	Hosted               // a Host's: names are places
)

// OwnerOf is the one place that resolves a domain.
func (r *Router) OwnerOf(domain string) Owner {
	if r.homes.IsDomain(domain) {
		return Users
	}
	if h, _ := r.hostOf(domain); h != nil {
		return Hosted
	}
	return Foreign
}
