package axl

import (
	"errors"
	"net"
	"strings"

	"muster/fsm/config"
)

// The settings of the call manager. Their checks are simple and our own: every node applies them to the same entry.
var (
	setServers = config.String("cucm.servers", "", checkServers, config.Cluster,
		"Unified CM (CUCM) servers to synchronize users from over AXL, publisher first: cucm1.example.com or cucm1.example.com:8443. Empty: CUCM synchronization is off.").List(config.Commas)
	setUser = config.String("cucm.user", "", nil, config.Cluster,
		"CUCM application user for AXL. Requires the role Standard AXL API Access. Set its password with muster secret set cucm.")
	setCertificate = config.Certificates("cucm.certificate",
		"CUCM Tomcat certificate or its CA certificate (PEM), for verifying the AXL servers. Empty: use tls.trusted_cas and the system's CAs.")
)

const (
	port       = "8443"
	maxServers = 16
)

func parseServers(text string) (all []string, err error) {
	for _, part := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(", \n\r\t", r) }) {
		host, at, err := net.SplitHostPort(part)
		if err != nil {
			host, at = strings.TrimSuffix(strings.TrimPrefix(part, "["), "]"), port
		}
		if host == "" || strings.ContainsAny(host, "/?#@[]") || strings.Contains(host, ":") && strings.Trim(host, "0123456789abcdefABCDEF:.%") != "" ||
			at == "" || len(at) > 5 || strings.Trim(at, "0123456789") != "" {
			return nil, errors.New("must be names of servers, such as cucm1.example.com or cucm1.example.com:8443, separated by commas")
		}
		all = append(all, net.JoinHostPort(host, at))
	}
	if len(all) > maxServers {
		return nil, errors.New("more than 16 servers")
	}
	return all, nil
}

func checkServers(text string) error {
	_, err := parseServers(text)
	return err
}
