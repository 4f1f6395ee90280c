package s2s

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/fsm/config"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/sockets"
)

// target is an address at which a domain's server may be.
type target struct {
	host, port string
	direct     bool // TLS from the first byte (XEP-0368)
	guessed    bool // DNS has no record of a service, and so it may be at the domain's own address
	last       bool // if it has no address either, the domain does not exist
}

func (t target) String() string { return net.JoinHostPort(t.host, t.port) }

// Limits of looking for a server.
const (
	maxTargets = 32
	dnsTime    = 10 * time.Second
	dialTime   = 10 * time.Second
)

// resolver asks DNS.
type resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// targets finds the servers of a domain, the preferred one first (RFC 6120 section 3.2, XEP-0368).
func (s *Server) targets(ctx context.Context, domain string) ([]target, error) {
	hosts, _ := parseHosts(s.settings(ctx).String(setHosts)) // checked when it was set
	if named := hosts[domain]; len(named) > 0 {
		return named, nil
	}
	if net.ParseIP(strings.Trim(domain, "[]")) != nil {
		return nil, fault.New(fault.NotFound, "server.resolve", domain, "an IP address is not a domain; federate with the remote server's XMPP domain name")
	}
	ctx, cancel := context.WithTimeout(ctx, dnsTime)
	defer cancel()
	type record struct {
		target
		priority uint16
	}
	var (
		services = [2]string{"xmpps-server", "xmpp-server"}
		found    [2][]*net.SRV // in order of priority, at random by weight
		failed   [2]error
		lookups  sync.WaitGroup
	)
	name := jid.ASCIIDomain(domain)
	for i, service := range services { // at once: one lookup may time out
		lookups.Go(func() {
			var what *net.DNSError
			if _, found[i], failed[i] = s.dns(ctx).LookupSRV(ctx, service, "tcp", name); errors.As(failed[i], &what) && what.IsNotFound {
				failed[i] = nil
			}
		})
	}
	lookups.Wait()
	var all []record
	for i := range services {
		for _, r := range found[i] {
			if r.Target != "." {
				all = append(all, record{target{host: strings.TrimSuffix(r.Target, "."), port: portText(r.Port), direct: i == 0}, r.Priority})
			}
		}
	}
	switch unsure := failed[0] != nil; {
	case len(all) > 0:
	case failed[1] != nil, unsure && len(found[1]) > 0:
		return nil, &fault.Error{Code: fault.Unavailable, Op: "server.resolve", Subject: domain, Text: "the DNS lookup for " + domain + " failed", Err: errors.Join(failed[:]...)}
	case len(found[1]) > 0:
		return nil, fault.New(fault.NotFound, "server.resolve", domain, "the DNS SRV record of "+domain+" states that it has no XMPP service")
	default:
		return []target{{host: name, port: "5269", guessed: true, last: !unsure}}, nil
	}
	slices.SortStableFunc(all, func(a, b record) int { return cmp.Compare(a.priority, b.priority) })
	var out []target
	for _, r := range all[:min(len(all), maxTargets)] {
		out = append(out, r.target)
	}
	return out, nil
}

// checkFallback fails if a domain without SRV records has no address either. A connection test reports that as a DNS failure.
func (s *Server) checkFallback(ctx context.Context, t target) error {
	if !t.last || s.dialer != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dnsTime)
	defer cancel()
	var unknown *net.DNSError
	if _, err := s.systemDNS(ctx).LookupHost(ctx, t.host); !errors.As(err, &unknown) || !unknown.IsNotFound {
		return nil
	}
	return fault.New(fault.NotFound, "server.resolve", t.host, "DNS has no address for "+t.host+", and DNS has no SRV record _xmpp-server._tcp."+t.host)
}

func portText(port uint16) string {
	_, text, _ := net.SplitHostPort((&net.TCPAddr{Port: int(port)}).String())
	return text
}

// dns returns what asks the DNS server of the settings, or the system's.
func (s *Server) dns(ctx context.Context) resolver {
	if s.resolver != nil {
		return s.resolver
	}
	return s.systemDNS(ctx)
}

func (s *Server) systemDNS(ctx context.Context) *net.Resolver {
	server := s.settings(ctx).String(setDNS)
	if server == "" {
		return net.DefaultResolver
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return sockets.Dial(ctx, network, server)
	}}
}

// dial connects to a target.
func (s *Server) dial(ctx context.Context, t target) (net.Conn, error) {
	dial := s.dialer
	if dial == nil {
		dial = (&sockets.Dialer{Timeout: dialTime, Resolver: s.systemDNS(ctx)}).DialContext
	}
	conn, err := dial(ctx, "tcp", t.String())
	if err == nil {
		return conn, nil
	}
	var unknown *net.DNSError
	code, text := fault.Unavailable, "cannot connect to "+t.String()
	switch {
	case errors.As(err, &unknown) && unknown.IsNotFound:
		if text = "DNS has no address for " + t.host; t.last {
			code = fault.NotFound
		}
	case errors.Is(err, syscall.ECONNREFUSED):
		text = "connection refused at " + t.String()
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		text = "no answer from " + t.String() + ": is a firewall blocking the connection?"
	}
	if t.guessed {
		text += ", and DNS has no SRV record _xmpp-server._tcp." + t.host
	}
	return nil, &fault.Error{Code: code, Op: "server.dial", Subject: t.String(), Text: text, Err: err}
}

// settings returns the settings in force, with the unsaved ones of a connection test.
func (s *Server) settings(ctx context.Context) *config.Live {
	return s.n.Live.With(draft.Settings(ctx))
}
