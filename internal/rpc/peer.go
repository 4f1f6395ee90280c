package rpc

import (
	"context"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Peer is an RPC to a peer cluster. Features reach peers through interfaces, which cannot have generic methods, so its
// methods take the link as an argument.
type Peer[Request, Response any] string

// PeerCaller carries an encoded RPC to any node of a peer.
type PeerCaller interface {
	Call(ctx context.Context, peerID, method string, request []byte) ([]byte, error)
}

// PeerServer receives the encoded RPCs of peers, which it describes as a From.
type PeerServer[From any] interface {
	Handle(method string, h func(ctx context.Context, from From, request []byte) ([]byte, error))
}

// PeerLink carries encoded RPCs in both directions, and describes a caller by its ID. feature/peering/relay implements it.
type PeerLink interface {
	PeerCaller
	PeerServer[string]
	CallHome(ctx context.Context, user jid.JID, method string, request []byte) ([]byte, error)
	CallAll(ctx context.Context, method string, request []byte, take func(peerID string, response []byte) bool) (complete bool, unreachable []string)
}

// Handle registers the handler. Its context ends when the peer is removed or the node stops.
func (m Peer[Q, A]) Handle[From any](link PeerServer[From], h func(ctx context.Context, from From, request Q) (A, error)) {
	link.Handle(string(m), func(ctx context.Context, from From, body []byte) ([]byte, error) {
		request, err := Decode[Q](body)
		if err != nil {
			return nil, m.malformed(err)
		}
		return Response(h(ctx, from, request))
	})
}

// Call calls one peer. It is not retried: after Unavailable or Timeout, the handler may or may not have run.
func (m Peer[Q, A]) Call(ctx context.Context, link PeerCaller, peerID string, request Q) (A, error) {
	return m.result(link.Call(ctx, peerID, string(m), Encode(request)))
}

// CallHome calls the peer that has a user. Fault: NotFound if none has.
func (m Peer[Q, A]) CallHome(ctx context.Context, link PeerLink, user jid.JID, request Q) (A, error) {
	return m.result(link.CallHome(ctx, user, string(m), Encode(request)))
}

// CallAll calls all peers at once and passes their responses to take, one at a time, until it returns false or ctx ends.
// It reports whether every peer gave a valid response.
func (m Peer[Q, A]) CallAll(ctx context.Context, link PeerLink, request Q, take func(peerID string, response A) (more bool)) bool {
	valid := true
	complete, _ := link.CallAll(ctx, string(m), Encode(request), decoding(take, &valid))
	return complete && valid
}

// QueryAll is like CallAll. It returns the IM domains of the peers that did not respond, and whether all responses were valid.
func (m Peer[Q, A]) QueryAll(ctx context.Context, link PeerLink, request Q, take func(peerID string, response A) (more bool)) (unreachable []string, valid bool) {
	valid = true
	_, unreachable = link.CallAll(ctx, string(m), Encode(request), decoding(take, &valid))
	return unreachable, valid
}

// decoding adapts take to encoded responses. It skips a malformed one, and clears valid.
func decoding[A any](take func(string, A) bool, valid *bool) func(string, []byte) bool {
	return func(peerID string, body []byte) bool {
		response, err := Decode[A](body)
		if err != nil {
			*valid = false
			return true
		}
		return take(peerID, response)
	}
}

func (m Peer[Q, A]) result(body []byte, failure error) (A, error) {
	response, err := Result[A](body, failure)
	if err != nil && failure == nil {
		err = m.malformed(err)
	}
	return response, err
}

func (m Peer[Q, A]) malformed(cause error) error {
	const text = "a peer cluster sent a malformed message, which was rejected; check that both clusters run compatible releases"
	return &fault.Error{Code: fault.BadRequest, Op: string(m), Text: text, Err: cause}
}
