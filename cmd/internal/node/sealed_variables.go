package node

import (
	"context"

	"muster/cmd/internal/node/operate"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

// sealedVariables are the variables that release 2.0 stores as secrets.
var sealedVariables = []string{operate.RaiseTimeVariable, "notify.mail.tested", "notify.snmp.tested", "notify.syslog.tested", "notify.webhook.tested"}

// unsealVariables moves those variables out of the table of secrets, after the raise to log.Variables or the restore of
// an earlier backup. A log handler cannot, because it has no key.
func (n *Node) unsealVariables(ctx context.Context) error {
	for _, name := range sealedVariables {
		unchanged := cluster.SecretTable.Unchanged(n.machine, name)
		if unchanged.Tag == "" {
			continue
		}

		value, _ := vault{n}.Open(name) // an unreadable one is of no use, and is deleted
		move, err := fsm.If(unchanged, cluster.PlainVariableEntry(name, value))
		if err != nil {
			return err
		}
		if _, err := n.propose(ctx, move); err != nil && !fault.Is(err, fault.Stale) {
			return err
		}
	}
	return nil
}
