package sipfederation

import (
	"context"

	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/sip/sipdomain"
)

// methodRequest passes an authenticated SIP request to its recipient's home cluster, which returns the response.
const methodRequest rpc.Peer[sipdomain.Forwarded, []byte] = "sipfederation.request"

// UsePeers connects the peer clusters. Call it before Setup.
func (f *Feature) UsePeers(p rpc.PeerLink) { f.peers = p }

// OnForwarded registers the edge's handler of the requests that peer clusters forward.
func (f *Feature) OnForwarded(handle func(sipdomain.Forwarded) ([]byte, error)) {
	methodRequest.Handle(f.peers, func(_ context.Context, _ string, req sipdomain.Forwarded) ([]byte, error) { return handle(req) })
}

// Forward passes a request to the peer cluster that has its recipient. It fails with NotFound if none has.
func (f *Feature) Forward(ctx context.Context, d *sipdomain.Domain, req sipdomain.Forwarded) (response []byte, err error) {
	who := req.User
	if d.Routing == "" {
		if who, err = f.addresses.PeerUser(ctx, req.User); err != nil {
			return nil, err
		}
	} else if !f.r.IsLocalDomain(who.Domain) {
		return nil, fault.New(fault.NotFound, string(methodRequest), who.Domain, "not an IM domain of this cluster")
	}
	return methodRequest.CallHome(ctx, f.peers, who, req)
}
