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
func uploadRecords(ctx context.Context, domain string, nodes []cluster.Node, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) (out []federationapi.Record) {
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
		add("; File upload URLs use the name " + domain + ". If it already points to another server, set files.address instead.")
		addresses, _ := lookup(ctx, "ip", host) // a failure is reported below
		if len(addresses) == 0 {
			add("; " + host + " does not resolve here. Add its IP address as: " + domain + ". 3600 IN A <address>")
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
