package federation

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/admin/federationapi"
	"muster/internal/network/sockets"
	"muster/monitor/health"
)

const dnsCheckTime = 3 * time.Second

var (
	ruleNodeRecords = health.Declare(health.Condition{Name: "dns-nodes", Group: health.Network, Severity: health.Warning,
		Passed: "The SRV records %s list every node", Title: "The SRV records %s lack %s",
		Effect: "Clients and servers that use these records cannot fail over to the missing nodes.",
		Remedy: "Add the records that muster domain list --dns prints, and delete those of removed nodes."})
	ruleExtraTargets = health.Declare(health.Condition{Name: "dns-extra-targets", Group: health.Network, Severity: health.Warning,
		Title:  "The SRV records %s also list %s, which is not a node",
		Effect: "The address accepts no connections, which delays the clients and servers that choose it.",
		Remedy: "Delete the records of removed nodes. muster domain list --dns prints those that are needed."})
	ruleNodeRecordsSkipped = health.Declare(health.Condition{Name: "dns-nodes-skipped", Group: health.Network,
		Severity: health.Skipped, Title: "The SRV records %s were not compared with the nodes: %s"})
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
		wanted = slices.DeleteFunc(wanted, func(r federationapi.Record) bool { return strings.Contains(r.Name, "-server._tcp.") })
	}
	return compareRecords(ctx, net.DefaultResolver, accepts, wanted), nil
}

// accepts reports whether a TCP connection to an address succeeds.
func accepts(ctx context.Context, address string) bool {
	c, err := sockets.Dial(ctx, "tcp", address)
	return err == nil && c.Close() == nil
}

// compareRecords judges each SRV name that points to some of the nodes. One that points to none is unused, or belongs
// to a load balancer or another server; the check dns-targets covers those.
func compareRecords(ctx context.Context, dns resolver, accepts func(context.Context, string) bool,
	wanted []federationapi.Record) (all []health.Result) {
	z := zone{dns, map[string][]string{}}
	var names []string
	targets := map[string][]string{}
	for _, r := range wanted {
		if r.Port == "" {
			z.addresses[r.Name] = []string{r.Host}
		} else if !health.IsTestDomain(r.Name) {
			names = append(names, r.Name)
			targets[r.Name] = append(targets[r.Name], net.JoinHostPort(r.Host, r.Port))
		}
	}

	var extra []srvTarget
	for _, name := range slices.Compact(names) {
		missing, others, err := z.compare(ctx, name, targets[name])
		if err != nil {
			all = append(all, ruleNodeRecordsSkipped.Result(false, name, err.Error()))
		} else if len(missing) < len(targets[name]) {
			all = append(all, ruleNodeRecords.Result(len(missing) == 0, name, strings.Join(missing, ", ")))
			extra = append(extra, others...)
		}
	}

	// A target that answers may be a load balancer or a peer cluster. A silent one must not use up the others' time.
	answers := make([]bool, len(extra))
	var probes sync.WaitGroup
	for i, t := range extra {
		probes.Go(func() { answers[i] = accepts(ctx, t.address) })
	}
	probes.Wait()

	for i, t := range extra {
		if !answers[i] {
			all = append(all, ruleExtraTargets.Result(false, t.name, t.address))
		}
	}
	return all
}

// srvTarget is the HOST:PORT of an SRV record.
type srvTarget struct{ name, address string }

// zone remembers the IP addresses of hosts during one check.
type zone struct {
	dns       resolver
	addresses map[string][]string
}

// compare returns the targets (HOST:PORT) that the SRV records of a name lack, also under another host name, and the
// records that match no target.
func (z zone) compare(ctx context.Context, name string, targets []string) (missing []string, extra []srvTarget, _ error) {
	_, published, err := z.dns.LookupSRV(ctx, "", "", name+".")
	if dns, ok := errors.AsType[*net.DNSError](err); err != nil && (!ok || !dns.IsNotFound) {
		return nil, nil, err
	}

	missing = slices.Clone(targets)
	for _, r := range published {
		host, port := strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))
		matches := func(target string) bool {
			wantedHost, wantedPort, _ := net.SplitHostPort(target)
			return port == wantedPort && z.sameHost(ctx, wantedHost, host)
		}

		missing = slices.DeleteFunc(missing, matches)
		if !slices.ContainsFunc(targets, matches) {
			extra = append(extra, srvTarget{name, net.JoinHostPort(host, port)})
		}
	}
	return missing, extra, ctx.Err()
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
