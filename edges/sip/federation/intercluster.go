package federation

import (
	"context"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/sip/sipdomain"
)

// A request for a peer cluster's user is authenticated where it arrives and handled by the user's home cluster, which
// holds the dialogs and sends its own requests directly. A forwarded request is never forwarded again.

// dispatch returns the response to an authenticated request. f.User is the recipient as the request names it.
func (r *fedRun) dispatch(req *sip.Request, f sipdomain.Forwarded, mayForward bool) []byte {
	peer := r.peerOf(f.Remote)
	if peer == nil {
		return []byte(wire.Respond(req, sip.StatusForbidden, "Forbidden").String())
	}
	u, local := r.feature.Inward(peer.domain(), f.User)
	if !local && mayForward {
		ctx, cancel := context.WithTimeout(r.ctx, handleTime)
		defer cancel()
		switch text, err := r.feature.Forward(ctx, peer.domain(), f); {
		case err == nil:
			return text
		case !fault.Is(err, fault.NotFound) && !fault.Is(err, fault.NotSupported):
			// Not 503: the partner would avoid this node for all users (RFC 3261 section 21.5.4).
			return []byte(wire.Respond(req, sip.StatusGatewayTimeout, "Server Time-out").String())
		}
	}
	switch tag := wire.TagOf(req.To().Params); {
	case tag != "" && (!local || tag != r.tag(fedPair{u, f.Remote}, string(*req.CallID()))):
		return []byte(dialog.Unknown(req).String())
	case !local: // never relayed over SIP: in a partitioned domain it would go back where it came from
		return []byte(wire.Respond(req, sip.StatusNotFound, "Not Found").String())
	}
	f.User = u
	return r.atOwner(req, f)
}

// fromPeerCluster handles a request that a peer cluster has forwarded.
func (s *federation) fromPeerCluster(f sipdomain.Forwarded) (text []byte, err error) {
	req := s.parseForwarded(f)
	if req == nil || wire.Check(req) != nil || federationHandler(req.Method) == nil {
		return nil, fault.New(fault.BadRequest, "sipfederation.request", "", "malformed SIP request")
	}
	s.ifRunning(func(r *fedRun) { r.guard(func() { text = r.dispatch(req, f, false) }) })
	if text == nil {
		return nil, errStopped
	}
	return text, nil
}

// parseForwarded returns nil if the request is malformed.
func (s *federation) parseForwarded(f sipdomain.Forwarded) *sip.Request {
	m, _ := s.parser.ParseSIP(f.Frame)
	req, _ := m.(*sip.Request)
	if req != nil {
		wire.Expand(req)
		req.SetSource(f.Source)
	}
	return req
}
