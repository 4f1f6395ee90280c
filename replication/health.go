package replication

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

const (
	healthTimeout = 2 * time.Second // timeout for one node's reply to a health request
	digestHistory = 16              // number of digest samples retained
)

// digestRing holds the most recent samples of the state machine's table digests. A sample is taken whenever an empty
// log record is applied.
type digestRing struct {
	mu         sync.Mutex
	samples    []digestSample
	recordedAt time.Time // time of the latest sample
}

type digestSample struct {
	Index   uint64            `json:"index"`
	Digests []fsm.TableDigest `json:"digests"`

	checksum []byte // of the index and the digests
}

func newDigestSample(index uint64, digests []fsm.TableDigest) digestSample {
	sum := xxhash.New()
	for _, d := range digests {
		_, _ = sum.Write(append(be64(d.Digest), d.Table+"\x00"...)) // never fails
	}
	return digestSample{index, digests, sum.Sum(be64(index))}
}

// record samples the digests. The apply goroutine calls it at each empty record, so all nodes sample at the same index.
func (r *digestRing) record(m *fsm.Machine) {
	index, digests, err := m.Digests()
	if err != nil {
		return // without a sample, CompareDigests reports this node as missing
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recordedAt = time.Now()
	if r.samples = append(r.samples, newDigestSample(index, digests)); len(r.samples) > digestHistory {
		r.samples = slices.Delete(r.samples, 0, 1)
	}
}

func (r *digestRing) at(index uint64) (digestSample, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.samples {
		if m.Index == index {
			return m, true
		}
	}
	return digestSample{}, false
}

// compareInterval is how often the leader makes all nodes sample their digests. Digests are updated with every write,
// so a comparison costs only one empty record.
const compareInterval = 5 * time.Minute

func (r *digestRing) age() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.recordedAt)
}

func (r *digestRing) last() digestSample {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.samples) == 0 {
		return digestSample{}
	}
	return r.samples[len(r.samples)-1]
}

var roles = map[raft.RaftState]string{raft.Leader: "leader", raft.Follower: "follower", raft.Candidate: "candidate", raft.Shutdown: "stopped"}

// Status returns the group's state on this node.
func (g *Group) Status() Status {
	s := Status{Node: g.cfg.NodeID, Role: roles[g.raft.State()], Term: g.raft.CurrentTerm(), Leader: g.Leader(),
		Commit: g.raft.CommitIndex(), Applied: g.cfg.Machine.Applied(),
		LastContact: g.LeaderContact(), DiskP99: g.watch.latency.p99(), DiskBytes: g.diskBytes.Load(), Abstains: g.Abstains()}
	end := g.end()
	s.LastTerm, s.LastLog = end.Term, end.Index
	s.FirstLog, _ = g.log.FirstIndex()
	s.Voters, s.NonVoters = g.servers()
	slices.Sort(s.Voters)
	slices.Sort(s.NonVoters)
	s.Voter = slices.Contains(s.Voters, s.Node)
	if s.Commit > s.Applied {
		s.Lag = s.Commit - s.Applied
	}
	if snap := g.snaps.latest(); snap != nil {
		s.SnapshotIndex, s.SnapshotAge = snap.Index, time.Since(snap.Created)
	}
	g.snaps.meter.report(&s)
	s.Verifying, s.Damaged = g.verificationStatus()
	s.RetainedBytes, s.OverBudget = g.retention.status()
	if err := g.cfg.Machine.Halted(); err != nil {
		s.Halted = haltText(err)
	}
	s.FreeSpace, _ = g.cfg.freeSpace()
	if s.Reason, s.Since = g.problems.reason(); s.Reason == "" {
		s.Reason, s.Since = g.lowSpaceReason()
	}
	if s.Reason == "" && s.LastContact > g.cfg.Timing.NoQuorum {
		s.Reason, s.Since = "no contact with a leader", time.Now().Add(-s.LastContact)
	}
	return s
}

// Voters returns Status.Voters without the cost of the other fields.
func (g *Group) Voters() []uint32 {
	voters, _ := g.servers()
	slices.Sort(voters)
	return voters
}

// statusReply is the reply to the status RPC. The request is empty, or the checksum of the caller's latest digest sample.
type statusReply struct {
	NodeHealth
	SameDigests bool `json:"same_digests,omitempty"` // Digests is omitted, because the caller has the same ones
}

// serveStatus handles the status RPC, which Health and the leader's peer checks use.
func (g *Group) serveStatus(_ context.Context, _ uint32, request []byte) (statusReply, error) {
	reply := statusReply{NodeHealth: g.ownHealth()}
	if mark := g.digests.last(); len(request) > 0 && mark.Index == reply.Index && bytes.Equal(request, mark.checksum) {
		reply.Digests, reply.SameDigests = nil, true
	}
	return reply, nil
}

// healthOf returns a member's health. The caller must not modify its Digests.
func (g *Group) healthOf(ctx context.Context, node uint32) (NodeHealth, error) {
	if node == g.cfg.NodeID {
		return g.ownHealth(), nil
	}

	own := g.digests.last()
	reply, err := g.rpc.call(ctx, node, statusRPC, own.checksum)
	if reply.SameDigests {
		reply.Digests = own.Digests
	}
	return reply.NodeHealth, err
}

func (g *Group) ownHealth() NodeHealth {
	mark := g.digests.last()
	h := NodeHealth{Node: g.cfg.NodeID, Reachable: true, Version: g.cfg.Version, Supports: log.NewestVersion, Status: g.Status(), Index: mark.Index, Digests: mark.Digests, Rollbacks: g.Rollbacks()}
	h.Reason, h.Since = h.Status.Reason, h.Status.Since
	if g.cfg.Service != nil {
		h.Service = g.cfg.Service()
	}
	return h
}

// members returns the node table or, while that is empty, the Raft configuration's nodes.
func (g *Group) members() []Member {
	if g.cfg.Members != nil {
		if m := g.cfg.Members(); len(m) > 0 {
			return m
		}
	}
	voters, others := g.servers()
	var out []Member
	for _, n := range slices.Concat(voters, others) {
		out = append(out, Member{ID: n})
	}
	return out
}

// forEachMember calls fn for all members in parallel and waits.
func (g *Group) forEachMember(fn func(i int, m Member)) []Member {
	members := g.members()
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() {
			fn(i, m)
		})
	}
	wg.Wait()
	return members
}

// Health requests the status of all members in parallel, with a timeout of 2 s each.
func (g *Group) Health(ctx context.Context) []NodeHealth {
	var mu sync.Mutex
	rows := map[uint32]NodeHealth{}
	members := g.forEachMember(func(_ int, m Member) {
		h := g.fetchHealth(ctx, m)
		mu.Lock()
		rows[m.ID] = h
		mu.Unlock()
	})
	out := make([]NodeHealth, len(members))
	for i, m := range members {
		out[i] = rows[m.ID]
	}
	return out
}

func (g *Group) fetchHealth(ctx context.Context, m Member) NodeHealth {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	start, mark := time.Now(), g.watermarks.get(m.ID)
	h, err := g.healthOf(ctx, m.ID)
	h.Name, h.Ping = m.Name, time.Since(start)
	if err == nil {
		g.trackUnreachable(m.ID, false)
		g.retention.observe(h.Status)
		g.checkRollback(&h, mark)
		return h
	}
	g.dialFailed(err) // a follower dials no Raft connections, so this is how it learns of its removal
	h = NodeHealth{Node: m.ID, Name: m.Name, Reason: "unreachable: " + fault.Public(err)}
	h.Since = g.trackUnreachable(m.ID, true)
	return h
}

// trackUnreachable records whether a node is unreachable from this one, and returns since when.
func (g *Group) trackUnreachable(node uint32, is bool) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !is {
		delete(g.unreachableSince, node)
		return time.Time{}
	}
	if g.unreachableSince[node].IsZero() {
		g.unreachableSince[node] = time.Now()
	}
	return g.unreachableSince[node]
}

// serveDigests replies with the table digests sampled at the requested log index, once this node has applied that
// index.
func (g *Group) serveDigests(ctx context.Context, _ uint32, request []byte) (digestSample, error) {
	r := reader{b: request}
	index := r.u64()
	if err := g.WaitIndex(ctx, index); err != nil {
		return digestSample{}, err
	}
	mark, ok := g.digests.at(index)
	if !ok {
		return digestSample{}, fault.New(fault.NotFound, "replication.digests", fmt.Sprint(index), "this node's tables cannot be compared yet, probably because it has just installed a snapshot; try again")
	}
	return mark, nil
}

// CompareDigests has all nodes report their tables' digests at one index and compares them.
func (g *Group) CompareDigests(ctx context.Context) (Report, error) {
	mark, err := g.propose(ctx, nil)
	if err != nil {
		return Report{}, err
	}
	var mu sync.Mutex
	replies := map[uint32]digestSample{}
	members := g.forEachMember(func(_ int, m Member) {
		ctx, cancel := context.WithTimeout(ctx, g.cfg.Timing.NoQuorum)
		defer cancel()
		d, err := g.Call(ctx, m.ID, digestsRPC, be64(mark.index))
		if err == nil && d.Index == mark.index {
			mu.Lock()
			replies[m.ID] = d
			mu.Unlock()
		}
	})
	report := compare(mark.index, members, replies)
	if !report.Equal {
		g.cfg.Logger.Error("digests_differ", "log", g.cfg.Name, "index", report.Index, "tables", report.differing())
	}
	return report, nil
}

// compare builds the report from the nodes' replies.
func compare(index uint64, members []Member, replies map[uint32]digestSample) Report {
	r := Report{Index: index, Equal: true}
	at := map[string]int{}
	for _, m := range members {
		mark, ok := replies[m.ID]
		if !ok {
			r.Missing = append(r.Missing, m.ID)
			continue
		}
		for _, d := range mark.Digests {
			i, seen := at[d.Table]
			if !seen {
				i = len(r.Tables)
				at[d.Table] = i
				r.Tables = append(r.Tables, TableReport{Table: d.Table, Digests: map[uint32]uint64{}})
			}
			r.Tables[i].Digests[m.ID] = d.Digest
		}
	}
	for i := range r.Tables {
		r.Tables[i].Equal = allEqual(r.Tables[i].Digests, len(replies))
		r.Equal = r.Equal && r.Tables[i].Equal
	}
	return r
}

// allEqual reports whether all n nodes have the same digest. A node without the table counts as different.
func allEqual(digests map[uint32]uint64, n int) bool {
	var first uint64
	seen := false
	for _, d := range digests {
		if seen && d != first {
			return false
		}
		first, seen = d, true
	}
	return len(digests) == n
}

func (r Report) differing() (tables []string) {
	for _, t := range r.Tables {
		if !t.Equal {
			tables = append(tables, t.Table)
		}
	}
	return tables
}
