// Package peering connects independent clusters that share IM domains. It pairs them, keeps their descriptions and user
// directories in sync, and carries calls and streams between them.
//
// Callers: its sub-packages, which relay stanzas and move users, and cmd/internal/node, which gives it the cluster port
// (Use).
//
// Invariants: a handler runs only for a current node of a current peer; removing a peer closes its connections; a
// cluster without peers has no goroutine or timer here; a restored cluster neither dials nor accepts until the restore
// is confirmed.
//
// Scenario tests are in cmd/internal/scenarios/transports_peer_test.go and cmd/internal/scenarios/sip_peer_test.go.
package peering

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/identity/peers"
	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/network/peerlink"
	"muster/router"
)

const (
	// Transport is the name of the transport to peers, as user.remote stores it.
	Transport = state.Transport
	// SchemeSetting names the IM address scheme, which must be equal for clusters to pair.
	SchemeSetting = "im.address_scheme"
	// MaxCall is the size limit of a call's request and of its result, in bytes.
	MaxCall = 16 << 20
)

func peerOf(c *peeringpb.Cluster) Peer {
	p := Peer{ID: state.ID(c), Name: c.Name, Domains: c.Domains, Scheme: c.Scheme}
	for _, n := range c.Nodes {
		p.Nodes = append(p.Nodes, Node{ID: n.Id, Name: n.Name, Address: n.Address})
	}
	return p
}

// Host is what the feature needs from its node. Without it, it has no peers.
type Host struct {
	Identity *peerlink.Identity
	Dial     func(ctx context.Context, address string) (net.Conn, error)

	// ReceivesLog reports whether a node is in the Raft configuration of the control log. It may be nil.
	ReceivesLog func(node uint32) bool
}

// The descriptions of a peer cluster and of its nodes.
type (
	Peer = peers.Peer
	Node = peers.Node
)

// Feature implements peering on one node.
type Feature struct {
	router *router.Router
	host   Host
	view   atomic.Pointer[view]
	homes  homeCache
	local  localDirectory
	synced sync.Map // peer ID → syncProgress, while this node pulls that peer's directory

	outdated sync.Map // IDs of the peers before release 2.0, while this node leads the control log

	secrets router.Secrets

	beforeRemove func(ctx context.Context, peerID string) error

	ctx     context.Context // ends when the router stops
	cancel  context.CancelFunc
	started atomic.Bool
	spawnMu sync.Mutex
	workers sync.WaitGroup

	refreshMu sync.Mutex

	mu       sync.RWMutex
	calls    map[string]func(context.Context, Peer, []byte) ([]byte, error)
	streams  map[string]func(Peer, net.Conn)
	onPeer   []func(Peer, bool)
	onMoved  []func(jid.JID)
	onChange []func()
}

// view is an immutable copy of the peers.
type view struct {
	self    Peer
	peers   []Peer           // sorted by name
	links   map[string]*link // by peer ID
	domains map[string]bool  // of all peers

	components map[string][]string // peer IDs by component domain
}

var _ router.Stateful = (*Feature)(nil)

// New returns the feature.
func New() *Feature {
	f := &Feature{calls: map[string]func(context.Context, Peer, []byte) ([]byte, error){}, streams: map[string]func(Peer, net.Conn){}}
	f.view.Store(&view{})
	methodPull.Handle(f, f.servePull)
	methodVersion.Handle(f, f.serveVersion)
	methodPinCA.Handle(f, f.servePinCA)
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.host = router.Part[Host](reg.Env())
	f.router, f.secrets = reg.Router(), reg.Env().Secrets
	f.ctx, f.cancel = context.WithCancel(context.Background())
	for _, t := range []fsm.AnyTable{state.PeerTable, state.LocalTable, restore.Table, cluster.NodeTable, cluster.SecretTable, config.DomainTable, config.SettingTable} {
		reg.Watch(t, func(fsm.Change) { f.refresh() })
	}
	reg.Watch(user.Table, func(c fsm.Change) { f.local.update(f.router.State(), c) })
	reg.Watch(user.RemoteTable, func(c fsm.Change) { f.moved(user.RemoteTable.KeyOf(c)) })
	reg.Watch(state.UserTable, func(c fsm.Change) {
		if c.Before != nil && c.After != nil { // other changes show in user.remote
			f.moved(state.UserTable.KeyOf(c).JID)
		}
	})
	reg.OnReload(func() {
		f.started.Store(true)
		f.local.drop()
		f.homes.clear()
		f.refresh()
	})
	reg.OnStop(f.stop)
	reg.Schedule(f.syncJob())
	reg.Schedule(f.versionJob())
	reg.Schedule(f.rotationJob())
	f.setupStatus(reg)
	return nil
}

// spawn runs fn in a goroutine that stop waits for. It does nothing after stop.
func (f *Feature) spawn(fn func()) {
	f.spawnMu.Lock()
	defer f.spawnMu.Unlock()
	if f.ctx.Err() == nil {
		f.workers.Go(func() { f.router.Guard("peering", fn) })
	}
}

func (f *Feature) stop(ctx context.Context) {
	f.spawnMu.Lock()
	f.cancel()
	f.spawnMu.Unlock()
	done := make(chan struct{})
	go func() {
		f.workers.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// refresh rebuilds the view from the state, and starts or ends links.
func (f *Feature) refresh() {
	if f.host.Identity == nil || !f.started.Load() {
		return
	}
	f.refreshMu.Lock()
	defer f.refreshMu.Unlock()
	r, old := f.router.State(), f.view.Load()
	if len(old.links) == 0 && state.LocalName(r) == "" {
		return
	}
	v := &view{self: peerOf(f.describe()), links: map[string]*link{}, domains: map[string]bool{}, components: map[string][]string{}}
	rows := state.Peers(r)
	for _, c := range rows {
		p := peerOf(c)
		l := old.links[p.ID]
		if l == nil {
			l = newLink(f)
		}
		l.peer.Store(&p)
		v.peers, v.links[p.ID] = append(v.peers, p), l
		for _, d := range c.Components {
			v.components[d] = append(v.components[d], p.ID)
		}
		for _, d := range p.Domains {
			v.domains[d] = true
		}
	}
	slices.SortFunc(v.peers, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	f.view.Store(v)
	for id, l := range old.links {
		if v.links[id] == nil {
			l.close()
		}
	}
	suspended := restore.Pending(r)
	for _, c := range rows {
		v.links[state.ID(c)].update(c, suspended)
	}
	f.homes.clear()
	if len(rows) == 0 {
		f.local.drop()
	}
	f.local.wake()
	for _, fn := range hooks(f, &f.onChange) {
		fn()
	}
}

func hooks[T any](f *Feature, list *[]T) []T {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return *list
}

func addHook[T any](f *Feature, list *[]T, fn T) {
	f.mu.Lock()
	defer f.mu.Unlock()
	*list = append(*list, fn)
}

// Self describes this cluster. It is the zero Peer before the first invitation or peer.
func (f *Feature) Self() Peer { return f.view.Load().self }

// Peers returns the peers sorted by name, from memory. The slice must not be modified.
func (f *Feature) Peers() []Peer { return f.view.Load().peers }

// PeerByID returns a peer, from memory.
func (f *Feature) PeerByID(id string) (Peer, bool) {
	if l := f.view.Load().links[id]; l != nil {
		return *l.peer.Load(), true
	}
	return Peer{}, false
}

// PeerByName returns a peer, from memory.
func (f *Feature) PeerByName(name string) (Peer, bool) {
	for _, p := range f.Peers() {
		if p.Name == name {
			return p, true
		}
	}
	return Peer{}, false
}

// HasDomain reports whether a domain is an IM domain of some peer. The router consults user.remote
// only for this cluster's own IM domains, so the transport must claim the others.
func (f *Feature) HasDomain(domain string) bool { return f.view.Load().domains[domain] }

// Reachable reports whether this node has a live connection to some node of the peer.
func (f *Feature) Reachable(peerID string) bool {
	l := f.view.Load().links[peerID]
	return l != nil && l.up.Load()
}

// Handle implements rpc.PeerServer.
func (f *Feature) Handle(method string, h func(ctx context.Context, from Peer, req []byte) ([]byte, error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls[method] = h
}

// HandleStream registers the handler of a stream. The connection is closed when h returns.
func (f *Feature) HandleStream(protocol string, h func(from Peer, c net.Conn)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams[protocol] = h
}

// OnPeer registers fn for when a peer becomes reachable from this node, or unreachable or removed.
// Calls for one peer are sequential; fn must not block.
func (f *Feature) OnPeer(fn func(p Peer, up bool)) { addHook(f, &f.onPeer, fn) }

// OnMoved registers fn for when the routing of a peer's user may have changed: the user appeared, moved or
// disappeared. It runs on every node, for each user of a first sync too, and must not block.
func (f *Feature) OnMoved(fn func(user jid.JID)) { addHook(f, &f.onMoved, fn) }

// OnChange registers fn for when Self or Peers may have changed. fn must not block.
func (f *Feature) OnChange(fn func()) { addHook(f, &f.onChange, fn) }

// sleep waits for d or a signal on wake, which may be nil. It reports false if ctx ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// signal wakes the reader of a channel with capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
