package aliases

import (
	"context"
	"time"

	"muster/auth/names"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/rpc"
)

// Peers reaches the peer clusters.
type Peers interface {
	rpc.PeerLink
	// Owns reports whether a JID is routed to a peer.
	Owns(peerID string, j jid.JID) bool
}

const (
	peerMethod rpc.Peer[names.Query, []string] = "names.resolve"

	peerTimeout = 2 * time.Second // after which a peer's users are found only by JID
)

// AtPeers implements names.Index.
func (f *Feature) AtPeers(ctx context.Context, q names.Query) (all []jid.JID, unreachable []string) {
	if !user.HasRemote(f.router.State()) {
		return nil, nil
	}
	if q.Wait != nil {
		q.Wait()
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	unreachable, _ = peerMethod.QueryAll(ctx, f.peers, q, func(peerID string, users []string) bool { // a malformed answer counts as none
		for _, name := range users {
			if j, err := jid.Parse(name); err == nil && j.IsBare() && f.peers.Owns(peerID, j) {
				all = append(all, j)
			}
		}
		return true
	})
	return all, unreachable
}

func (f *Feature) answerPeer(_ context.Context, _ string, q names.Query) ([]string, error) {
	var users []string
	for _, j := range (names.Resolver{State: f.router.State(), Index: f}).Local(q) {
		users = append(users, j.String())
	}
	return users, nil
}
