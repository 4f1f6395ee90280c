package sip

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/edges/sip/im"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/internal/draft"
)

// Trunks is the feature that shows administrators the state of trunks and presence gateways.
type Trunks interface {
	UseTrunks(
		status func(report func(kind, address, state string, since time.Time)),
		test func(ctx context.Context, report func(server, step, result string, took time.Duration, err error)))
}

// maxProbeAnswer is the number of bytes that a connection test reads while it waits for a SIP status line.
const maxProbeAnswer = 16 << 10

// peerStatus reports each configured trunk and presence gateway as this node sees it.
func (s *service) peerStatus(report func(kind, address, state string, since time.Time)) {
	for entry := range strings.FieldsSeq(s.Live.String(stack.SetTrunks) + " " + s.Live.String(stack.SetTrunkNames)) {
		if at, ok := s.trunks.lastSeen(entry); ok {
			report("trunk", entry, "last request received", at)
		} else {
			report("trunk", entry, "no request received", time.Time{})
		}
	}
	g := s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.named.All {
		subscriptions := 0
		for _, l := range g.lines { // order: counted
			if l.at == f.Source && l.Established() {
				subscriptions++
			}
		}
		switch h := g.hosts[f.Source]; {
		case h != nil && h.down:
			report("gateway", f.Source, "not responding", h.since)
		case h != nil && h.refused != "":
			report("gateway", f.Source, textSipGatewayRejects.Text(h.refused), time.Time{})
		default:
			report("gateway", f.Source, textSipSubscriptions.Text(subscriptions), time.Time{})
		}
	}
}

// probeStep runs one step of a connection test and reports whether it succeeded.
type probeStep func(name string, do func() (result string, err error)) bool

// testPeers checks the listeners that trunks need and sends OPTIONS to each presence gateway, on connections of its own.
func (s *service) testPeers(ctx context.Context, report func(server, step, result string, took time.Duration, err error)) {
	live := s.Live.With(draft.Settings(ctx))
	stepsOf := func(server string, report func(server, step, result string, took time.Duration, err error)) probeStep {
		return func(name string, do func() (string, error)) bool {
			start := time.Now()
			result, err := do()
			report(server, name, result, time.Since(start), err)
			return err == nil
		}
	}
	listener := func(step, remedy string, keys ...string) {
		stepsOf(s.Node.Name, report)(step, func() (string, error) {
			i := slices.IndexFunc(keys, func(key string) bool { return s.Addresses[key] != "" })
			switch {
			case i < 0:
				return "", errors.New("this node has no such listener; set " + remedy + " in musterd.yaml")
			case s.run.Load() == nil:
				return "", errors.New("the SIP service is not running on this node; see muster services")
			}
			return s.Addresses[keys[i]], nil
		})
	}
	entries := stack.GatewaysOf(live.String(stack.SetGateways), live.Bool(stack.SetGatewayTLS))
	if live.String(stack.SetTrunks) != "" || len(entries) > 0 {
		listener("SIP listener", "sip.listen", keyListen, keyTLS, keyMutual)
	}
	if live.String(stack.SetTrunkNames) != "" {
		listener("mutual TLS listener", "sip.mutual_tls_listen", keyMutual)
	}
	if len(entries) > 0 && live.Bool(stack.SetGatewayTLS) {
		listener("TLS listener", "sip.tls_listen", keyTLS, keyMutual)
	}
	// Gateways are tested concurrently, so that several dead ones cost one timeout, and reported in order.
	flows, _ := stack.ResolveGateways(ctx, entries, net.DefaultResolver)
	reports := make([][]func(), len(flows))
	var all sync.WaitGroup
	for i, f := range flows {
		all.Go(func() {
			s.testGateway(ctx, live, f, stepsOf(f.Source, func(server, step, result string, took time.Duration, err error) {
				reports[i] = append(reports[i], func() { report(server, step, result, took, err) })
			}))
		})
	}
	all.Wait()
	for _, send := range slices.Concat(reports...) {
		send()
	}
}

func (s *service) testGateway(ctx context.Context, live *config.Live, f stack.Flow, step probeStep) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	dialer := stack.Dialer{Live: live, Certs: s.Certs}
	host, address := stack.SplitTarget(f.Source)
	var c net.Conn
	if !step("connect", func() (result string, err error) {
		if c, err = dialer.Dial(ctx, f.Transport, address); err != nil {
			return "", err
		}
		return c.RemoteAddr().Network() + " " + c.RemoteAddr().String(), nil
	}) {
		return
	}
	raw := c
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Now()) })()
	if f.Transport == "TLS" && !step("TLS", func() (string, error) {
		secure, err := dialer.Handshake(ctx, c, host, func(chain []*x509.Certificate) error {
			_, err := verifyGateway(live, chain, host)
			return err
		})
		c = secure
		return "certificate trusted", err
	}) {
		return
	}
	step("SIP OPTIONS", func() (string, error) { return options(c, f.Transport, wire.Bracketed(host), s.domain()) })
}

// options sends an OPTIONS request and returns the final status.
func options(c net.Conn, transport, host, domain string) (string, error) {
	_, err := fmt.Fprintf(c, "OPTIONS sip:%s SIP/2.0\r\nVia: SIP/2.0/%s %s;branch=z9hG4bK%s;rport\r\nMax-Forwards: 70\r\n"+
		"From: <sip:presence@%s>;tag=%s\r\nTo: <sip:%[1]s>\r\nCall-ID: %[7]s\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n",
		host, transport, c.LocalAddr(), rand.Text(), domain, rand.Text(), rand.Text())
	if err != nil {
		return "", err
	}
	lines := bufio.NewScanner(io.LimitReader(c, maxProbeAnswer))
	for lines.Scan() {
		status, ok := strings.CutPrefix(lines.Text(), "SIP/2.0 ")
		switch status = im.Clean(status); {
		case !ok, strings.HasPrefix(status, "1"):
		case strings.HasPrefix(status, "403"), strings.HasPrefix(status, "503"): // how CUCM answers an unknown source
			return "", errors.New("the gateway answered " + status + "; check that it is in service and that its SIP trunk lists this node as a destination")
		default:
			return status, nil
		}
	}
	if err := lines.Err(); err != nil {
		return "", fmt.Errorf("no SIP response: %w", err)
	}
	return "", errors.New("the connection closed without a SIP response")
}
