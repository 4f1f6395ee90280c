package router

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/routertest"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/router/presencestore"
	"muster/router/stanza"
)

const testDomain = "example.com"

// rig is a cluster of routers without Raft.
type rig struct {
	*routertest.Cluster
	t     testing.TB
	net   *simnet.Net
	nodes map[uint32]*testNode
	fans  map[jid.JID][]jid.JID // who watches whose presence
}

// testNode is one node of a rig.
type testNode struct {
	*routertest.Node
	r      *Router
	dead   atomic.Bool // its router gets no changes
	fenced int
	extra  []Feature
}

// simulate runs fn in a synctest bubble with a cluster of n nodes.
func simulate(t *testing.T, n int, fn func(g *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, n)
		defer g.close()
		fn(g)
	})
}

func newRig(t testing.TB, n int, features ...Feature) *rig {
	t.Helper()
	c := routertest.New(t, []fsm.Module{cluster.Module(), config.Module(), user.Module()}, nil)
	g := &rig{Cluster: c, t: t, net: c.Net, nodes: map[uint32]*testNode{}, fans: map[jid.JID][]jid.JID{}}
	for id := uint32(1); id <= uint32(n); id++ {
		node := &testNode{Node: c.NewNode(id), extra: features}
		node.dead.Store(true)
		node.Control.M.OnApply(func(index uint64, changes []fsm.Change) {
			if !node.dead.Load() {
				node.r.Changes(index, changes)
			}
		})
		g.nodes[id] = node
	}

	c.Create(0, uint32(n))
	g.must(config.AddDomainEntry(testDomain))
	for id := uint32(1); id <= uint32(n); id++ {
		g.start(id)
	}
	return g
}

// catchUpBySnapshot updates a lagging node as a snapshot would: its router sees the final state but no individual
// changes.
func (n *testNode) catchUpBySnapshot() {
	n.dead.Store(true)
	n.Control.CatchUp()
	n.dead.Store(false)
	n.r.Reload()
}

func (g *rig) must(entries ...*log.Entry) fsm.Result {
	g.t.Helper()
	return g.Control.Must(entries...)
}

// start starts a node's process: a new incarnation.
func (g *rig) start(id uint32) *testNode {
	g.t.Helper()
	n := g.nodes[id]
	if n.r != nil {
		settleBubble() // let the previous incarnation's goroutines finish
	}
	n.Announce("test")
	n.Open()

	var err error
	n.r, err = New(Options{
		NodeID: id, State: n.Control.M, Live: n.Live, Proposer: n, Mesh: n, PresenceStore: n.Presence,
		Features: append([]Feature{&watching{rig: g}}, n.extra...), Incarnation: n.Incarnation,
		OnFenced: func() { n.fenced++ }, Logger: testLogger(id),
	})
	if err != nil {
		g.t.Fatal(err)
	}

	n.dead.Store(false)
	if err := n.r.Start(); err != nil {
		g.t.Fatal(err)
	}
	return n
}

func testLogger(id uint32) *slog.Logger {
	level := slog.Level(100)
	if os.Getenv("ROUTER_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("node", id)
}

// kill simulates a crash of a node.
func (g *rig) kill(id uint32) {
	n := g.nodes[id]
	n.dead.Store(true)
	g.net.Reset(routertest.Host(id))
	n.halt()
}

// halt stops the goroutines of a crashed node.
func (n *testNode) halt() {
	n.r.stopping.Store(true)
	n.r.cancel()
	n.r.feed.end()
	n.StopListening()
	n.r.links.Stop()
	n.r.wg.Wait()
	n.r.graceMu.Lock()
	if n.r.grace != nil {
		n.r.grace.Stop()
	}
	n.r.graceMu.Unlock()
	n.Close()
}

// down commits the entry that declares a node's incarnation down.
func (g *rig) down(id uint32) {
	g.t.Helper()
	g.must(cluster.DownEntry(id, g.nodes[id].Incarnation()))
}

func (g *rig) close() {
	settleBubble()
	for _, n := range g.nodes {
		if !n.dead.Load() {
			n.dead.Store(true)
			n.halt()
		}
	}
}

// settleBubble lets actors that still run finish before the stores close.
func settleBubble() { synctest.Wait() }

// Propose implements Proposer.
func (n *testNode) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if n.Control.Lags() {
		return nil, fault.New(fault.NoQuorum, "log.propose", "", "no quorum")
	}
	time.Sleep(time.Millisecond) // a round trip of the log
	return n.Cluster.Control.Propose(ctx, entries...)
}

// users creates users with their home on a node.
func (g *rig) users(home uint32, names ...string) {
	g.t.Helper()
	for _, name := range names {
		g.must(user.CreateEntry(user.User{Name: name + "@" + testDomain, IM: true, Presence: true}))
		g.must(cluster.AssignEntry([]string{name + "@" + testDomain}, home))
	}
}

func addr(s string) jid.JID {
	local, resource, _ := strings.Cut(s, "/")
	j, err := jid.New(local, testDomain, resource)
	if err != nil {
		panic(err)
	}
	return j
}

// client is a Sink that records the stanzas it receives.
type client struct {
	g    *rig
	s    *Session
	name string

	mu    sync.Mutex
	got   []string
	limit int // stanzas that fit; 0: any number
	over  stanza.StreamCondition
	done  uint64 // finished input
	cut   int    // number of disconnects; the client reconnects immediately
}

// Deliver implements Sink.
func (c *client) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limit > 0 && len(c.got) >= c.limit {
		return fault.New(fault.Overloaded, "client.deliver", c.name, "full")
	}
	c.got = append(c.got, show(p))
	return nil
}

// show renders a stanza shortly: kind, type, sender, id or body.
func show(p *stanza.Packet) string {
	typ := p.Type
	if typ == "" {
		typ = "-"
	}
	from := p.From.Local
	if p.From.Resource != "" {
		from += "/" + p.From.Resource
	}
	if p.From.Local == "" {
		from = p.From.Domain
	}
	s := p.Kind.String() + " " + typ + " " + from + " " + p.ID
	if c, ok := p.Child(stanza.NSClient, "error"); ok {
		s += " " + p.Element(c).Children[0].Elem.Local
	}
	return s
}

// End implements Sink.
func (c *client) End(cond stanza.StreamCondition, _ string) {
	c.mu.Lock()
	c.over = cond
	c.mu.Unlock()
	if c.s != nil {
		go c.s.End(false, nil)
	}
}

// Handled implements Counter.
func (c *client) Handled(n, _ uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done = n
}

// Disconnect implements Disconnecter.
func (c *client) Disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut++
}

func (c *client) disconnected() int {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cut
}

func (c *client) ended() stanza.StreamCondition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.over
}

// take returns what the client got since the last take.
func (c *client) take() []string {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	got := c.got
	c.got = nil
	return got
}

// want fails the test unless the client got exactly this since the last take.
func (c *client) want(stanzas ...string) {
	c.g.t.Helper()
	got := c.take()
	for i := 0; i < len(got) && i < len(stanzas) && len(got)+len(stanzas) > 20; i++ { // for long lists, show the first difference
		if got[i] != stanzas[i] || i+1 == min(len(got), len(stanzas)) {
			c.g.t.Logf("%d and %d stanzas, the same up to %d", len(got), len(stanzas), i)
			got, stanzas = got[i:min(len(got), i+5)], stanzas[i:min(len(stanzas), i+5)]
			break
		}
	}
	if strings.Join(got, "\n") != strings.Join(stanzas, "\n") {
		c.g.t.Errorf("%s got\n  %s\nwant\n  %s", c.name, strings.Join(got, "\n  "), strings.Join(stanzas, "\n  "))
	}
}

// login binds a session on a node.
func (g *rig) login(node uint32, name string) *client {
	g.t.Helper()
	c := &client{g: g, name: name}
	j := addr(name)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	s, err := g.nodes[node].r.Bind(ctx, BindRequest{User: j.Bare(), Resource: j.Resource, Sink: c, Transport: "c2s", Remote: "test"})
	if err != nil {
		g.t.Fatalf("%s on node %d: %v", name, node, err)
	}
	c.s = s
	return c
}

// online binds a session and makes it available.
func (g *rig) online(node uint32, name string) *client {
	g.t.Helper()
	c := g.login(node, name)
	c.send(presence("", 0))
	synctest.Wait()
	return c
}

func (c *client) send(p *stanza.Packet) {
	c.g.t.Helper()
	p.From = c.s.JID()
	if err := c.s.Receive(context.Background(), p); err != nil {
		c.g.t.Errorf("%s: receive: %v", c.name, err)
	}
}

// message sends a chat message with an id.
func (c *client) message(to, id string) {
	c.g.t.Helper()
	c.send(message(stanza.TypeChat, to, id))
}

// messageUnlessEnded sends a chat message on a session that may end at the same time.
func (c *client) messageUnlessEnded(to, id string) {
	c.g.t.Helper()
	p := message(stanza.TypeChat, to, id)
	p.From = c.s.JID()
	if err := c.s.Receive(context.Background(), p); err != nil && !fault.Is(err, fault.Gone) {
		c.g.t.Errorf("%s: receive: %v", c.name, err)
	}
}

func message(typ, to, id string) *stanza.Packet {
	return stanza.WithInner(stanza.KindMessage, typ, id, jid.JID{}, addr(to), stanza.NewBuilder("").TextElement("body", "", "text "+id).Bytes())
}

func presence(typ string, priority int) *stanza.Packet {
	var inner []byte
	if priority != 0 {
		inner = stanza.NewBuilder("").TextElement("priority", "", strconv.Itoa(priority)).Bytes()
	}
	return stanza.WithInner(stanza.KindPresence, typ, "", jid.JID{}, jid.JID{}, inner)
}

func request(typ, to, id, space string) *stanza.Packet {
	var j jid.JID
	switch {
	case to == testDomain:
		j = jid.JID{Domain: testDomain}
	case to != "":
		j = addr(to)
	}
	return stanza.WithInner(stanza.KindIQ, typ, id, jid.JID{}, j, stanza.NewBuilder("").Leaf("query", space).Bytes())
}

// befriend makes the first user's presence visible to the second.
func (g *rig) befriend(watched, watcher string) {
	g.fans[addr(watched)] = append(g.fans[addr(watched)], addr(watcher))
}

// watching is a small presence feature: rows reach the sessions of a user's watchers.
type watching struct{ rig *rig }

// Name implements Feature.

// Setup implements Feature.
func (w *watching) Setup(reg *Registry) error {
	reg.OnRow(func(c presencestore.Change) {
		for _, fan := range w.rig.fans[c.User] {
			reg.Router().Active(fan, func(ctx *Ctx) {
				p := stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", c.User.WithResource(c.Resource), fan, nil)
				if c.After != nil {
					p.Type = ""
				}
				for _, at := range ctx.Sessions() {
					if at.Available() {
						ctx.ShowPresence(at, p, 1)
					}
				}
			})
		}
	})
	reg.OnBind(func(c *Ctx) {
		for watched, fans := range w.rig.fans {
			for _, row := range reg.Router().PresenceStore().Heads(watched) {
				if c.Session.Available() && slices.Contains(fans, c.User()) {
					c.ShowPresence(c.Session, stanza.WithInner(stanza.KindPresence, "", "", watched.WithResource(row.Resource), c.User(), nil), 1)
				}
			}
		}
	})
	return nil
}
