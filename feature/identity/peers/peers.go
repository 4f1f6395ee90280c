// Package peers describes peer clusters to the features that call them. feature/peering implements Mesh; the peers
// and the directory of their users are stored by the state sub-package.
package peers

import (
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

// Peer describes a cluster. Its slices must not be modified.
type Peer struct {
	ID      string   // derived from its first peering CA; unchanged by a restore or rotation
	Name    string   // a DNS label, unique in the mesh and the same on every cluster
	Domains []string // its IM domains, sorted
	Nodes   []Node
	Scheme  string // its IM address scheme
}

// Node is a node that accepts peer connections.
type Node struct {
	ID      uint32
	Name    string
	Address string // host:port
}

// Mesh reaches the peer clusters.
type Mesh interface {
	rpc.PeerCaller
	rpc.PeerServer[Peer]

	// Peers returns the peer clusters.
	Peers() []Peer
	// Reachable reports whether a node of the peer responds.
	Reachable(peerID string) bool
	// PerPeer returns a job that runs one job for each peer.
	PerPeer(job router.Job, forPeer func(Peer) router.Job) router.Job
	// OnMoved registers fn for when the routing of a peer's user may have changed. fn must not block.
	OnMoved(fn func(user jid.JID))
	// Withheld reports whether a peer would still give a local user the rights of an earlier account with the same JID.
	Withheld(peerID string, j jid.JID) bool
}
