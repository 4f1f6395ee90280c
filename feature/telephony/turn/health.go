package turn

import (
	"context"
	"net"
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/internal/model/turnnode"
	"muster/monitor/health"
)

var ruleSecret = health.Declare(health.Condition{Name: "turn", Group: health.Integrations, Severity: health.Warning, Page: "integrations/turn",
	Passed: "STUN and TURN: the configuration is complete", Title: "STUN and TURN: the shared secret is missing",
	Effect: "Clients are not offered the TURN servers, so calls across NAT may fail.", Remedy: "Enter the TURN servers' shared secret."})

// Checks implements health.Checker. It checks only the configuration; edges/turn tests the servers.
func (f *Feature) Checks() []health.Check {
	if f.r.Live().String(servers) == "" {
		return nil
	}
	return []health.Check{{Name: "turn", Run: func(context.Context) ([]health.Result, error) {
		all, err := parseServers(f.r.Live().String(servers))
		return []health.Result{ruleSecret.Result(!slices.ContainsFunc(all, server.relays) || f.secret() != "")}, err
	}}}
}

// ExternalServers returns the advertised servers of calls.servers with credentials for a test, except those that use DTLS.
func (f *Feature) ExternalServers() (all []turnnode.External) {
	for _, o := range f.externalOffers(jid.JID{Domain: probeOwner}) {
		secure, address := strings.HasSuffix(o.kind, "s"), net.JoinHostPort(o.host, o.port)
		if secure && o.transport == "udp" || o.relays() && o.password == "" {
			continue
		}
		e := turnnode.External{URI: o.kind + ":" + address + "?transport=" + o.transport, Address: address, Transport: strings.ToUpper(o.transport)}
		if secure {
			e.Transport = "TLS"
		}
		if o.relays() {
			e.Username, e.Password = o.username, o.password
		}
		all = append(all, e)
	}
	return all
}
