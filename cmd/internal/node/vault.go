package node

import (
	"context"

	"muster/cmd/internal/node/operate"
	"muster/feature/backups"
	"muster/feature/calendar"
	"muster/feature/calls"
	"muster/feature/journal"
	"muster/feature/notify"
	"muster/feature/postgres"
	"muster/feature/reports"
	"muster/fsm/cluster"
	"muster/internal/report"
	"muster/replication/pki"
)

// vault is the cluster's secrets, for features that need one.
type vault struct{ n *Node }

var _ calls.Vault = vault{}

// openVault gives the secrets to the features that use them.
func (n *Node) openVault() {
	for _, f := range n.o.Features {
		switch f := f.(type) {
		case *backups.Feature:
			f.Use(archivist{vault{n}})
		case *calendar.Feature:
			f.UseVault(vault{n})
		case *calls.Feature:
			f.Use(vault{n})
		case *journal.Feature:
			f.UseVault(vault{n})
		case *notify.Feature:
			f.Use(&teller{vault{n}})
		case *postgres.Feature:
			f.UseVault(vault{n})
		case *reports.Feature:
			f.Use(n.shelf())
		}
	}
}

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
	return &reports.Shelf{State: n.machine, Propose: n.router.Propose, Kinds: operate.Kinds,
		Make: func(ctx context.Context, kind string) (report.Report, error) { return n.Operator().Report(ctx, kind) }}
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
