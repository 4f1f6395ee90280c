package axl

import (
	"net"

	"muster/internal/security/tlspolicy"
)

// trust returns how a server is recognised: by a certificate that was named itself, whatever names stand in it, since
// call managers sign their own; else by an authority, the named ones or those of the system.
func trust(server, certificates string) (tlspolicy.Link, error) {
	host, _, err := net.SplitHostPort(server)
	if err != nil {
		return tlspolicy.Link{}, err
	}
	return tlspolicy.Link{Host: host, CAs: certificates, PinSetting: "cucm.certificate"}, nil
}
