package scenarios_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/modules"
	"muster/feature/contacts/search"
	retention "muster/feature/messaging/message"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/panics/panicstest"
	"muster/internal/process/pause"
	"muster/internal/testutil/routertest"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

const domain = "example.com"

// world is a cluster of routers with all features, over one log that is
// applied at once on every node that lives, and clients without a wire.
type world struct {
	*node // the first one
	t     testing.TB
	logs  *routertest.Cluster
	net   *simnet.Net
	nodes map[uint32]*node

	real       bool         // time is: there is nothing to settle, and tests wait for what they want
	commit     atomic.Int64 // nanoseconds that an entry takes to be committed
	failClaims atomic.Bool  // a claim commits, but its proposer gets an error
	failWrites atomic.Bool  // the message log accepts nothing
	noProbes   atomic.Bool  // for a jump, or while a test counts log records
	mu         sync.Mutex   // of the nodes' dead
	clients    map[string]*client
	tags       map[string]string // of phones' publications
	company    company

	calendars calendars
	filter    wordFilter
}

// node is one node of a world.
type node struct {
	w          *world
	id         uint32
	base       *routertest.Node
	router     *router.Router
	machine    *fsm.Machine
	messages   *fsm.Machine
	stores     [2]*fsmtest.Store // of those two
	features   []router.Feature
	leaderJobs bool // it runs the jobs of the control log's leader
	stopJobs   func()
	dead       bool
}

// newWorld builds a cluster of one node.
func newWorld(t testing.TB) *world { return newCluster(t, 1) }

// newCluster builds a cluster of n nodes; each option is an equipment, or a func(*node) that is called before the node's router starts.
// Call it in a synctest bubble if time is to be virtual, and close it there.
func newCluster(t testing.TB, n uint32, before ...any) *world {
	return newClusterAt(t, log.NewestVersion, n, before...)
}

// newClusterAt is newCluster, created at a cluster version.
func newClusterAt(t testing.TB, version log.ClusterVersion, n uint32, before ...any) *world {
	w := emptyWorld(t)
	for id := uint32(1); id <= n; id++ {
		w.nodes[id] = w.newNode(id, before)
	}
	w.node = w.nodes[1]
	w.logs.Create(version, n)
	for id := uint32(1); id <= n; id++ {
		w.nodes[id].base.Announce("1.2.3")
	}
	w.must(config.AddDomainEntry(domain))
	for id := uint32(1); id <= n; id++ {
		for _, option := range before {
			if _, done := option.(equipment); !done {
				option.(func(*node))(w.nodes[id])
			}
		}
		if err := w.nodes[id].router.Start(); err != nil {
			t.Fatal(err)
		}
		w.nodes[id].router.LeaderContact(0)
		w.nodes[id].runLeaderJobs()
	}
	w.keepTime()
	return w
}

func emptyWorld(t testing.TB) *world {
	logs := routertest.New(t, modules.Control(), modules.Message())
	return &world{t: t, logs: logs, net: logs.Net, nodes: map[uint32]*node{}, clients: map[string]*client{}}
}

func (n *node) runLeaderJobs() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.stopJobs = func() {
		cancel()
		running.Wait()
	}
	if n.leaderJobs {
		running.Go(func() {
			n.router.Jobs().Run(ctx, func(where jobs.Placement) bool { return where == jobs.ControlLeader })
		})
	}
}

func host(id uint32) string { return routertest.Host(id) }

// equipment completes a node's environment before its features are set up.
type equipment func(n *node, env *router.Env)

func withPart(part any) equipment {
	return func(_ *node, env *router.Env) { env.Parts = append(env.Parts, part) }
}

func (w *world) newNode(id uint32, options []any) *node {
	t := w.t
	t.Helper()
	base := w.logs.NewNode(id)
	n := &node{w: w, id: id, base: base, machine: base.Control.M, messages: base.Messages.M, features: modules.Features("1.2.3")}
	n.stores = [2]*fsmtest.Store{base.Control.Store, base.Messages.Store}
	env := router.Env{Parts: []any{&w.company}}
	for _, option := range options {
		if equip, ok := option.(equipment); ok {
			equip(n, &env)
		}
	}
	w.calendars.serve(n.features)
	n.messages.OnApply(func(index uint64, changes []fsm.Change) { n.router.MessageChanges(index, changes) })
	n.machine.OnApply(func(index uint64, changes []fsm.Change) {
		for _, f := range n.features {
			if index, ok := f.(*search.Feature); ok {
				index.Changes(changes)
			}
		}
		n.router.Changes(index, changes)
	})

	base.Open()
	var err error
	n.router, err = router.New(router.Options{
		NodeID: id, State: n.machine, Live: base.Live, Proposer: n, Mesh: base, PresenceStore: base.Presence, Features: n.features, Env: env,
		Messages: n.messages, MessageLog: keeper{w},
		Incarnation: base.Incarnation, Logger: slog.New(panicstest.Fail(t)),
	})
	if err != nil {
		t.Fatal(err)
	}
	n.registerBuiltins()
	n.router.Registry().Pipeline.Admit.Add(&w.filter)
	return n
}

// die cuts a node off for ever and ends it.
func (w *world) die(id uint32) {
	n := w.nodes[id]
	for other := range w.nodes {
		if other != id {
			w.net.Cut(host(id), host(other))
		}
	}
	w.net.Reset(host(id))
	w.mu.Lock()
	n.dead = true
	w.mu.Unlock()
	n.base.Control.Lag()
	n.base.Messages.Lag()
	n.close()
}

// crash is die and down, but the session records that the node writes as it stops are not committed by then.
func (w *world) crash(id uint32) {
	w.failWrites.Store(true)
	w.die(id)
	w.failWrites.Store(false)
	w.down(id)
	w.settle()
}

// down tells the others that a node that died is down.
func (w *world) down(id uint32) { w.must(cluster.DownEntry(id, w.nodes[id].base.Incarnation())) }

func (n *node) close() {
	n.stopJobs()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = n.router.Stop(ctx) // its clients do not leave in time
	n.base.Close()
}

func (w *world) close() {
	for _, n := range w.nodes {
		if !n.dead {
			n.close()
		}
	}
}

// Propose implements router.Proposer for the control log.
func (w *world) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	return w.proposeTo(ctx, w.logs.Control, entries)
}

// proposeTo dates the entries before the delay of the commit, as a node does.
func (w *world) proposeTo(ctx context.Context, l *routertest.Log, entries []*log.Entry) ([]fsm.Result, error) {
	for _, e := range entries {
		if e.Time.IsZero() {
			e.Time = time.Now()
		}
	}
	time.Sleep(time.Duration(w.commit.Load()))
	return l.Propose(ctx, entries...)
}

// Propose implements router.Proposer for one node. A dead node commits nothing, although its router still has to stop.
func (n *node) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	n.w.mu.Lock()
	dead := n.dead
	n.w.mu.Unlock()
	if dead {
		return nil, context.DeadlineExceeded
	}
	return n.w.Propose(ctx, entries...)
}

// lagControlLog keeps nodes from applying the control log until the returned function is called.
func (w *world) lagControlLog(ids ...uint32) (catchUp func()) {
	for _, id := range ids {
		w.nodes[id].base.Control.Lag()
	}

	return func() {
		for _, id := range ids {
			w.nodes[id].base.Control.CatchUp()
		}
	}
}

// keeper is a world's message log.
type keeper struct{ w *world }

// Propose implements router.Proposer as the world does for the control log.
func (k keeper) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	w := k.w
	if w.failWrites.Load() {
		return nil, context.DeadlineExceeded
	}

	results, err := w.proposeTo(ctx, w.logs.Messages, entries)
	if err == nil && w.failClaims.Load() && entries[0].Kind == log.SessionClaim {
		results[0].Err = context.DeadlineExceeded
	}
	return results, err
}

// delayMessageLog stops a node from applying the message log, or lets it catch up.
func (w *world) delayMessageLog(id uint32, delay bool) {
	if delay {
		w.nodes[id].base.Messages.Lag()
	} else {
		w.nodes[id].base.Messages.CatchUp()
	}
}

func (w *world) must(e *log.Entry) fsm.Result {
	w.t.Helper()
	e.Time = time.Now()
	res, err := w.Propose(context.Background(), e)
	if err != nil {
		w.t.Fatal(err)
	}
	if res[0].Err != nil {
		w.t.Fatalf("%v: %v", e.Kind, res[0].Err)
	}
	return res[0]
}

// probeEvery is longer than a node's interval, because tests sleep for days and short ones name log indexes.
const probeEvery = 20 * time.Second

// keepTime advances the replicated time of both logs until the test ends, as the probes of a node do.
func (w *world) keepTime() {
	go func() {
		for pause.For(w.t.Context(), probeEvery) == nil {
			if !w.noProbes.Load() {
				w.probe(time.Now())
			}
		}
	}()
}

// jump lets time pass without probes, so that the clocks seem to have been set forward.
func (w *world) jump(d time.Duration) {
	w.noProbes.Store(true)
	time.Sleep(d)
	w.noProbes.Store(false)
	w.probe(time.Now())
}

func (w *world) probe(at time.Time) {
	control, messages := cluster.ProbeEntry(), cluster.MessageVersionEntry(0).AsProbe()
	control.Time, messages.Time = at, at
	_, _ = w.Propose(context.Background(), control) // both are rejected
	_, _ = keeper{w}.Propose(context.Background(), messages)
}

// settle waits until nothing moves any more; several nodes need virtual milliseconds for that.
func (w *world) settle() {
	if w.real {
		return
	}
	if len(w.nodes) > 1 {
		time.Sleep(200 * time.Millisecond)
	}
	synctest.Wait()
}

// addUser creates name@example.com.
func (w *world) addUser(name string, admin bool) {
	w.must(user.CreateEntry(user.User{Name: name + "@" + domain, IM: true, Presence: true, Admin: admin, SHA256: verifier(32), SHA1: verifier(20)}))
	if user.Unsettled(w.machine, w.messages, name+"@"+domain, time.Now()) {
		w.finishRenames()
	}
}

// finishRenames does the message leader's work for renamed, evicted and deleted users.
func (w *world) finishRenames() {
	w.t.Helper()
	job := retention.NewRetention(retention.RetentionConfig{Control: w.machine, ControlLog: w.router.Proposer(), Messages: w.messages, Keeper: keeper{w},
		CatchUp: func(context.Context) error { return nil }, DiskUsage: func() uint64 { return 0 }, Logger: slog.New(slog.DiscardHandler),
		Bounce: func(*message.Message) {}, Gone: func(uint32, uint64) (time.Time, bool) { return time.Time{}, false }}).Job()
	for len(user.PendingRenames(w.machine))+len(user.Tombstones(w.machine, 1)) > 0 {
		_, _ = keeper{w}.Propose(context.Background(), cluster.MessageVersionEntry(log.NewestVersion)) // it may have that version
		if _, err := job.Step(context.Background()); err != nil {
			w.t.Fatal(err)
		}
	}
}

// verifier is that of a password kept here, which nobody logs in with.
func verifier(size int) user.Verifier {
	return user.Verifier{Iterations: 10_000, Salt: make([]byte, 16), StoredKey: make([]byte, size), ServerKey: make([]byte, size)}
}

// client is one session; it keeps what it got.
type client struct {
	w       *world
	session *router.Session
	mu      sync.Mutex
	got     []*stanza.Packet
	seen    []*stanza.Packet // also what was taken already
	ended   string           // condition and text of the stream error
	asleep  bool             // nobody looks at it
}

// Deliver implements router.Sink.
func (c *client) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got, c.seen = append(c.got, p), append(c.seen, p)
	return nil
}

// End implements router.Sink.
func (c *client) End(cond stanza.StreamCondition, text string) {
	c.mu.Lock()
	c.ended = string(cond) + " " + text
	c.mu.Unlock()
	go c.session.End(false, nil)
}

// login binds a session on the first node: "alice/phone".
func (w *world) login(name string) *client { return w.loginAt(1, name) }

func (w *world) loginAt(id uint32, name string, wishes ...router.FeatureRequest) *client {
	w.t.Helper()
	local, resource, _ := strings.Cut(name, "/")
	c := &client{w: w}
	s, err := w.nodes[id].router.Bind(context.Background(), router.BindRequest{
		User: jid.MustParse(local + "@" + domain), Resource: resource, Sink: c, Transport: "test", Remote: "127.0.0.1", Features: wishes,
	})
	if err != nil {
		w.t.Fatalf("login %s: %v", name, err)
	}
	c.session = s
	w.clients[name] = c
	return c
}

// send hands in a stanza as an edge would.
func (c *client) send(xml string) {
	c.w.t.Helper()
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		c.w.t.Fatalf("%v in %s", err, xml)
	}
	p.From = c.session.JID()
	if e := stanza.ValidateClient(p); e != nil {
		c.w.t.Fatalf("%v in %s", e, xml)
	}
	p = stanza.StripForged(p, c.w.router.IsLocalDomain)
	if err := c.session.Receive(context.Background(), p); err != nil {
		c.w.t.Fatalf("%v for %s", err, xml)
	}
	c.w.settle()
}

// take removes what the client got so far.
func (c *client) take() []*stanza.Packet {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.got
	c.got = nil
	return all
}
