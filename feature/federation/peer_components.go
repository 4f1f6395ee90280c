package federation

import (
	"context"
	"slices"

	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A component that one cluster lists is reached through that cluster's outbound queue. If several list it, stanzas
// stay queued at the sender's cluster until it is connected somewhere; a local connection takes precedence.

// meshComponent reports whether a domain is an external component of this cluster or of a peer.
func (f *Feature) meshComponent(domain string) bool {
	return f.Component(domain) != "" || len(f.peers.ComponentHosts(domain)) > 0
}

// sendToComponent is the component transport.
func (f *Feature) sendToComponent(p *stanza.Packet, id router.Transfer, done func(error)) {
	hosts, fromUser := f.peers.ComponentHosts(p.To.Domain), p.From.Local != "" && f.r.IsLocal(p.From)
	switch own := f.Component(p.To.Domain) != ""; {
	case !own && !fromUser:
		done(fault.New(fault.NotAcceptable, "components.send", p.To.Domain, "the component "+p.To.Domain+" is connected to a peer cluster, and only users, not other components or remote servers, can reach it from here"))
	case !own && len(hosts) == 1:
		f.peers.SendVia(hosts[0], p, id, done)
	default:
		f.addToLane(carriage{p: p, done: done, id: id, viaPeer: fromUser && len(hosts) > 0})
	}
}

// divert sends stanzas to the peer that has a component's connection, and returns those that it did not send.
func (f *Feature) divert(domain string, batch []carriage) []carriage {
	if !slices.ContainsFunc(batch, func(c carriage) bool { return c.viaPeer }) {
		return batch
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	host := ""
	methodConnected.CallAll(ctx, f.peers, domain, func(peerID string, connected rpc.Flag) bool {
		if bool(connected) && slices.Contains(f.peers.ComponentHosts(domain), peerID) {
			host = peerID
		}
		return host == ""
	})
	var rest []carriage
	for _, c := range batch {
		if host == "" || !c.viaPeer || c.p.Number != 0 && f.queue.Stalled(c.p.To.Bare()) {
			rest = append(rest, c)
		} else {
			f.peers.SendVia(host, c.p, c.id, c.done)
		}
	}
	return rest
}

func (f *Feature) serveConnected(_ context.Context, _, domain string) (rpc.Flag, error) {
	_, connected := f.latestConnections()[domain]
	return rpc.Flag(connected), nil
}

// announce ends the peers' backoff for a component that has connected. A peer that misses it retries later.
func (f *Feature) announce(domain string) {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	methodBack.CallAll(ctx, f.peers, domain, func(string, rpc.None) bool { return true })
}

func (f *Feature) serveBack(_ context.Context, _, domain string) (rpc.None, error) {
	f.Seen(domain)
	return rpc.None{}, nil
}
