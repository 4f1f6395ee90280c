package turn

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"muster/edges/turn/relay"
	"muster/internal/model/turnnode"
	"muster/internal/process/panics"
	"muster/monitor/health"
)

// probeTimeout is below the limit for all checks, so that a failure is reported with its cause.
const probeTimeout = 9 * time.Second

var ruleRelay = health.Declare(health.Condition{Name: "turn-relay", Group: health.Integrations, Severity: health.Warning, Page: "integrations/turn",
	Passed: "The TURN server of %s relays packets", Title: "The TURN server of %s failed the relay test",
	Effect: "Calls that need this relay may fail.", Remedy: "Run muster status turn, and allow the TURN ports and the relay port range between the nodes."})

// Checks implements health.Checker.
func (s *service) Checks() (all []health.Check) {
	if s.enabledAnywhere() {
		all = append(all, health.Check{Name: "turn-relay", Run: s.checkRelays})
	}
	if len(s.issuer.ExternalServers()) > 0 {
		all = append(all, health.Check{Name: "turn-external", Run: s.checkExternal})
	}
	return all
}

// checkRelays tests each node's server against the next one's, which covers relaying between nodes.
func (s *service) checkRelays(ctx context.Context) ([]health.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nodes := slices.DeleteFunc(s.Poll(ctx), func(n turnnode.Status) bool { return n.State == turnnode.Off })
	results := make([]health.Result, len(nodes))
	var probes sync.WaitGroup
	for i, n := range nodes {
		probes.Go(func() {
			err := panics.Call(s.n.Logger, "turn_panicked", func() error { return s.probeNode(ctx, n, slices.Concat(nodes[i+1:], nodes[:i+1])) })
			if results[i] = ruleRelay.Result(err == nil, n.Name); err != nil {
				results[i] = results[i].Because(err.Error()).Explaining(alarmListen.ID() + "@" + n.Name)
			}
		})
	}
	probes.Wait()
	return append(results, checkRanges(nodes)...), nil
}

func (s *service) probeNode(ctx context.Context, n turnnode.Status, partners []turnnode.Status) error {
	if n.State != turnnode.Listening || n.Error != "" {
		return errors.New(cmp.Or(n.Error, string(n.State)))
	}
	secure := verifyName(n.TLSHost)
	ports := map[string]uint16{"UDP": n.Port, "TCP": n.Port, "TLS": n.TLSPort}
	for _, a := range n.Addresses {
		for _, transport := range []string{"UDP", "TCP", "TLS"} {
			if ports[transport] == 0 {
				continue
			}
			if err := s.probe(ctx, transport, netip.AddrPortFrom(a.Local, ports[transport]), secure, firstListener(partners, a.Local.Is4())); err != nil {
				return fmt.Errorf("%s: %w", transport, err)
			}
		}
	}
	return nil
}

// verifyName checks only the certificate's name, because a node need not have the CA that clients trust.
func verifyName(host string) *tls.Config {
	return &tls.Config{ServerName: host, InsecureSkipVerify: true,
		VerifyConnection: func(c tls.ConnectionState) error { return c.PeerCertificates[0].VerifyHostname(host) }}
}

func firstListener(nodes []turnnode.Status, ipv4 bool) netip.AddrPort {
	for _, n := range nodes {
		for _, a := range n.Addresses {
			if n.State == turnnode.Listening && a.Local.Is4() == ipv4 {
				return netip.AddrPortFrom(a.Local, n.Port)
			}
		}
	}
	return netip.AddrPort{}
}

func (s *service) probe(ctx context.Context, transport string, server netip.AddrPort, secure *tls.Config, partner netip.AddrPort) error {
	username, password := s.issuer.ProbeCredentials()
	near, err := relay.Dial(ctx, transport, server, secure, username, password)
	if err != nil {
		return err
	}
	defer near.Close()
	far, err := relay.Dial(ctx, "UDP", partner, nil, username, password)
	if err != nil {
		return fmt.Errorf("second allocation at %s: %w", partner, err)
	}
	defer far.Close()
	return near.Exchange(ctx, far)
}
