package demo

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// Times of a node's process.
const (
	answerTime = 30 * time.Second // from its start to an answer on its socket
	readyTime  = 60 * time.Second // from then until it serves clients
	lookStep   = 100 * time.Millisecond
)

// listens reports whether something answers on the node's administrative socket.
func listens(n *localcluster.Node) bool {
	c, err := net.DialTimeout("unix", filepath.Join(n.Data, adminapi.SocketName), time.Second)
	if err != nil {
		return false
	}
	c.Close()
	return true
}

// start runs the node's process in a session of its own, so that a Ctrl-C reaches only the caller.
func (c *Cluster) start(node int, binary string) error {
	n := c.Nodes[node]
	if listens(n) {
		return fault.New(fault.Conflict, "demo.start", n.Name, fmt.Sprintf("%s is already running (process %d)", n.Name, n.PID))
	}

	n.Attr = &syscall.SysProcAttr{Setsid: true}
	return n.Start(binary)
}

// console is the address of the node's web console.
func console(n *localcluster.Node) string { return "https://" + n.Addresses.HTTPS + "/" }

// awaitAnswer waits until the node's API works.
func awaitAnswer(ctx context.Context, n *localcluster.Node) error {
	return n.Await(ctx, answerTime, "did not answer", func(ctx context.Context) bool {
		return n.Admin.Call(ctx, http.MethodGet, "/services", nil, new(adminapi.Services)) == nil
	})
}

// requireStopped fails if a node runs.
func (c *Cluster) requireStopped() error {
	var pids []string
	for _, n := range c.Nodes {
		if listens(n) {
			pids = append(pids, strconv.Itoa(n.PID))
		}
	}
	if len(pids) == 0 {
		return nil
	}

	text := fmt.Sprintf("the cluster in %s is already running; stop it first with Ctrl-C in its terminal, or with: kill %s", c.Dir, strings.Join(pids, " "))
	return fault.New(fault.Conflict, "demo.run", c.Dir, text)
}
