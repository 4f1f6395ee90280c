package federation

import (
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/router/stanza"
)

// A push gateway is reached over s2s like a partner, but only answers requests: the server's notifications
// (XEP-0357), and the ad-hoc commands by which clients register their devices with it.

var gateways = config.String("push.gateways", "", checkDomains, config.Cluster,
	"Domains of push gateways that may be reached over s2s regardless of federation.policy. Listing a domain does not let it exchange messages or presence with users. Empty: only gateways allowed by federation.policy are used.").List(config.Spaces).Long()

// gatewayOnly reports whether a domain is allowed as a push gateway and not for federation.
func (f *Feature) gatewayOnly(domain string) bool {
	live := f.r.Live()
	return within(live.String(gateways), domain) && !federates(live, domain)
}

// forGateway reports whether a stanza may be sent to a push gateway. Only the server sends IQs without a resource.
func forGateway(p *stanza.Packet) bool {
	return p.Kind == stanza.KindIQ && p.IsRequest() && (p.To.Local == "" || p.From.Resource == "")
}

// fromGateway reports whether a stanza of a push gateway is accepted.
func fromGateway(p *stanza.Packet) bool { return p.Kind == stanza.KindIQ && !p.IsRequest() }

// send is the s2s transport.
func (f *Feature) send(p *stanza.Packet, done func(error)) {
	if !forGateway(p) && f.gatewayOnly(p.To.Domain) {
		done(fault.New(fault.NotFound, "federation.send", p.To.Domain, p.To.Domain+" is allowed only as a push gateway (push.gateways), not as a federation partner"))
		return
	}
	f.ways.Send(f.forRemote(p), done)
}
