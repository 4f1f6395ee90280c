package nodetest

import (
	"slices"
	"testing"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/fsm/user"
	"muster/internal/admin/peeringapi"
	"muster/internal/security/certs"
	"muster/internal/testutil/simnet"
)

// Mesh is a simulated network with clusters. All have the IM domain SimDomain.
type Mesh struct {
	Net *simnet.Net

	t     testing.TB
	o     ClusterOptions
	ca    *certs.CA
	trace *trace
	hosts []*Host // removed ones too
}

// NewMesh returns a mesh without clusters; o applies to each one that is added. Call it in a testing/synctest bubble.
// When the test ends, all nodes are killed, and a failed test logs their last lines.
func NewMesh(t testing.TB, o ClusterOptions) *Mesh {
	m := &Mesh{Net: simnet.New(o.Seed), t: t, o: o, ca: NewCA(t), trace: newTrace()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(m.trace.tail())
		}

		m.Net.HealAll()
		for _, h := range m.hosts {
			h.Kill(100)
		}
		for _, h := range m.hosts {
			h.processes.Wait()
		}
		time.Sleep(drainTime)
	})
	return m
}

// Add starts a cluster with further IM domains, if any. Its nodes are n1.NAME.test and so on.
func (m *Mesh) Add(name string, nodes int, domains ...string) *Cluster {
	m.t.Helper()
	c := m.start(name, nodes, domains)
	c.Until("the cluster tolerates the loss of a node", Timeout, func() bool {
		n := c.AnyReady().Node()
		return nodes < 3 || len(n.Group().Status().Voters) >= 3 && len(n.Messages().Status().Voters) >= 3
	})
	return c
}

// Peer pairs each of the clusters with each other, as administrators would, and waits until they are in sync.
func (m *Mesh) Peer(clusters ...*Cluster) {
	m.t.Helper()
	for i, a := range clusters {
		for _, b := range clusters[:i] {
			var token peeringapi.Invitation
			a.MustDo("peer.invite", peeringapi.Invite{LocalName: a.Name()}, &token)
			b.MustDo("peer.add", peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: b.Name()}, nil)
		}
	}
	m.Settle(clusters...)
}

// Settle waits until every ready node of the clusters reaches the other clusters and lists exactly their users.
func (m *Mesh) Settle(clusters ...*Cluster) {
	m.t.Helper()
	for _, a := range clusters {
		for _, b := range clusters {
			if a != b {
				a.Until(a.Name()+" is in sync with "+b.Name(), Timeout, func() bool { return a.InSync(b) })
			}
		}
	}
}

// Cut holds back all traffic between two clusters, like a dead WAN link.
func (m *Mesh) Cut(a, b *Cluster) { m.eachLink(a, b, m.Net.Cut) }

// Heal undoes Cut.
func (m *Mesh) Heal(a, b *Cluster) { m.eachLink(a, b, m.Net.Heal) }

func (m *Mesh) eachLink(a, b *Cluster, fn func(from, to string)) {
	for _, x := range a.Hosts() {
		for _, y := range b.Hosts() {
			fn(x.Name, y.Name)
			fn(y.Name, x.Name)
		}
	}
}

// InSync reports whether every ready node reaches another cluster and lists exactly its users.
func (c *Cluster) InSync(other *Cluster) bool {
	source, ready := other.Leader(), c.Ready()
	if source == nil || len(ready) == 0 {
		return false
	}
	want := make([]uint64, state.Buckets)
	user.ScanWithDuties(source.Node().State(), "", "", func(u user.User) bool {
		bucket, term := state.Hash(u.Name)
		want[bucket] += term + state.NameTerm(u.Name, u.DisplayName)
		return true
	})
	for _, h := range ready {
		f := FeatureOf[*peering.Feature](h)
		p, ok := f.PeerByName(other.Name())
		if !ok || !f.Reachable(p.ID) || !slices.Equal(state.Digests(h.Node().State(), p.ID), want) {
			return false
		}
	}
	time.Sleep(time.Millisecond) // lets the routers take the last changes
	return true
}
