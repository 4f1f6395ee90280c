package federation

import (
	"context"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A domain has one set of SRV records, so a partner's stream can end at any cluster that shares the domain.
// Inbound stanzas are forwarded to the user's home cluster, which sends on s2s streams of its own.

// Peers is the link to the peer clusters. Its methods are documented in feature/peering/relay.
type Peers interface {
	rpc.PeerLink
	Owns(peerID string, j jid.JID) bool
	ComponentHosts(domain string) (peerIDs []string)
	SendVia(peerID string, p *stanza.Packet, id router.Transfer, done func(error))
}

// Calls to peer clusters.
const (
	methodVerify    rpc.Peer[verifyRequest, rpc.Flag] = "s2s.verify"           // did you issue this dialback key
	methodEmail     rpc.Peer[string, string]          = "federation.email"     // which of your users has this email address, if any
	methodConnected rpc.Peer[string, rpc.Flag]        = "components.connected" // is this component connected to you
	methodBack      rpc.Peer[string, rpc.None]        = "components.back"      // this component has connected to the caller
)

// maxPeerLookups bounds a node's concurrent calls of one kind that remote servers cause, so that other peer calls find room.
const maxPeerLookups = 8

// UsePeers connects the peer clusters. Call it before Setup.
func (f *Feature) UsePeers(p Peers) {
	f.peers = p
	f.dialback.slots, f.peerMails.slots = make(chan struct{}, maxPeerLookups), make(chan struct{}, maxPeerLookups)
	methodVerify.Handle(p, f.serveVerify)
	methodEmail.Handle(p, f.serveEmail)
	methodConnected.Handle(p, f.serveConnected)
	methodBack.Handle(p, f.serveBack)
}

// lookUp is rpc.Peer.CallAll within a concurrency limit and a timeout.
func (f *Feature) lookUp[Q, A any](ctx context.Context, slots chan struct{}, method rpc.Peer[Q, A], req Q, take func(peerID string, answer A) (more bool)) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return method.CallAll(ctx, f.peers, req, take)
	case <-ctx.Done():
		return false
	}
}

// Admits reports whether this cluster's federation policy accepts a stanza that a peer received over s2s.
func (f *Feature) Admits(p *stanza.Packet) bool {
	return f.r.IsRemote(p.From) && f.Talks(p.From.Domain) && (fromGateway(p) || !f.gatewayOnly(p.From.Domain))
}

type dialback struct {
	issued func(receiving, originating, streamID, key string) bool
	slots  chan struct{}
}

type verifyRequest struct {
	Receiving   string `json:"receiving"`
	Originating string `json:"originating"`
	StreamID    string `json:"stream_id"`
	Key         string `json:"key"`
}

// UseDialback takes the check of this cluster's dialback keys. Call it before the router starts.
func (f *Feature) UseDialback(issued func(receiving, originating, streamID, key string) bool) {
	f.dialback.issued = issued
}

// PeerIssued reports whether a peer cluster issued a dialback key (XEP-0220) for a shared domain.
func (f *Feature) PeerIssued(ctx context.Context, receiving, originating, streamID, key string) (valid bool) {
	in := verifyRequest{receiving, originating, streamID, key}
	if !f.verifiable(in) {
		return false
	}
	f.lookUp(ctx, f.dialback.slots, methodVerify, in, func(_ string, issued rpc.Flag) bool {
		valid = bool(issued)
		return !valid
	})
	return valid
}

// verifiable excludes service domains: replies to a peer's MUC room would reach this cluster's room of the same name.
func (f *Feature) verifiable(in verifyRequest) bool {
	return f.Talks(in.Receiving) && (f.r.IsLocalDomain(in.Originating) || f.mailed(in.Originating))
}

func (f *Feature) serveVerify(_ context.Context, _ string, in verifyRequest) (rpc.Flag, error) {
	issued := f.dialback.issued != nil && f.verifiable(in) && f.dialback.issued(in.Receiving, in.Originating, in.StreamID, in.Key)
	return rpc.Flag(issued), nil
}
