package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/node/options"
	"muster/edges/http/adminapi"
	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/replication"
)

// SimDomain is the IM domain of the clusters on a simulated network.
const SimDomain = "sim.test"

// Ports of every host on a simulated network.
const (
	ClusterPort = ":7400"
	ClientPort  = ":5223"
)

// WitnessSite is the entry of ClusterOptions.Sites that makes its node a witness.
const WitnessSite = "witness"

// ClusterOptions describe a cluster on a simulated network.
type ClusterOptions struct {
	Open  Opener
	Sites []string // of the nodes in order, if any
	Seed  uint64   // of the network's jitter
}

// Cluster is hosts with disks in memory, whose links have no TLS. It uses no global state, so its tests can be parallel.
type Cluster struct {
	Net *simnet.Net

	t      testing.TB
	mesh   *Mesh
	name   string
	joined int // hosts, including removed ones

	mu    sync.Mutex
	hosts []*Host
}

// StartCluster starts the only cluster of a NewMesh. Its nodes are n1 and so on.
func StartCluster(t testing.TB, nodes int, o ClusterOptions) *Cluster {
	t.Helper()
	return NewMesh(t, o).start("", nodes, nil)
}

func (m *Mesh) start(name string, nodes int, domains []string) *Cluster {
	m.t.Helper()
	c := &Cluster{Net: m.Net, t: m.t, mesh: m, name: name}
	c.SetDelay(LANDelay, LANJitter)

	first := c.newHost()
	check(c.t, first.Init("sim", SimDomain))
	c.hosts = []*Host{first}
	c.StartAll()
	for _, domain := range domains {
		c.Must(config.AddDomainEntry(domain))
	}

	for range nodes - 1 {
		c.admit()
	}
	c.startAll(time.Minute)
	return c
}

func (c *Cluster) newHost() *Host {
	m := c.mesh
	c.joined++
	name := fmt.Sprint("n", c.joined)
	if c.name != "" {
		name += "." + c.name + ".test"
	}

	h := &Host{T: c.t, Net: c.Net, Address: name, Site: c.siteOf(name), Witness: c.siteOf(name) == WitnessSite}
	h.Config = withFiles(c.t, bootstrap.Config{Name: name, ClusterListen: name + ClusterPort, ClusterAdvertise: name + ClusterPort,
		ClientTLSListen: name + ClientPort}, SimDomain, m.ca)
	h.UseMemory()
	h.OnExit = func(status int, reason string) { m.trace.notef("%s exits with status %d: %s", name, status, reason) }
	h.Open = func(o options.Options) (Node, error) {
		o.Release, o.Logger, o.Plain, o.NoAdmin = "sim", slog.New(m.trace), true, true
		return m.o.Open(o)
	}
	m.hosts = append(m.hosts, h)
	return h
}

func (c *Cluster) admit() *Host {
	c.t.Helper()
	h := c.newHost()
	check(c.t, c.AnyReady().Admit(h))

	c.mu.Lock()
	defer c.mu.Unlock()
	c.hosts = append(c.hosts, h)
	return h
}

// Join adds a node and starts it.
func (c *Cluster) Join() {
	c.t.Helper()
	c.admit().Start()
}

// Remove is muster node remove on another host, and kills the removed node at once. It reports whether it succeeded.
func (c *Cluster) Remove(h *Host) bool {
	for _, via := range c.Ready() {
		if via == h {
			continue
		}
		err := via.Call(Timeout, func(ctx context.Context, n Node) error {
			_, err := n.Operator().RemoveNode(ctx, &adminapi.RemoveNode{Name: h.Name})
			return err
		})
		if err != nil {
			c.mesh.trace.notef("%s did not remove %s: %v", via.Name, h.Name, err)
			continue
		}

		h.Kill(100)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.hosts = slices.DeleteFunc(c.hosts, func(other *Host) bool { return other == h })
		return true
	}
	return false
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
	c.startAll(Timeout)
}

func (c *Cluster) startAll(most time.Duration) {
	c.t.Helper()
	for _, h := range c.Hosts() {
		h.Start()
	}
	c.Until("all nodes serve", most, func() bool { return len(c.Ready()) == len(c.Hosts()) })
}

// Name returns the cluster's name in its mesh.
func (c *Cluster) Name() string { return c.name }

// Hosts returns the members' hosts, on or off, in order of joining.
func (c *Cluster) Hosts() []*Host {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.hosts)
}

func (c *Cluster) where(condition func(*Host) bool) []*Host {
	return slices.DeleteFunc(c.Hosts(), func(h *Host) bool { return !condition(h) })
}

// Host returns a host by name.
func (c *Cluster) Host(name string) *Host {
	c.t.Helper()
	named := c.where(func(h *Host) bool { return h.Name == name })
	if len(named) == 0 {
		c.t.Fatalf("there is no node %s", name)
	}
	return named[0]
}

// Site returns the hosts of a site.
func (c *Cluster) Site(site string) []*Host {
	return c.where(func(h *Host) bool { return h.Site == site })
}

// Running returns the hosts whose node runs.
func (c *Cluster) Running() []*Host { return c.where((*Host).Running) }

// Ready returns the hosts that serve clients.
func (c *Cluster) Ready() []*Host { return c.where((*Host).Ready) }

// AnyReady waits for a ready host and returns the first.
func (c *Cluster) AnyReady() *Host {
	c.t.Helper()
	var ready []*Host
	c.Until("a node is ready", Timeout, func() bool { ready = c.Ready(); return len(ready) > 0 })
	return ready[0]
}

// Leader returns the host that leads the control log, or nil.
func (c *Cluster) Leader() *Host {
	for _, h := range c.Hosts() {
		if n := h.Node(); n != nil && n.Group().IsLeader() {
			return h
		}
	}
	return nil
}

// Do runs an operation on AnyReady.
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

// User returns a user's bare JID. A name without a domain is in SimDomain.
func User(name string) jid.JID {
	if !strings.Contains(name, "@") {
		name += "@" + SimDomain
	}
	return jid.MustParse(name)
}

// CreateUsers creates users without contacts.
func (c *Cluster) CreateUsers(names ...string) {
	c.t.Helper()
	for chunk := range slices.Chunk(names, 500) {
		c.Must(createEntries(chunk)...)
	}
	c.converge(Timeout)
}

func createEntries(names []string) (entries []*log.Entry) {
	for _, name := range names {
		entries = append(entries, user.CreateEntry(user.User{Name: User(name).String(), IM: true, Presence: true}))
	}
	return entries
}

// AddUsers creates users who are all subscribed to each other.
func (c *Cluster) AddUsers(names ...string) {
	c.t.Helper()
	entries := createEntries(names)
	for _, a := range names {
		for _, b := range names {
			if a != b {
				entries = append(entries,
					state.SubscriptionEntry(state.Request{From: User(a), To: User(b), Type: state.Subscribe}),
					state.SubscriptionEntry(state.Request{From: User(b), To: User(a), Type: state.Subscribed}))
			}
		}
	}
	c.Must(entries...)
	c.converge(10 * time.Second)
}

// Must proposes entries on some node that serves and fails the test if one is rejected.
func (c *Cluster) Must(entries ...*log.Entry) []fsm.Result {
	c.t.Helper()
	var last error
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, h := range c.Ready() {
			res, err := h.Propose(entries...)
			if last = err; err != nil {
				continue
			}
			for i, r := range res {
				if r.Err != nil {
					c.t.Fatalf("%v: %v", entries[i].Kind, r.Err)
				}
			}
			return res
		}
	}
	c.t.Fatalf("no node took the entries in 30 s: %v", last)
	return nil
}

// Until waits for a condition, in virtual time, and fails the test if it does not come.
func (c *Cluster) Until(what string, most time.Duration, ok func() bool) time.Duration {
	c.t.Helper()
	start := time.Now()
	for !ok() {
		if time.Since(start) > most {
			c.t.Fatalf("not in %v: %s\n%s", most, what, c.Describe())
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(start)
}

// Describe returns the state of each node, for the message of a failed test.
func (c *Cluster) Describe() string {
	var text strings.Builder
	for _, h := range c.Hosts() {
		n := h.Node()
		if n == nil {
			fmt.Fprintf(&text, "%s: off\n", h.Name)
			continue
		}
		v, r := n.Verdict(), n.Router().Status()
		fmt.Fprintf(&text, "%s: ready %v %s; %s; %s; sessions %d rows %d isolated %v fenced %v inc %d\n",
			h.Name, v.Ready, v.Reason, describeLog(n.Group()), describeLog(n.Messages()), r.Sessions, r.Rows, r.Isolated, r.Fenced, r.Incarnation)
	}
	return text.String()
}

func describeLog(g *replication.Group) string {
	s := g.Status()
	return fmt.Sprintf("%s log: %s term %d leader %d commit %d applied %d voters %v/%v contact %v %s",
		g.Name(), s.Role, s.Term, s.Leader, s.Commit, s.Applied, s.Voters, s.NonVoters, s.LastContact, s.Reason)
}
