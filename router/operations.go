package router

import (
	"context"
	"time"

	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
)

// auditTimeout is the timeout for committing an audit entry.
const auditTimeout = 5 * time.Second

// AuditSpool is a feature that takes the audit entries which could not be committed.
type AuditSpool interface{ SpoolAudit(audit.Event) }

// newExecutor returns the executor for the features' administrative operations. It writes its audit entries to the
// control log.
func (r *Router) newExecutor(features []Feature) *operation.Executor {
	x := &operation.Executor{Domains: func() []string { return config.Domains(r.State()) }, IsUser: r.IsMeshUser,
		IsLocal: r.IsLocal, IsRemote: r.IsRemote, Record: r.recordAudit, Logger: r.logger}
	x.WasUser = func(j jid.JID) bool {
		return user.IsStandIn(j.String()) || len(user.Holders(r.State(), j.String())) > 1
	}
	x.PeerOf = func(user jid.JID) string {
		if !r.IsMeshUser(user) {
			return ""
		}
		return r.PeerName(user)
	}

	var declared []operation.Operation
	for _, f := range features {
		if d, ok := f.(operation.Declarer); ok {
			declared = append(declared, d.Operations()...)
		}
		if s, ok := f.(AuditSpool); ok {
			r.auditSpool = s
		}
		if g, ok := f.(operation.Grantor); ok {
			x.Grantors = append(x.Grantors, g)
		}
	}

	x.Add(declared...)
	return x
}

// Executor returns this node's executor of administrative operations.
func (r *Router) Executor() *operation.Executor { return r.executor }

// Do runs an administrative operation for code inside the node. If ctx names no caller, the operation runs with
// administrator rights. User-facing interfaces must use Executor instead.
func (r *Router) Do(ctx context.Context, o operation.Operation, in any) (any, error) {
	if operation.CallerOf(ctx) == (operation.Caller{}) {
		ctx = operation.As(ctx, operation.Caller{Role: operation.Administrator})
	}
	return r.executor.Do(ctx, o, in)
}

// Audit writes an audit entry for an event that commits nothing to the control log. For a change, see Executor.Attach.
func (r *Router) Audit(ctx context.Context, what, subject string, outcome error) {
	_ = r.executor.Audit(ctx, what, subject, outcome) // the executor logs failures
}

func (r *Router) recordAudit(ctx context.Context, what, subject string, outcome error) error {
	n := audit.Event{Operation: what, Subject: subject, From: operation.CallerOf(ctx).IP()}
	if outcome != nil {
		n.Code, n.Text = fault.CodeOf(outcome), fault.Public(outcome)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()
	by, at := operation.CallerOf(ctx), time.Now()
	err := r.Propose(ctx, audit.Entry(n))
	if err != nil && r.auditSpool != nil {
		n.Time, n.Actor, n.Surface = at, by.Name, by.Surface
		r.auditSpool.SpoolAudit(n)
	}
	return err
}

// Propose writes entries to the control log on behalf of the caller named in ctx. It returns nil once all entries are
// applied on this node. If the proposal fails, it returns that error, and the entries may or may not be committed.
// Otherwise it returns the error of the first entry that was rejected.
func (r *Router) Propose(ctx context.Context, entries ...*log.Entry) error {
	results, err := r.proposer.Propose(ctx, entries...)
	for _, res := range results {
		if err == nil {
			err = res.Err
		}
	}
	return err
}
