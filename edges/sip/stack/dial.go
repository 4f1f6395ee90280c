package stack

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"

	"muster/fsm/config"
	"muster/internal/network/sockets"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
)

// Dialer opens the outbound connections of trunks, federation and their connection tests.
type Dialer struct {
	Live  *config.Live // for the TLS policy
	Certs *certs.Set
	DNS   *net.Resolver // nil: the system's
}

// Dial connects within ConnectTimeout. For the transport TLS, Handshake must follow.
func (d Dialer) Dial(ctx context.Context, transport, address string) (net.Conn, error) {
	network := "tcp"
	if transport == "UDP" {
		network = "udp"
	}
	return (&sockets.Dialer{Timeout: ConnectTimeout, Resolver: d.DNS}).DialContext(ctx, network, address)
}

// Handshake starts TLS under the TLS policy, with the node's client certificate.
// verify authenticates the server: trunks and federated domains trust different CAs and names.
func (d Dialer) Handshake(ctx context.Context, c net.Conn, serverName string, verify func(chain []*x509.Certificate) error) (*tls.Conn, error) {
	return d.Live.TLS().Connect(ctx, c, tlspolicy.Link{Host: serverName, Identity: d.Certs, Verify: verify})
}
