package node

import (
	"encoding/hex"
	"log/slog"
	"net"
	"slices"

	"muster/auth"
	"muster/auth/history"
	"muster/auth/names"
	"muster/edges"
	"muster/edges/xmpp"
	"muster/feature/identity/register"
	"muster/fsm/user"
	"muster/internal/network/sockets"
	"muster/internal/process/metric"
	"muster/monitor"
)

// clientKeyLabel derives the key for XMPP tokens and for the SCRAM salts of unknown users. It is the same in all releases.
const clientKeyLabel = "muster client edge"

// openAuth creates the authentication service that all edges share.
func (n *Node) openAuth() {
	n.logins = history.New(n.presence)
	n.logins.Account = func(name string) string {
		u, _ := user.Get(n.machine, name)
		return hex.EncodeToString([]byte(u.ID()))
	}
	if keeper := part[activityKeeper](n); keeper != nil {
		n.logins.Active = keeper.NoteActivity
	}
	n.auth = auth.New(auth.Options{SSO: part[auth.Bearers](n), State: n.machine, Live: n.live, Key: n.key(clientKeyLabel), Logger: n.logger,
		Aliases: part[names.Index](n), Peers: part[auth.Peers](n), LDAP: part[ldapStatus](n),
		CUCM: part[auth.CUCMTokens](n), Jabber: part[auth.JabberTrace](n),
		Elsewhere: n.people, Followed: n.people.followed, History: n.logins, Events: part[auth.Events](n), Propose: proposer{n}.Propose})
}

func (n *Node) newRegistrar() *register.Registrar {
	r := register.NewRegistrar(n.machine, n.live, proposer{n})
	if n.people.policy != nil {
		r.UseLDAP(n.people.policy.PrepareRegistration)
	}
	return r
}

// openClients makes the edge of XMPP clients, which every server has.
func (n *Node) openClients() (_ monitor.Service, err error) {
	n.clients, err = xmpp.Open(n.edgeNode(clientKeyLabel, n.logger), xmpp.Options{
		StartTLS: addresses(n.o.Config.ClientListen), DirectTLS: addresses(n.o.Config.ClientTLSListen), BOSH: addresses(n.o.Config.ClientBOSHListen),
		Redirect: n.mayRedirect, Congestion: n.congestion,
		WrapHTTP: n.proxies.Handler, Registrar: n.newRegistrar(),
		Closed: func() string {
			_, why := n.ready()
			return why
		},
	})
	if err != nil {
		return nil, err
	}
	n.edges = append(n.edges, n.clients)
	return newGated(n.clients, monitor.ImpactCritical), nil
}

func addresses(one string) []string {
	if one == "" {
		return nil
	}
	return []string{one}
}

// openEdges makes the services of the edges that the one list has.
func (n *Node) openEdges() (services []monitor.Service, err error) {
	for _, e := range n.o.Edges {
		parts := n.edgeNode("muster edge "+e.Name, n.logger.With("part", e.Name))
		parts.Addresses = n.o.Config.Addresses(e.Name)
		s, err := e.Open(parts)
		if err != nil {
			return nil, err
		}
		n.edges = append(n.edges, s)
		services = append(services, newGated(s, e.Harm))
	}
	return services, nil
}

// edgeNode is this node as an edge sees it. The edge's secret follows from the label, which is for ever.
func (n *Node) edgeNode(label string, logger *slog.Logger) *edges.Node {
	return &edges.Node{
		ID: n.identity.NodeID, Name: n.identity.Name, Release: n.o.Release,
		State: n.machine, Live: n.live, Router: n.router, Features: n.o.Features, Auth: n.auth, Certs: n.certs, Outside: n.outside,
		Logger: logger, Key: n.key(label), Propose: proposer{n}.Propose,
		Listen: n.listen, ListenPacket: func(address string) (net.PacketConn, error) { return sockets.ListenUDP(address) },
	}
}

// listen opens a client-facing TCP listener, which accepts the PROXY protocol from configured load balancers.
func (n *Node) listen(address string) (net.Listener, error) {
	ln, err := n.o.Listen(address)
	if err != nil {
		return nil, err
	}
	return n.proxies.Listener(ln), nil
}

// gated is an edge's service: it runs while the router does.
type gated struct {
	monitor.Service
	harm  monitor.Impact
	needs []monitor.Gate
}

func newGated(s monitor.Service, harm monitor.Impact) gated {
	return gated{s, harm, slices.Concat([]monitor.Gate{monitor.GateServing, monitor.Running(routerService)}, s.Needs())}
}

var _ monitor.ImpactReporter = gated{}

// Needs implements monitor.Service.
func (g gated) Needs() []monitor.Gate { return g.needs }

// Impact implements monitor.ImpactReporter.
func (g gated) Impact() monitor.Impact { return g.harm }

// routes is what edges answer on the HTTPS port.
func (n *Node) routes() (all []edges.Route) {
	for _, s := range n.edges {
		if r, ok := s.(edges.Routed); ok {
			all = append(all, r.Routes()...)
		}
	}
	return all
}

// partsAs returns the edges, their shared services and the features that can do something.
func partsAs[T any](n *Node) (out []T) {
	for _, shared := range []any{n.auth, n.proxies} {
		if p, ok := shared.(T); ok {
			out = append(out, p)
		}
	}
	for _, s := range n.edges {
		if p, ok := s.(T); ok {
			out = append(out, p)
		}
	}
	for _, f := range n.o.Features {
		if p, ok := f.(T); ok {
			out = append(out, p)
		}
	}
	return out
}

// part returns the first of partsAs; the zero T if there is none.
func part[T any](n *Node) (first T) {
	if all := partsAs[T](n); len(all) > 0 {
		return all[0]
	}
	return first
}

// partSamples are the figures of edges and features that have some.
func (n *Node) partSamples() (out []metric.Sample) {
	for _, m := range partsAs[metric.Source](n) {
		out = append(out, m.Metrics()...)
	}
	return out
}
