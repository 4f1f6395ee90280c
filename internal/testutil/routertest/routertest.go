// Package routertest provides what routers need in a test without Raft: two logs that commit at once, the state machines
// that apply them, presence stores and a simulated network.
//
// Callers: the scenarios, and the tests of the router, of features and of edges. They call router.New themselves, because
// the router's own tests could not import a package that imports it.
package routertest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/router/presencestore"
	"muster/store"
)

// Cluster is nodes that share two logs.
type Cluster struct {
	Net               *simnet.Net
	Control, Messages *Log

	tb testing.TB
	mu sync.Mutex // one record at a time
}

// New returns a cluster without nodes. The arguments are the modules of each log.
func New(tb testing.TB, control, messages []fsm.Module) *Cluster {
	c := &Cluster{Net: simnet.New(1), tb: tb}
	c.Control = &Log{c: c, name: log.Control, modules: control}
	c.Messages = &Log{c: c, name: log.Message, modules: messages}
	return c
}

// Create commits the entries by which nodes 1 to n create and join the cluster.
func (c *Cluster) Create(version log.ClusterVersion, n uint32) {
	c.tb.Helper()
	c.Control.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: version, Node: Member(1)}))
	for id := uint32(2); id <= n; id++ {
		token := cluster.HashToken([]byte{byte(id)})
		c.Control.Must(cluster.TokenEntry(token, time.Now().Add(time.Hour)))
		c.Control.Must(cluster.JoinEntry(token, Member(id)))
	}
}

// Alone returns the only node of a new cluster at the newest version, started and open until the test ends.
func Alone(tb testing.TB, control, messages []fsm.Module) *Node {
	tb.Helper()
	c := New(tb, control, messages)
	n := c.NewNode(1)
	c.Create(log.NewestVersion, 1)
	n.Announce("test")
	n.Open()
	tb.Cleanup(n.Close)
	return n
}

// Host returns a node's name, which is also its host on Cluster.Net.
func Host(id uint32) string { return fmt.Sprint("n", id) }

// Member describes a node to the cluster.
func Member(id uint32) cluster.Member {
	return cluster.Member{Name: Host(id), ClusterAddr: Host(id) + ":1", NewestVersion: log.NewestVersion}
}

// Node is the surroundings of one router. It is the router's Mesh.
type Node struct {
	ID                uint32
	Cluster           *Cluster
	Control, Messages *Replica
	Live              *config.Live
	Presence          *presencestore.Store // between Open and Close

	incarnation uint64
	fs          vfs.FS
	db          *store.DB
	listener    net.Listener
}

// NewNode adds a node that applies both logs.
func (c *Cluster) NewNode(id uint32) *Node {
	n := &Node{ID: id, Cluster: c, Control: c.Control.newReplica(), Messages: c.Messages.newReplica(), fs: vfs.NewMem()}
	n.Live = config.NewLive(n.Control.M, id)
	n.Control.M.OnApply(func(_ uint64, changes []fsm.Change) { n.Live.Update(changes) })
	return n
}

// Announce commits the node's start entry, which gives it a new incarnation.
func (n *Node) Announce(release string) {
	n.Cluster.tb.Helper()
	n.incarnation = cluster.IncarnationResult(n.Cluster.Control.Must(cluster.StartEntry(n.ID, release, log.NewestVersion)).Value)
}

// Incarnation is router.Options.Incarnation.
func (n *Node) Incarnation() uint64 { return n.incarnation }

// Open opens the node's port and its presence store, which keeps its rows over a restart.
func (n *Node) Open() {
	var err error
	n.db, err = store.Open("hot", store.Options{FS: n.fs, Logger: slog.New(slog.DiscardHandler)})
	n.Cluster.check(err)
	n.Presence, err = presencestore.Open(presencestore.Options{DB: n.db.Pebble(), Self: n.ID})
	n.Cluster.check(err)
	n.listener, err = n.Cluster.Net.Host(Host(n.ID)).Listen(Member(n.ID).ClusterAddr)
	n.Cluster.check(err)
}

// StopListening ends Accept.
func (n *Node) StopListening() { _ = n.listener.Close() }

// Close undoes Open. The router must have stopped.
func (n *Node) Close() {
	n.StopListening()
	n.Presence.Close()
	n.Cluster.check(n.db.Close())
}

// Dial implements router.Mesh.
func (n *Node) Dial(ctx context.Context, to uint32) (net.Conn, error) {
	return n.Cluster.Net.Host(Host(n.ID)).Dial(ctx, Member(to).ClusterAddr)
}

// Accept implements router.Mesh.
func (n *Node) Accept() (net.Conn, uint32, error) {
	conn, err := n.listener.Accept()
	if err != nil {
		return nil, 0, err
	}
	id, err := strconv.Atoi(strings.TrimPrefix(simnet.HostOf(conn.RemoteAddr()), "n"))
	return conn, uint32(id), err
}

func (c *Cluster) check(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}
