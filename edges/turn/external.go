package turn

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"time"

	"muster/edges/turn/relay"
	"muster/internal/model/turnnode"
	"muster/internal/process/panics"
	"muster/monitor/health"
)

var ruleExternal = health.Declare(health.Condition{Name: "turn-external", Group: health.Integrations, Severity: health.Warning, Page: "integrations/turn",
	Passed: "The STUN or TURN server %s accepts requests", Title: "The STUN or TURN server %s failed the test",
	Effect: "Calls that need this server may fail.", Remedy: "Check that the server is running, that the nodes can reach it, and that it has the same shared secret."})

func (s *service) checkExternal(ctx context.Context) ([]health.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	servers := s.issuer.ExternalServers()
	results := make([]health.Result, len(servers))
	var probes sync.WaitGroup
	for i, e := range servers {
		probes.Go(func() {
			err := panics.Call(s.n.Logger, "turn_panicked", func() error { return probeExternal(ctx, e) })
			if results[i] = ruleExternal.Result(err == nil, e.URI); err != nil {
				results[i] = results[i].Because(err.Error())
			}
		})
	}
	probes.Wait()
	return results, nil
}

// probeExternal succeeds if any IP address of the server does: a node may lack an address family that clients have.
func probeExternal(ctx context.Context, e turnnode.External) error {
	host, port := splitAddress(e.Address)
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout/time.Duration(len(ips)))
		err = probeAddress(attempt, e, netip.AddrPortFrom(ip.Unmap(), port), verifyName(host))
		if cancel(); err == nil {
			break
		}
	}
	return err
}

func probeAddress(ctx context.Context, e turnnode.External, server netip.AddrPort, secure *tls.Config) error {
	if e.Password == "" {
		return relay.Bind(ctx, e.Transport, server, secure)
	}
	c, err := relay.Dial(ctx, e.Transport, server, secure, e.Username, e.Password)
	if err == nil {
		c.Close()
	}
	return err
}
