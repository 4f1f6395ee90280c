// Package router routes stanzas between sessions, users and nodes. It holds this node's sessions and the links to the
// other nodes. It also runs an actor (an event queue with its own state) for each active user whose home node this is.
//
// Protocol adapters (edges) bind sessions and submit stanzas. Features register handlers that run in the actors.
// Package node starts the router and feeds it the changes from the Raft logs.
//
// Invariants (see DESIGN.md in this folder):
//   - All events of one user are handled sequentially in that user's actor.
//   - A user has at most one actor in the cluster. It runs on the user's current home node, taking failover into
//     account. Actions and routing based on an outdated home node are refused; a control log index (the epoch)
//     identifies them.
//   - No accepted message is lost: it reaches a session, stays queued in the message log, or its sender gets one error.
//   - Every queue is bounded.
package router

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/launch"
	"muster/log"
	"muster/router/homes"
	"muster/router/jobs"
	"muster/router/link"
	"muster/router/order"
	"muster/router/presencestore"
	"muster/router/session"
)

// Proposer writes entries to a Raft log. replication.Group implements it.
type Proposer interface {
	// Propose returns a result for each entry once it is applied here, or an
	// error if the outcome is unknown or nothing was written.
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

// Mesh provides the streams between authenticated nodes that the node links use.
type Mesh interface {
	// Dial opens a stream to a node.
	Dial(ctx context.Context, node uint32) (net.Conn, error)
	// Accept waits for a stream that another node opened. An error ends the accept loop.
	Accept() (net.Conn, uint32, error)
}

// Options holds a router's dependencies. Fields without a comment are required.
type Options struct {
	NodeID        uint32
	State         fsm.Reader
	Live          *config.Live
	Proposer      Proposer
	Mesh          Mesh // nil for a standalone node
	PresenceStore *presencestore.Store
	Features      []Feature
	Env           Env                         // node services that are passed on to the features; may be the zero value
	Messages      fsm.Reader                  // state of the message log; nil: no messages are persisted
	MessageLog    Proposer                    // writes to the message log; required if Messages is set
	Incarnation   func() uint64               // returns the number that the control log gave this node's current start or rejoin; 0 until this node has applied that entry
	Previous      func() (cluster.Node, bool) // returns this node's row from before that entry; may be nil
	OnFenced      func()                      // called when the cluster declares this node down although it is running; the node must then rejoin; may be nil
	Logger        *slog.Logger                // if nil, slog.Default() is used
}

// Router is one node's router.
type Router struct {
	node          uint32
	state         fsm.Reader
	live          *config.Live
	proposer      Proposer
	messages      fsm.Reader
	messageLog    Proposer
	presenceStore *presencestore.Store
	soft          *presencestore.Store
	reg           *Registry
	env           Env
	jobs          *jobs.Runner
	walls         atomic.Pointer[Walls]
	barriers      Barriers
	links         *link.Manager
	logger        *slog.Logger
	executor      *operation.Executor
	auditSpool    AuditSpool // nil if no feature is one
	onFenced      func()
	startInc      func() uint64
	previous      func() (cluster.Node, bool)

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	homes        *homes.Homes
	actors       *actors
	sessions     *session.Table
	attached     attachments
	feed         *feed
	feedNodes    map[uint32]cluster.Node // the members as of the record that is being dispatched
	messageFeed  *feed                   // changes of the message log
	resetsDue    sync.Map                // by node ID; see resetLinkSoon
	parked       parkedActors
	nodeStarts   nodeStartTimes
	greeted      greetings
	calls        outboundCalls
	order        order.Queue
	writes       *writes
	starts       *launch.Queue[runner] // normal-priority work that has no goroutine yet
	urgentStarts *launch.Queue[runner] // the same for urgent work
	runnable     chan launched         // passes work to idle workers
	overflow     runQueue[*Actor]      // actors with normal-priority work that are waiting because all workers were busy
	background   runQueue[backgroundTask]
	bulk         runQueue[bulkFanout]
	delayed      delayedFlushes
	tokens       order.Tokens[*Actor]
	count        counters

	pauses         atomic.Uint32 // numbers the pauses of handovers
	savedSessions  bool          // savedSessionsFile exists; only Start and sweep use it
	membersChanged chan struct{} // wakes refreshViews

	incarnation  atomic.Uint64
	applied      atomic.Uint64 // index of the last control log record that the router's cache of users' home nodes reflects
	dispatched   atomic.Uint64 // message log index up to which messages were dispatched to actors
	stopping     atomic.Bool
	lastFailover atomic.Pointer[time.Time] // when a peer was last declared down; nil if that has not happened
	stopDeadline context.Context           // canceled when the context of a second Stop call ends; the first Stop call then stops waiting for sessions
	forceStop    context.CancelFunc
	ended        chan struct{} // closed at the end of Stop
	leaderless   atomic.Bool   // no contact with the control log's leader for IsolationAfter
	fenced       atomic.Uint64 // nonzero while the cluster considers this node down; holds the incarnation (number of the start or rejoin) that was declared down
	recovering   atomic.Bool   // see SetRecovering
	isolated     atomic.Bool   // true while this node has no contact with the leader or is declared down

	graceMu       sync.Mutex
	grace         *time.Timer
	isolatedSince time.Time

	clientsRefused atomic.Pointer[time.Time] // see NoteClientsRefused
}

var _ link.Handler = (*Router)(nil)

// New creates a router and sets up its features. Call Start to begin serving.
func New(o Options) (*Router, error) {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Env.Secrets == nil {
		o.Env.Secrets = noSecrets{}
	}
	if o.Env.Key == nil {
		o.Env.Key = func(string) []byte { return nil }
	}
	r := &Router{
		node: o.NodeID, env: o.Env, state: o.State, live: o.Live, proposer: o.Proposer, messages: o.Messages, messageLog: o.MessageLog, presenceStore: o.PresenceStore, logger: o.Logger,
		onFenced: o.OnFenced, startInc: o.Incarnation, previous: o.Previous, homes: homes.New(o.State), actors: newActors(),
		attached: attachments{m: map[uint64]*Attached{}}, feed: newFeed(), messageFeed: newFeed(), parked: parkedActors{m: map[*Actor]struct{}{}},
	}
	var err error
	if r.soft, err = presencestore.Open(presencestore.Options{Self: o.NodeID}); err != nil {
		return nil, err
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.stopDeadline, r.forceStop = context.WithCancel(context.Background())
	r.membersChanged = make(chan struct{}, 1)
	r.ended = make(chan struct{})
	r.writes, r.runnable = &writes{r: r}, make(chan launched)
	r.starts, r.urgentStarts = r.newLaunchQueue(), r.newLaunchQueue()
	cores := runtime.GOMAXPROCS(0)
	r.overflow.limit, r.background.limit = overflowPerCPU*cores, max(cores/2, 1)
	r.bulk.limit = r.background.limit
	r.links = link.New(o.NodeID, o.Mesh, r, o.Logger)
	r.order.Met = r.dependencyMet
	r.sessions = session.NewTable(r.ctx, o.NodeID, sessionNode{r}, o.PresenceStore, o.Logger)
	r.reg, r.jobs = newRegistry(r), jobs.NewRunner(o.State, o.Logger)
	r.reg.OnCallNode(callTerminate, r.terminateHere)
	r.executor = r.newExecutor(o.Features)
	for _, f := range o.Features {
		if err := f.Setup(r.reg); err != nil {
			return nil, fault.Wrap(err, fault.CodeOf(err), "router.setup", fmt.Sprintf("%T", f))
		}
	}
	r.reg.Parts.supply(r.sessions)
	o.PresenceStore.DeferWith(r.Background)
	o.PresenceStore.ExtendRecent(func() time.Duration { return maxResumeTimeout * r.live.Duration(ResumeTimeout) })
	o.PresenceStore.OnChange(func(c presencestore.Change) {
		r.count.rowChanges.Add(1)
		for _, fn := range r.reg.onRow {
			r.guard("row", func() { fn(c) })
		}
		if c.After == nil {
			r.sessions.RowRemoved(c.User.WithResource(c.Resource))
		}
	})
	return r, nil
}

// Start opens the links to other nodes and begins routing. This node must first record its start in the control log and
// apply that entry. Until then, Options.Incarnation returns 0 and Start fails.
func (r *Router) Start() error {
	inc := r.startInc()
	if inc == 0 {
		return fault.New(fault.Unavailable, "router.start", "", "this node has not finished starting")
	}
	r.incarnation.Store(inc)
	r.applied.Store(r.state.Index())
	if r.messages != nil {
		r.dispatched.Store(r.messages.Index())
	}
	r.homes.InvalidateAll()
	r.homes.ReloadDomains()
	r.homes.ReloadNodes()
	r.feedNodes = maps.Clone(r.homes.Nodes())
	for _, fn := range r.reg.onReload { // Watch handlers have missed all changes since Feature.Setup, so features must reload their caches
		r.guard("reload", fn)
	}
	r.presenceStore.Begin(inc)
	r.soft.Begin(inc)
	r.presenceStore.Retain(func(node uint32, incarnation uint64) bool {
		n, ok := r.homes.Node(node)
		return ok && n.Up && n.Incarnation == incarnation
	})
	r.withSavedSessions(r.loadSessions)
	r.restoreGrace()
	r.links.Start()
	for range workersPerCPU * runtime.GOMAXPROCS(0) {
		r.wg.Go(r.work)
	}
	r.wg.Go(r.dispatch)
	r.wg.Go(r.dispatchMessages)
	r.wg.Go(r.sweep)
	r.wg.Go(r.expireSoft)
	r.wg.Go(r.refreshViews)
	r.feed.put(feedItem{call: func() { r.nodesChanged(r.homes.Nodes()) }})
	return nil
}

// Depart announces that this node is about to stop. From then on, sessions that are persisted for resumption may be
// handed over to other nodes (Session.Suspend).
func (r *Router) Depart() { r.sessions.Depart() }

// SuspendSessions moves the resumable sessions to other nodes, and then disconnects their clients. It acts only if
// this node is about to stop (see Depart) or is isolated from the cluster. If the message log has no quorum,
// SuspendSessions waits for it for at most two seconds.
func (r *Router) SuspendSessions(ctx context.Context) {
	r.sessions.SuspendAll(ctx)
	if r.isolated.Load() {
		r.sessions.Evacuate(ctx, !r.leaderless.Load(), r.detachEvacuated)
	}
}

// Stop ends all local sessions with the stream error system-shutdown. It waits until they are gone or ctx ends, and
// then closes the links and the presence store. The caller may close the store's database afterwards.
//
// Stop may be called concurrently. Every call blocks until the router has stopped. The router stops waiting for
// sessions as soon as the context of any call ends.
func (r *Router) Stop(ctx context.Context) error {
	if r.stopping.Swap(true) {
		defer context.AfterFunc(ctx, r.forceStop)()
		<-r.ended
		return nil
	}
	defer close(r.ended)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stopDeadline, cancel)()
	r.sessions.Shutdown(ctx)
	if r.sessions.Departing() {
		r.withSavedSessions(r.saveSessions)
	}

	tick := time.NewTicker(stopPoll)
	defer tick.Stop()
	for r.sessions.Count() > 0 && ctx.Err() == nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	for _, fn := range r.reg.onStop {
		r.guard("stop", func() { fn(ctx) })
	}
	r.cancel()
	r.writes.stop()
	r.feed.end()
	r.messageFeed.end()
	r.graceMu.Lock()
	if r.grace != nil {
		r.grace.Stop()
	}
	r.graceMu.Unlock()
	r.links.Stop()
	r.wg.Wait()
	r.presenceStore.Close()
	r.soft.Close()
	return nil
}

// sweep periodically evicts idle actors and deletes ended sessions that could not reach a home node.
func (r *Router) sweep() {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-r.ctx.Done():
			return
		}
		r.actors.sweep()
		r.sessions.Expire()
		r.dropSavedSessions()
	}
}

// Registry returns the features' registrations, for edges that register RPCs and watchers.
func (r *Router) Registry() *Registry { return r.reg }

// PresenceStore returns this node's presence store.
func (r *Router) PresenceStore() *presencestore.Store { return r.presenceStore }

// Live returns the current values of the runtime settings.
func (r *Router) Live() *config.Live { return r.live }

// Logger returns the node's logger, for features.
func (r *Router) Logger() *slog.Logger { return r.logger }

// Node returns this node's id.
func (r *Router) Node() uint32 { return r.node }

// State returns the replicated state.
func (r *Router) State() fsm.Reader { return r.state }

// MessageLog returns the writer for message log entries that are not caused by a client's stanza. It returns nil if
// there is no message log.
func (r *Router) MessageLog() Proposer { return r.messageLog }

// Proposer returns the low-level writer of the control log. Most code should use Router.Propose, which attributes the
// write to the caller named in the context.
func (r *Router) Proposer() Proposer { return r.proposer }

// Messages returns the message log's state, or nil if there is no message log.
func (r *Router) Messages() fsm.Reader { return r.messages }
