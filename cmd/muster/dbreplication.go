package main

import (
	"slices"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

// utilsCmd offers replication commands under the names that Cisco IM and Presence gives them.
type utilsCmd struct {
	Dbreplication struct {
		Runtimestate dbRuntimestateCmd    `cmd:"" help:"Show the replication state in Cisco's layout, one row per node for both Raft logs."`
		Status       replicationStatusCmd `cmd:"" help:"Check that the replicated database tables are identical on all nodes."`
	} `cmd:"" help:"Check database replication."`
}

type dbRuntimestateCmd runtimestateCmd

// Run prints Cisco's table and nothing else, since scripts count its rows.
func (c *dbRuntimestateCmd) Run(a *app) error {
	if c.JSON {
		return (*runtimestateCmd)(c).Run(a)
	}
	r, err := call(a, adminapi.OpReplicationStatus, operation.None{})
	if err != nil {
		return err
	}
	writeRuntimestate(a.out, asOneDatabase(r))
	return nil
}

// setupCompleted is the replication state of a healthy node.
const setupCompleted = 2

// asOneDatabase folds the other logs into the control log's fields: a node is healthy only if it is in every log.
func asOneDatabase(r adminapi.Replication) adminapi.Replication {
	for _, l := range r.Logs {
		r.Tables, r.Equal, r.Differ = r.Tables+l.Tables, r.Equal && l.Equal, append(r.Differ, l.Differ...)
		for _, other := range l.Nodes {
			i := slices.IndexFunc(r.Nodes, func(n adminapi.ReplicationNode) bool { return n.ID == other.ID })
			if i < 0 {
				continue
			}
			n := &r.Nodes[i]
			n.Lag, n.Reachable, n.Monitor = n.Lag+other.Lag, n.Reachable && other.Reachable, n.Monitor && other.Monitor
			if other.State != setupCompleted && (n.State == setupCompleted || other.State > n.State) {
				n.State, n.Detail = other.State, other.Detail
			}
		}
	}
	r.Logs = nil
	return r
}
