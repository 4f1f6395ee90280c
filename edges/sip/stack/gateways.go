package stack

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"
)

// Which call managers are asked for the presence of phones: those of the setting, and those that DNS has for its names.

// CheckGateways validates a setting that lists gateways or trunk destinations.
func CheckGateways(text string) error {
	_, err := ParseGateways(text)
	return err
}

// Gateway is an entry of the setting, as a flow has it.
type Gateway struct {
	Flow
	ported  bool // it has a port of its own
	Service bool // a name without a port: DNS may say which call managers serve it (RFC 3263 section 4.2)
}

// ParseGateways reads the setting.
func ParseGateways(text string) (all []Gateway, err error) {
	for word := range strings.FieldsSeq(text) {
		host, transport, _ := strings.Cut(word, "/")
		if transport = strings.ToUpper(transport); transport == "" {
			transport = "TCP"
		}
		if transport != "TCP" && transport != "UDP" {
			return nil, errors.New(word + ": after / comes tcp or udp")
		}
		name, port, noPort := net.SplitHostPort(host)
		if noPort != nil {
			name, port = strings.Trim(host, "[]"), "5060"
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || name == "" || strings.ContainsAny(name, "<>;,@\"") {
			return nil, errors.New(word + " is no HOST or HOST:PORT")
		}
		_, noAddress := netip.ParseAddr(name)
		all = append(all, Gateway{Flow{Transport: transport, Source: net.JoinHostPort(name, port), Trusted: true}, noPort == nil, noPort != nil && noAddress != nil})
	}
	return all, nil
}

// GatewaysOf returns the entries of a valid setting. secure is sip.gateway_tls.
func GatewaysOf(text string, secure bool) []Gateway {
	entries, _ := ParseGateways(text) // validated when it was set
	if secure {
		return OverTLS(entries)
	}
	return entries
}

// OverTLS has those asked over TLS that would be asked over TCP. Where DNS leads is no proof of who is there, so each one is named.
func OverTLS(all []Gateway) []Gateway {
	for i := range all {
		if e := &all[i]; e.Transport == "TCP" {
			if host, _, _ := net.SplitHostPort(e.Source); !e.ported {
				e.Source = net.JoinHostPort(host, strconv.Itoa(sip.DefaultPort("TLS")))
			}
			e.Transport, e.Service = "TLS", false
		}
	}
	return all
}

// DNSCacheTime is how long the results of DNS lookups are reused.
const DNSCacheTime = time.Minute

// ResolvedGateways are the call managers of the setting, with those that DNS has for its names.
type ResolvedGateways struct {
	Text    string // the setting
	Secure  bool   // over TLS
	All     []Flow
	Until   time.Time
	Looking bool
}

// ResolveGateways returns a flow for each server of the entries, in failover order (RFC 3263 section 4.3). SplitTarget
// reads their Source. A name that cannot be resolved stays as it is; answered is false if DNS failed.
func ResolveGateways(ctx context.Context, entries []Gateway, dns Resolver) (all []Flow, answered bool) {
	hosts, answered := resolveServices(ctx, entries, dns)
	for _, f := range hosts {
		targets, err := targetsOf(ctx, dns, f.Source)
		answered = answered && isAnswer(err)
		for _, f.Source = range targets {
			all = append(all, f)
		}
	}
	return all, answered
}

// addressTimeout bounds the lookup of one host, which delays calls over the other trunks too.
const addressTimeout = 2 * time.Second

// targetsOf returns HOST@IP:PORT for each address of a host that has several, and otherwise hostPort. One IPv4 and one
// IPv6 address count as a single server.
func targetsOf(ctx context.Context, dns Resolver, hostPort string) (all []string, err error) {
	if _, err := netip.ParseAddrPort(hostPort); err == nil {
		return []string{hostPort}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	found, err := Locate(ctx, dns, "", hostPort)
	slices.SortFunc(found, netip.AddrPort.Compare) // round-robin DNS must not move subscriptions
	if found = slices.Compact(found); len(found) < 2 || len(found) == 2 && found[0].Addr().Is4() != found[1].Addr().Is4() {
		return []string{hostPort}, err
	}
	host, _ := SplitTarget(hostPort)
	for _, at := range found {
		all = append(all, host+"@"+at.String())
	}
	return all, nil
}

// SplitTarget splits HOST:PORT or HOST@IP:PORT into the host for URIs and certificates, and the address to connect to.
func SplitTarget(target string) (host, address string) {
	if host, address, ok := strings.Cut(target, "@"); ok {
		return host, address
	}
	host, _, _ = net.SplitHostPort(target)
	return host, target
}

// isAnswer reports whether a lookup succeeded or found that there is no record.
func isAnswer(err error) bool {
	missing, ok := errors.AsType[*net.DNSError](err)
	return err == nil || ok && missing.IsNotFound
}

// resolveServices replaces names that have SRV records by their targets.
func resolveServices(ctx context.Context, entries []Gateway, dns Resolver) (all []Flow, answered bool) {
	answered = true
	for _, e := range entries {
		if !e.Service {
			all = append(all, e.Flow)
			continue
		}
		name, _, _ := net.SplitHostPort(e.Source)
		_, records, err := dns.LookupSRV(ctx, "sip", strings.ToLower(e.Transport), name)
		answered = answered && isAnswer(err)
		if err != nil || len(records) == 0 {
			all = append(all, e.Flow)
			continue
		}
		slices.SortFunc(records, func(a, b *net.SRV) int { // the same order each time: lines stay where they are
			return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Weight, a.Weight), cmp.Compare(a.Target, b.Target), cmp.Compare(a.Port, b.Port))
		})
		for _, r := range records {
			if host := strings.TrimSuffix(r.Target, "."); host != "" { // "." alone: there is no such service
				f := e.Flow
				f.Source = net.JoinHostPort(host, strconv.Itoa(int(r.Port)))
				all = append(all, f)
			}
		}
	}
	return all, answered
}
