package node

import (
	"muster/cmd/internal/node/operate"
	"muster/feature/operations/notify"
	"muster/monitor"
)

// teller is the node as alarm notifications see it.
type teller struct{ n *Node }

var _ notify.Host = teller{}

// Name implements notify.Host.
func (t teller) Name() string { return t.n.identity.Name }

// HAFacts implements notify.Host.
func (t teller) HAFacts() monitor.HAFacts { return operate.HAFacts(t.n.machine, t.n.liveness()) }

// Quorum implements notify.Host.
func (t teller) Quorum() monitor.Quorum { return t.n.quorums()[monitor.ControlLog] }
