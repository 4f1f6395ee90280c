// Package node assembles and runs one node: the two Raft logs with their stores and state machines, the presence store,
// the router, the features and the edges. The data monitor decides when the services run.
//
// Callers: cmd/musterd runs one node per process; simulations run several. Invariants: every external dependency
// (files, network, listeners, process exit) can be replaced through Options; the health endpoints and the admin socket
// respond from Start to Stop, even while services wait; a node acts as a home node only while its own start entry is in
// effect in the log.
package node

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/auth"
	"muster/auth/history"
	"muster/cmd/internal/modules"
	"muster/edges"
	"muster/edges/http"
	"muster/edges/proxy"
	"muster/edges/xmpp"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/network/heartbeat"
	"muster/internal/outside"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
	"muster/internal/storage/disk"
	"muster/internal/storage/forecast"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/backup"
	"muster/replication/mesh"
	"muster/replication/pki"
	"muster/router"
	"muster/router/jobs"
	"muster/router/presencestore"
	"muster/store"
)

// Node is one node of a cluster.
type Node struct {
	o         Options
	began     time.Time
	logger    *slog.Logger
	identity  *pki.Identity
	directory *replication.Directory
	mesh      *mesh.Mesh
	links     *mesh.Listener
	hot       *presencestore.Store
	presence  *store.DB
	router    *router.Router
	certs     *certs.Set
	auth      *auth.Service
	proxies   *proxy.Trust
	outside   *outside.Hub
	clients   *xmpp.Server
	logins    *history.Book
	people    people // of the company's directory
	alarms    *health.Alarms
	runner    *monitor.Runner

	tlsProfile tlspolicy.Profile // as last saved in tlsProfileFile

	servers  []*http.Server
	edges    []monitor.Service // of the list
	hearers  []edges.Hears     // of the control log's changes
	carriers []edges.CallCarrier

	space     *disk.Guard                 // below FS
	spaceLive atomic.Pointer[config.Live] // nil until the state is open
	gaveUp    atomic.Bool                 // a store failed

	diskForecast atomic.Pointer[forecast.Forecast] // nil: the free space is unknown

	cacheBytes atomic.Int64 // the cache budget in effect

	state   *store.DB // of the control log
	machine *fsm.Machine
	live    *config.Live
	levels  string // the setting log.level as it was last put in force; the applying goroutine's
	group   *replication.Group
	keeper  *replication.Gatekeeper

	recoverer *replication.Recoverer

	messageState   *store.DB
	reclaim        reclaimer // of messageState
	messageMachine *fsm.Machine
	messages       *replication.Group

	controlProgress, messageProgress progress

	detector  *heartbeat.Detector[monitor.NodeState]
	drain     drain
	shortage  shortage
	commits   commitMeter
	pokes     *rate.Limiter
	standing  standing
	starts    starts
	transfers transfers
	outage    atomic.Pointer[string] // why the node stays out of service after it was declared down

	health    healthCache
	services  services
	imbalance imbalance
	fenced    chan struct{}                   // a word that this node was declared down
	advanced  jobs.Signal                     // either log has applied a record or a snapshot
	moved     chan struct{}                   // a word that a member came, went or has another address
	given     chan struct{}                   // a word that a certificate was given to this node, or taken away
	opened    atomic.Bool                     // both logs are open
	lastStart atomic.Pointer[[2]cluster.Node] // this node's row before and after its latest start
	fresh     atomic.Bool                     // this process's own start stands in the log
	routing   atomic.Bool                     // the router takes changes
	removed   atomic.Bool                     // this node is no member any more
	stopping  atomic.Bool                     // Stop was called
	readiness monitor.Readiness
	chain     parsedChain

	refused     atomic.Pointer[string] // why clients refuse the certificate; nil or "": they do not
	acceptedAt  atomic.Int64           // when the certificate was last found acceptable, in Unix nanoseconds
	odd         atomic.Pointer[string] // how this node's tables differ from the majority's; nil: they do not
	ctx         context.Context
	cancel      context.CancelFunc
	background  sync.WaitGroup
	backingUp   atomic.Bool           // a backup is being written
	backupFault atomic.Pointer[error] // injected by tests: every backup of this node fails with it
	stopped     sync.Once
}

// Open puts the node together from what its data folder holds. Nothing listens
// and nothing is applied before Start.
func Open(o Options) (*Node, error) {
	o.Complete()
	n := &Node{o: o, began: time.Now(), fenced: make(chan struct{}, 1), moved: make(chan struct{}, 1), given: make(chan struct{}, 1), advanced: jobs.NewSignal()}
	n.pokes = rate.NewLimiter(pokesPerSecond, pokeBurst)
	n.transfers.turn = make(chan struct{}, 1)
	n.controlProgress.name, n.messageProgress.name = replication.ControlLog, replication.MessageLog
	n.ctx, n.cancel = context.WithCancel(context.Background())
	for _, step := range []func() error{n.openIdentity, n.clearMarked, n.openSpace, n.openState, n.openCertificates, n.openGiven, n.openMessageState, n.openRouter, n.openServices} {
		if err := step(); err != nil {
			n.close()
			return nil, err
		}
	}
	return n, nil
}

func (n *Node) openIdentity() (err error) {
	if n.identity, err = pki.Load(n.o.Config.Data); err != nil {
		return err
	}
	n.logger = n.o.Logger.With("node", n.identity.Name)
	n.alarms = health.NewAlarms(n.identity.Name, n.logger)
	return nil
}

// hotDir is the folder of presence below the data folder; the logs' are package replication's.
const hotDir = "hot"

// stateCache is the minimum block cache of the replicated state, in bytes. Pebble takes
// its memtables (twice 4 MiB) out of it; with 8 MiB nothing was left and a
// created user cost 260 µs instead of 60.
const stateCache = 16 << 20

func (n *Node) openState() (err error) {
	fs, data := n.o.FS, n.o.Config.Data
	if err = backup.Sweep(data); err != nil {
		return err
	}
	if n.state, err = store.Open(replication.StateDir(data, replication.ControlLog), store.Options{FS: fs, Logger: n.logger, CacheBytes: stateCache, MaxCacheBytes: maxCacheBytes, Clustered: true, Fatal: n.storeFailed, Late: runtime.Goexit}); err != nil {
		return err
	}
	if n.machine, err = fsm.New(n.state, log.Control, modules.Control()...); err != nil {
		return err
	}
	n.live = config.NewLive(n.machine, n.identity.NodeID)
	n.spaceLive.Store(n.live)
	n.setLogLevels()
	n.rememberTLS()
	n.machine.OnApply(n.applied)
	n.machine.OnReload(n.advanced.Send)
	n.directory = replication.NewDirectory(n.machine, n.identity.Peers)
	n.detector = n.newDetector()
	n.mesh = mesh.New(mesh.Config{Identity: n.identity, Listen: n.o.Config.ClusterListen, Network: n.o.Network,
		AddrOf: n.directory.AddrOf, Member: n.directory.Member, Logger: n.logger, Plain: n.o.Plain, OnReset: n.detector.Probe})
	n.links = n.mesh.Listen("link")
	if err = n.openPresence(fs.PathJoin(data, hotDir)); err != nil {
		return err
	}
	n.hot, err = presencestore.Open(presencestore.Options{DB: n.presence.Pebble(), Self: n.identity.NodeID})
	return err
}

// A record of the control log wakes the data monitor, within these limits. Beyond them, as with the read markers of a
// large cluster, the monitor looks once per polling interval.
const (
	pokesPerSecond = 4
	pokeBurst      = 200
)

// applied hands on what a record changed; it runs in the applying goroutine.
func (n *Node) applied(index uint64, changes []fsm.Change) {
	if n.live.Update(changes) {
		n.setLogLevels()
		n.rememberTLS()
	}
	n.advanced.Send()
	n.noteStart(changes)
	if slices.ContainsFunc(changes, movesMember) {
		select {
		case n.moved <- struct{}{}:
		default:
		}
	}
	if slices.ContainsFunc(changes, givesCertificate) {
		n.certificateGiven()
	}
	for _, h := range n.hearers {
		h.Changes(changes)
	}
	if n.routing.Load() {
		n.tell(changes)
		n.router.Changes(index, changes)
	}
	if len(changes) > 0 { // a probe has none
		n.stateChanged()
	}
}

// stateChanged wakes the monitor and the jobs that wait for a change of the control log's state.
func (n *Node) stateChanged() {
	if n.runner == nil {
		return
	}

	n.router.Jobs().StateChanged()
	if n.pokes.Allow() {
		n.runner.Poke()
	} else {
		n.runner.Changed()
	}
}

func (n *Node) openRouter() (err error) {
	n.hot.LingerWhile(n.loginsQueued)
	env, err := n.openEnv()
	if err != nil {
		return err
	}
	n.router, err = router.New(router.Options{
		NodeID: n.identity.NodeID, State: n.machine, Live: n.live, Proposer: proposer{n}, Mesh: links{n}, PresenceStore: n.hot,
		Messages: n.messageMachine, MessageLog: keeper{n},
		Features: n.o.Features, Env: env, Incarnation: n.incarnation, Previous: n.previousRun, OnFenced: n.onFenced, Logger: n.logger,
	})
	return err
}

// Start opens the cluster port, the logs, the health pages and the
// administrative socket, and lets the data monitor start the services as soon
// as their gates open. It returns without waiting for that.
func (n *Node) Start(context.Context) error {
	if err := n.start(); err != nil {
		n.Kill()
		return err
	}
	n.logger.Info("node_started", "id", n.identity.NodeID, "cluster", n.identity.ClusterID, "release", n.o.Release)
	return nil
}

func (n *Node) start() (err error) {
	if replication.WasExcluded(n.o.FS, n.o.Config.Data) {
		n.onRemoved(mesh.Excluded)
	}
	if err = n.mesh.Start(); err != nil {
		return err
	}
	n.router.Jobs().Add(n.scrubJob())
	n.router.Jobs().Add(n.reclaimJob())
	n.router.Jobs().Add(n.raiseJob())
	if err = n.openGroups(); err != nil {
		return err
	}
	n.opened.Store(true)
	for _, g := range n.logs() {
		g.OnLeadership(func(bool) { n.detector.Announce() })
	}
	n.group.Handle(heartbeatRPC, n.detector.Serve)
	n.background.Go(func() { n.detector.Run(n.ctx) })
	n.group.Handle(drainRPC, n.serveDrain)
	n.group.Handle(askLogins, n.serveLogins)
	n.group.Handle(askClientNames, n.serveClientNames)
	n.group.Handle(askDevices, n.serveDevices)
	n.group.Handle(askLogOut, n.serveLogOut)
	n.group.Handle(askTrace, n.serveTrace)
	n.group.Handle(askFigures, n.serveFigures)
	n.group.Handle(askHardening, n.serveHardening)
	n.group.Handle(askAlarms, n.serveAlarms)
	n.group.HandleWithin(askAction, actionTime, n.serveAction)
	n.group.HandleWithin(askDiagnosis, longestDiagnosis, n.serveDiagnosis)
	n.keeper = &replication.Gatekeeper{Group: n.group, Machine: n.machine, Mesh: n.mesh, Dir: n.o.Config.Data, Logger: n.logger, Audited: true}
	n.keeper.Start(n.ctx)
	n.recoverer = replication.NewRecoverer(n.keeper, n.messages)
	n.background.Go(n.announceAddress)
	if err = n.serve(); err != nil {
		return err
	}
	n.background.Go(func() { n.trackCatchUp(n.group, &n.controlProgress) })
	n.background.Go(func() { n.trackCatchUp(n.messages, &n.messageProgress) })
	for _, duty := range []func(){n.watchPeers, n.measureScheduling, n.moveClients, n.declareDown, n.placeLeadership, n.keepAvailable, n.pollHealth, n.rejoin, n.keepMembers, n.raiseToServing, n.raiseMessages, func() { n.space.Run(n.ctx) }, func() { n.certs.Run(n.ctx) }, func() { n.people.Run(n.ctx) }, n.keepCertificate, n.runJobs} {
		n.background.Go(duty)
	}
	n.background.Go(n.probeControlLog)
	n.background.Go(n.probeMessageLog)
	n.background.Go(n.forecastDisk)
	n.background.Go(n.sizeCaches)
	n.background.Go(n.watchNextStart)
	n.runner.Start()
	return nil
}

// Runner returns the data monitor's runner, for tests that wait for a service.
func (n *Node) Runner() *monitor.Runner { return n.runner }

// Group returns the control log's group.
func (n *Node) Group() *replication.Group { return n.group }

// Messages returns the message log's group.
func (n *Node) Messages() *replication.Group { return n.messages }

// State returns the control log's state as this node has applied it.
func (n *Node) State() *fsm.Machine { return n.machine }

// MessageState returns the message log's state as this node has applied it.
func (n *Node) MessageState() *fsm.Machine { return n.messageMachine }

// Router returns the router.
func (n *Node) Router() *router.Router { return n.router }

// Clients returns the client edge.
func (n *Node) Clients() *xmpp.Server { return n.clients }

// Alarms returns the cluster's alarms as this node knows them.
func (n *Node) Alarms() *health.Alarms { return n.alarms }

// Identity returns who the node is.
func (n *Node) Identity() *pki.Identity { return n.identity }

// ReloadCertificates reads the certificate files again; a bad file leaves the old certificate in use.
func (n *Node) ReloadCertificates() error {
	err := n.certs.Reload()
	if err != nil {
		n.logger.Error("certificate_reload_failed", "error", err)
		return err
	}
	n.logger.Info("certificate_reloaded", "not_after", n.certs.Certificate().Leaf.NotAfter)
	return nil
}

// Stop transfers the logs' leadership, ends the services in reverse order, tells the cluster that this node
// leaves and closes everything.
func (n *Node) Stop(ctx context.Context) error {
	var err error
	n.stopped.Do(func() {
		n.logger.Info("node_stopping")
		n.stopping.Store(true)
		n.detector.Announce()
		n.resign(ctx)
		n.router.Depart()
		late := n.runner.Stop(ctx)
		n.leave(ctx)
		n.cancel()
		for _, s := range n.servers {
			err = errors.Join(err, s.Stop(ctx))
		}
		if late != nil { // they get no more time, and must not outlive what they read
			n.breakOff()
		}
		err = errors.Join(late, err)
		n.background.Wait()
		err = errors.Join(err, n.close())
		n.logger.Info("node_stopped")
	})
	return err
}

// leave tells the cluster that this node is down and hands on what it leads, as far as that works at once.
func (n *Node) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, farewell)
	defer cancel()
	if n.fresh.Load() {
		if _, err := n.propose(ctx, cluster.DownEntry(n.identity.NodeID, n.incarnation())); err != nil {
			n.logger.Info("departure_not_told", "error", err) // the others will notice the silence
		}
	}
	n.resign(ctx)
}

// Kill drops the node without any farewell: connections and listeners break,
// nothing is flushed that the log does not have anyway. For simulations.
func (n *Node) Kill() {
	n.stopped.Do(func() {
		n.cancel()
		now, cancel := context.WithCancel(context.Background())
		cancel() // no time for anybody
		for _, s := range n.servers {
			_ = s.Stop(now) // being killed, as all below
		}
		_ = n.mesh.Close()
		n.breakOff()
		n.background.Wait()
		_ = n.close()
	})
}

// breakOff ends all services at once, and waits until they have ended.
func (n *Node) breakOff() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.runner.Stop(now) // no new starts; then all ends at once
	_ = n.clients.Stop(now)
	_ = n.router.Stop(now)
	ctx, cancel := context.WithTimeout(context.Background(), killTime)
	defer cancel()
	_ = n.runner.Stop(ctx)
}

// close releases what Open and Start opened, as far as they came. Who still reads
// the state afterwards, such as a request that nobody waits for any more, ends there.
func (n *Node) close() error {
	n.cancel()
	var errs []error
	for _, g := range []*replication.Group{n.messages, n.group} { // the messages' members are read from the control log's state
		if g != nil {
			errs = append(errs, g.Close())
		}
	}
	if n.mesh != nil {
		errs = append(errs, n.mesh.Close())
	}
	if n.hot != nil {
		n.hot.Close() // the router did, unless it never came to its end
	}
	for _, s := range []*store.DB{n.presence, n.messageState, n.state} {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	return errors.Join(errs...)
}

// onRemoved raises the alarm of a node that is no member any more; it can only be joined anew.
func (n *Node) onRemoved(reason string) {
	n.logger.Error("node_removed", "reason", reason, "remedy", "empty the data directory, except for files/, and join again with a new token")
	n.alarms.Raise(alarmRemoved.Alarm(textNodeRemoved.Text(reason)))
	n.removed.Store(true)
	if reason == mesh.Excluded {
		n.exclude()
	}
	if n.runner != nil {
		n.runner.Poke()
	}
}

// onReplaced reads again what was kept in memory of a state that a snapshot replaced.
func (n *Node) onReplaced(index uint64) {
	n.live.Reload()
	n.setLogLevels()
	n.rememberTLS()
	if n.routing.Load() {
		n.router.Reload()
	}
	n.stateChanged()
	n.logger.Info("state_replaced", "index", index)
}
