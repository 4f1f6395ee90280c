package replication

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/replication/mesh"
	"muster/replication/pki"
)

// refillWait is how long Refill waits for the other nodes, which may be electing a leader.
const refillWait = 3 * time.Second

// Refill marks all logs of the stopped node to be discarded and copied from the other nodes at its next start.
// Faults: NotAllowed (the other nodes might lack a committed record, or could not elect a leader).
func (r *Recovery) Refill(ctx context.Context) error {
	id, err := pki.Load(r.dir)
	if err != nil {
		return err
	}
	a := Resync{Reason: "requested by an administrator", At: time.Now()}
	addresses := map[uint32]string{}
	for _, n := range r.Others {
		a.Peers, addresses[n.ID] = append(a.Peers, pki.Peer{ID: n.ID, Addr: n.ClusterAddr}), n.ClusterAddr
	}
	m := mesh.New(mesh.Config{Identity: id, AddrOf: func(node uint32) (string, bool) { return addresses[node], addresses[node] != "" }})
	defer m.Close()
	for _, l := range r.Logs {
		if err := r.awaitOthers(ctx, m, l.Name); err != nil {
			return err
		}
	}
	for _, l := range r.Logs {
		a.Log = l.Name
		if err := MarkForResync(vfs.Default, LogDir(r.dir, l.Name), a); err != nil {
			return err
		}
	}
	return nil
}

// awaitOthers returns nil once the other nodes can do without this node's copy of a log.
func (r *Recovery) awaitOthers(ctx context.Context, m *mesh.Mesh, name string) error {
	rpc := newRPCPeers(m, rpcStream(name))
	defer rpc.close()
	marks := openWatermarks(vfs.Default, LogDir(r.dir, name))
	for end := time.Now().Add(refillWait); ; {
		all := make([]Status, len(r.Others))
		var wg sync.WaitGroup
		for i, n := range r.Others {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, reachTime)
				defer cancel()
				reply, _ := rpc.call(ctx, n.ID, statusRPC, nil) // zero if it does not answer
				all[i] = reply.Status
				if all[i].LastLog < marks.get(n.ID).Index { // it may not know of its rollback, or run an earlier release
					all[i].Abstains = true
				}
			})
		}
		wg.Wait()
		intact, enough := intactVoters(all)
		if enough && len(all) == 1 && r.committedAlone(name, all[0]) {
			intact, enough = nil, false
		}
		if enough {
			return nil
		}
		if !slices.ContainsFunc(all, func(s Status) bool { return s.Node != 0 }) {
			return refillRefusal(r.Node, "no other node is reachable, so this node may hold the only replica; start another node first")
		}
		if time.Now().After(end) || pause.For(ctx, maxBackoff) != nil {
			missing := slices.DeleteFunc(slices.Clone(r.Others), func(n cluster.Node) bool { return slices.Contains(intact, n.ID) })
			return refillRefusal(r.Node, fmt.Sprintf("the other nodes have no quorum in the %s log without this one, so it may hold the only copy of acknowledged data; "+
				"start %s, or wait until it has caught up", name, NodeNames(missing)))
		}
	}
}

// committedAlone reports whether this node's log shows that it went on without the other node of a pair, which may still
// list itself as a voter. Damaged records show nothing.
func (r *Recovery) committedAlone(name string, other Status) (alone bool) {
	_ = withLog(r.dir, name, func(g *guardedLog, last, _ uint64) error {
		first, err := g.FirstIndex()
		alone = err == nil && first > other.LastLog+1
		for i := max(first, other.Applied+1); i <= last && !alone; i++ {
			var l raft.Log
			if g.read(i, &l) == nil && l.Type == raft.LogConfiguration && other.end().isBehind(logEnd{l.Term, i}) {
				alone = !slices.ContainsFunc(raft.DecodeConfiguration(l.Data).Servers, func(s raft.Server) bool {
					return nodeOf(s.ID) == other.Node && s.Suffrage == raft.Voter
				})
			}
		}
		return nil
	})
	return alone
}

func refillRefusal(n cluster.Node, why string) error {
	return fault.New(fault.NotAllowed, "cluster.refill", n.Name, why+". If the other nodes are lost, use muster cluster recover")
}

// intactVoters takes the status of all other nodes. It returns the voters with a complete log that are in the latest
// term, and whether they are a quorum. Of two nodes, the other one suffices.
func intactVoters(all []Status) (intact []uint32, enough bool) {
	var term uint64
	var newest Status
	for _, s := range all {
		if term = max(term, s.Term); newest.end().isBehind(s.end()) {
			newest = s
		}
	}
	for _, s := range all {
		if s.Term == term && !s.Abstains && slices.Contains(newest.Voters, s.Node) {
			intact = append(intact, s.Node)
		}
	}
	return intact, 2*len(intact) > len(newest.Voters) || len(all) == 1 && len(intact) == 1 && len(newest.Voters) <= 2
}
