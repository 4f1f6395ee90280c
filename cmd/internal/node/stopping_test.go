package node

import (
	"testing"

	"muster/cmd/internal/nodetest"
)

func TestStoppingNodeIsNotWithdrawn(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		l.fresh.Store(false)
		if l.nodeState().Outage == "" {
			t.Error("a node that is declared down and keeps running reports no reason")
		}

		l.stopping.Store(true)
		if why := l.nodeState().Outage; why != "" {
			t.Errorf("the others would record the stopped node as running but withdrawn: %s", why)
		}
	})
}
