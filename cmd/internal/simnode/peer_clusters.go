package simnode

import (
	"slices"
	"strings"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/fsm/user"
	"muster/internal/admin/peeringapi"
	"muster/internal/operation"
	"muster/internal/testutil/simnet"
	"muster/log"
)

// patience is the virtual time after which the helpers of this file fail the test.
const patience = 2 * time.Minute

// Mesh is several clusters on one network, for tests of intercluster peering. All have the IM domain Domain.
type Mesh struct {
	t        T
	o        Options
	Net      *simnet.Net
	clusters []*Cluster
}

// NewMesh returns a mesh without clusters; o applies to each one that is added. Call it inside a bubble.
func NewMesh(t T, o Options) *Mesh {
	o.Net = simnet.New(o.Seed)
	return &Mesh{t: t, o: o, Net: o.Net}
}

// Add starts a cluster with further IM domains, if any. Its nodes are n1.NAME.test and so on.
func (m *Mesh) Add(name string, nodes int, domains ...string) *Cluster {
	m.t.Helper()
	o := m.o
	o.Name, o.Nodes, o.Domains = name, nodes, domains
	c := New(m.t, o)
	m.clusters = append(m.clusters, c)
	c.Until("the cluster tolerates the loss of a node", patience, func() bool {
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
				a.Until(a.Name()+" is in sync with "+b.Name(), patience, func() bool { return a.InSync(b) })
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

// Close ends all clusters.
func (m *Mesh) Close() {
	m.Net.HealAll()
	for _, c := range m.clusters {
		c.shutDown()
	}
	time.Sleep(5 * time.Minute) // timers of what has ended run out
}

// Name returns the cluster's name in its mesh.
func (c *Cluster) Name() string { return c.o.Name }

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

// FeatureOf returns the feature of a type on a running host.
func FeatureOf[F any](h *Host) (f F) {
	for _, candidate := range h.Node().Features() {
		if f, ok := candidate.(F); ok {
			return f
		}
	}
	h.c.t.Fatalf("%s has no %T", h.Name, f)
	return f
}

// Do runs an operation on this host. in and out, which may be nil, are converted through JSON.
func (h *Host) Do(name string, in, out any) error {
	n := h.Node()
	if n == nil {
		return errDead
	}
	if in == nil {
		in = struct{}{}
	}
	ctx, cancel := within(patience)
	defer cancel()
	ctx = operation.As(ctx, operation.Caller{Name: "operator", Surface: "cli", Role: operation.Administrator})
	return n.Router().Executor().Call(ctx, name, in, out)
}

// Do runs an operation on the first ready host.
func (c *Cluster) Do(name string, in, out any) error {
	c.t.Helper()
	return c.AnyReady().Do(name, in, out)
}

// MustDo is Do that fails the test on an error.
func (c *Cluster) MustDo(name string, in, out any) {
	c.t.Helper()
	if err := c.Do(name, in, out); err != nil {
		c.t.Fatalf("%s on %s: %v", name, c.Name(), err)
	}
}

// AnyReady waits for a ready host and returns the first.
func (c *Cluster) AnyReady() *Host {
	c.t.Helper()
	var ready []*Host
	c.Until("a node is ready", patience, func() bool { ready = c.Ready(); return len(ready) > 0 })
	return ready[0]
}

// CreateUsers creates users without contacts.
func (c *Cluster) CreateUsers(names ...string) {
	c.t.Helper()
	for chunk := range slices.Chunk(names, 500) {
		var entries []*log.Entry
		for _, n := range chunk {
			entries = append(entries, user.CreateEntry(user.User{Name: User(n).String(), IM: true, Presence: true}))
		}
		c.Must(entries...)
	}
	c.converge(patience)
}

// KillAll ends every process as kill -9 does.
func (c *Cluster) KillAll() {
	for _, h := range c.Hosts() {
		h.Kill(100)
	}
}

// StartAll starts every host that is off and waits until all are ready.
func (c *Cluster) StartAll() {
	c.t.Helper()
	for _, h := range c.Hosts() {
		h.Start()
	}
	c.Until("all nodes serve", patience, c.allReady)
}

// SkewPeerClock makes the clock by which the host issues and checks peering certificates wrong by d.
func (h *Host) SkewPeerClock(d time.Duration) { h.peerSkew.Store(int64(d)) }

func (h *Host) peerClock() time.Time { return time.Now().Add(time.Duration(h.peerSkew.Load())) }

// Login connects a client to a host, or with nil to any ready one, and sends initial presence.
func (c *Cluster) Login(name, device string, h *Host) *Client {
	c.t.Helper()
	if h == nil {
		h = c.AnyReady()
	}
	cl := c.NewClient(name, device)
	c.Until(cl.Name()+" connects", patience, func() bool { return cl.Connect(h) == nil })
	cl.Send("<presence/>")
	return cl
}

// Send sends a stanza and fails the test if the server does not take it.
func (cl *Client) Send(xml string) {
	cl.c.t.Helper()
	err := errDead
	if l := cl.current(); l != nil {
		err = l.send(xml)
	}
	if err != nil {
		cl.c.t.Fatalf("%s sends %s: %v", cl.Name(), xml, err)
	}
}

// Received returns the XML of the stanzas so far, of all sessions, that contain all the parts.
func (cl *Client) Received(parts ...string) (all []string) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, p := range cl.received {
		xml := string(p.AppendTo(nil))
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(xml, part) }) {
			all = append(all, xml)
		}
	}
	return all
}

// Forget empties what Received returns.
func (cl *Client) Forget() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.received = nil
}

// Expect waits until Received has a stanza with all the parts, and returns the first.
func (cl *Client) Expect(parts ...string) string {
	cl.c.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if got := cl.Received(parts...); len(got) > 0 {
			return got[0]
		}
	}
	cl.c.t.Fatalf("%s received no stanza with %q, but:\n%s", cl.Name(), parts, strings.Join(cl.Received(), "\n"))
	return ""
}
