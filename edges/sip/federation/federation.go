// Package federation is the edge for federated SIP servers. It has listeners of its own, so that a partner's connection
// is never taken for a trunk's.
//
// Caller: cmd/internal/modules. Each remote JID has one owner: the node of its actor in the outbound queue. The owner
// holds its dialogs and sends all requests to it. Any node accepts a request, authenticates it and passes it to the
// owner. Requests go only to the domain's routes or SRV targets, never to an address that a header names.
package federation

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges"
	"muster/edges/sip/agenda"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/internal/sip/pidf"
	"muster/internal/sip/sipdomain"
	"muster/monitor"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

const (
	keyFederationTLS = "listen"
	keyFederationTCP = "tcp_listen"
)

// Edge declares the edge for federated SIP servers.
func Edge() edges.Edge {
	return edges.Edge{Name: "sip_federation", Harm: monitor.ImpactNone, Open: openFederation,
		Listeners: []edges.Listener{
			{Key: keyFederationTLS, Name: "sip_federation", Demo: 5063, Help: "federated SIP servers with mutual TLS, usually :5061"},
			{Key: keyFederationTCP, Name: "sip_federation_tcp", Demo: 5064, Plaintext: true, Help: "federated SIP servers and TLS-terminating proxies over plain TCP, in a trusted network"},
		}}
}

var (
	setFederationHost = config.String("sipfederation.fqdn", "", checkFederationHost, config.Node,
		"Host name of this node in Via and Contact headers toward federated SIP servers. Microsoft servers require a name from the node's certificate. Empty: on TLS the node's own name in its certificate, otherwise the IP address.")
	setFederationLimit = config.Int("sipfederation.max_subscriptions", 260_000, 1, 10_000_000, config.Cluster,
		"Maximum inbound and outbound federated SIP subscriptions per node. Further SUBSCRIBE requests get 503.")
)

func checkFederationHost(text string) error {
	if text != "" && !wire.HostNamePattern.MatchString(text) {
		return errors.New("must be one host name without a port, such as imp1.example.com")
	}
	return nil
}

// Feature is the feature that holds the configuration and state of SIP federation. Its methods are documented there.
type Feature interface {
	UseSIPEdge(edge sipdomain.Edge, send func(p *stanza.Packet, done func(error)),
		onDialog func(k sipdomain.DialogKey, deleted func() *sipdomain.Dialog), onContact func(u, contact jid.JID))
	SIPDomains() *sipdomain.Set
	Outward(d *sipdomain.Domain, u jid.JID) jid.JID
	Inward(d *sipdomain.Domain, address jid.JID) (jid.JID, bool)
	ReceiveSIP(ctx context.Context, p *stanza.Packet) error
	Reachable(domain string)
	Forward(ctx context.Context, d *sipdomain.Domain, req sipdomain.Forwarded) ([]byte, error)
	OnForwarded(handle func(sipdomain.Forwarded) ([]byte, error))

	Access(u, watcher jid.JID) sipdomain.Access
	FetchAccess(u, watcher jid.JID) sipdomain.Access
	Watches(u, contact jid.JID) (subscribed, requested bool)
	Watched(u jid.JID) []jid.JID

	Dialog(k sipdomain.DialogKey) *sipdomain.Dialog
	DialogKeys() []sipdomain.DialogKey
	PutDialog(ctx context.Context, d *sipdomain.Dialog) error
	DeleteDialog(ctx context.Context, d *sipdomain.Dialog) error
}

// composedPresence is the feature that composes presence.
type composedPresence interface {
	Concealed(u, watcher jid.JID) *pidf.Document
	Document(u jid.JID) *pidf.Document
	Watch(fn func(u jid.JID), wanted func(u jid.JID) bool)
}

// fedPair is a local user and a remote one, as bare JIDs.
type fedPair struct{ user, remote jid.JID }

// federation is the edge on one node.
type federation struct {
	*edges.Node
	stack.DrainState
	feature  Feature
	presence composedPresence
	names    stack.HostNames
	mark     string // ends the Via branches of this cluster
	parser   *sip.Parser
	run      atomic.Pointer[fedRun] // nil: stopped
	active   atomic.Bool            // it runs, and a domain is listed
	count    struct{ busy, received, sent, refused, handshakes atomic.Int64 }

	reconciling sync.Mutex
	outbound    lanes[jid.JID] // stanzas, by recipient
	inbound     lanes[fedPair] // requests
	awaited     sync.Map       // Via branch and method → *transaction
	refusals    sync.Map       // ID of an inbound message being handled → chan stanza.Condition
}

// fedRun is the edge between a start and a stop.
type fedRun struct {
	*federation
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.RWMutex // held for reading by whatever reads the state, which closes after Stop
	jobs   agenda.Workers

	closeListeners func()
	recheckPending atomic.Bool
	routesAdded    atomic.Bool // the pending recheck must also start subscriptions
	rejoining      atomic.Bool
	lastWarning    atomic.Int64 // Unix seconds

	mu            sync.Mutex
	set           *sipdomain.Set
	peers         map[string]*fedPeer
	conns         map[*fedConn]bool
	watchers      map[jid.JID][]*fedWatcher      // by user
	subscriptions map[jid.JID][]*fedSubscription // by user
	conversations map[fedPair]*fedConversation
	dialogs       int // watchers and subscriptions
}

func openFederation(n *edges.Node) (monitor.Service, error) {
	s := &federation{Node: n, mark: wire.BranchMark(n.Key), parser: wire.NewParser()}
	for _, f := range n.Features {
		if p, ok := f.(composedPresence); ok {
			s.presence = p
		}
		if p, ok := f.(Feature); ok {
			s.feature = p
		}
	}
	if s.presence == nil || s.feature == nil {
		return nil, fault.New(fault.Internal, "sipfederation.open", "", "internal error: SIP federation cannot start, because this build of musterd lacks composed presence or SIP federation")
	}
	s.feature.UseSIPEdge(sipdomain.Edge{Status: s.status, Test: s.test}, s.send,
		func(k sipdomain.DialogKey, deleted func() *sipdomain.Dialog) {
			s.ifActive(func(r *fedRun) { r.dialogChanged(k, deleted) })
		},
		func(u, contact jid.JID) { s.ifActive(func(r *fedRun) { r.contactChanged(fedPair{u, contact}) }) })
	s.presence.Watch(func(u jid.JID) { s.ifActive(func(r *fedRun) { r.wakeWatchers(u) }) }, s.isWatched)
	s.feature.OnForwarded(s.fromPeerCluster)
	reg := n.Router.Registry()
	reg.OnCall(askFederation, s.forwarded)
	reg.OnRehome(func() { s.ifActive(func(r *fedRun) { r.soon(func() { r.reconcile(false) }) }) })
	reg.OnReload(func() { s.ifRunning(func(r *fedRun) { r.soon(func() { r.reconcile(true) }) }) })
	reg.OnRevoke(func(e router.Revocation) {
		s.ifRunning(func(r *fedRun) {
			if e.Trust && r.configure() {
				r.soon(func() { r.reconcile(true) })
			}
		})
	})
	reg.OnWalls(func(router.WallChange) { s.ifActive(func(r *fedRun) { r.soon(func() { r.reconcile(true) }) }) })
	reg.Watch(user.Table, func(c fsm.Change) {
		s.ifActive(func(r *fedRun) {
			if u, err := jid.Parse(user.Table.KeyOf(c)); err == nil {
				r.userChanged(u)
				if c.Before == nil {
					r.soon(func() { r.rerouted(u, false) })
				}
			}
		})
	})
	reg.Watch(user.RemoteTable, func(c fsm.Change) {
		s.ifActive(func(r *fedRun) {
			if u, err := jid.Parse(user.RemoteTable.KeyOf(c)); err == nil {
				r.soon(func() { r.rerouted(u, r.peerOf(u) != nil) })
			}
		})
	})
	reg.OnRow(func(c presencestore.Change) { // after a restart, the other nodes' sessions arrive later than reconcile runs
		if c.Before == nil {
			s.ifActive(func(r *fedRun) { r.soon(func() { r.subscribeFor(c.User) }) })
		}
	})
	return s, nil
}

func (s *federation) ifRunning(fn func(r *fedRun)) {
	if r := s.run.Load(); r != nil {
		fn(r)
	}
}

func (s *federation) ifActive(fn func(r *fedRun)) {
	if s.active.Load() {
		s.ifRunning(fn)
	}
}

// guard runs fn unless the edge has stopped. A panic ends only fn.
func (r *fedRun) guard(fn func()) {
	if !r.work.TryRLock() {
		return
	}
	defer r.work.RUnlock()
	defer panics.Recover(r.Logger, "sipfederation_panicked", nil)
	if r.ctx.Err() == nil {
		fn()
	}
}

// soon runs fn in the background.
func (r *fedRun) soon(fn func()) { r.jobs.Enqueue(r.guard, fn) }

// Name implements monitor.Service.
func (*federation) Name() string { return "sip-federation" }

// Needs implements monitor.Service.
func (*federation) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (*federation) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// Start implements monitor.Service.
func (s *federation) Start(context.Context) error {
	r := &fedRun{federation: s, peers: map[string]*fedPeer{}, conns: map[*fedConn]bool{}, watchers: map[jid.JID][]*fedWatcher{},
		subscriptions: map[jid.JID][]*fedSubscription{}, conversations: map[fedPair]*fedConversation{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	s.names.Load(s.Node, "sip_federation")
	var listeners []net.Listener
	stop := func() {
		for _, ln := range listeners {
			_ = ln.Close()
		}
	}
	var serve []func()
	for _, key := range []string{keyFederationTLS, keyFederationTCP} {
		address := s.Addresses[key]
		if address == "" {
			continue
		}
		ln, err := s.Listen(address)
		if err != nil {
			stop()
			r.cancel()
			return &fault.Error{Code: fault.Unavailable, Op: "sipfederation.start", Subject: address, Err: err,
				Text: "cannot listen on " + address + " (sip_federation." + key + "): is the port in use?"}
		}
		listeners = append(listeners, ln)
		serve = append(serve, func() { r.accept(ln, key == keyFederationTLS) })
	}
	r.closeListeners = stop
	s.run.Store(r)
	r.configure()
	for _, fn := range serve {
		go fn()
	}
	r.soon(func() { r.reconcile(true) })
	return nil
}

// Stop implements monitor.Service. Dialogs are left to the next owner.
func (s *federation) Stop(context.Context) error {
	r := s.run.Swap(nil)
	if r == nil {
		return nil
	}
	r.cancel()
	r.closeListeners()
	r.mu.Lock()
	s.active.Store(false)
	for c := range r.conns { // order: independent
		c.close()
	}
	for _, p := range r.peers { // order: independent
		p.agenda.Stop()
	}
	r.mu.Unlock()
	r.work.Lock() // waits for the work under way, and is never released: guard refuses more
	return nil
}

// configure applies the settings, and reports whether they changed.
func (r *fedRun) configure() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	set := r.feature.SIPDomains()
	if r.ctx.Err() != nil || r.set != nil && r.set.Settings == set.Settings {
		return false
	}
	r.set = set
	for name, p := range r.peers { // order: independent
		if set.Domains[name] == nil {
			p.removed.Store(true)
			delete(r.peers, name)
			last := p.agenda.NewTask(func() time.Time { return time.Time{} }) // closes its connection if it has no dialogs
			last.Wake()
		}
	}
	for name, d := range set.Domains { // order: independent
		if r.peers[name] == nil {
			r.peers[name] = newFedPeer(r)
		}
		r.peers[name].configure(set, d)
	}
	for c := range r.conns { // order: independent
		if c.dialed == nil && !c.speaksForAny(set) {
			c.close()
		}
	}
	r.active.Store(len(set.Domains) > 0)
	return true
}

// peerOf returns the peer that a JID belongs to; nil unless the JID is routed over SIP.
func (r *fedRun) peerOf(remote jid.JID) *fedPeer {
	if r.Router.Resolve(remote).Transport != user.SIPTransport {
		return nil
	}
	return r.peer(remote.Domain)
}

// peer returns a listed domain's peer, or nil. It does not wait for the event that announces new settings.
func (r *fedRun) peer(domain string) *fedPeer {
	if r.configure() {
		r.soon(func() { r.reconcile(true) })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.peers[domain]
}

// owner returns a remote JID's node. There is none in a partition, or while a restore is unconfirmed: the original
// cluster may still have the same dialogs.
func (r *fedRun) owner(remote jid.JID) (node uint32, known bool) {
	if restore.Pending(r.State) {
		return 0, false
	}
	return r.Router.ServiceHome(remote)
}

// owns reports whether this node is a remote JID's owner.
func (r *fedRun) owns(remote jid.JID) bool {
	node, ok := r.owner(remote)
	if !ok {
		r.awaitRejoin()
	}
	return ok && node == r.ID
}

// partitioned reports whether this node cannot tell what it owns. Its dialogs then rest until awaitRejoin wakes them.
func (r *fedRun) partitioned(remote jid.JID) bool {
	_, known := r.owner(remote)
	if !known {
		r.awaitRejoin()
	}
	return !known
}

// awaitRejoin reconciles when a partition ends, which raises no event unless the nodes have changed.
func (r *fedRun) awaitRejoin() {
	if !r.rejoining.CompareAndSwap(false, true) {
		return
	}
	time.AfterFunc(time.Second, func() {
		r.guard(func() {
			r.rejoining.Store(false)
			if !r.partitioned(jid.JID{}) {
				r.reconcile(true)
			}
		})
	})
}

// reconcile takes over the dialogs that this node owns and gives up the others. With all, it also re-checks those that it keeps.
func (r *fedRun) reconcile(all bool) {
	r.reconciling.Lock()
	defer r.reconciling.Unlock()
	r.configure()
	r.mu.Lock()
	for _, list := range r.watchers { // order: independent
		for _, w := range list {
			if all || !r.owns(w.key.Watcher) {
				w.Wake()
			}
		}
	}
	for _, list := range r.subscriptions { // order: independent
		for _, s := range list {
			if all || !r.owns(s.remote) {
				s.Wake()
			}
		}
	}
	for _, c := range r.conversations { // order: independent
		c.Wake()
	}
	r.mu.Unlock()
	for _, k := range r.feature.DialogKeys() {
		r.adopt(k)
	}
	if !r.active.Load() {
		return
	}
	online := map[jid.JID]bool{}
	for _, n := range cluster.Nodes(r.State) {
		r.Router.PresenceStore().Each(n.ID, func(row presencestore.Row) bool {
			online[row.User] = true
			return true
		})
	}
	for u := range online { // order: independent
		r.subscribeFor(u)
	}
}

// userChanged re-checks the dialogs of a user who may have been disabled, enabled or deleted.
func (r *fedRun) userChanged(u jid.JID) {
	r.wakeWatchers(u)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.subscriptions[u] {
		s.Wake()
	}
}

// rerouted follows a JID of a partitioned domain that became, or ceased to be, a user of the SIP server.
func (r *fedRun) rerouted(u jid.JID, overSIP bool) {
	if r.peer(u.Domain) == nil {
		return
	}
	if overSIP {
		r.routesAdded.Store(true)
	}
	if r.recheckPending.CompareAndSwap(false, true) {
		time.AfterFunc(time.Second, func() { // an import changes many
			r.recheckPending.Store(false)
			r.guard(func() {
				r.endOrphans()
				if r.routesAdded.Swap(false) {
					r.reconcile(false)
				}
			})
		})
	}
}

// endOrphans wakes the dialogs whose remote JID is no longer routed over SIP.
func (r *fedRun) endOrphans() {
	orphan := func(j jid.JID) bool { return r.Router.Resolve(j).Transport != user.SIPTransport }
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, list := range r.watchers { // order: independent
		for _, w := range list {
			if orphan(w.key.Watcher) {
				w.Wake()
			}
		}
	}
	for _, list := range r.subscriptions { // order: independent
		for _, s := range list {
			if orphan(s.remote) {
				s.Wake()
			}
		}
	}
}

// contactChanged follows a roster item.
func (r *fedRun) contactChanged(pair fedPair) {
	r.mu.Lock()
	for _, w := range r.watchers[pair.user] {
		if w.key.Watcher == pair.remote {
			w.Wake()
		}
	}
	r.mu.Unlock()
	if s := r.subscription(pair, r.Router.PresenceStore().Online(pair.user)); s != nil {
		s.Wake()
	}
}

// accept serves a listener until it is closed.
func (r *fedRun) accept(ln net.Listener, secure bool) {
	bounded := &stack.LimitedListener{Listener: ln, Gone: func(netip.AddrPort) {}}
	for {
		raw, err := bounded.Accept()
		if err != nil {
			return
		}
		go func() {
			c := r.newConn(raw, nil)
			if len(r.feature.SIPDomains().Domains) == 0 || !r.admit(c, secure) {
				c.close()
				return
			}
			c.serve()
		}()
	}
}

// admit authenticates an inbound connection: it must be able to speak for a listed domain.
func (r *fedRun) admit(c *fedConn, secure bool) bool {
	set := r.feature.SIPDomains()
	check := func() error {
		if !c.speaksForAny(set) {
			return c.whyRefused(set)
		}
		return nil
	}
	var err error
	if secure {
		err = c.acceptTLS(check)
	} else {
		err = check()
	}
	if err != nil {
		r.count.handshakes.Add(1)
		if r.mayWarn() { // anyone can connect
			r.Logger.Warn("sipfederation_connection_refused", "from", c.from, "error", err)
		}
	}
	return err == nil
}

// mayWarn limits the warnings that peers can cause to one per second.
func (r *fedRun) mayWarn() bool {
	now := time.Now().Unix()
	return r.lastWarning.Swap(now) != now
}
