package s2s

import (
	"errors"
	"net"
	"strings"

	"muster/fsm/config"
)

// The settings of streams with other servers. With whom to talk is the federation feature's.
var (
	setTrust = config.Enum("federation.trust", trustCertificate, []string{trustCertificate, trustDialback}, config.Cluster,
		"Authentication required of remote servers. certificate: a trusted certificate for their domain. dialback: also accept server dialback (XEP-0220). TLS is always required.")
	setAuthorities = config.Certificates("federation.authorities",
		"CA certificates (PEM) for authenticating remote XMPP servers, in addition to the system's CAs. tls.trusted_cas does not apply. Empty: only the system's CAs.").AdmitsPeers()
	setHosts = config.String("federation.hosts", "", checkHosts, config.Cluster,
		"Static s2s routes that replace DNS lookups, such as partner.example=10.1.2.3:5269. Empty: none.").List(config.Spaces).Long()
	setDNS = config.String("federation.dns", "", checkDNS, config.Node,
		"DNS server for s2s lookups, as IP address and port. Empty: use the system resolver.")
	setMaxStreams = config.Int("federation.max_streams", 1000, 1, 100_000, config.Cluster,
		"Maximum inbound s2s streams per node.")
)

// The values of federation.trust.
const (
	trustCertificate = "certificate"
	trustDialback    = "dialback"
)

var errHosts = errors.New("must be domains with their servers' addresses, separated by blanks: partner.example=10.1.2.3:5269")

func checkHosts(text string) error {
	_, err := parseHosts(text)
	return err
}

func parseHosts(text string) (map[string][]target, error) {
	all := map[string][]target{}
	for part := range strings.FieldsSeq(text) {
		domain, address, ok := strings.Cut(part, "=")
		host, port, err := net.SplitHostPort(address)
		if !ok || err != nil || domain == "" || host == "" || port == "" || len(port) > 5 || strings.Trim(port, "0123456789") != "" {
			return nil, errHosts
		}
		domain = normalDomain(domain)
		all[domain] = append(all[domain], target{host: host, port: port})
	}
	return all, nil
}

func checkDNS(text string) error {
	if text == "" {
		return nil
	}
	if host, port, err := net.SplitHostPort(text); err != nil || net.ParseIP(host) == nil || port == "" {
		return errors.New("must be an IP address with a port: 10.0.0.53:53")
	}
	return nil
}
