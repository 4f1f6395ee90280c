// Package stack is the transport layer of the SIP edges: flows, listeners, framing, trunk settings, limits, and the way
// of an outbound request, which is to resolve (dns.go), dial (dial.go), send (client.go) and try the next server
// (failover.go, trunks.go).
//
// Callers: edges/sip, its call control, softphone and federation. Federation does not use Client: it authenticates each
// connection for a domain, whereas sipgo shares connections by IP address and port. The JSON form of Flow is part of
// stored subscriptions.
package stack

import (
	"net/netip"
	"strings"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Request is one that is well-formed, of somebody who is known.
type Request struct {
	*sip.Request
	Tx      sip.ServerTransaction
	Peer    netip.AddrPort
	Trusted bool    // it comes from a trunk, which speaks for everybody
	Sender  jid.JID // of one that is not trusted: who has logged in
	Grant   string  // the credential that authorized it; see revoke.go
	Mutual  bool    // it arrived at the mutual TLS listener
}

// SpeaksFor reports whether the sender speaks for a user.
func (q *Request) SpeaksFor(u jid.JID) bool { return q.Trusted || q.Sender == u }

// Handler answers a request. then, if not nil, runs after the answer is on its way.
type Handler func(q *Request) (res *sip.Response, then func())

// Flow is a way to a peer.
type Flow struct {
	Transport string   `json:"transport"`
	Source    string   `json:"source"`  // where the peer's last request came from
	Contact   string   `json:"contact"` // where it wants requests
	Routes    []string `json:"routes,omitempty"`
	Trusted   bool     `json:"trusted,omitempty"`
	Grant     string   `json:"grant,omitempty"`
	Mutual    bool     `json:"mutual,omitempty"` // the peer uses the mutual TLS listener
}

// FlowOf returns the flow to the sender of a request that creates a dialog, without the route set. Fault: BadRequest.
func FlowOf(q *Request) (Flow, error) {
	c := q.Contact()
	if c == nil || c.Address.Wildcard {
		return Flow{}, fault.New(fault.BadRequest, "sip.contact", "", "the Contact header is missing")
	}
	if strings.ContainsAny(c.Address.String(), " \t") {
		return Flow{}, fault.New(fault.BadRequest, "sip.contact", "", "the Contact header contains a space")
	}
	f := q.Origin()
	f.Contact = c.Address.String()
	return f, nil
}

// FirstHop returns the first route, or else the Contact.
func (f Flow) FirstHop() (u sip.Uri, ok bool) {
	if len(f.Routes) > 0 {
		u, ok = wire.HeaderURI(f.Routes[0])
	} else {
		ok = sip.ParseUri(f.Contact, &u) == nil
	}
	return u, ok && u.Host != ""
}

// Origin returns the flow on which the request arrived, without Contact and routes.
func (q *Request) Origin() Flow {
	return Flow{Transport: q.Transport(), Source: q.Peer.String(), Trusted: q.Trusted, Grant: q.Grant, Mutual: q.Mutual}
}
