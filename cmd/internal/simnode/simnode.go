// Package simnode simulates a cluster. It runs complete nodes (cmd/internal/node) in one testing/synctest bubble, with
// an in-memory network and disks, and with clients that record what they received.
//
// Callers: the directed tests in cmd/musterd, which supply the server's features. For random faults under load, see
// package simulation.
//
// Invariants: everything runs inside the caller's bubble and has no external effects; leftover goroutines of a crashed
// process reach neither the network nor the restarted process's disk. A seed determines the network's jitter and
// what crashes lose, but not the order of goroutines.
package simnode

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/security/certs"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
	"muster/router"
)

// Domain is the cluster's IM domain.
const Domain = "sim.test"

// T is what a cluster needs of testing.T.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Options describe a virtual cluster.
type Options struct {
	Nodes    int
	Sites    []string                // of the nodes in order, if any; the node in WitnessSite is a witness
	Seed     uint64                  // of the network's jitter and of what crashes lose
	Features func() []router.Feature // made anew for each process
	Cert     tls.Certificate         // that clients see
	Raft     replication.Timing

	PartitionLimit time.Duration // node.Options.PartitionLimit

	// For one of several clusters; see Mesh.
	Name    string      // its nodes are n1.NAME.test and so on; "": n1 and so on
	Net     *simnet.Net // nil: one of its own
	Domains []string    // IM domains besides Domain
}

// Cluster is a set of hosts, some of which run a node.
type Cluster struct {
	t     T
	o     Options
	Net   *simnet.Net
	Trace *Trace
	certs *certs.Source
	rng   *rand.Rand // of crashes; under mu

	founder *pki.Identity
	mu      sync.Mutex
	hosts   []*Host // in order of joining; removed ones too
	clients []*Client
	dying   sync.WaitGroup // processes that were killed and have not ended
}

// New founds a cluster and starts its nodes. Call it inside a bubble.
func New(t T, o Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, o: o, Net: simnet.New(o.Seed), Trace: newTrace(), rng: rand.New(rand.NewPCG(o.Seed, 0xc4a54))}
	if o.Net != nil {
		c.Net = o.Net
	}
	c.SetDelay(lanDelay, lanJitter)
	var err error
	if c.certs, err = certs.Static(o.Cert); err != nil {
		t.Fatalf("certificate: %v", err)
	}
	first := c.member(c.nodeName(1))
	f, err := replication.NewBootstrap("sim", first, 1, "")
	if err != nil {
		t.Fatalf("found: %v", err)
	}
	c.founder = f.Identity
	entries := append(f.Entries, config.AddDomainEntry(Domain))
	for _, d := range o.Domains {
		entries = append(entries, config.AddDomainEntry(d))
	}
	for i := 2; i <= o.Nodes; i++ {
		entries = append(entries, c.invitation(c.nodeName(i))...)
	}
	complete(entries)
	for i := 1; i <= o.Nodes; i++ {
		c.hosts = append(c.hosts, c.newHost(uint32(i)))
	}
	for d, first := range map[*disk][]*log.Entry{c.hosts[0].log: entries, c.hosts[0].messages: replication.MessageSeed()} {
		if err := replication.SeedStores(d, d, 1, first); err != nil {
			t.Fatalf("seed: %v", err)
		}
	}
	for _, h := range c.hosts {
		h.Start()
	}
	c.Until("all nodes serve", time.Minute, func() bool { return c.allReady() })
	return c
}

func (c *Cluster) nodeName(i int) string {
	if c.o.Name == "" {
		return fmt.Sprint("n", i)
	}
	return fmt.Sprintf("n%d.%s.test", i, c.o.Name)
}

func (c *Cluster) member(name string) cluster.Member {
	site := c.siteOf(name)
	return cluster.Member{Name: name, ClusterAddr: name + clusterPort, NewestVersion: log.NewestVersion, Site: site, Witness: site == WitnessSite}
}

// invitation is what the log gets of a node that joins: its token, and the token's use.
func (c *Cluster) invitation(name string) []*log.Entry {
	hash := cluster.HashToken([]byte("token of " + name))
	return []*log.Entry{cluster.TokenEntry(hash, time.Now().Add(time.Hour)), cluster.JoinEntry(hash, c.member(name))}
}

// complete fills in what a proposer settles.
func complete(entries []*log.Entry) {
	for _, e := range entries {
		if e.Node == 0 {
			e.Node = 1
		}
		if e.Time.IsZero() {
			e.Time = time.Now()
		}
		if e.Actor == "" {
			e.Actor, e.Surface = "operator", "cli"
		}
	}
}

// User returns a user's bare JID. A name without a domain is in Domain.
func User(name string) jid.JID {
	if !strings.Contains(name, "@") {
		name += "@" + Domain
	}
	return jid.MustParse(name)
}

// AddUsers creates users and makes each the contact of each other, subscribed both ways.
func (c *Cluster) AddUsers(names ...string) {
	c.t.Helper()
	var entries []*log.Entry
	for _, n := range names {
		entries = append(entries, user.CreateEntry(user.User{Name: User(n).String(), IM: true, Presence: true}))
	}
	for i, a := range names {
		for j, b := range names {
			if i != j {
				entries = append(entries, subscription(User(a), User(b))...)
			}
		}
	}
	c.Must(entries...)
	c.converge(10 * time.Second)
}

func subscription(a, b jid.JID) []*log.Entry {
	return []*log.Entry{
		state.SubscriptionEntry(state.Request{From: a, To: b, Type: state.Subscribe}),
		state.SubscriptionEntry(state.Request{From: b, To: a, Type: state.Subscribed}),
	}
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

// Hosts returns the members' hosts, on or off, in order of joining.
func (c *Cluster) Hosts() []*Host {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []*Host
	for _, h := range c.hosts {
		if !h.removed {
			out = append(out, h)
		}
	}
	return out
}

// Host returns a host by name.
func (c *Cluster) Host(name string) *Host {
	c.t.Helper()
	for _, h := range c.Hosts() {
		if h.Name == name {
			return h
		}
	}
	c.t.Fatalf("there is no node %s", name)
	return nil
}

// Running returns the hosts whose process runs.
func (c *Cluster) Running() []*Host { return keep(c.Hosts(), (*Host).Running) }

// Ready returns the hosts that serve clients.
func (c *Cluster) Ready() []*Host { return keep(c.Hosts(), (*Host).Ready) }

func keep(hosts []*Host, cond func(*Host) bool) (out []*Host) {
	for _, h := range hosts {
		if cond(h) {
			out = append(out, h)
		}
	}
	return out
}

func (c *Cluster) allReady() bool { return len(c.Ready()) == len(c.Hosts()) }

// Leader returns the host that leads the control log; nil if there is none.
func (c *Cluster) Leader() *Host {
	for _, h := range c.Running() {
		if h.leads() {
			return h
		}
	}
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

// converge waits until all running nodes have applied what the leader has committed.
func (c *Cluster) converge(most time.Duration) {
	c.t.Helper()
	c.Until("equal indexes", most, func() bool {
		var index uint64
		for i, h := range c.Running() {
			n := h.Node()
			if n == nil {
				return false
			}
			if a := n.State().Applied(); i > 0 && a != index || n.Group().Commit() > a {
				return false
			} else {
				index = a
			}
			if n.Messages().Commit() > n.MessageState().Applied() {
				return false
			}
		}
		return c.Leader() != nil
	})
}

// Describe tells the state of each node, for a failure.
func (c *Cluster) Describe() string {
	var s strings.Builder
	for _, h := range c.Hosts() {
		s.WriteString(h.describe() + "\n")
	}
	return s.String()
}

// Close ends everything in order. Nothing of the cluster runs afterwards.
func (c *Cluster) Close() {
	c.Net.HealAll()
	c.shutDown()
	time.Sleep(time.Minute) // timers of what has ended run out
}

func (c *Cluster) shutDown() {
	for _, cl := range c.Clients() {
		cl.quit()
	}
	for _, h := range c.Hosts() {
		h.Kill(100)
	}
	c.dying.Wait()
}

// within bounds a call on a node.
func within(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}
