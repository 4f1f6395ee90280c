// Package login lets a client start its login at any cluster of a shared IM domain. The user's cluster verifies
// the credential, and the client is then redirected there.
//
// Callers: package auth. Invariants: only an authenticated client learns a user's cluster; a forwarded login is
// not forwarded again, opens no session and creates no account.
//
// Tests are in cmd/internal/node/peer_login_test.go.
package login

import (
	"bytes"
	"context"
	"crypto/sha256"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/auth"
	"muster/auth/sasl"
	"muster/feature/peering"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

const (
	methodVerify loginMethod = "login.verify"
	methodLocate loginMethod = "login.locate"

	callTimeout = 10 * time.Second // two calls fit into the default c2s.login_timeout
	maxCalls    = 16               // concurrent calls to one peer: unauthenticated clients get at most half of the link's
)

type loginMethod = rpc.Peer[request, sasl.Response]

// request is the body of both calls. methodLocate uses only the login's user.
type request struct {
	Login   sasl.Forwarded `json:"login"`
	WebHost string         `json:"web_host"` // of the caller's web.address
}

// Feature forwards logins to peer clusters and verifies theirs.
type Feature struct {
	router *router.Router
	peers  *peering.Feature
	auth   atomic.Pointer[auth.Service]
	slots  sync.Map // peer ID → semaphore
}

var _ auth.Peers = (*Feature)(nil)

// New returns the feature.
func New(peers *peering.Feature) *Feature { return &Feature{peers: peers} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	for _, method := range []loginMethod{methodVerify, methodLocate} {
		method.Handle(f.peers, func(ctx context.Context, from peering.Peer, q request) (sasl.Response, error) {
			return f.serve(ctx, method, from, q)
		})
	}
	return nil
}

// UseAuth implements auth.Peers.
func (f *Feature) UseAuth(s *auth.Service) { f.auth.Store(s) }

// Verifier implements sasl.Forwarder. A JID without an account is assigned to one of its domain's clusters by
// rendezvous hashing, so that SCRAM salts, lockouts, delays and outages look like those of an account there.
func (f *Feature) Verifier(who jid.JID) (id string, listed bool) {
	if home, ok := f.peers.HomeOf(who); ok {
		return home.ID, true
	}
	rank := func(p peering.Peer) []byte {
		sum := sha256.Sum256([]byte(p.ID + "\x00" + who.String()))
		return sum[:]
	}
	best := rank(f.peers.Self())
	for _, p := range f.peers.Peers() {
		if r := rank(p); slices.Contains(p.Domains, who.Domain) && bytes.Compare(r, best) > 0 {
			id, best = p.ID, r
		}
	}
	return id, false
}

// Forward implements sasl.Forwarder.
func (f *Feature) Forward(ctx context.Context, peerID string, login sasl.Forwarded) (sasl.Response, error) {
	return f.call(ctx, peerID, methodVerify, login)
}

// Locate implements auth.Peers.
func (f *Feature) Locate(ctx context.Context, who jid.JID) (*sasl.Redirect, error) {
	home, ok := f.peers.HomeOf(who)
	if !ok {
		return nil, fault.New(fault.NotFound, string(methodLocate), who.String(), "no peer cluster has the account")
	}
	r, err := f.call(ctx, home.ID, methodLocate, sasl.Forwarded{User: who.String()})
	if err == nil && r.Redirect == nil {
		err = fault.New(fault.Unavailable, string(methodLocate), who.String(), "the account has left peer "+home.Name+": that cluster may have just moved or deleted it; try again shortly")
	}
	return r.Redirect, err
}

func (f *Feature) call(ctx context.Context, peerID string, method loginMethod, login sasl.Forwarded) (r sasl.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stored, _ := f.slots.LoadOrStore(peerID, make(chan struct{}, maxCalls))
	slots := stored.(chan struct{})
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return r, fault.New(fault.Overloaded, string(method), login.User, "too many logins are waiting for a peer cluster; try again shortly")
	}
	return method.Call(ctx, f.peers, peerID, request{login, f.webHost()})
}

func (f *Feature) serve(ctx context.Context, method loginMethod, from peering.Peer, q request) (none sasl.Response, _ error) {
	who, err := jid.Parse(q.Login.User)
	service := f.auth.Load()
	switch {
	case err != nil || who.Local == "" || who.Resource != "":
		return none, fault.New(fault.BadRequest, string(method), "", "a peer cluster sent a malformed forwarded login request; check that both clusters run compatible releases")
	case !slices.Contains(from.Domains, who.Domain):
		return none, fault.New(fault.Forbidden, string(method), who.String(), "the clusters do not share the IM domain "+who.Domain)
	case service == nil:
		return none, fault.New(fault.Unavailable, string(method), who.String(), "the peer's node is starting; try again shortly")
	}
	step := sasl.Step{Done: user.Exists(f.router.State(), who.String())}
	if method == methodVerify {
		step = service.VerifyForwarded(ctx, who, q.Login)
	}
	if !step.Done {
		return sasl.Response{Challenge: step.Data, Failure: step.Failure, Text: step.Text, Reason: step.Reason, DelayMS: step.Delay.Milliseconds()}, nil
	}
	n := f.nodeFor(who)
	to := &sasl.Redirect{Cluster: f.peers.Self().Name, StartTLS: n.Addrs[cluster.ClientListener], DirectTLS: n.Addrs[cluster.DirectListener],
		HTTPS: n.Addrs["https"], SAML: service.SAMLEnabled()}
	if !to.SAML { // SAML works only at the hosts in the SP metadata
		to.HTTPS = router.PublicAddr(n, "https")
	}
	if host := f.webHost(); host != "" && host != q.WebHost { // a name that both clusters share may lead back
		to.HTTPS = host
	}
	return sasl.Response{Redirect: to}, nil
}

// nodeFor returns the node that serves a user, or this node if there is none.
func (f *Feature) nodeFor(who jid.JID) cluster.Node {
	id := f.router.Node()
	if home, ok := f.router.HomeOf(who); ok {
		id = home.Node
	}
	n, _ := cluster.NodeByID(f.router.State(), id)
	return n
}

// webHost returns the host of web.address, with its port if it has one.
func (f *Feature) webHost() string {
	address, _, _ := config.Effective(f.router.State(), "web.address", 0)
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Host
}
