package router

import (
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Host is a service of the cluster that has addresses of its own beside the
// users': "conference.example.test" with a room at each name below it, or a
// component. Each of its addresses is a place: it has one actor in the cluster,
// on the node that the key of the address and the log's nodes lead to
// (cluster.Seats), and the actor handles what comes one after the other. When
// that node dies the place begins on another one, with what the logs and the
// sessions know of it.
type Host struct {
	Name string // stable, "rooms": for logs and errors
	// Serves reports whether a domain is the host's. It is asked for each stanza that is for no IM domain: answer from memory.
	Serves func(domain string) bool
	// Domains returns the host's domains, for service discovery; nil: none is shown.
	Domains func() []string
	// Receive handles a stanza for a place, in the place's actor. Requests to the
	// host's own domain come to the handlers of its scope first (HandleIQ).
	// Answer with c.Reply; what is neither handled nor answered vanishes. nil: the scope's handlers are all.
	Receive func(c *Ctx, p *stanza.Packet)
	// Stored runs in a place's actor for each message that the message log keeps for it, in the log's order, while the place
	// has an actor. p has a Number, which is to be 0 before anybody gets it; nil: nothing is kept.
	Stored func(c *Ctx, p *stanza.Packet)
	// Transport replaces Serves for the host of remote JIDs, which registers last. It returns the name of the transport
	// that reaches a domain, or "". Persisted messages stay queued until Router.Arrived, and all requests go to Receive.
	Transport func(domain string) string
	// Enqueue persists a stanza for a remote JID, in the sender's actor; nil for other hosts.
	Enqueue func(c *Ctx, p *stanza.Packet)
	// Begin runs in a place's actor before anything else does; nil: nothing to do.
	Begin func(c *Ctx)
	// Leave runs in a place's actor when its home is another node now, or this node is cut off; its values are dropped after that. nil: nothing to do.
	Leave func(c *Ctx)
}

// Serve adds a host, and returns the scope for its request handlers and for what service discovery shows of its domains.
func (g *Registry) Serve(h Host) Scope {
	g.hosts = append(g.hosts, &h)
	return Account + Scope(len(g.hosts))
}

// HostItems lists the hosts below an IM domain, for service discovery.
func (g *Registry) HostItems(domain string) []Item {
	var all []Item
	for i, h := range g.hosts {
		if h.Domains == nil {
			continue
		}
		name := ""
		if ids := g.identities[Account+1+Scope(i)]; len(ids) > 0 {
			name = ids[0].Name
		}
		for _, d := range h.Domains() {
			if strings.HasSuffix(d, "."+domain) {
				all = append(all, Item{JID: jid.JID{Domain: d}, Name: name})
			}
		}
	}
	return all
}

// Scopes returns the scopes of the hosts in the order in which they were added.
func (g *Registry) Scopes() []Scope {
	var all []Scope
	for i := range g.hosts {
		all = append(all, Account+1+Scope(i))
	}
	return all
}

// Below returns a Host's Serves and Domains for names below each IM domain: "conference" serves conference.example.test.
// names are separated by blanks; the first is the one that clients are shown.
func (r *Router) Below(names func() string) (serves func(domain string) bool, domains func() []string) {
	serves = func(domain string) bool {
		label, parent, ok := strings.Cut(domain, ".")
		if !ok || !r.homes.IsDomain(parent) {
			return false
		}
		for name := range strings.FieldsSeq(names()) {
			if name == label {
				return true
			}
		}
		return false
	}
	domains = func() []string {
		var all []string
		for name := range strings.FieldsSeq(names()) {
			for _, d := range r.IMDomains() {
				all = append(all, name+"."+d)
			}
			break
		}
		return all
	}
	return serves, domains
}

// locatePlace finds the home of a place.
func (r *Router) locatePlace(key string) (cluster.Home, whereabouts) {
	if r.isolated.Load() {
		return cluster.Home{}, nowhere // the others have another home for it
	}
	home, ok := r.homes.Seats().Home(key)
	switch {
	case !ok:
		return home, nowhere
	case home.Node == r.node:
		return home, here
	}
	return home, elsewhere
}

// PlaceHome returns the node that a place has its actor on; false if this node does not know: it is cut off.
func (r *Router) PlaceHome(place jid.JID) (node uint32, ok bool) {
	home, where := r.locatePlace(place.Bare().String())
	return home.Node, where != nowhere
}

// PlaceBackup returns the node that takes a place over when its home goes; false if there is none.
func (r *Router) PlaceBackup(place jid.JID) (node uint32, ok bool) {
	home, where := r.locatePlace(place.Bare().String())
	return home.Backup, where != nowhere && home.Backup != 0
}

// receiveAtPlace handles a stanza for the address of a place.
func (a *Actor) receiveAtPlace(p *stanza.Packet) {
	if p.Kind == stanza.KindIQ && p.IsRequest() && p.To.IsDomain() && a.host.Transport == nil {
		if payload, ok := p.Payload(); ok {
			if h := a.r.reg.iq[iqKey{a.scope, payload.Space, payload.Local}]; h != nil {
				h(&a.self, p)
				return
			}
		}
	}
	if a.host.Receive == nil {
		a.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	}
	a.host.Receive(&a.self, p)
}

// beginPlace is begin for a place.
func (a *Actor) beginPlace() {
	if a.recheck(); !a.moved && a.host.Begin != nil {
		a.host.Begin(&a.self)
	}
}

// Stay keeps a place's actor, with its values, until Rest is called as often:
// an actor that nobody needs is dropped after a while.
func (a *Actor) Stay() { a.busy.Add(1) }

// Rest ends a Stay.
func (a *Actor) Rest() { a.busy.Add(-1) }

// After runs fn in the actor when d has passed, if it still is the address's actor then.
func (a *Actor) After(d time.Duration, fn func(c *Ctx)) {
	a.busy.Add(1)
	time.AfterFunc(d, func() {
		a.finish(func(a *Actor) {
			if a.busy.Add(-1); !a.moved {
				a.from = jid.JID{}
				fn(&a.self)
			}
		})
	})
}
