package scenarios_test

import (
	"context"

	builtin "muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/internal/jid"
)

// registerBuiltins gives a node the account operations that XEP-0133 presents.
func (n *node) registerBuiltins() {
	builtin.New(builtin.Parts{
		Self: n.id, State: n.machine, Proposer: n.w, Replication: upToDate{}, Router: n.router, Presence: n.base.Presence,
		Logins: func(context.Context, adminapi.LoginQuery) adminapi.Logins { return adminapi.Logins{} },
		EndSessions: func(ctx context.Context, who jid.JID) error {
			_, err := n.router.TerminateSessions(ctx, who)
			return err
		},
	}).Register(n.router.Executor())
}

// upToDate is a log that never lags.
type upToDate struct{ builtin.Log }

func (upToDate) ReadIndex(context.Context) (uint64, error) { return 0, nil }
func (upToDate) WaitIndex(context.Context, uint64) error   { return nil }
