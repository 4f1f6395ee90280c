package checks

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/network/sockets"
	"muster/monitor/health"
)

// networkTimeout limits one connection attempt or the DNS lookups of one domain.
const networkTimeout = 3 * time.Second

const fixDNS = "Add the records that muster domain list --dns prints to your DNS zone."

var (
	rulePort = health.Declare(health.Condition{Name: "client-port", Group: health.Network, Severity: health.Warning, Scope: health.Node, Page: nodePage,
		Passed: "%s accepts connections at %s", Title: "%s does not accept connections at %s",
		Effect: "This address is advertised to clients, but the checking node cannot connect to it.",
		Remedy: "If the node's services are running, open the port in the firewall. If the address is wrong, correct it in the node's musterd.yaml."})
	ruleTestDomain = health.Declare(health.Condition{Name: "dns-test-domain", Group: health.Network, Severity: health.Skipped,
		Title: "%s is a reserved test domain; DNS check skipped"})
	ruleRecords = health.Declare(health.Condition{Name: "dns-records", Group: health.Network, Severity: health.Warning,
		Title: "No client DNS records found for %s", Effect: "Users must enter the server's host name in their clients.", Remedy: fixDNS})
	ruleTargets = health.Declare(health.Condition{Name: "dns-targets", Group: health.Network, Severity: health.Warning,
		Passed: "DNS records for %s point to this cluster", Title: "DNS records for %s do not point to this cluster",
		Effect: "No DNS target matches a node's advertised address.", Remedy: fixDNS})
)

// Network checks the addresses that the nodes advertise to clients, and each domain's SRV records.
func Network(nodes []adminapi.Node, domains []string) (all []health.Check) {
	var advertised []string
	for _, n := range nodes {
		for _, listener := range []string{cluster.ClientListener, cluster.DirectListener, "https"} {
			address := n.Listeners[listener]
			advertised = append(advertised, strings.ToLower(address))
			if n.Up && !n.Witness && address != "" {
				all = append(all, networkCheck("client-port/"+address, func(ctx context.Context) health.Result {
					err := connect(ctx, address)
					return rulePort.Result(err == nil, n.Name, address).Because(health.Reason(err))
				}))
			}
		}
	}
	for _, domain := range domains {
		all = append(all, networkCheck("dns/"+domain, func(ctx context.Context) health.Result { return records(ctx, domain, advertised) }))
	}
	return all
}

func networkCheck(name string, run func(context.Context) health.Result) health.Check {
	return health.Check{Name: name, Run: func(ctx context.Context) ([]health.Result, error) {
		ctx, cancel := context.WithTimeout(ctx, networkTimeout)
		defer cancel()
		return []health.Result{run(ctx)}, nil
	}}
}

func connect(ctx context.Context, address string) error {
	c, err := sockets.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

func records(ctx context.Context, domain string, advertised []string) health.Result {
	if health.IsTestDomain(domain) {
		return ruleTestDomain.Result(false, domain)
	}
	targets, err := health.LookupSRV(ctx, domain, "xmpp-client", "xmpps-client")
	if len(targets) == 0 {
		return ruleRecords.Result(false, domain).Because(health.Reason(err))
	}
	ours := slices.ContainsFunc(targets, func(target string) bool { return slices.Contains(advertised, target) }) ||
		slices.ContainsFunc(targets, func(target string) bool { // another name of a node, or a load balancer
			host, _, _ := net.SplitHostPort(target)
			return resolvesTo(ctx, target, advertised) || strings.HasSuffix(host, "."+domain) && connect(ctx, target) == nil
		})
	return ruleTargets.Result(ours, domain).Because(health.List(targets))
}

// resolvesTo reports whether a HOST:PORT is a name for one of the addresses.
func resolvesTo(ctx context.Context, target string, addresses []string) bool {
	host, port, _ := net.SplitHostPort(target)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host) // a name without an address is no node's
	return slices.ContainsFunc(ips, func(ip string) bool { return slices.Contains(addresses, net.JoinHostPort(ip, port)) })
}
