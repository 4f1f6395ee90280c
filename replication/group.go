// Package replication runs the Raft groups that replicate the state machines of package fsm. It also manages cluster
// membership: joining, voter placement, catching up, health checks, recovery and certificate renewal.
//
// A record is one Raft log entry; it holds a batch of log.Entry values. "The library" is hashicorp/raft.
//
// Callers: cmd/internal/node opens one Group for each log; features and edges propose through it; monitor and the
// health pages read its Status and Health.
//
// The invariants are in DESIGN.md in this directory.
package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/storage/smallfile"
	"muster/store"
)

// Group is this node's member of one Raft group: a replicated log and its state machine.
type Group struct {
	cfg         Config
	raft        *raft.Raft
	trans       *trackingTransport
	layer       *streamLayer
	log         *guardedLog
	cached      *raft.LogCache // cache through which the Raft library accesses the log store
	files       io.Closer      // closes the log store; nil if the caller supplied Config.LogStore
	ownsProcess bool           // true if Config.Exit was not overridden, so the group may terminate the process
	snaps       *snapStore
	staging     *staging
	senders     senders
	retention   *retention
	watch       *watchdog
	problems    *problemSet
	progress    progress
	digests     digestRing
	watermarks  *watermarks
	rpc         *rpcPeers
	queue       chan *proposal
	slots       chan struct{}
	pacer       pacer // spaces out appends under load; used only by the dispatch goroutine

	opened    time.Time
	ready     atomic.Bool  // true while this node leads and has applied all entries of earlier leaders
	verified  atomic.Int64 // when leadership was last verified, in nanoseconds since the group was opened
	removed   atomic.Bool
	wasMember atomic.Bool // true once this node is known to have been listed in the node table
	exited    atomic.Bool
	diskBytes atomic.Int64 // size of Dir, as last measured
	bounded   atomic.Bool  // true if compaction keeps recent records by size (Timing.TrailingBytes) instead of by count

	started time.Time                // when Raft was started
	led     atomic.Pointer[Position] // the latest that had a leader

	abstaining atomic.Bool
	emptied    atomic.Bool   // it abstains because it began with an empty log
	abstained  chan struct{} // signals the start of an abstention to regainVote

	verification atomic.Pointer[verification] // background check of the last installed snapshot for damage; may be nil

	reloading sync.Mutex // held while the Raft library's reloadable configuration is changed

	mu                 sync.Mutex
	leadership         []func(bool)
	leaderCtx          context.Context // canceled when the leader changes or is lost
	leaderEnd          context.CancelFunc
	peers              map[uint32]peerState // results of the leader's peer checks
	known              map[uint32]bool      // IDs of the members seen at the last check, for detecting removals
	awaitingWatermarks atomic.Bool          // true while this node, as the only voter, asks its peers whether its log was rolled back
	configured         raft.Configuration   // the Raft configuration found in the log or snapshot at startup
	delayedRemovals    map[uint32]time.Time // since when Config.DelayRemoval has delayed each node's removal
	leaving            map[uint32]time.Time // nodes to be demoted before removal, and when each request expires
	lowSpaceSince      time.Time            // since when disk space has been low; zero if it is not
	unreachableSince   map[uint32]time.Time // since when Health has failed to reach each member

	ctx    context.Context
	cancel context.CancelFunc
	stop   chan struct{} // closed when Raft has shut down or the wait for that timed out
	done   sync.WaitGroup
	closed sync.Once
}

// Open starts the group from the log and snapshots in cfg.Dir and the store of cfg.Machine. This includes the initial
// records of a newly created node. A corrupt log is rejected with a fault that names the remedy.
func Open(cfg Config) (*Group, error) {
	alone := cfg.Exit == nil
	cfg.setDefaults()
	g := &Group{cfg: cfg, ownsProcess: alone, opened: time.Now(), queue: make(chan *proposal, maxQueued), slots: make(chan struct{}, maxInFlight),
		peers: map[uint32]peerState{}, unreachableSince: map[uint32]time.Time{}, delayedRemovals: map[uint32]time.Time{}, leaving: map[uint32]time.Time{}, stop: make(chan struct{}),
		abstained: make(chan struct{}, 1)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.leaderCtx, g.leaderEnd = context.WithCancel(g.ctx)
	g.progress.advanced = g.opened
	g.senders.byNode = map[uint32]*sending{}
	g.problems = &problemSet{notify: g.reportProblem}
	g.layer = newStreamLayer(cfg.Mesh, "raft/"+cfg.Name, cfg.NodeID, g.dialFailed)
	g.watch = &watchdog{timing: cfg.Timing, problems: g.problems, patience: cfg.DiskPatience, silence: g.layer.setSilent,
		exit: func(reason string) { g.exitWith(RestartStatus, reason) }}
	if err := g.openStores(); err != nil {
		g.cancel()
		return nil, err
	}
	if err := g.start(); err != nil {
		g.cancel()
		g.closeStores()
		return nil, err
	}
	return g, nil
}

func (cfg *Config) setDefaults() {
	cfg.Timing.setDefaults()
	if cfg.Batch == nil {
		cfg.Batch = func() Batch { return DefaultBatch }
	}
	if cfg.Limits == nil {
		cfg.Limits = func() Limits { return Limits{} }
	}
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Exit == nil {
		cfg.Exit = func(status int, _ string) { os.Exit(status) }
	}
}

func (g *Group) reportProblem(reason string) {
	if reason != "" {
		g.cfg.Logger.Error("replication_unhealthy", "log", g.cfg.Name, "reason", reason)
	}
	if g.cfg.OnUnhealthy != nil {
		g.cfg.OnUnhealthy(reason)
	}
}

// exit terminates the process because its data may be damaged.
func (g *Group) exit(reason string) { g.exitWith(ExitStatus, reason) }

// exitWith logs the reason and terminates the process through Config.Exit. Only the first call has an effect.
func (g *Group) exitWith(status int, reason string) {
	if g.exited.CompareAndSwap(false, true) {
		g.cfg.Logger.Error("replication_giving_up", "log", g.cfg.Name, "reason", reason)
		g.cfg.Exit(status, reason)
	}
}

// storeFailed terminates the process after a fatal error in a background task of the Pebble log store.
func (g *Group) storeFailed(f *fault.Error) {
	if g.exit(fault.Public(f)); g.ownsProcess {
		select {} // block forever: the log store must not continue while the process exits
	}
}

// openStores opens the log, stable and snapshot stores, and checks that they are consistent with the state.
func (g *Group) openStores() error {
	fs, dir := g.cfg.FS, g.cfg.Dir
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return &fault.Error{Code: fault.Internal, Op: "replication.open", Subject: dir, Text: "the data directory is not writable", Err: err}
	}
	g.log = &guardedLog{logs: g.cfg.LogStore, stable: g.cfg.StableStore, watch: g.watch, exit: g.exit, dir: dir, freeSpace: g.cfg.freeSpace, reclaimSpace: g.cfg.ReclaimSpace, observer: g.cfg.observer}
	if g.cfg.Name == ControlLog { // the control log is stored in bbolt, which allows only one writer at a time
		g.log.writeLock = make(chan struct{}, 1)
	}
	if g.cfg.LogStore == nil {
		own, err := openLogStore(fs, dir, g.cfg.Name, g.cfg.Logger, g.storeFailed)
		if err != nil {
			return err
		}
		g.files, g.log.logs, g.log.stable = own, own, own
	}
	err := g.checkStores()
	if err != nil {
		g.closeStores()
	}
	return err
}

func (g *Group) checkStores() (err error) {
	if g.snaps, err = openSnapStore(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, "snapshots"), g.cfg.Logger); err != nil {
		return err
	}
	g.staging = openStaging(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, stagingDir), &g.snaps.meter)
	g.snaps.staging = g.staging
	g.watermarks = openWatermarks(g.cfg.FS, g.cfg.Dir)
	found, err := g.log.scanFrom(g.openRetention(), g.snaps.covered())
	if err != nil {
		return err
	}
	if snap := g.snaps.latest(); snap != nil {
		if err := g.discardStaleRecords(&found, snap.Index, snap.Term); err != nil {
			return err
		}
	}
	if snap := g.snaps.latest(); snap != nil {
		g.configured = snap.Configuration
	}
	if found.members != nil {
		g.configured = raft.DecodeConfiguration(found.members)
	}
	last, err := g.log.LastIndex()
	if err != nil {
		return fault.Wrap(err, fault.Internal, "replication.open", g.cfg.Dir)
	}
	state := g.cfg.Machine.Applied()
	if snap := g.snaps.latest(); snap != nil {
		last = max(last, snap.Index)
		if state < snap.StateIndex {
			g.cfg.Logger.Warn("state_behind_snapshot", "log", g.cfg.Name, "state", state, "snapshot", snap.StateIndex)
			if _, err := g.restore(snap.ID); err != nil {
				return err
			}
		}
	}
	if state = g.cfg.Machine.Applied(); state > last {
		return fault.New(fault.Internal, "replication.open", g.cfg.Dir, fmt.Sprintf(
			"the state is at index %d, the log ends at %d: the log is missing; %s", state, last, store.Remedy))
	}
	g.progress.advance(state)
	g.startVerification()
	if err := g.takeOver(last); err != nil {
		return err
	}
	if err := g.openAbstention(last == 0 && len(g.configured.Servers) == 0); err != nil {
		return err
	}
	return g.syncFolders()
}

// syncFolders fsyncs the newly created directories. Otherwise a crash could lose a snapshot along with its directory
// after the log was already compacted.
func (g *Group) syncFolders() error {
	fs := g.cfg.FS
	for _, dir := range []string{g.cfg.Dir, fs.PathDir(g.cfg.Dir)} {
		if err := smallfile.SyncDir(fs, dir); err != nil {
			return fault.Wrap(err, fault.Internal, "replication.open", dir)
		}
	}
	return nil
}

const logFile = "log.db" // bbolt file in Config.Dir that holds the control log and its Raft term and vote

// maxPool is the number of idle connections pooled per peer; a leader uses two. The pool is small because each pooled
// connection fails once after the peer restarts.
const maxPool = 2

// noPipeline allows one request in flight per follower. The Raft library's pipeline (v1.7.3) deadlocks if a follower
// rejects a request, or the connection breaks, while two more are being sent: the sender waits for a reader that has
// exited, and the follower gets no records until the leader changes (hashicorp/raft issue 612). Records accumulate
// while a request is in flight, so the next one holds up to maxAppend.
const noPipeline = 1

// start runs Raft and the group's own loops.
func (g *Group) start() error {
	var err error
	if g.cached, err = raft.NewLogCache(logCache, truncationGuard{g.log, g}); err != nil {
		return fault.Wrap(err, fault.Internal, "replication.open", g.cfg.Name)
	}
	rc := g.cfg.raftConfig()
	g.started = time.Now()
	alone := g.isSoleVoter() && !g.emptied.Load()
	if g.awaitingWatermarks.Store(alone); alone {
		rc.HeartbeatTimeout, rc.ElectionTimeout = max(soleVoterWait, rc.HeartbeatTimeout), max(soleVoterWait, rc.ElectionTimeout)
	}
	g.layer.listen()
	g.trans = newTrackingTransport(g.opened, g.ctx.Done(), raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: g.layer, MaxPool: maxPool, Timeout: g.cfg.Timing.RPC, Logger: rc.Logger, MsgpackUseNewTimeFormat: true,
		MaxRPCsInFlight: noPipeline}))
	g.trans.noticed = g.markAccepted
	g.rpc = newRPCPeers(g.cfg.Mesh, rpcStream(g.cfg.Name)) // before Raft starts, because its first election uses these RPCs
	if g.raft, err = raft.NewRaft(rc, adapter{g}, trackingLog{g.cached, g.trans}, candidacyGuard{&orderedVotes{StableStore: g.log}, g}, g.snaps, catchUpTransport{rollbackGuard{voteTransport{g.trans, rc.LocalID}, g}}); err != nil {
		g.rpc.close()
		_ = g.trans.Close()
		return &fault.Error{Code: fault.Internal, Op: "replication.open", Subject: g.cfg.Name, Text: "the Raft log cannot be started", Err: err}
	}
	g.trans.raft.Store(g.raft)
	close(g.trans.running)
	g.Handle(proposeRPC, g.servePropose)
	g.Handle(deferredRPC, g.serveDeferred)
	g.Handle(readIndexRPC, func(ctx context.Context, _ uint32, _ rpc.None) ([]byte, error) {
		index, err := g.leaderIndex(ctx)
		return be64(index), err
	})
	g.Handle(statusRPC, g.serveStatus)
	g.Handle(digestsRPC, g.serveDigests)
	g.Handle(releaseRPC, g.serveRelease)
	g.Handle(watermarkRPC, g.serveWatermark)
	g.Handle(rollbackRPC, g.serveRollback)
	g.Handle(catchUpRPC, g.serveCatchUp)
	transfers := g.cfg.Mesh.Listen(transferStream(g.cfg.Name))
	g.done.Go(func() { g.acceptSnapshots(transfers) })
	for _, loop := range []func(){g.dispatch, g.watchLeadership, g.watchLeaderChanges, g.rpcServe, g.reconcileLoop, g.housekeep, g.saveWatermarksLoop, g.fetchWatermarks, g.receive, g.regainVote} {
		g.done.Go(func() {
			loop()
		})
	}
	if alone {
		g.done.Go(func() {
			g.checkSoleVoterLog()
		})
	} else if reflect.DeepEqual(g.configured, soleVoter(g.cfg.NodeID)) && !g.Abstains() { // the only node need not wait for a leader
		g.Campaign(g.raft.CurrentTerm())
	}
	return nil
}

// dialFailed detects from a dial error that this node was removed from the cluster.
func (g *Group) dialFailed(err error) {
	if fault.Is(err, fault.Gone) {
		g.setRemoved(fault.Public(err))
	}
}

func (g *Group) setRemoved(reason string) {
	if !g.removed.CompareAndSwap(false, true) {
		return
	}
	g.problems.set("removed", reason)
	if g.cfg.OnRemoved != nil {
		g.cfg.OnRemoved(reason)
	}
}

const closeWait = 5 * time.Second // timeout for Raft's shutdown, so that a stalled disk cannot block the exit

// Close stops the group. The caller then closes the state store and the mesh.
func (g *Group) Close() error {
	g.closed.Do(func() {
		g.cancel()
		_ = g.awaitFuture(closeWait, g.raft.Shutdown())
		close(g.stop)
		g.rpc.close()
		_ = g.trans.Close()
		g.done.Wait()
		g.closeStores()
	})
	return nil
}

func (g *Group) closeStores() {
	g.stopVerification()
	g.log.ended.Store(true)
	if g.files != nil {
		_ = g.files.Close()
	}
}

var errWait = errors.New("timed out")

// awaitFuture waits for a Raft future for at most d. The Raft library never completes some futures when it shuts down;
// closing g.stop unblocks those.
func (g *Group) awaitFuture(d time.Duration, f raft.Future) error {
	setShutdownCh(f, g.stop)
	out := make(chan error, 1)
	go func() { out <- f.Error() }()
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case err := <-out:
		return err
	case <-t.C:
		return errWait
	}
}

// setShutdownCh makes f.Error return when stop is closed. Every future has a ShutdownCh field, but the Raft library
// sets it only on some and offers no setter, hence the reflection.
func setShutdownCh(f raft.Future, stop chan struct{}) {
	v := reflect.ValueOf(f)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return
	}
	field := v.Elem().FieldByName("ShutdownCh")
	if field.IsValid() && field.CanSet() && field.Type() == reflect.TypeFor[chan struct{}]() && field.IsNil() {
		field.Set(reflect.ValueOf(stop))
	}
}

// Name returns which log the group replicates: Config.Name.
func (g *Group) Name() string { return g.cfg.Name }

// Applied returns the index of the last record that this node's machine applied.
func (g *Group) Applied() uint64 { return g.cfg.Machine.Applied() }

// Commit returns the highest index that this node knows to be committed.
func (g *Group) Commit() uint64 { return g.raft.CommitIndex() }

// Leader returns the leader's node id, and 0 if none is known.
func (g *Group) Leader() uint32 {
	_, id := g.raft.LeaderWithID()
	return nodeOf(id)
}

// IsLeader reports whether this node leads, has applied all entries of earlier leaders, and is not Stalled.
func (g *Group) IsLeader() bool {
	return g.ready.Load() && g.raft.State() == raft.Leader && !g.Stalled()
}

// SinceCommit returns the time since this node last applied a committed record, or since the group was opened.
func (g *Group) SinceCommit() time.Duration { return g.progress.age() }

// LeaderContact returns the time since this node last had contact with the leader or, as the leader, last verified its
// leadership. It is 0 on a leader with a fresh lease. After a role change, the more recent of the two counts.
func (g *Group) LeaderContact() time.Duration {
	age := time.Since(g.opened) - time.Duration(max(g.verified.Load(), g.trans.leaderHeard.Load()))
	if g.raft.State() == raft.Leader && age <= g.cfg.Timing.Lease {
		return 0
	}
	return age
}

// WaitIndex returns when this node has applied index.
func (g *Group) WaitIndex(ctx context.Context, index uint64) error {
	if err := g.progress.wait(ctx, index); err != nil {
		return &fault.Error{Code: fault.Timeout, Op: "replication.wait", Subject: fmt.Sprint(index),
			Text: "this node has not caught up in time with the cluster's latest changes; try again, or check muster status", Err: err}
	}
	return nil
}

// Snapshot takes a snapshot now and compacts the log.
func (g *Group) Snapshot(ctx context.Context) error {
	err := g.awaitFuture(g.remaining(ctx, time.Minute), g.raft.Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return fault.Wrap(err, fault.Unavailable, "replication.snapshot", g.cfg.Name)
}

// remaining returns the time until the context's deadline or the given maximum, whichever is shorter.
func (g *Group) remaining(ctx context.Context, most time.Duration) time.Duration {
	if d, ok := ctx.Deadline(); ok {
		return max(min(most, time.Until(d)), 0)
	}
	return most
}
