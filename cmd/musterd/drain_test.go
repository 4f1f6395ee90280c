package main

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

func (n *network) drain(at *nodetest.Host, node string, on bool) error {
	_, err := at.Node().Operator().Drain(n.t.Context(), node, on)
	time.Sleep(time.Second)
	return err
}

func TestDrain(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1, n2, n3 := n.Host("n1"), n.Host("n2"), n.Host("n3")
		for _, node := range []string{"n2", "n2", "n3"} {
			if err := n.drain(n1, node, true); err != nil {
				t.Fatal(err)
			}
		}
		if v := n2.Node().Verdict(); v.Ready || !strings.Contains(v.Reason, "draining") {
			t.Errorf("a draining node: %+v", v)
		}
		n.awaitAlarm(n1, "node-draining/n2", true, 5*time.Second)
		if nodes, _ := n1.Node().Operator().Nodes(n.t.Context()); nodes[0].Draining || !nodes[1].Draining {
			t.Errorf("node list: %+v", nodes)
		}
		if ha, _ := n1.Node().Operator().HA(n.t.Context()); ha.Nodes[0].Text != "" || !strings.Contains(ha.Nodes[1].Text, "draining") {
			t.Errorf("HA status: %+v", ha.Nodes)
		}
		if err := n.drain(n2, "n1", true); !fault.Is(err, fault.NotAllowed) {
			t.Errorf("draining the last node: %v", err)
		}
		if plan, _ := n3.Node().Operator().Upgrade(n.t.Context(), &adminapi.UpgradeTo{}); plan.Nodes[0].Safe || !plan.Nodes[1].Safe || !plan.Nodes[1].Draining || plan.Nodes[2].Safe {
			t.Errorf("plan: %+v", plan)
		}

		if err := n.drain(n1, "n2", false); err != nil || !n2.Node().Verdict().Ready {
			t.Errorf("after canceling: %v, %+v", err, n2.Node().Verdict())
		}
		n3.Stop()
		time.Sleep(2 * time.Second)
		if err := n.drain(n1, "n3", true); !fault.Is(err, fault.Unavailable) {
			t.Errorf("draining a stopped node: %v", err)
		}
		if plan, _ := n1.Node().Operator().Upgrade(n.t.Context(), &adminapi.UpgradeTo{}); plan.Next != "n3" || plan.Nodes[0].Safe || plan.Nodes[1].Safe {
			t.Errorf("with a node down: %+v", plan)
		}
		n3.Start()
		n.recover() // the restart has ended its drain
		n.awaitAlarm(n1, "node-draining/n3", false, 5*time.Second)
	})
}

// TestDrainEndsWithTheLastReadyNode: a drain must not turn a single failure into an outage.
func TestDrainEndsWithTheLastReadyNode(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, []string{"east", "west", nodetest.WitnessSite}, func(n *network) {
		n1 := n.Host("n1")
		if err := n.drain(n1, "n3", true); !fault.Is(err, fault.NotAllowed) {
			t.Errorf("draining a witness: %v", err)
		}
		if err := n.drain(n1, "n1", true); err != nil {
			t.Fatal(err)
		}
		n.Host("n2").Kill(0)
		n.Until("n1 is ready", 5*time.Second, func() bool { return n1.Node().Verdict().Ready })
	})
}
