package federation

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"muster/fsm/cluster"
	"muster/internal/admin/federationapi"
)

// UseUploads sets the source of the host names in upload URLs, for the DNS records.
func (f *Feature) UseUploads(hosts func() (hosts []string, configured bool)) { f.uploadHosts = hosts }

// inUploadURLs reports whether upload URLs name an IM domain by default.
func (f *Feature) inUploadURLs(domain string) bool {
	if f.uploadHosts == nil {
		return false
	}
	hosts, configured := f.uploadHosts()
	return !configured && slices.Contains(hosts, domain)
}

// uploadRecords returns the address records for upload URLs that name the IM
// domain itself, which the SRV records do not make resolvable. lookup resolves a node's host name.
func uploadRecords(ctx context.Context, domain string, nodes []cluster.Node, lookup lookupFunc) []federationapi.Record {
	comment := "File upload URLs use the name " + domain + ". If it already points to another server, set cluster.public_name instead."
	return addressRecords(ctx, domain, comment, nodes, lookup)
}

// publicRecords returns the address records of the public name, if there is one.
func publicRecords(ctx context.Context, name string, nodes []cluster.Node, lookup lookupFunc) []federationapi.Record {
	if name == "" {
		return nil
	}
	return addressRecords(ctx, name, "The public name points to all nodes. With a load balancer, use its IP address instead.", nodes, lookup)
}

func isLoopbackHost(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// addressRecords returns a comment and the records that point a name to all nodes with an HTTPS port.
func addressRecords(ctx context.Context, domain, comment string, nodes []cluster.Node, lookup lookupFunc) (out []federationapi.Record) {
	add := func(line string) {
		if !slices.Contains(out, federationapi.Record{Record: line}) {
			out = append(out, federationapi.Record{Record: line})
		}
	}
	for _, n := range nodes {
		host, _, err := net.SplitHostPort(n.Addrs["https"])
		if err != nil || host == domain {
			continue
		}
		add("; " + comment)
		addresses, _ := lookup(ctx, "ip", host) // a failure is reported below
		problem := "does not resolve here"
		if len(addresses) > 0 && !isLoopbackHost(host) { // Debian's /etc/hosts has the host's own name as 127.0.1.1
			problem = "has only a loopback address here"
			addresses = slices.DeleteFunc(addresses, netip.Addr.IsLoopback)
		}
		if len(addresses) == 0 {
			add("; " + host + " " + problem + ". Add its IP address as: " + domain + ". 3600 IN A <address>")
		}
		for _, address := range addresses {
			kind := "AAAA"
			if address = address.Unmap(); address.Is4() {
				kind = "A"
			}
			add(domain + ". 3600 IN " + kind + " " + address.String())
		}
	}
	return out
}
