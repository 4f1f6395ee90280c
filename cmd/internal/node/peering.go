package node

import (
	"muster/feature/peering"
	"muster/internal/peerlink"
	"muster/replication/mesh"
	"muster/router"
)

// openPeering gives the peering feature its CA and its share of the cluster port.
func (n *Node) openPeering() error {
	for _, f := range partsAs[*peering.Feature](n) {
		identity, err := peerlink.NewIdentity(n.identity.ClusterKey, n.o.PeerClock)
		if err != nil {
			return err
		}
		f.Use(peering.Host{Identity: identity, Dial: n.o.Network.Dial, Leader: func() bool { return n.group.IsLeader() }})
		n.mesh.SetGuest(mesh.Guest{ALPN: peerlink.ALPN, Config: f.TLSConfig, Admit: f.Admit})
	}
	return nil
}

// Features returns the node's features.
func (n *Node) Features() []router.Feature { return n.o.Features }
