package search

import (
	"context"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/rpc"
	"muster/router"
)

// Peers reaches the peer clusters.
type Peers interface {
	rpc.PeerLink
	// Owns reports whether a JID is routed to a peer.
	Owns(peerID string, j jid.JID) bool
}

const (
	peerMethod rpc.Peer[peerQuery, []peerResult] = "search.users"

	peerTimeout = 3 * time.Second // after which the results lack a peer's users
)

type peerQuery struct {
	Asker string `json:"asker"`
	Terms terms  `json:"terms"`
}

type peerResult struct {
	JID   string                  `json:"jid"`
	Text  map[person.Field]string `json:"text"`
	Loose bool                    `json:"loose,omitempty"`

	ByDetails bool `json:"by_details,omitempty"`
}

func (r peerResult) rank() rank {
	switch {
	case r.ByDetails:
		return byDetails
	case r.Loose:
		return byWords
	}
	return byName
}

// UsePeers includes the users of peer clusters in searches. Call it before the router starts.
func (f *Feature) UsePeers(p Peers) {
	f.peers = p
	peerMethod.Handle(p, f.answerPeer)
}

// onPeers returns the matching users of the peers that answer in time.
func (f *Feature) onPeers(ctx context.Context, asker jid.JID, t terms) (all []found) {
	if f.peers == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peerMethod.CallAll(ctx, f.peers, peerQuery{asker.Bare().String(), t}, func(peerID string, results []peerResult) bool {
		for _, r := range results[:min(len(results), maxFound)] {
			if j, err := jid.Parse(r.JID); err == nil && r.Text != nil && j.IsBare() && f.peers.Owns(peerID, j) && f.r.May(asker, router.Find, j) {
				all = append(all, found{j.String(), r.Text, r.rank()})
			}
		}
		return true
	})
	return all
}

// answerPeer searches the local accounts for a peer's user.
func (f *Feature) answerPeer(_ context.Context, peerID string, q peerQuery) ([]peerResult, error) {
	asker, err := jid.Parse(q.Asker)
	switch {
	case err != nil || !q.Terms.enough():
		return nil, fault.New(fault.BadRequest, string(peerMethod), "", "a peer cluster sent a malformed search request; check that both clusters run compatible releases")
	case !f.peers.Owns(peerID, asker) || !reach.MaySearch(f.r, asker):
		return nil, fault.New(fault.Forbidden, string(peerMethod), q.Asker, "this user may not search this cluster; see search.who")
	}

	var results []peerResult
	unreachable := func(j jid.JID) bool { return !f.r.May(asker, router.Find, j) || user.IsDuty(f.r.State(), j.String()) }
	for _, one := range f.local(asker.Domain, q.Terms, unreachable) {
		results = append(results, peerResult{one.jid, one.text, one.isLoose(), one.how == byDetails})
	}
	return results, nil
}
