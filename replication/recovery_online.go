package replication

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/replication/mesh"
	"muster/replication/pki"
)

// RPC names and timeouts of a recovery.
const (
	surveyRPC   rpc.Member[rpc.Null, survivor]        = "recovery-survey"
	fenceRPC    rpc.Member[pki.Fence, rpc.None]       = "recovery-fence"
	takeoverRPC rpc.Member[takeoverRequest, rpc.None] = "recovery-takeover"

	recoveryCallTimeout = 3 * healthTimeout
	restartDelay        = 500 * time.Millisecond // lets pending replies be sent before the process restarts
)

// Recoverer recovers a cluster from a permanent loss of quorum with all nodes that still run.
type Recoverer struct {
	gatekeeper *Gatekeeper
	groups     []*Group // this node's Raft groups, starting with the control log
	running    sync.Mutex
}

// NewRecoverer registers the RPC handlers through which this node takes part in cluster recoveries. The variadic
// arguments are the node's Raft groups other than the control log.
func NewRecoverer(k *Gatekeeper, others ...*Group) *Recoverer {
	r := &Recoverer{gatekeeper: k, groups: append([]*Group{k.Group}, others...)}
	k.Group.Handle(surveyRPC, r.serveSurvey)
	k.Group.Handle(fenceRPC, r.serveFence)
	k.Group.Handle(takeoverRPC, r.serveTakeover)
	return r
}

// survivor is the state that a running node reports for planning a cluster recovery.
type survivor struct {
	Key     string         // hash of the node's public key (pki.KeyHash)
	Nodes   []cluster.Node // the replying node's copy of the node table
	Reaches []uint32
	Logs    []survivingLog
}

type survivingLog struct {
	Name   string
	Status Status
	Time   time.Time // time of the log's last entry
	Marks  map[uint32]logEnd
}

func (l survivingLog) end() logEnd { return l.Status.end() }

func (r *Recoverer) serveSurvey(ctx context.Context, _ uint32, _ rpc.Null) (survivor, error) {
	k := r.gatekeeper
	s := survivor{Key: pki.KeyHash(k.Mesh.Identity().Cert), Nodes: cluster.Nodes(k.Machine)}
	for _, h := range k.Group.Health(ctx) {
		if h.Reachable {
			s.Reaches = append(s.Reaches, h.Node)
		}
	}
	for _, g := range r.groups {
		if g.removed.Load() {
			return s, fault.New(fault.Gone, "cluster.recover", "", "this node cannot take part in a recovery, because it was removed from the cluster")
		}
		l := survivingLog{Name: g.cfg.Name, Status: g.Status()}
		l.Time = g.log.lastEntryTime(l.Status.LastLog)
		g.watermarks.mu.Lock()
		l.Marks = maps.Clone(g.watermarks.byNode)
		g.watermarks.mu.Unlock()
		s.Logs = append(s.Logs, l)
	}
	return s, nil
}

func (r *Recoverer) serveFence(_ context.Context, _ uint32, f pki.Fence) (rpc.None, error) {
	return rpc.None{}, r.gatekeeper.setFence(&f)
}

// takeoverRequest names the logs that a node has to lead.
type takeoverRequest struct {
	Fence string
	Logs  map[string]takeover
}

// serveTakeover stores which logs this node must lead after a cluster recovery. It then restarts the process, because
// Raft reads its configuration only at startup.
func (r *Recoverer) serveTakeover(_ context.Context, _ uint32, req takeoverRequest) (rpc.None, error) {
	if f := r.gatekeeper.Mesh.Identity().Fence; f == nil || f.ID != req.Fence {
		return rpc.None{}, fault.New(fault.Conflict, "cluster.recover", "", "another recovery was started at the same time; run muster cluster recover on one node only")
	}
	control := r.groups[0]
	defer time.AfterFunc(restartDelay, func() { // restart even after an error, or an instruction already stored would take effect unexpectedly at a later start
		if control.ctx.Err() == nil && control.exited.CompareAndSwap(false, true) {
			control.restart("restarting to complete the cluster recovery")
		}
	})
	for _, g := range r.groups {
		if t, ok := req.Logs[g.cfg.Name]; ok {
			text, err := json.Marshal(t)
			if err == nil {
				err = g.log.Set(keyTakeover, text)
			}
			if err != nil {
				return rpc.None{}, fault.Wrap(err, fault.Internal, "cluster.recover", g.cfg.Name)
			}
		}
	}
	return rpc.None{}, nil
}

// call sends a recovery RPC to a node.
func (r *Recoverer) call[Q, A any](ctx context.Context, node uint32, method rpc.Member[Q, A], request Q) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryCallTimeout)
	defer cancel()
	return r.groups[0].Call(ctx, node, method, request)
}

// survey requests the state of the given nodes and omits the unreachable ones from the result. It fails if a node
// responds but cannot take part in the recovery, because such a node must not be treated as lost.
func (r *Recoverer) survey(ctx context.Context, nodes []cluster.Node) (map[uint32]*survivor, error) {
	replies, errs := make([]survivor, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { replies[i], errs[i] = r.call(ctx, n.ID, surveyRPC, rpc.Null{}) })
	}
	wg.Wait()
	found := map[uint32]*survivor{}
	for i, n := range nodes {
		switch err := errs[i]; {
		case err == nil && len(replies[i].Logs) == len(r.groups):
			found[n.ID] = &replies[i]
		case err == nil || fault.Is(err, fault.NotSupported):
			return nil, refusal(fault.Conflict, "%s is running a release that cannot take part in a recovery; upgrade it, or stop it to give it up", n.Name)
		case fault.Is(err, fault.Gone) && errors.Is(err, errUnsent):
			return nil, refusal(fault.Gone, "%s is running and reports that this node is no longer a member; see muster alarms", n.Name)
		case fault.Is(err, fault.Gone):
			return nil, refusal(fault.Gone, "%s was removed from the cluster and cannot take part in a recovery; stop it, and run the command on a member", n.Name)
		}
	}
	return found, ctx.Err()
}

func refusal(code fault.Code, format string, args ...any) error {
	return fault.New(code, "cluster.recover", "", fmt.Sprintf(format, args...))
}

// Plan queries all nodes and returns a recovery plan, without changing anything. A node counts as lost if no running
// node can reach it. Faults: Conflict (there is a quorum, or the survivors do not all reach the same nodes), Gone (this
// node was removed), NotFound.
func (r *Recoverer) Plan(ctx context.Context) (*Recovery, error) {
	plan, _, err := r.plan(ctx)
	return plan, err
}

func (r *Recoverer) plan(ctx context.Context) (*Recovery, map[uint32]*survivor, error) {
	if r.gatekeeper.Mesh.Isolated() {
		return nil, nil, refusal(fault.Gone, "%s. Join it to that cluster as a new node; to continue with this side instead, see the disaster recovery guide", mesh.Excluded)
	}
	found, err := r.survey(ctx, cluster.Nodes(r.gatekeeper.Machine))
	if err != nil {
		return nil, nil, err
	}
	id := r.gatekeeper.Mesh.Identity()
	plan, err := planFrom(id.NodeID, found, id.Fence)
	return plan, found, err
}

// planFrom builds the recovery plan from the reachable nodes' reports. The earlier argument lists the survivors and
// lost nodes of the previous recovery, and is nil if there was none.
func planFrom(self uint32, found map[uint32]*survivor, earlier *pki.Fence) (*Recovery, error) {
	newest := found[self]
	if newest == nil {
		return nil, errNoState
	}
	for _, s := range found {
		if s.Logs[0].Status.Applied > newest.Logs[0].Status.Applied {
			newest = s
		}
	}
	plan := &Recovery{}
	for _, n := range newest.Nodes {
		if found[n.ID] == nil {
			plan.Others = append(plan.Others, n)
			continue
		}
		if plan.Survivors = append(plan.Survivors, n); n.ID == self {
			plan.Node = n
		}
	}
	if plan.Node.ID == 0 {
		return nil, refusal(fault.Gone, "this node was removed from the cluster; run the command on a member")
	}
	if err := plan.checkLinks(found); err != nil {
		return nil, err
	}
	plan.chooseLogs(found)
	if !slices.ContainsFunc(plan.Logs, func(l RecoveredLog) bool { return !l.HasQuorum }) {
		return nil, refusal(fault.Conflict, "no recovery is needed: the running nodes (%s) have a quorum in every log. Remove a lost node with muster node remove", NodeNames(plan.Survivors))
	}
	unfinished := earlier != nil && slices.ContainsFunc(plan.Others, func(n cluster.Node) bool { return slices.Contains(earlier.Lost, n.ID) })
	for _, n := range plan.Others {
		beside := n.Site != "" && slices.ContainsFunc(plan.Survivors, func(s cluster.Node) bool { return s.Site == n.Site })
		if beside || unfinished && earlier.Survivors[n.ID] != "" {
			plan.Doubtful = append(plan.Doubtful, n)
		}
	}
	return plan, nil
}

// checkLinks returns an error unless every surviving node can reach all other survivors and none of the lost nodes.
func (r *Recovery) checkLinks(found map[uint32]*survivor) error {
	for _, from := range r.Survivors {
		s := found[from.ID]
		for _, to := range r.Others {
			if slices.Contains(s.Reaches, to.ID) {
				return refusal(fault.Conflict, "%s is not lost: %s reaches it, but %s does not. Repair the network, or stop %[1]s to give it up", to.Name, from.Name, r.Node.Name)
			}
		}
		for _, to := range r.Survivors {
			if !slices.Contains(s.Reaches, to.ID) && slices.Contains(nodeIDs(s.Nodes), to.ID) {
				return refusal(fault.Conflict, "%s cannot reach %s, and all surviving nodes must reach each other. Repair the network, or stop one of them to give it up", from.Name, to.Name)
			}
		}
	}
	return nil
}

// chooseLogs finds the most advanced copy of each log, in Raft's order: by the last record's term, then its index.
func (r *Recovery) chooseLogs(found map[uint32]*survivor) {
	r.Logs = nil
	survivors := nodeIDs(r.Survivors)
	for i, best := range found[r.Node.ID].Logs {
		l := RecoveredLog{Name: best.Name, Source: r.Node.ID, Ahead: map[uint32]uint64{}}
		for _, id := range survivors {
			if other := found[id].Logs[i]; best.end().isBehind(other.end()) {
				best, l.Source = other, id
			}
		}
		l.Last, l.Time = best.Status.LastLog, best.Time
		voters := best.Status.Voters
		lostVotes := len(slices.DeleteFunc(slices.Clone(voters), func(v uint32) bool { return slices.Contains(survivors, v) }))
		for _, id := range survivors {
			// An abstainer votes only if all members answer, and for a node that can campaign.
			if slices.Contains(voters, id) && found[id].Logs[i].Status.Abstains && (len(r.Others) > 0 || best.Status.Abstains) {
				lostVotes++
			}
			for _, n := range r.Others {
				if mark := found[id].Logs[i].Marks[n.ID]; mark.Index > l.Last {
					l.Ahead[n.ID] = max(l.Ahead[n.ID], mark.Index)
				}
			}
		}
		l.HasQuorum, l.Complete = 2*lostVotes < len(voters), len(voters) > 0 && 2*lostVotes <= len(voters) && len(l.Ahead) == 0
		r.Logs = append(r.Logs, l)
	}
}

// Recover restores the quorum by excluding the given lost nodes. It fails if they are no longer exactly the unreachable
// ones. It returns when the nodes with the most advanced logs are about to restart. It is safe to retry after any
// failure.
func (r *Recoverer) Recover(ctx context.Context, lost []uint32, by string) (*Recovery, error) {
	if !r.running.TryLock() {
		return nil, refusal(fault.Conflict, "a recovery is already running on this node")
	}
	defer r.running.Unlock()
	plan, found, err := r.plan(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(nodeIDs(plan.Others), lost) {
		return nil, refusal(fault.Conflict, "the set of reachable nodes has changed (now %s); nothing was changed. Run the command again", NodeNames(plan.Survivors))
	}
	if err := r.execute(context.WithoutCancel(ctx), plan, found, by); err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "cluster.recover", Err: err,
			Text: "the recovery was interrupted: " + fault.Public(err) + ". Start musterd on all surviving nodes and run the command again"}
	}
	return plan, nil
}

func (r *Recoverer) execute(ctx context.Context, plan *Recovery, found map[uint32]*survivor, by string) error {
	keys := map[uint32]string{}
	for _, n := range plan.Survivors {
		keys[n.ID] = found[n.ID].Key
	}
	fence := plan.fence(r.gatekeeper.Mesh.Identity().Fence, keys, by)
	for _, n := range plan.Survivors {
		if _, err := r.call(ctx, n.ID, fenceRPC, *fence); err != nil {
			return refusal(fault.Unavailable, "%s: %s", n.Name, fault.Public(err))
		}
	}
	// Query the survivors again, because their logs could still advance until the lost nodes were fenced off.
	found, err := r.survey(ctx, plan.Survivors)
	if err != nil {
		return err
	}
	for _, n := range plan.Survivors {
		if found[n.ID] == nil {
			return refusal(fault.Unavailable, "%s stopped answering", n.Name)
		}
	}
	plan.chooseLogs(found)
	others := slices.DeleteFunc(slices.Clone(plan.Survivors), func(n cluster.Node) bool { return n.ID == plan.Node.ID })
	for _, n := range append(others, plan.Node) { // this node restarts last
		if logs := plan.takeovers(n.ID, found); len(logs) > 0 {
			if _, err := r.call(ctx, n.ID, takeoverRPC, takeoverRequest{fence.ID, logs}); err != nil {
				return refusal(fault.Unavailable, "%s: %s", n.Name, fault.Public(err))
			}
		}
	}
	return nil
}

// takeovers returns, by log name, the instructions for the logs that the given node must lead: those that lack a quorum
// and whose most advanced copy is on that node.
func (r *Recovery) takeovers(node uint32, found map[uint32]*survivor) map[string]takeover {
	out := map[string]takeover{}
	for i, l := range r.Logs {
		if l.HasQuorum || l.Source != node {
			continue
		}
		t := takeover{Survivors: nodeIDs(r.Survivors)}
		for _, s := range found {
			t.Term = max(t.Term, s.Logs[i].Status.Term)
		}
		out[l.Name] = t
	}
	return out
}
