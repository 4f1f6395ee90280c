package node

import (
	"context"

	"muster/cmd/internal/node/operate"
	"muster/feature/operations/reports"
	"muster/fsm/cluster"
	"muster/internal/format/report"
	"muster/replication/pki"
	"muster/router"
)

// vault is the cluster's secrets, for features that need one.
type vault struct{ n *Node }

var _ router.Secrets = vault{}

// run carries an operation out that needs no input.
func (n *Node) run(ctx context.Context, name string) (any, error) {
	o, err := n.router.Executor().Lookup(name)
	if err != nil {
		return nil, err
	}
	in, err := o.Fill(nil)
	if err != nil {
		return nil, err
	}
	return n.router.Do(ctx, o, in)
}

// shelf makes and keeps reports.
func (n *Node) shelf() *reports.Shelf {
	return &reports.Shelf{State: n.machine, Propose: n.change, Kinds: operate.Kinds,
		Make: func(ctx context.Context, kind string, rows int) (report.Report, error) {
			return n.Operator().Report(ctx, kind, rows)
		}}
}

// Seal encrypts a secret for the log; name is where it will stand.
func (v vault) Seal(name, secret string) ([]byte, error) {
	return pki.Seal(v.n.identity.ClusterKey, []byte(secret), name)
}

// Open returns a secret; "" if there is none.
func (v vault) Open(name string) (string, error) {
	sealed, ok := cluster.Secret(v.n.machine, name)
	if !ok {
		return "", nil
	}
	plain, err := pki.Open(v.n.identity.ClusterKey, sealed, name)
	return string(plain), err
}
