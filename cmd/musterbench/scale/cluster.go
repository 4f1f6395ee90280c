package scale

import (
	"context"
	"fmt"
	"net/http"
	"sort"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/testbed"
	"muster/edges/http/adminapi"
	"muster/monitor"
)

const (
	noNode          = -1
	replicationGood = 2 // adminapi.Replication.State
	adminTimeout    = 10 * time.Second
)

// node is one cluster member, across restarts.
type node struct {
	*localcluster.Node
	peakRSS testbed.PeakRSS
}

func (n *node) call(ctx context.Context, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	return n.Admin.Call(ctx, method, path, in, out)
}

// cluster observes the nodes through their administrative sockets.
type cluster struct {
	*localcluster.Cluster
	nodes []*node
	down  int // the node that was stopped on purpose, or noNode

	controlTerm, messageTerm uint64 // the highest Raft terms seen
	controlLeader            string // the last one seen
	messageLeader            int    // the last one seen
	misplaced                int    // percentages of users who have yet to fail over or fall back, summed over the nodes
}

func newCluster(local *localcluster.Cluster) *cluster {
	c := &cluster{Cluster: local, down: noNode}
	for _, n := range local.Nodes {
		c.nodes = append(c.nodes, &node{Node: n})
	}
	return c
}

// cpu returns the CPU time of all processes that a node has had.
func (c *cluster) cpu(n *node) (total time.Duration) {
	for _, p := range c.Processes() {
		if p.Name == n.Name {
			total += testbed.CPU(p)
		}
	}
	return total
}

// crashed returns an error if a node has exited unexpectedly.
func (c *cluster) crashed() error {
	for i, n := range c.nodes {
		if i != c.down && !n.Running() {
			return fmt.Errorf("%s exited unexpectedly (%s); see %s", n.Name, n.Process.State(), n.Log)
		}
	}
	return nil
}

func (c *cluster) survivor() *node { return c.nodes[(c.down+1)%len(c.nodes)] }

// replication reads the state of both logs and records their terms and leaders. leader is that of the message log, or noNode.
func (c *cluster) replication(ctx context.Context) (state adminapi.Replication, leader int, err error) {
	leader = noNode
	err = c.survivor().call(ctx, http.MethodGet, "/replication", nil, &state)
	for _, n := range state.Nodes {
		c.controlTerm = max(c.controlTerm, n.Term)
	}
	for _, l := range state.Logs {
		if l.Log != "message" {
			continue
		}
		for _, n := range l.Nodes {
			c.messageTerm = max(c.messageTerm, n.Term)
		}
		for i, n := range c.nodes {
			if n.Name == l.Leader && i != c.down {
				leader = i
				c.messageLeader, c.controlLeader = i, state.Leader
			}
		}
	}
	return state, leader, err
}

// unhealthy returns why the cluster has not converged, or "". With a node down, its users must have failed over.
// Otherwise all users must be on their home nodes, and the cluster must tolerate the loss of any node.
func (c *cluster) unhealthy(ctx context.Context) string {
	var ha adminapi.HA
	if err := c.survivor().call(ctx, http.MethodGet, "/ha", nil, &ha); err != nil {
		return err.Error()
	}

	c.misplaced = 0
	for _, n := range ha.Nodes {
		if c.down != noNode && n.Node == c.nodes[c.down].Name {
			c.misplaced += n.Home
		} else {
			c.misplaced += 100 - n.Home
		}
	}

	sort.SliceStable(ha.Nodes, func(i, j int) bool { return ha.Nodes[i].Home < ha.Nodes[j].Home }) // name the node whose users move
	for _, n := range ha.Nodes {
		pending := n.State != monitor.HANormal
		if c.down != noNode {
			pending = n.Node == c.nodes[c.down].Name && (n.State == monitor.HANormal || n.Users > 0 && n.Home > 0)
		}
		if pending {
			return fmt.Sprintf("%s is in state %q and serves %d%% of its users", n.Node, n.State, n.Home)
		}
	}
	state, leader, err := c.replication(ctx)
	switch {
	case err != nil:
		return err.Error()
	case state.Leader == "" || leader == noNode:
		return "a log has no leader"
	case c.down != noNode:
		return ""
	case state.State != replicationGood:
		return fmt.Sprintf("the replication state is %d", state.State)
	}
	for _, n := range c.nodes {
		var status adminapi.Status
		if err := n.call(ctx, http.MethodGet, "/status", nil, &status); err != nil {
			return err.Error()
		}
		if !status.Ready || !status.Complete {
			return fmt.Sprintf("%s is not ready: %s %s", n.Name, status.Reason, status.Missing)
		}
	}
	return ha.OneMore
}
