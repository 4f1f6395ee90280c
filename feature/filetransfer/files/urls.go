package files

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
)

// In Active Directory, the IM domain's own name points to the domain controllers.
var nodeURLs = config.Bool("files.node_urls", true, config.Cluster,
	"Whether upload links use the node's host name instead of the IM domain while files.address is empty.")

// defaultHost returns the host and port of a node's upload URLs without files.address. The host is "" for the user's
// IM domain, which also replaces an IP address: certificates rarely cover one. The port is "" without an HTTPS listener.
func defaultHost(r fsm.Reader, n cluster.Node) (host, port string) {
	host, port, _ = net.SplitHostPort(router.PublicAddr(n, "https"))
	if !nodeURLs.Get(r, 0) || net.ParseIP(host) != nil {
		host = ""
	}
	return host, port
}

// baseURL returns the start of the URLs that a node issues to the users of a domain.
func baseURL(r fsm.Reader, node uint32, domain string) (string, error) {
	if base := address.Get(r, 0); base != "" {
		return strings.TrimSuffix(base, "/"), nil
	}
	n, _ := cluster.NodeByID(r, node)
	host, port := defaultHost(r, n)
	if port == "" {
		return "", fault.New(fault.Unavailable, "file.slot", "", "file upload is unavailable: the administrator must set https.listen or files.address")
	}
	return "https://" + strings.TrimSuffix(net.JoinHostPort(cmp.Or(host, domain), port), ":443"), nil
}

// URLHosts returns the host names in new upload URLs, and whether files.address sets them. There are none while uploads are off.
func (f *Feature) URLHosts() (hosts []string, configured bool) {
	r := f.r.State()
	if !enabled.Get(r, 0) {
		return nil, false
	}
	if u, err := url.Parse(address.Get(r, 0)); err == nil && u.Host != "" {
		return []string{u.Hostname()}, true
	}
	for _, n := range cluster.Serving(cluster.Nodes(r)) {
		if host, port := defaultHost(r, n); host != "" {
			hosts = append(hosts, host)
		} else if port != "" {
			for _, domain := range config.Domains(r) {
				hosts = append(hosts, jid.ASCIIDomain(domain))
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), false
}
