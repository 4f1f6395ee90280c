package federation

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/monitor/health"
)

const dnsCheckTime = 3 * time.Second

var (
	ruleNodeRecords = health.Declare(health.Rule{Name: "dns-nodes", Group: health.Network, Severity: health.Warning,
		Passed: "The SRV records %s list every node", Failed: "The SRV records %s lack %s",
		Problem: "Clients and servers that use these records cannot fail over to the missing nodes.",
		Fix:     "Add the records that muster domain list --dns prints, and delete those of removed nodes."})
	ruleNodeRecordsSkipped = health.Declare(health.Rule{Name: "dns-nodes-skipped", Group: health.Network,
		Severity: health.Skipped, Failed: "The SRV records %s were not compared with the nodes: %s"})
)

// resolver is the part of net.Resolver that the check uses.
type resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// checkRecords compares the published SRV records with those that muster domain list --dns prints.
func (f *Feature) checkRecords(ctx context.Context) ([]health.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsCheckTime)
	defer cancel()

	wanted := f.nodeRecords(cluster.Serving(cluster.Nodes(f.r.State())))
	if f.r.Live().String(policy) == closed {
		wanted = slices.DeleteFunc(wanted, func(r Record) bool { return strings.Contains(r.Record, "-server._tcp.") })
	}
	return compareRecords(ctx, net.DefaultResolver, wanted), nil
}

// compareRecords judges each SRV name that points to some of the nodes. One that points to none is unused, or belongs
// to a load balancer or another server; the check dns-targets covers those.
func compareRecords(ctx context.Context, dns resolver, wanted []Record) (all []health.Result) {
	z := zone{dns, map[string][]string{}}
	var names []string
	targets := map[string][]string{}
	for _, r := range wanted {
		fields := strings.Fields(strings.ToLower(r.Record)) // NAME TTL IN TYPE DATA
		name, last := strings.TrimSuffix(fields[0], "."), strings.TrimSuffix(fields[len(fields)-1], ".")
		if fields[3] != "srv" {
			z.addresses[name] = []string{last}
		} else if !health.IsTestDomain(name) {
			names = append(names, name)
			targets[name] = append(targets[name], net.JoinHostPort(last, fields[6]))
		}
	}

	for _, name := range slices.Compact(names) {
		missing, err := z.missing(ctx, name, targets[name])
		if err != nil {
			all = append(all, ruleNodeRecordsSkipped.Result(false, name, err.Error()))
		} else if len(missing) < len(targets[name]) {
			all = append(all, ruleNodeRecords.Result(len(missing) == 0, name, strings.Join(missing, ", ")))
		}
	}
	return all
}

// zone remembers the IP addresses of hosts during one check.
type zone struct {
	dns       resolver
	addresses map[string][]string
}

// missing returns the targets (HOST:PORT) that the SRV records of a name lack, also under another host name.
func (z zone) missing(ctx context.Context, name string, targets []string) ([]string, error) {
	_, published, err := z.dns.LookupSRV(ctx, "", "", name+".")
	if dns, ok := errors.AsType[*net.DNSError](err); err != nil && (!ok || !dns.IsNotFound) {
		return nil, err
	}

	missing := slices.DeleteFunc(slices.Clone(targets), func(target string) bool {
		host, port, _ := net.SplitHostPort(target)
		return slices.ContainsFunc(published, func(r *net.SRV) bool {
			return strconv.Itoa(int(r.Port)) == port && z.sameHost(ctx, host, strings.TrimSuffix(r.Target, "."))
		})
	})
	return missing, ctx.Err()
}

func (z zone) sameHost(ctx context.Context, a, b string) bool {
	return strings.EqualFold(a, b) ||
		slices.ContainsFunc(z.lookup(ctx, a), func(ip string) bool { return slices.Contains(z.lookup(ctx, b), ip) })
}

func (z zone) lookup(ctx context.Context, host string) []string {
	if _, known := z.addresses[host]; !known {
		z.addresses[host], _ = z.dns.LookupHost(ctx, host) // a name without an address is no alias
	}
	return z.addresses[host]
}
