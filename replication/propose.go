package replication

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/log"
	"muster/log/deferred"
	"muster/replication/pki"
)

// Limits and timeouts for proposals.
const (
	maxInFlight    = 4           // maximum number of records in flight per node; further proposals are batched meanwhile
	maxQueued      = 4096        // queue capacity; further callers block until their contexts end
	enqueueTimeout = time.Second // timeout for Raft's main loop to accept a record
	firstBackoff   = 10 * time.Millisecond
	maxBackoff     = 250 * time.Millisecond
	keyBytes       = 12 // length of a random idempotency key, in bytes
)

// errNotLeader makes a proposer look for another leader. It never leaves the package.
var errNotLeader = fault.New(fault.Stale, "replication.leader", "", "this node is not the leader")

var errClosed = fault.New(fault.Unavailable, "replication.propose", "", "this node is stopping")

// proposal is one caller's queued request to append entries.
type proposal struct {
	entries []*log.Entry
	size    int
	due     time.Time    // until when it may wait for others; zero: it is urgent
	remote  bool         // forwarded by another node, so it must not be forwarded again
	out     chan applied // buffered channel that receives the proposal's single result
	stage   atomic.Int32 // progress of the proposal: starts as queued and becomes inFlight or withdrawn
}

// Stages of a proposal.
const (
	queued    = iota
	inFlight  // the proposal has left the queue and may be committed, even if the proposer gets an error
	withdrawn // the proposer gave up while it was still queued
)

// Propose appends entries to the log in one record, from any node. It returns one result per entry once the local state
// machine has applied them. An entry that the state machine rejected has its fault in Result.Err. The returned error
// concerns the whole proposal:
//   - NoQuorum: no leader accepted it within 5 s, and nothing was written.
//   - Timeout: a leader may have accepted it, so it may be committed now or later. A retry with the same Key is safe.
//   - Unavailable: the state machine has halted, this node's clock is wrong, or the group is closed.
//
// Entries without a Key get a random one, so that internal retries are never applied twice. Keyless kinds get none,
// because their handlers are idempotent. Node is set if it is zero, and Time by Config.Now. Concurrent proposals are
// unordered. The context can defer the proposal (package deferred).
func (g *Group) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	if err := g.cfg.Machine.Halted(); err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "replication.propose", Text: "this node has stopped applying its Raft log: " + haltText(err), Err: err}
	}
	if err := g.checkFreeSpace("replication.propose"); err != nil {
		return nil, err
	}
	if err := g.checkClusterVersion(ctx, entries); err != nil {
		return nil, err
	}
	now, err := g.now(ctx)
	if err != nil {
		return nil, err
	}
	out, err := g.propose(ctx, g.prepare(entries, now))
	return out.results, err
}

// now returns Config.Now, and waits for the nodes' clocks to be compared as long as for a leader.
func (g *Group) now(ctx context.Context) (now time.Time, err error) {
	if g.cfg.Now == nil {
		return time.Now(), nil
	}
	known := func() bool {
		now, err = g.cfg.Now()
		return !fault.Is(err, fault.NoQuorum)
	}
	if !known() && !pollUntil(ctx, g.cfg.Timing.NoQuorum, func() bool { return known() || g.ctx.Err() != nil }) {
		err = noQuorum("replication.propose", err)
	}
	return now, err
}

// prepare returns copies of the entries with Key, Node and Time filled in.
func (g *Group) prepare(entries []*log.Entry, now time.Time) []*log.Entry {
	own := make([]*log.Entry, len(entries))
	for i, e := range entries {
		c := *e
		c.Key = keyFor(c.Key, c.Idempotent || g.cfg.Machine.Keyless(c.Kind))
		if c.Node == 0 {
			c.Node = g.cfg.NodeID
		}
		if c.Time.IsZero() || g.cfg.Now != nil {
			c.Time = now
		}
		own[i] = &c
	}
	return own
}

// keyFor returns the idempotency key to use for an entry: "" if the entry needs none (keyless), otherwise the caller's
// key (own), or a random key if the caller gave none.
func keyFor(own string, keyless bool) string {
	switch {
	case keyless:
		return ""
	case own == "":
		return base64.RawURLEncoding.EncodeToString(pki.NewSecret(keyBytes))
	}
	return own
}

// propose appends the entries as one record and waits until this node has applied it.
func (g *Group) propose(ctx context.Context, entries []*log.Entry) (out applied, err error) {
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Timing.Propose)
	defer cancel()
	const op = "replication.propose"
	taken, terms := false, deferred.Of(ctx)
	err = g.retry(ctx, op, func(ctx context.Context) error {
		out = g.attempt(ctx, &proposal{entries: entries, due: g.dueAt(terms.Tick)}, terms.Flush)
		terms = deferred.Terms{}
		taken = taken || out.maybeAccepted
		return out.err
	})
	switch {
	case err != nil && taken && fault.CodeOf(err).Retryable():
		return applied{}, g.uncertain(op, err)
	case err != nil:
		return applied{}, err
	}
	return out, g.WaitIndex(ctx, out.index)
}

// attempt queues a proposal and waits for its result, without retrying. It becomes urgent when flush is closed.
func (g *Group) attempt(ctx context.Context, p *proposal, flush <-chan struct{}) applied {
	p.out = make(chan applied, 1)
	for _, e := range p.entries {
		p.size += len(e.Body)
	}
	select {
	case g.queue <- p:
	case <-ctx.Done():
		return applied{err: ctx.Err()}
	case <-g.ctx.Done():
		return applied{err: errClosed}
	}

	for {
		select {
		case out := <-p.out:
			return out
		case <-flush:
			flush = nil
			g.flush()
		case <-ctx.Done():
			return applied{err: ctx.Err(), maybeAccepted: !p.stage.CompareAndSwap(queued, withdrawn)}
		case <-g.ctx.Done():
			return applied{err: errClosed, maybeAccepted: !p.stage.CompareAndSwap(queued, withdrawn)}
		}
	}
}

// electionGrace is how long a proposal waits for a new leader after the last contact with the old one. A leader with a
// hung disk sends heartbeats until its watchdog silences it, which takes longer than Timing.NoQuorum.
const electionGrace = 3 * time.Second

// retry calls try with backoff until it succeeds, fails permanently or ctx ends. Without a leader it gives up after
// Timing.NoQuorum, or electionGrace after the last leader contact if that is later.
func (g *Group) retry(ctx context.Context, op string, try func(context.Context) error) error {
	giveUp := time.Now().Add(g.cfg.Timing.NoQuorum)
	backoff := pause.Backoff{First: firstBackoff, Max: maxBackoff}
	for failures := 1; ; failures++ {
		newLeader := g.leaderChanged()
		step, cancel := context.WithTimeout(ctx, max(time.Until(giveUp), g.cfg.Timing.NoQuorum/4))
		err := try(step)
		cancel()
		if late := time.Now().Add(electionGrace - g.LeaderContact()); late.After(giveUp) {
			giveUp = late
		}
		switch {
		case err == nil:
			return nil
		case g.ctx.Err() != nil:
			return errClosed
		case g.removed.Load():
			return fault.New(fault.Gone, op, "", "this node was removed from the cluster")
		case !fault.CodeOf(err).Retryable():
			return err
		case ctx.Err() != nil:
			return g.gaveUp(op, err)
		case !time.Now().Before(giveUp) && !g.hasLeaderContact():
			return noQuorum(op, err)
		}
		t := time.NewTimer(backoff.Delay(failures))
		select {
		case <-t.C:
		case <-newLeader:
			failures = 0
		case <-ctx.Done():
		case <-g.ctx.Done():
		}
		t.Stop()
	}
}

// hasLeaderContact reports whether this node knows a leader and had recent contact with it.
func (g *Group) hasLeaderContact() bool {
	return g.Leader() != 0 && g.LeaderContact() < 2*g.cfg.Timing.Heartbeat
}

func (g *Group) gaveUp(op string, err error) error {
	if !g.hasLeaderContact() {
		return noQuorum(op, err)
	}
	return g.uncertain(op, err)
}

// uncertain returns the fault for a proposal whose outcome is unknown.
func (g *Group) uncertain(op string, err error) error {
	text := "the request timed out; check whether the change was applied before you retry"
	if !g.hasLeaderContact() {
		text = "this node has no quorum (no majority of the nodes is reachable); the change may or may not have been applied"
	}
	return &fault.Error{Code: fault.Timeout, Op: op, Text: text, Err: err}
}

func noQuorum(op string, err error) error {
	return &fault.Error{Code: fault.NoQuorum, Op: op,
		Text: "this node has no quorum (no majority of the nodes is reachable), so changes are rejected; try again later", Err: err}
}

// send appends a batch if this node leads, and otherwise forwards it to the leader.
func (g *Group) send(batch []*proposal, urgent bool) {
	if g.raft.State() != raft.Leader {
		batch = slices.DeleteFunc(batch, func(p *proposal) bool {
			if p.remote {
				p.out <- applied{err: errNotLeader}
			}
			return p.remote
		})
	}
	var entries []*log.Entry
	for _, p := range batch {
		entries = append(entries, p.entries...)
	}
	record, err := log.Encode(entries)
	if err == nil && g.raft.State() == raft.Leader {
		err = g.checkFreeSpace("replication.write") // otherwise Raft's append would fail and the leader would step down
	}
	var wait func() applied
	switch leader := g.Leader(); {
	case err != nil:
		wait = func() applied { return applied{err: err} }
	case g.raft.State() == raft.Leader:
		f := g.raft.Apply(record, enqueueTimeout)
		wait = func() applied { return g.awaitApply(f) }
	case leader == 0 || leader == g.cfg.NodeID:
		wait = func() applied { return applied{err: errNotLeader} }
	default:
		wait = func() applied { return g.forward(leader, record, len(entries), urgent) }
	}
	g.done.Go(func() {
		out := wait()
		<-g.slots
		distributeResults(batch, out)
	})
}

// distributeResults gives each proposal of a batch its part of the outcome.
func distributeResults(batch []*proposal, out applied) {
	for _, p := range batch {
		own := applied{index: out.index, err: out.err, maybeAccepted: out.maybeAccepted}
		if out.err == nil {
			own.results, out.results = out.results[:len(p.entries):len(p.entries)], out.results[len(p.entries):]
		}
		p.out <- own
	}
}

// awaitApply waits for a record that this node wrote as the leader.
func (g *Group) awaitApply(f raft.ApplyFuture) applied {
	if err := g.awaitFuture(g.cfg.Timing.Propose, f); err != nil {
		code := leaderCode(err)
		return applied{err: &fault.Error{Code: code, Op: "replication.write", Err: err}, maybeAccepted: code != fault.Stale}
	}
	out, ok := f.Response().(applied)
	if !ok {
		return applied{err: fault.New(fault.Internal, "replication.write", "", "")}
	}
	return out
}

// leaderCode maps an error of the Raft library to a fault code: Stale if the library did not accept the record, Timeout
// if the record may still be committed.
func leaderCode(err error) fault.Code {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fault.Stale
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return fault.Timeout
	case errors.Is(err, raft.ErrRaftShutdown):
		return fault.Unavailable
	case errors.Is(err, errWait):
		return fault.Timeout
	}
	return fault.Unavailable // for example a full disk
}

// forward sends a record to the leader and waits for the outcome.
func (g *Group) forward(leader uint32, record []byte, entries int, urgent bool) applied {
	method := proposeRPC
	if !urgent {
		method = deferredRPC
	}

	reply, err := g.callLeader(g.ctx, leader, method, record)
	if err != nil {
		return applied{err: err, maybeAccepted: !fault.Is(err, fault.Stale) && !errors.Is(err, errUnsent)}
	}
	out, err := decodeApplied(reply)
	if err == nil && len(out.results) != entries {
		err = fault.New(fault.Internal, "replication.forward", fmt.Sprint(leader), "the Raft leader's response is malformed: it has the wrong length; compare the releases of the nodes with muster upgrade status")
	}
	out.err = err
	return out
}

// callLeader sends an RPC to the leader and aborts it if the leader changes.
func (g *Group) callLeader[Q, A any](ctx context.Context, leader uint32, method rpc.Member[Q, A], request Q) (A, error) {
	until, cancel := g.untilLeaderChanges(g.cfg.Timing.NoQuorum)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	reply, err := g.rpc.call(until, leader, method, request)
	g.dialFailed(err)
	return reply, err
}

// servePropose handles a proposal that a follower forwarded to the leader. It makes one attempt and never forwards the
// proposal again.
func (g *Group) servePropose(ctx context.Context, _ uint32, record []byte) ([]byte, error) {
	return g.appendForwarded(ctx, record, time.Time{})
}

// serveDeferred is servePropose for a follower's deferred proposals.
func (g *Group) serveDeferred(ctx context.Context, _ uint32, record []byte) ([]byte, error) {
	return g.appendForwarded(ctx, record, forwardedDue(time.Now()))
}

func (g *Group) appendForwarded(ctx context.Context, record []byte, due time.Time) ([]byte, error) {
	if g.raft.State() != raft.Leader {
		return nil, errNotLeader
	}
	entries, err := log.Decode(record)
	if err != nil {
		return nil, err
	}
	out := g.attempt(ctx, &proposal{entries: entries, due: due, remote: true}, nil)
	if out.err != nil {
		return nil, out.err
	}
	return encodeApplied(out), nil
}

// encodeApplied serializes the outcome of a record: its log index and the number of results, followed by each result's
// index, error code, error text and value.
func encodeApplied(a applied) []byte {
	b := binary.BigEndian.AppendUint64(nil, a.index)
	b = binary.BigEndian.AppendUint32(b, uint32(len(a.results)))
	for _, r := range a.results {
		var text string
		if r.Err != nil {
			text = fault.Public(r.Err)
		}
		text = text[:min(len(text), math.MaxUint16)]
		b = binary.BigEndian.AppendUint64(b, r.Index)
		b = append(b, byte(fault.CodeOf(r.Err)))
		b = binary.BigEndian.AppendUint16(b, uint16(len(text)))
		b = append(b, text...)
		b = binary.BigEndian.AppendUint32(b, uint32(len(r.Value)))
		b = append(b, r.Value...)
	}
	return b
}

// decodeApplied undoes encodeApplied.
func decodeApplied(b []byte) (applied, error) {
	bad := fault.New(fault.Internal, "replication.forward", "", "the Raft leader's response to a forwarded change is malformed; check whether the change was applied")
	r := reader{b: b}
	a := applied{index: r.u64()}
	n := r.u32()
	if r.bad || uint64(n)*15 > uint64(len(b)) {
		return applied{}, bad
	}
	for range n {
		res := fsm.Result{Index: r.u64()}
		code, text := fault.Code(r.u8()), string(r.bytes(int(r.u16())))
		if code != 0 {
			res.Err = forwardedFault(code, text)
		}
		if v := r.bytes(int(r.u32())); len(v) > 0 {
			res.Value = v
		}
		a.results = append(a.results, res)
	}
	if r.bad || len(r.b) != 0 {
		return applied{}, bad
	}
	return a, nil
}

// ReadIndex returns a log index at or after every write that was committed before the call. Once WaitIndex has returned
// for that index, a local read is linearizable.
func (g *Group) ReadIndex(ctx context.Context) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Timing.Propose)
	defer cancel()
	err = g.retry(ctx, "replication.read", func(ctx context.Context) (err error) {
		leader := g.Leader()
		if g.raft.State() == raft.Leader || leader == g.cfg.NodeID || leader == 0 {
			index, err = g.leaderIndex(ctx)
			return err
		}
		reply, err := g.callLeader(ctx, leader, readIndexRPC, rpc.None{})
		if err == nil {
			r := reader{b: reply}
			index = r.u64()
		}
		return err
	})
	return index, err
}

// leaderIndex returns the commit index, once a quorum has confirmed that this node leads.
func (g *Group) leaderIndex(ctx context.Context) (uint64, error) {
	term, index := g.raft.CurrentTerm(), g.raft.CommitIndex()
	if !g.IsLeader() || !g.trans.reachesTerm(index, term) { // g.ready may be left over from an earlier term
		return 0, errNotLeader
	}
	if err := g.verify(g.remaining(ctx, g.cfg.Timing.NoQuorum)); err != nil {
		return 0, err
	}
	if !g.trans.leads(term) {
		return 0, errNotLeader
	}
	return index, nil
}

const verifyPause = 5 * time.Millisecond // pause between leadership checks while a quorum of voters has yet to respond

// verify confirms this node's leadership with a quorum of voters. The Raft library's VerifyLeader (v1.7.3) is not
// enough: it also counts responses from non-voters, so a partitioned leader would pass it until its lease expires.
func (g *Group) verify(most time.Duration) error {
	asked := time.Since(g.opened)
	for {
		left := most - (time.Since(g.opened) - asked)
		if err := g.awaitFuture(left, g.raft.VerifyLeader()); err != nil {
			return &fault.Error{Code: leaderCode(err), Op: "replication.verify", Err: err}
		}
		if voters, _ := g.servers(); g.trans.quorumAcked(g.cfg.NodeID, voters, asked) {
			g.verified.Store(int64(asked))
			return nil
		}
		if pause.For(g.ctx, verifyPause) != nil {
			return errClosed
		}
	}
}
