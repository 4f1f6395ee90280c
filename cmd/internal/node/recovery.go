package node

import (
	"context"
	"encoding/json"
	"io"
	nethttp "net/http"
	"slices"

	"muster/edges/http"
	"muster/edges/http/adminapi"
	files "muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/replication"
)

// answerRecovery plans a recovery (GET) or carries it out (POST, with the ids
// of the lost nodes). Only the administrative socket offers it, and not as an
// operation: without quorum there is no audit log to write to. The entry is
// written when the lost nodes are removed.
func (n *Node) answerRecovery(w nethttp.ResponseWriter, r *nethttp.Request) {
	var (
		plan *replication.Recovery
		lost []uint32
		err  error
	)
	if r.Method != nethttp.MethodPost {
		plan, err = n.planRecovery(r.Context())
	} else if err = json.NewDecoder(io.LimitReader(r.Body, http.MaxBody)).Decode(&lost); err != nil {
		err = fault.New(fault.BadRequest, "cluster.recover", "", "a cluster recovery request must list the IDs of the lost nodes")
	} else {
		plan, err = n.recoverer.Recover(r.Context(), lost, operation.CallerOf(r.Context()).Name)
	}
	var answer any = plan
	w.Header().Set("Content-Type", "application/json")
	if code := fault.CodeOf(err); err != nil {
		w.WriteHeader(http.Status(code))
		answer = adminapi.Error{Code: code.String(), Text: fault.Public(err)}
	}
	_ = json.NewEncoder(w).Encode(answer) // the client is gone; the recovery does not depend on it
}

func (n *Node) planRecovery(ctx context.Context) (*replication.Recovery, error) {
	plan, err := n.recoverer.Plan(ctx)
	if err != nil {
		return nil, err
	}
	if n.stale() { // recent uploads would be missing from the count
		return plan, nil
	}
	plan.Files = &replication.FileLoss{}
	files.Each(n.machine, "", func(f files.File) bool {
		plan.Files.All++
		if f.Object == "" && !slices.ContainsFunc(plan.Survivors, func(s cluster.Node) bool { return slices.Contains(f.Holders, s.ID) }) {
			plan.Files.Lost++
		}
		return true
	})
	return plan, nil
}

// exclude takes this node out of service for good: the cluster was recovered without it.
func (n *Node) exclude() {
	n.mesh.Isolate()
	if replication.WasExcluded(n.o.FS, n.o.Config.Data) {
		return
	}
	if err := replication.MarkExcluded(n.o.FS, n.o.Config.Data); err != nil {
		n.logger.Error("exclusion_not_saved", "error", err)
	}
}

// announceAddress keeps the other nodes informed of where this one is.
func (n *Node) announceAddress() {
	n.directory.Announce(n.ctx, n.group, n.o.Config.Data, n.o.Config.ClusterAdvertise)
}
