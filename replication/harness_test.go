package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"muster/fsm"
	"muster/log"
	"muster/replication/mesh"
	"muster/replication/pki"
	"muster/store"
)

// kv is the test machine's only table.
var kv = fsm.NewTable[[]byte, []byte]("test.kv", fsm.Impersonal)

// kvModule puts ("key=value") with SettingSet and refuses keys that begin with "!".
func kvModule() fsm.Module {
	return fsm.Module{Name: "fsm/config", Tables: []fsm.AnyTable{kv}, Handlers: map[log.Kind]fsm.Handler{
		log.SettingSet: func(tx *fsm.Tx, e *log.Entry) error {
			if len(e.Body) > 0 && e.Body[0] == '!' {
				return errors.New("refused")
			}
			key, value, _ := cut(e.Body)
			n, _ := kv.Get(tx, []byte("count"))
			kv.Put(tx, []byte("count"), append(n, 'x'))
			kv.Put(tx, key, value)
			tx.SetResult(value)
			return nil
		},
	}}
}

func cut(b []byte) (k, v []byte, ok bool) {
	for i, c := range b {
		if c == '=' {
			return b[:i], b[i+1:], true
		}
	}
	return b, nil, false
}

func put(k, v string) *log.Entry { return &log.Entry{Kind: log.SettingSet, Body: []byte(k + "=" + v)} }

// memNet is a network inside the process, whose links can be cut.
type memNet struct {
	mu    sync.Mutex
	ports map[string]*memPort
	cut   map[[2]string]bool
	conns map[[2]string]map[net.Conn]struct{}
	slow  *link                                      // not nil: new connections go over links like this one
	hush  chan struct{}                              // not nil: all traffic blocks, without an error, until it is closed
	wrap  func(c net.Conn, from, to string) net.Conn // not nil: wraps both ends of new connections
}

func newMemNet() *memNet {
	return &memNet{ports: map[string]*memPort{}, cut: map[[2]string]bool{}, conns: map[[2]string]map[net.Conn]struct{}{}}
}

// at is the network as one address sees it.
func (n *memNet) at(addr string) mesh.Network { return memEnd{n, addr} }

type memEnd struct {
	net  *memNet
	addr string
}

type memPort struct {
	net    *memNet
	addr   string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (e memEnd) Listen(addr string) (net.Listener, error) {
	p := &memPort{net: e.net, addr: addr, conns: make(chan net.Conn, 16), closed: make(chan struct{})}
	e.net.mu.Lock()
	e.net.ports[addr] = p
	e.net.mu.Unlock()
	return p, nil
}

func (p *memPort) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close also resets the connections in the backlog, as TCP does.
func (p *memPort) Close() error {
	p.once.Do(func() { close(p.closed) })
	for {
		select {
		case c := <-p.conns:
			_ = c.Close()
		default:
			return nil
		}
	}
}

func (p *memPort) Addr() net.Addr { return nodeAddr(p.addr) }

func pair(a, b string) [2]string {
	if a > b {
		a, b = b, a
	}
	return [2]string{a, b}
}

func (e memEnd) Dial(ctx context.Context, addr string) (net.Conn, error) {
	e.net.mu.Lock()
	p, cut := e.net.ports[addr], e.net.cut[pair(e.addr, addr)]
	e.net.mu.Unlock()
	if p == nil || cut {
		return nil, errors.New("no route")
	}
	select {
	case <-p.closed:
		return nil, errors.New("connection refused")
	default:
	}
	one, other := net.Pipe()
	a, b := net.Conn(memConn{one, e.net}), net.Conn(memConn{other, e.net})
	if l := e.net.link(); l != nil {
		a, b = l.wrap(a, e.addr), l.wrap(b, addr)
	}
	e.net.mu.Lock()
	if wrap := e.net.wrap; wrap != nil {
		a, b = wrap(a, e.addr, addr), wrap(b, addr, e.addr)
	}
	e.net.mu.Unlock()
	select {
	case p.conns <- b:
	case <-p.closed:
	case <-ctx.Done():
		_, _ = a.Close(), b.Close()
		return nil, ctx.Err()
	}
	select {
	case <-p.closed: // Close may have emptied the backlog before b was added
		_, _ = a.Close(), b.Close()
		return nil, errors.New("connection refused")
	default:
	}
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	k := pair(e.addr, addr)
	if e.net.cut[k] { // cut during the dial
		_, _ = a.Close(), b.Close()
		return nil, errors.New("no route")
	}
	if e.net.conns[k] == nil {
		e.net.conns[k] = map[net.Conn]struct{}{}
	}
	e.net.conns[k][a], e.net.conns[k][b] = struct{}{}, struct{}{}
	return a, nil
}

func (n *memNet) setWrap(wrap func(c net.Conn, from, to string) net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wrap = wrap
}

type memConn struct {
	net.Conn
	net *memNet
}

func (c memConn) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	hush := c.net.hush
	c.net.mu.Unlock()
	if hush != nil {
		<-hush
	}
	return c.Conn.Write(b)
}

// silence blocks all traffic while fn runs.
func (n *memNet) silence(fn func()) {
	hush := make(chan struct{})
	n.mu.Lock()
	n.hush = hush
	n.mu.Unlock()
	fn()
	n.mu.Lock()
	n.hush = nil
	n.mu.Unlock()
	close(hush)
}

// split cuts (or heals) the links between two nodes.
func (n *memNet) split(a, b string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k := pair(a, b)
	n.cut[k] = cut
	if cut {
		for c := range n.conns[k] {
			_ = c.Close()
		}
		delete(n.conns, k)
	}
}

// node is one member of a test cluster.
type node struct {
	t       *testing.T
	c       *testCluster
	id      uint32
	fs      *vfs.MemFS
	logs    *raft.InmemStore
	store   *store.DB
	machine *fsm.Machine
	mesh    *mesh.Mesh
	*Group
	running bool

	mu       sync.Mutex
	exits    []string
	troubles []string
	removals []string
	replaced []uint64
	leads    []bool
	wrapLog  func(raft.LogStore) raft.LogStore
	own      logStore // opened here, with testCluster.bolt or wrapLog
}

type testCluster struct {
	t       *testing.T
	net     *memNet
	nodes   map[uint32]*node
	timing  Timing
	adjust  func(*Config)
	checker *safetyChecker
	bolt    string // folder of the nodes' bolt files; "": their logs are in memory, or journals
	name    string // log name; the message log is stored in the nodes' file systems, which lose unsynced data in a crash

	mu      sync.Mutex
	members []Member
	gone    map[uint32]bool
	groups  map[uint32]*Group
}

func testLogger() *slog.Logger {
	if os.Getenv("MUSTER_TEST_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo}))
	}
	return slog.New(slog.NewTextHandler(io.Discard, nil))
}

// newCluster starts n nodes; the first is bootstrapped, the others are added by the leader.
func newCluster(t *testing.T, n int, timing Timing) *testCluster {
	return newClusterOf(t, ControlLog, n, timing)
}

func newClusterOf(t *testing.T, name string, n int, timing Timing) *testCluster {
	return newClusterWith(t, name, n, timing, func(*Config) {})
}

// newClusterWith calls adjust on each node's configuration.
func newClusterWith(t *testing.T, name string, n int, timing Timing, adjust func(*Config)) *testCluster {
	return newClusterIn(t, "", name, n, timing, adjust)
}

// newClusterIn keeps the logs in bolt files in a folder, if one is named.
func newClusterIn(t *testing.T, bolt, name string, n int, timing Timing, adjust func(*Config)) *testCluster {
	c := &testCluster{bolt: bolt, t: t, name: name, adjust: adjust, net: newMemNet(), nodes: map[uint32]*node{}, timing: timing, gone: map[uint32]bool{}, groups: map[uint32]*Group{}}
	c.checker = newSafetyChecker()
	t.Cleanup(func() { c.checker.report(t) })
	for i := 1; i <= n; i++ {
		c.add(uint32(i))
	}
	t.Cleanup(c.stop)
	c.settle(votersFor(n, DefaultVoters))
	return c
}

// add creates a node and starts it.
func (c *testCluster) add(id uint32) *node {
	n := &node{t: c.t, c: c, id: id, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()}
	c.nodes[id] = n
	c.mu.Lock()
	c.members = append(c.members, Member{ID: id, Name: fmt.Sprint("n", id)})
	c.mu.Unlock()
	if id == 1 {
		n.bootstrap()
	}
	n.start()
	return n
}

func (c *testCluster) remove(id uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone[id] = true
	var left []Member
	for _, m := range c.members {
		if m.ID != id {
			left = append(left, m)
		}
	}
	c.members = left
}

func (c *testCluster) table() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]Member(nil), c.members...)
}

func (c *testCluster) state(id uint32) mesh.MemberState {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone[id] {
		return mesh.Removed
	}
	return mesh.Present
}

func (c *testCluster) stop() {
	for _, n := range c.nodes {
		n.stop()
	}
}

func (n *node) bootstrap() {
	if n.c.bolt != "" {
		if err := bootstrapLog(offlineLog(n.openOwn(), n.own), n.id); err != nil {
			n.t.Fatal(err)
		}
		return
	}
	if n.c.name == ControlLog {
		if err := bootstrapLog(offlineLog(n.logs, n.logs), n.id); err != nil {
			n.t.Fatal(err)
		}
		return
	}
	j, err := openJournal(n.fs, "data/"+journalDir, testLogger(), nil)
	if err == nil {
		err = errors.Join(bootstrapLog(offlineLog(j, j), n.id), j.Close())
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// openOwn opens the node's log store as openLogStore would, a bolt file without syncs.
func (n *node) openOwn() logStore {
	n.t.Helper()
	if n.own != nil {
		return n.own
	}
	var err error
	if n.c.bolt != "" {
		n.own, err = raftboltdb.New(raftboltdb.Options{Path: filepath.Join(n.c.bolt, n.addr()), NoSync: true, MsgpackUseNewTimeFormat: true})
	} else {
		n.own, err = openJournal(n.fs, "data/"+journalDir, testLogger(), nil)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return n.own
}

func (n *node) addr() string { return fmt.Sprintf("n%d", n.id) }

func (n *node) open() error {
	var err error
	if n.store, err = store.Open("data/state", store.Options{FS: n.fs}); err != nil {
		return err
	}
	if n.machine, err = fsm.New(n.store, log.Control, kvModule()); err != nil {
		return err
	}
	n.mesh = mesh.New(mesh.Config{Identity: &pki.Identity{ClusterID: "test", NodeID: n.id}, Listen: n.addr(), Network: n.c.net.at(n.addr()),
		AddrOf: func(id uint32) (string, bool) { return fmt.Sprintf("n%d", id), true }, Member: n.c.state, Logger: testLogger(), Plain: true})
	if err = n.mesh.Start(); err != nil {
		return err
	}
	var logs raft.LogStore
	var votes raft.StableStore
	if n.c.name == ControlLog {
		logs, votes = n.logs, n.logs
	}
	if n.c.bolt != "" || n.c.name != ControlLog && n.wrapLog != nil {
		logs, votes = n.openOwn(), n.own
	}
	if n.wrapLog != nil {
		logs = n.wrapLog(logs)
	}
	checked := n.c.checker.node(n.id)
	cfg := Config{observer: checked, Name: n.c.name, NodeID: n.id, FS: n.fs, Dir: "data", Store: n.store, Machine: n.machine, Mesh: n.mesh,
		Logger: testLogger().With("on", n.id), Version: "test", LogStore: logs, StableStore: votes, Members: n.c.table, Timing: n.c.timing,
		Exit:        func(_ int, s string) { n.record(&n.exits, s) },
		OnUnhealthy: func(s string) { n.record(&n.troubles, s) },
		OnRemoved:   func(s string) { n.record(&n.removals, s) },
		OnReplaced: func(i uint64) {
			checked.restored()
			n.mu.Lock()
			n.replaced = append(n.replaced, i)
			n.mu.Unlock()
		},
	}
	n.c.adjust(&cfg)
	n.Group, err = Open(cfg)
	return err
}

func (n *node) record(to *[]string, s string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	*to = append(*to, s)
}

func (n *node) recorded(from *[]string) []string {
	synctest.Wait() // a group reports from goroutines of its own
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), *from...)
}

func (n *node) start() {
	n.t.Helper()
	if err := n.open(); err != nil {
		n.t.Fatalf("node %d: %v", n.id, err)
	}
	n.OnLeadership(func(is bool) { n.mu.Lock(); n.leads = append(n.leads, is); n.mu.Unlock() })
	n.running = true
	n.c.mu.Lock()
	n.c.groups[n.id] = n.Group
	n.c.mu.Unlock()
}

func (n *node) stop() {
	if !n.running {
		return
	}
	n.running = false
	_ = n.Group.Close()
	_ = n.mesh.Close()
	_ = n.store.Close()
	if n.own != nil {
		_ = n.own.Close()
		n.own = nil
	}
}

// crash stops the node and discards its unsynced data. The log store syncs every write.
func (n *node) crash() {
	n.t.Helper()
	clone := n.fs.CrashClone(vfs.CrashCloneCfg{})
	n.stop()
	n.fs = clone
}

// settle waits for a ready leader and the given number of voters.
func (c *testCluster) settle(voters int) *node {
	c.t.Helper()
	var lead *node
	c.until("leader and voters", 60*time.Second, func() bool {
		lead = c.leader()
		for _, n := range c.nodes { // every running node must have the final configuration
			if lead != nil && n.running && (len(n.Status().Voters) != voters || n.Applied() < lead.raft.GetConfiguration().Index()) {
				lead = nil
			}
		}
		return lead != nil
	})
	return lead
}

func (c *testCluster) leader() *node {
	for _, n := range c.nodes {
		if n.running && n.IsLeader() {
			return n
		}
	}
	return nil
}

func (c *testCluster) follower() *node {
	for id := uint32(1); int(id) <= len(c.nodes); id++ {
		if n := c.nodes[id]; n != nil && n.running && !n.IsLeader() {
			return n
		}
	}
	c.t.Fatal("no follower")
	return nil
}

func (c *testCluster) until(what string, most time.Duration, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(most); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			for id, n := range c.nodes {
				st := n.Status()
				c.t.Logf("node %d: running %v ready %v %+v", id, n.running, n.ready.Load(), st)
			}
			c.t.Fatalf("not in %v: %s", most, what)
		}
	}
}

func (n *node) must(k, v string) uint64 {
	n.t.Helper()
	res, err := n.Propose(n.t.Context(), put(k, v))
	if err != nil {
		n.t.Fatalf("node %d: Propose(%s): %v", n.id, k, err)
	}
	return res[0].Index
}

func (n *node) get(k string) string {
	v, _ := kv.Get(n.machine, []byte(k))
	return string(v)
}

// isolate cuts (or heals) a node's links to all others.
func (c *testCluster) isolate(id uint32, cut bool) {
	for other := range c.nodes {
		if other != id {
			c.net.split(fmt.Sprintf("n%d", id), fmt.Sprintf("n%d", other), cut)
		}
	}
}

// equal waits until all running nodes have the same digests.
func (c *testCluster) equal(lead *node) {
	c.t.Helper()
	c.until("equal digests", 30*time.Second, func() bool {
		r, err := lead.CompareDigests(c.t.Context())
		return err == nil && r.Equal && len(r.Tables) > 0
	})
}

func bubble(t *testing.T, fn func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, fn)
}

var errNoSpace error = syscall.ENOSPC

// makeLeader holds elections until a node leads.
func (c *testCluster) makeLeader(id uint32) *node {
	voters := votersFor(len(c.nodes), DefaultVoters)
	for lead := c.settle(voters); lead.id != id; lead = c.settle(voters) {
		c.isolate(lead.id, true)
		time.Sleep(4 * time.Second)
		c.isolate(lead.id, false)
		time.Sleep(3 * time.Second)
	}
	return c.nodes[id]
}
