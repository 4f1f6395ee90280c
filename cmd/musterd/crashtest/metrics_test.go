//go:build (crash || chaos) && linux

package crashtest

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/cmd/musterbench/proc"
)

// metrics are the values of a node's /metrics page, by name with labels.
type metrics map[string]float64

func (n *node) metrics() (metrics, error) {
	status, body, err := n.get("/metrics")
	if err != nil {
		return nil, err
	}
	if status != 200 {
		return nil, fmt.Errorf("status %d", status)
	}
	m := metrics{}
	for line := range bytes.Lines(body) {
		name, value, ok := strings.Cut(strings.TrimSpace(string(line)), " ")
		if i := strings.LastIndexByte(value, ' '); i >= 0 { // a label's value had a space
			name, value = name+" "+value[:i], value[i+1:]
		}
		if v, err := strconv.ParseFloat(value, 64); ok && err == nil && name[0] != '#' {
			m[name] = v
		}
	}
	return m, nil
}

// leaderOf returns the node that leads a log in the highest term; nil if none says so.
func leaderOf(log string, nodes []*node) (who *node, term float64) {
	label := `{log="` + log + `"}`
	for _, n := range nodes {
		m, _ := n.metrics() // a node that does not answer has none
		if m["muster_log_leader"+label] == 1 && m["muster_log_term"+label] > term {
			who, term = n, m["muster_log_term"+label]
		}
	}
	return who, term
}

func leader(nodes []*node) (who *node, term float64) { return leaderOf("control", nodes) }

// mustLeader waits for a leader.
func (c *testCluster) mustLeader() (who *node, term float64) {
	if !eventually(time.Minute, 50*time.Millisecond, func() bool { who, term = leader(c.nodes); return who != nil }) {
		c.t.Fatal("no leader")
	}
	return who, term
}

// resident is the process's resident memory of its own, in bytes. Pages of
// mapped files, such as the log's, belong to the system, which takes them back when it needs them.
func (n *node) resident() int64 {
	return proc.Anonymous(n.PID)
}
