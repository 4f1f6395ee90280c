package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"muster/edges/http/console"
	"muster/internal/fault"
)

// network is the way of clients to the cluster, as this node sees it: for the troubleshooter.
type network struct{}

var _ console.Network = network{}

// Connects implements console.Network.
func (network) Connects(ctx context.Context, address string) error {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		var op *net.OpError
		if errors.As(err, &op) {
			err = op.Err
		}
		return &fault.Error{Code: fault.Unavailable, Op: "node.reach", Subject: address, Text: err.Error(), Err: err}
	}
	return c.Close()
}

// Found implements console.Network.
func (network) Found(ctx context.Context, service, domain string) (all []string, err error) {
	_, records, err := net.DefaultResolver.LookupSRV(ctx, service, "tcp", domain)
	var dns *net.DNSError
	if errors.As(err, &dns) {
		if dns.IsNotFound {
			return nil, fault.New(fault.NotFound, "node.find", domain, fmt.Sprintf("there is no record _%s._tcp.%s", service, domain))
		}
		return nil, fault.New(fault.Unavailable, "node.find", domain, "the DNS server did not respond: "+dns.Err)
	}
	for _, r := range records {
		if host := strings.ToLower(strings.TrimSuffix(r.Target, ".")); host != "" {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(int(r.Port))))
		}
	}
	return all, err
}
