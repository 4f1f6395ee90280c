package sip

import (
	"context"
	"crypto/x509"

	"muster/edges/sip/stack"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

const askEndGrant rpc.Node[string, rpc.None] = "sip.end-grant"

// certifiedGrant is a trunk's grant and the certificate that obtained it. There is one per trunk and renewal.
type certifiedGrant struct{ grant, signature string }

// crlsChanged ends what trunks obtained at this node with a certificate that is now revoked. That is held by the users'
// home nodes. A grant has no serial number, so another trunk with the same name and CA must subscribe and publish again.
// The TLS policy closes the connections.
func (s *service) crlsChanged() {
	s.certified.Range(func(key, chain any) bool {
		if s.Live.TLS().Revoked(chain.([]*x509.Certificate)) == nil {
			return true
		}
		s.certified.Delete(key)
		go s.guard(func() {
			ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
			defer cancel()
			s.Router.CallNodes(ctx, askEndGrant, key.(certifiedGrant).grant) // at a silent node, it expires
		})
		return true
	})
}

// endGrant answers askEndGrant.
func (s *service) endGrant(revoked string) rpc.None {
	s.endWhere(func(_ jid.JID, grant string) bool { return grant == revoked }, router.Revocation{})
	return rpc.None{}
}
