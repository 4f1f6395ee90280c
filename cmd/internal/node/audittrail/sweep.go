package audittrail

import (
	"context"
	"time"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

// downTime is how long a node that is down has to return and record the outcomes of its own actions.
const downTime = time.Minute

// Sweep writes the outcomes that End could not write, and ends the actions whose process is gone.
// Every node calls it periodically.
func (t *Trail) Sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()

	for id, n := range t.unwritten.Range {
		if err := t.write(ctx, audit.EndEntry(n.(audit.Event))); err != nil {
			return err
		}
		t.unwritten.Delete(id)
	}

	for _, n := range audit.Running(t.State) {
		if !t.abandoned(n) {
			continue
		}

		n.Subject, n.Interrupted = "", true
		n.Code, n.Text = fault.Unavailable, "the outcome is unknown, because the node stopped or the cluster was restored"
		if err := t.write(ctx, audit.EndEntry(n)); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trail) abandoned(n audit.Event) bool {
	if n.Node == t.Node {
		_, active := t.active.Load(n.ID)
		_, unwritten := t.unwritten.Load(n.ID)
		return !active && !unwritten
	}

	node, member := cluster.NodeByID(t.State, n.Node)
	return !member || !node.Up && time.Since(node.Since) > downTime
}
