package stack

import (
	"errors"
	"net/netip"
	"strings"
	"time"

	"muster/fsm/config"
)

// The settings that several SIP packages read.
var (
	SetTrunks = config.String("sip.trunks", "", checkTrunks, config.Cluster,
		"SIP trunk peers (CUCM) trusted without digest authentication, as IP addresses or CIDR networks: 192.0.2.7 198.51.100.0/24. Empty: none.").List(config.Spaces)
	SetTrunkNames = config.String("sip.trunk_names", "", nil, config.Cluster,
		"Certificate subject names of the SIP trunk peers trusted on sip.mutual_tls_listen. Empty: none.").List(config.Spaces)
	SetMinExpires = config.Duration("sip.min_expires", time.Minute, time.Second, time.Hour, config.Cluster,
		"Minimum Expires interval for SIP PUBLISH, SUBSCRIBE and REGISTER. Shorter requests get 423 Interval Too Brief.")
	SetRequests = config.Int("sip.max_requests", 2000, 1, 100_000, config.Node,
		"Maximum concurrent SIP requests per node. Further requests get 503 with Retry-After.")
	SetGateways = config.String("sip.gateways", "", CheckGateways, config.Cluster,
		"Presence gateways (CUCM) to subscribe to for line state, in failover order: HOST, HOST:PORT or HOST:PORT/udp. A name without a port is resolved through DNS SRV. Empty: none.").List(config.Spaces)
	SetGatewayTLS = config.Bool("sip.gateway_tls", false, config.Cluster,
		"Use TLS instead of TCP for presence gateways, on port 5061 unless sip.gateways gives a port. DNS SRV is not used, so list every gateway.")
)

// The limits that trunks, phones and federation share.
const (
	IdleTimeout      = 30 * time.Minute // closes a silent connection; phones send keep-alives every few minutes
	ConnectTimeout   = 5 * time.Second  // for a peer to accept a connection, including TLS
	SendTimeout      = 10 * time.Second // for a peer to take a message
	writeTimeout     = 5 * time.Second  // for a trunk or phone to read what sipgo writes
	HandlerTimeout   = 8 * time.Second  // for handling a request; its sender gives up after 32 seconds
	MaxIMSessions    = 50_000           // IM sessions of a node
	IMSessionTimeout = 30 * time.Minute // ends an IM session without messages; the next message opens another
	MaxWatchers      = 2000             // subscriptions to one user
)

func checkTrunks(text string) error {
	_, err := ParseTrunks(text)
	return err
}

// ParseTrunks reads the IP addresses and networks of sip.trunks.
func ParseTrunks(text string) (all []netip.Prefix, err error) {
	for word := range strings.FieldsSeq(text) {
		p, err := netip.ParsePrefix(word)
		if err != nil {
			ip, err := netip.ParseAddr(word)
			if err != nil {
				return nil, errors.New(word + " is no address and no network")
			}
			p = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
		}
		all = append(all, p)
	}
	return all, nil
}
