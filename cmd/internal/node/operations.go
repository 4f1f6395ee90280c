package node

import (
	"context"
	"time"

	"muster/auth/names"
	"muster/cmd/internal/configfile"
	"muster/cmd/internal/node/audittrail"
	"muster/router"
)

// registerOperations adds the node's own operations to those of the features. The logs must be open.
func (n *Node) registerOperations() {
	x := n.router.Executor()
	x.Barrier = func(ctx context.Context) error { return reach(ctx, n.group) }
	if index := part[names.Index](n); index != nil {
		x.ByEmail = index.ByAddress
	}
	x.Admit = n.admitChange
	x.Transaction = n.Operator().Transaction
	x.Trail = n.startAuditTrail()
	n.Operator().Register(x)
	x.Add(n.diagnoseOperation())
	x.Add(configfile.Cluster{Executor: x, State: n.machine, OpenSecret: vault{n}.Open}.Operations()...)
}

const auditSweepInterval = 5 * time.Second

func (n *Node) startAuditTrail() *audittrail.Trail {
	trail := &audittrail.Trail{Node: n.identity.NodeID, State: n.machine, Propose: n.proposeControl}
	if spool := part[router.AuditSpool](n); spool != nil {
		trail.Spool = spool.SpoolAudit
	}

	n.background.Go(func() {
		for n.tick(auditSweepInterval) {
			_ = trail.Sweep(n.ctx) // repeated; a log that cannot commit has its own alarms
		}
	})
	return trail
}
