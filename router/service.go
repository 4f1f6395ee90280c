package router

import (
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router/stanza"
)

// ServiceDomain is a service with JIDs of its own, such as the MUC service "conference.example.test" or a component.
// Each of its bare JIDs has one service actor in the cluster, which handles events sequentially. The actor's node is
// computed from the JID and the nodes that are up (cluster.Placement). If that node fails, the actor starts on another
// and rebuilds its state from the logs and the sessions.
type ServiceDomain struct {
	Name string // stable name for logs and errors, such as "rooms"
	// Serves reports whether a domain belongs to the service. It is called for each stanza outside the IM domains, so
	// it must only read memory.
	Serves func(domain string) bool
	// Domains returns the domains to list in service discovery; it may be nil.
	Domains func() []string
	// Receive handles a stanza in the service actor. It does not see IQ requests to the bare domain that have a handler
	// registered with HandleIQ. Receive must send any reply itself with c.Reply, because the router does not bounce
	// ignored stanzas. If Receive is nil, only the HandleIQ handlers apply.
	Receive func(c *Ctx, p *stanza.Packet)
	// Stored is called, in log order, for each message that is persisted for one of the service's JIDs, such as a MUC
	// room. It runs in that JID's actor, and is skipped if no such actor exists. Leave it nil if the service persists
	// no messages.
	//
	// p.Number is the message's position in the log. The service must set it to 0 before forwarding the message.
	Stored func(c *Ctx, p *stanza.Packet)
	// Transport returns the name of the transport that reaches a remote domain, or "" if there is none.
	//
	// Only the service that handles remote JIDs sets this field. Special rules apply to that service:
	//   - It leaves the Serves field unset, and must be the last service to register.
	//   - Its persisted messages stay queued until Router.AcknowledgeMessages is called.
	//   - All its IQ requests go to Receive, never to HandleIQ handlers.
	Transport func(domain string) string
	// Enqueue persists a stanza in the outbound queue of a remote JID. It runs in the sender's actor. Only the service
	// that handles remote JIDs sets it. See Ctx.RouteSubscription.
	Enqueue func(c *Ctx, p *stanza.Packet, id Transfer, done func(c *Ctx, err error))
	// Begin runs as a service actor's first event; it may be nil.
	Begin func(c *Ctx)
	// Leave runs just before one of the service's actors stops on this node. That happens when the actor moves to
	// another node, or when this node is partitioned. The features' per-actor state (see Value) is then discarded.
	// Leave may be nil.
	Leave func(c *Ctx)
}

// Subdomains builds ServiceDomain.Serves and ServiceDomain.Domains for a service that has a subdomain under every IM
// domain.
//
// The given function returns the subdomain names, separated by spaces. For example, "conference" matches
// conference.example.test. Only the first name is advertised to clients.
func (r *Router) Subdomains(names func() string) (serves func(domain string) bool, domains func() []string) {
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

// locateService finds the home node of a service actor or job.
func (r *Router) locateService(key string) (cluster.Home, homeLocation) {
	if r.isolated.Load() {
		return cluster.Home{}, nowhere // this node is partitioned, so the rest of the cluster takes over its service actors and jobs
	}
	home, ok := r.homes.Placement().Home(key)
	switch {
	case !ok:
		return home, nowhere
	case home.Node == r.node:
		return home, here
	}
	return home, elsewhere
}

// ServiceHome returns the node that hosts a service JID, such as a MUC room. It returns false if that node is unknown,
// as when this node is partitioned.
func (r *Router) ServiceHome(serviceJID jid.JID) (node uint32, ok bool) {
	home, where := r.locateService(serviceJID.Bare().String())
	return home.Node, where != nowhere
}

// ServiceBackup returns the node that would take over a service JID, such as a MUC room, if its current node failed. It
// returns false if there is none.
func (r *Router) ServiceBackup(serviceJID jid.JID) (node uint32, ok bool) {
	home, where := r.locateService(serviceJID.Bare().String())
	return home.Backup, where != nowhere && home.Backup != 0
}

// receiveAtService handles a stanza in a service actor.
func (a *Actor) receiveAtService(p *stanza.Packet) {
	if p.Kind == stanza.KindIQ && p.IsRequest() && p.To.IsDomain() && a.service.Transport == nil {
		if payload, ok := p.Payload(); ok {
			if h := a.r.reg.iq[iqKey{a.scope, payload.Space, payload.Local}]; h != nil {
				h(&a.self, p)
				return
			}
		}
	}
	if a.service.Receive == nil {
		a.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	}
	a.service.Receive(&a.self, p)
}

// beginService runs as a service actor's first event. It calls the service's Begin hook if the actor belongs on this
// node.
func (a *Actor) beginService() {
	if a.recheckHome(); !a.moved && a.service.Begin != nil {
		a.service.Begin(&a.self)
	}
}

// Pin keeps an idle service actor and its in-memory state from being evicted until a matching call of Unpin.
func (a *Actor) Pin() { a.busy.Add(1) }

// Unpin undoes one call of Pin.
func (a *Actor) Unpin() { a.busy.Add(-1) }

// After runs fn in the actor after the given delay. fn is skipped if the actor has moved to another node by then.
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
