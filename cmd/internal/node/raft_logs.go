package node

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/internal/modules"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/store"
)

// How messages are gathered into records of the message log.
var (
	batchSize = config.Int("message.batch_size", 64, 1, 1024, config.Cluster,
		"Maximum number of chat messages that are written to disk and replicated in one batch.")
	batchDelay = config.Duration("message.batch_delay", 0, 0, 100*time.Millisecond, config.Cluster,
		"Time to collect chat messages before they are written to disk together. Reduces disk writes but delays every message. 0: no delay.")
)

// batchBytes ends the gathering of a record of messages: what follows it must not wait long for one write, and 64 usual messages are a tenth of it.
const batchBytes = 256 << 10

// batchPace is the interval between records under load. It adds about as much to a message's latency.
const batchPace = 5 * time.Millisecond

// messageBuffer is the write buffer of the message log's state, in bytes: about 600 messages, which take 2 ms to write out.
const messageBuffer = 512 << 10

// messageCache is the minimum block cache of the message log's state, in bytes, with
// Pebble's memtables in it as with stateCache. A page of history is some 20 KiB
// in a handful of blocks: 32 MiB beside a memtable keep the newest pages of about a
// thousand conversations, and the filter and index blocks of some gigabytes of older ones.
const messageCache = messageTable + 32<<20

// messageTable is the size of a memtable of the message log's state, in bytes. Rows of
// a message go to all parts of the archives, so that each table makes Pebble write
// most of the tables of the next level anew: four times as much at once costs a
// message a fifth less CPU than the usual 4 MiB.
const messageTable = 16 << 20

// The message log is bounded by bytes: its records hold one message or a batch
// of them. What a loss of power may take from the state is applied again from
// the log: 32 MiB of messages are some 60,000, a few seconds' work. Behind a
// snapshot stay 64 MiB, so that a node that was away for minutes under full
// load, or hours in the usual one, needs no copy of the whole archive.
const (
	messageSnapshot = 32 << 20
	messageTrailing = 64 << 20
)

// The control log is bounded by bytes, too: a record of an import holds hundreds
// of users or contacts, and takes a hundred times as long to apply as a usual
// one. Whoever is further behind than this gets the state, not its history.
const (
	controlSnapshot = 16 << 20
	controlTrailing = 4 << 20
)

// controlTiming adds to t what the control log has of its own.
func controlTiming(t replication.Timing) replication.Timing {
	t.SnapshotBytes, t.TrailingBytes = controlSnapshot, controlTrailing
	return t
}

// messageTiming is the timing of the message log, where t, which the control log has, says nothing else.
func messageTiming(t replication.Timing) replication.Timing {
	if t.SnapshotThreshold == 0 {
		t.SnapshotThreshold, t.TrailingLogs = 1<<18, 1<<16
	}
	t.SnapshotBytes, t.TrailingBytes = messageSnapshot, messageTrailing
	return t
}

// progress is how far this node is from what one log's leader has committed, at startup and before each return to service.
type progress struct {
	name string

	mu        sync.Mutex
	wanted    uint64
	done      bool // it has caught up at least once
	behind    bool // it is catching up now
	problem   string
	unhealthy atomic.Pointer[string] // what the group says is wrong with this node
}

func (p *progress) set(wanted uint64, done bool, problem string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wanted, p.done, p.behind, p.problem = max(p.wanted, wanted), p.done || done, !done, problem
}

func (p *progress) caughtUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// facts is what the data monitor wants to know of the log.
func (p *progress) facts(m *fsm.Machine) monitor.LogFacts {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := monitor.LogFacts{Name: p.name, Applied: m.Applied(), Wanted: p.wanted, CaughtUp: p.done, Behind: p.behind, Problem: p.problem}
	if err := m.Halted(); err != nil {
		f.Halted = err.Error()
	}
	if why := textOf(&p.unhealthy); why != "" {
		f.Problem = why
	}
	return f
}

func newMessageMachine(s fsm.Store) (*fsm.Machine, error) {
	return fsm.New(s, log.Message, modules.Message()...)
}

// openMessageState opens the state of the message log.
func (n *Node) openMessageState() (err error) {
	fs, data := n.o.FS, n.o.Config.Data
	n.messageState, err = store.Open(replication.StateDir(data, replication.MessageLog), store.Options{
		FS: fs, Logger: n.logger, CacheBytes: messageCache, MaxCacheBytes: maxCacheBytes, MemTable: messageTable, WriteBuffer: messageBuffer, Fatal: n.storeFailed, Late: runtime.Goexit})
	if err != nil {
		return err
	}
	if n.messageMachine, err = newMessageMachine(n.messageState); err != nil {
		return err
	}
	n.messageMachine.OnReload(n.advanced.Send)
	n.messageMachine.OnApply(func(index uint64, changes []fsm.Change) {
		n.advanced.Send()
		if n.routing.Load() {
			n.router.MessageChanges(index, changes)
		}
	})
	return nil
}

// openGroups opens both logs. The control log comes first: its state says who the members of both are.
func (n *Node) openGroups() (err error) {
	data, members := n.o.Config.Data, replication.ClusterMembers(n.machine)
	controlLog, messageLog := n.o.Logs(replication.ControlLog), n.o.Logs(replication.MessageLog)
	n.group, err = replication.Open(replication.Config{
		Name: replication.ControlLog, NodeID: n.identity.NodeID, FS: n.o.FS, Dir: replication.LogDir(data, replication.ControlLog),
		Store: n.state, Machine: n.machine, Mesh: n.mesh, Logger: n.logger, Version: n.o.Release,
		LogStore: controlLog, StableStore: controlLog, Members: members, Timing: controlTiming(n.o.Raft),
		// A removed node leaves the control log last: only from there it hears that it has to hand over the message log.
		DelayRemoval: func(id uint32) bool { return n.directory.Listed(id, replication.MessageLog) },
		FreeSpace:    n.room(replication.ControlLog), ReclaimSpace: n.space.Strike,
		CheckOtherLogs: n.directory.CheckOtherLogs(replication.ControlLog),
		Exit:           n.o.Exit, Restart: n.o.Restart, Now: n.clusterTime, Patience: n.shortage.factor, DiskPatience: n.shortage.diskFactor,
		OnUnhealthy: func(reason string) { n.onUnhealthy(&n.controlProgress, alarmReplication, reason) },
		Peers:       n.peers, FormerMembers: n.identity.Peers, OnRemoved: n.onRemoved, OnReplaced: n.onReplaced, Service: n.criticalDown,
		Limits: func() replication.Limits { return n.catchUpLimits(replication.ControlLog) },
	})
	if err != nil {
		return err
	}
	n.directory.Watch(n.group)
	n.messages, err = replication.Open(replication.Config{
		Name: replication.MessageLog, NodeID: n.identity.NodeID, FS: n.o.FS, Dir: replication.LogDir(data, replication.MessageLog),
		Store: n.messageState, Machine: n.messageMachine, Mesh: n.mesh, Logger: n.logger, Version: n.o.Release,
		LogStore: messageLog, StableStore: messageLog, Members: members, Timing: messageTiming(n.o.Raft), Batch: n.messageBatch,
		FreeSpace: n.room(replication.MessageLog), ReclaimSpace: n.space.Strike, CheckOtherLogs: n.directory.CheckOtherLogs(replication.MessageLog),
		Exit: n.o.Exit, Restart: n.o.Restart, Now: n.clusterTime, Patience: n.shortage.factor, DiskPatience: n.shortage.diskFactor,
		OnUnhealthy: func(reason string) { n.onUnhealthy(&n.messageProgress, alarmMessages, reason) },
		Peers:       n.peers, FormerMembers: n.identity.Peers, OnRemoved: n.onRemoved, OnReplaced: n.onMessagesReplaced, Control: n.group,
		Limits: func() replication.Limits { return n.catchUpLimits(replication.MessageLog) }, NewMachine: newMessageMachine,
	})
	if err != nil {
		return err
	}
	n.directory.Watch(n.messages)
	return n.checkSeed()
}

// messageBatch is how messages gather now; it is asked for each record.
func (n *Node) messageBatch() replication.Batch {
	return replication.Batch{Entries: int(n.live.Int(batchSize)), Bytes: batchBytes, Delay: n.live.Duration(batchDelay), Pace: batchPace}
}

// checkSeed refuses a founder's folder without a message log. A node that
// joined begins with an empty one and gets it from the others; the first node
// of a cluster has nobody to get it from, and would wait for ever.
func (n *Node) checkSeed() error {
	if s := n.messages.Status(); len(n.identity.Peers) == 0 && s.LastLog == 0 {
		return fault.New(fault.Internal, "node.start", n.o.Config.Data, "this node created its cluster, but its message log directory "+replication.LogDir(n.o.Config.Data, replication.MessageLog)+" is missing or empty; move it back, or restore a backup into an empty data directory")
	}
	return nil
}

// trackCatchUp learns from a log's leader what is committed and waits until it is applied here.
func (n *Node) trackCatchUp(g *replication.Group, p *progress) {
	for n.ctx.Err() == nil && n.catchUp(g, p, func(uint64) bool { return true }) != nil {
		_ = pause.For(n.ctx, retryStep)
	}
}

// catchUp returns when this node has applied what the leader had committed a moment ago. While it waits, it passes the
// index that it waits for to waiting, which ends the wait by returning false.
func (n *Node) catchUp(g *replication.Group, p *progress, waiting func(wanted uint64) bool) error {
	for {
		ctx, cancel := context.WithTimeout(n.ctx, 5*time.Second)
		index, err := g.ReadIndex(ctx)
		cancel()
		read := time.Now()
		if err == nil {
			err = n.awaitIndex(g, p, index, waiting)
		}
		if err != nil {
			p.set(0, false, fault.Public(err))
			return err
		}
		if time.Since(read) < monitor.BehindLag/2 { // else the log has moved on meanwhile
			p.set(index, true, "")
			n.logger.Info("caught_up", "log", p.name, "index", index)
			n.runner.Poke()
			return nil
		}
	}
}

// awaitIndex waits until index is applied, and says meanwhile how far a copy of the state is.
func (n *Node) awaitIndex(g *replication.Group, p *progress, index uint64, waiting func(wanted uint64) bool) error {
	for {
		p.set(index, false, g.Status().Copying())
		ctx, cancel := context.WithTimeout(n.ctx, copyStep)
		err := g.WaitIndex(ctx, index)
		cancel()
		if err == nil || n.ctx.Err() != nil || !waiting(index) {
			return err
		}
	}
}

const copyStep = time.Second // between looks at a copy of the state that is arriving

// onUnhealthy keeps what is wrong with a log on this node, and since when.
func (n *Node) onUnhealthy(p *progress, alarm health.Condition, reason string) {
	p.unhealthy.Store(&reason)
	n.runner.Poke()
	if reason == "" {
		n.alarms.Clear(alarm.ID())
		return
	}
	n.alarms.Raise(alarm.Alarm(textLogUnhealthy.Text(p.name, reason)))
}

// onMessagesReplaced has the router offer what a snapshot of the message log brought.
func (n *Node) onMessagesReplaced(index uint64) {
	if n.routing.Load() {
		n.router.ReloadMessages()
	}
	n.logger.Info("state_replaced", "log", replication.MessageLog, "index", index)
}
