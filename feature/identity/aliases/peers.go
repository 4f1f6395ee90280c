package aliases

import (
	"context"
	"encoding/json"
	"time"

	"muster/auth/names"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Peers reaches the peer clusters.
type Peers interface {
	// Handle registers the handler of a call from peers.
	Handle(method string, h func(ctx context.Context, peerID string, req []byte) ([]byte, error))
	// QueryAll passes each peer's answer to take, until that returns false or ctx ends.
	// It returns the IM domains of the peers that failed to answer.
	QueryAll(ctx context.Context, method string, req []byte, take func(peerID string, answer []byte) bool) (unreachable []string)
	// Owns reports whether a JID is routed to a peer.
	Owns(peerID string, j jid.JID) bool
}

const (
	peerMethod  = "names.resolve"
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
	req, _ := json.Marshal(q) // strings always can be
	unreachable = f.peers.QueryAll(ctx, peerMethod, req, func(peerID string, answer []byte) bool {
		var users []string
		_ = json.Unmarshal(answer, &users) // a malformed answer counts as none
		for _, name := range users {
			if j, err := jid.Parse(name); err == nil && j.IsBare() && f.peers.Owns(peerID, j) {
				all = append(all, j)
			}
		}
		return true
	})
	return all, unreachable
}

func (f *Feature) answerPeer(_ context.Context, _ string, req []byte) ([]byte, error) {
	var q names.Query
	if json.Unmarshal(req, &q) != nil {
		return nil, fault.New(fault.BadRequest, peerMethod, "", "a peer cluster sent a malformed user name lookup, so it was rejected; check that both clusters run compatible releases")
	}
	var users []string
	for _, j := range (names.Resolver{State: f.router.State(), Index: f}).Local(q) {
		users = append(users, j.String())
	}
	return json.Marshal(users)
}
