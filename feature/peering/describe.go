package peering

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
)

// describe returns this cluster's description for its peers.
func (f *Feature) describe() *peeringpb.Cluster {
	r, ca := f.router.State(), f.host.Identity.Fingerprint()
	info := cluster.InfoTable.Value(r, fsm.None{})
	c := &peeringpb.Cluster{Ca: ca[:], Name: state.LocalName(r), Domains: config.Domains(r), Scheme: user.Scheme.Get(r, 0), Generation: generation(r), LastNode: info.LastNode}
	current, _ := f.currentCA() // if it is unreadable, every connection fails with that error
	c.CaChain = current.Chain
	c.Components = componentDomains(r)
	for _, n := range cluster.Nodes(r) {
		if !n.Witness {
			c.Nodes = append(c.Nodes, &peeringpb.Node{Id: n.ID, Name: n.Name, Address: advertised(r, n)})
		}
	}
	return c
}

// advertised returns the address at which peers reach a node's cluster port.
func advertised(r fsm.Reader, n cluster.Node) string {
	address := settingAddress.Get(r, n.ID)
	if address == "" {
		return n.ClusterAddr
	}
	_, port, _ := net.SplitHostPort(n.ClusterAddr)
	return withPort(address, port)
}

func withPort(address, port string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), port)
}

// qualified reports whether the host of an address means the same on another network: an FQDN or an IP address.
func qualified(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.IsUnspecified()
	}
	return host == "localhost" || strings.Contains(strings.Trim(host, "."), ".")
}

// generation increases with each restore, which lets peers tell a restored cluster from the one it replaces.
func generation(r fsm.Reader) int64 {
	if info := restore.Get(r); len(info.Sources) > 0 {
		return info.Restored.Unix()
	}
	return 0
}

// admit checks a verified certificate against a peer's description, which may be nil.
func admit(c *peeringpb.Cluster, s peerlink.Subject) error {
	if err := admitNode(c, s); err != nil {
		return err
	}
	if !s.Chain.Extends(peerlink.Chain(c.CaChain)) {
		return errReplacedCA(c.Name)
	}
	return nil
}

func errReplacedCA(name string) error {
	return fault.New(fault.Forbidden, "peer.admit", name, "cluster "+name+" has replaced this peering CA; if it was restored to a moment before that, pair the clusters again")
}

// admitNode is admit without regard to CA rotation.
// Nodes and generations newer than the description are admitted: their cluster's next pull announces them.
func admitNode(c *peeringpb.Cluster, s peerlink.Subject) error {
	switch {
	case c == nil || !bytes.Equal(c.Ca, s.CA[:]):
		return fault.New(fault.Forbidden, "peer.admit", s.CA.ID(), "the clusters are not paired on both sides; pair them again, or remove the peer")
	case s.Generation < c.Generation:
		return fault.New(fault.Forbidden, "peer.admit", c.Name, "cluster "+c.Name+" was replaced by a restored copy; shut down the original")
	case s.Generation == c.Generation && s.Node <= c.LastNode && !slices.ContainsFunc(c.Nodes, func(n *peeringpb.Node) bool { return n.Id == s.Node }):
		return fault.New(fault.Forbidden, "peer.admit", c.Name, "the node was removed from cluster "+c.Name)
	}
	return nil
}

// learn stores a peer's description if it has changed.
func (f *Feature) learn(ctx context.Context, id string, c *peeringpb.Cluster) error {
	if err := state.Check(c); err != nil {
		return err
	}
	old := state.Peer(f.router.State(), id)
	switch {
	case old == nil || !bytes.Equal(old.Ca, c.Ca):
		return fault.New(fault.Forbidden, "peer.update", c.Name, "the peer identified itself as a different cluster, so its update was ignored; check muster status peer")
	case proto.Equal(old, c):
		return nil
	case !peerlink.Chain(c.CaChain).Verify(peerlink.Fingerprint(c.Ca)):
		return fault.New(fault.BadRequest, "peer.update", c.Name, "the peer cluster announced an invalid CA chain, so its update was ignored; run muster check on the peer cluster")
	case !bytes.HasPrefix(c.CaChain, old.CaChain):
		return errReplacedCA(c.Name)
	}
	return f.router.Propose(ctx, state.UpdateEntry(c))
}

// barrier waits until this node has applied every committed change, so that it tells a peer nothing outdated.
func (f *Feature) barrier(ctx context.Context) error {
	if wait := f.router.Executor().Barrier; wait != nil {
		return wait(ctx)
	}
	return nil
}

func decode(b []byte, m proto.Message) error {
	if err := proto.Unmarshal(b, m); err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: "peer.decode", Text: "malformed peering message", Err: err}
	}
	return nil
}
