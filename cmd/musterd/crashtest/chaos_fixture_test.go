//go:build chaos && linux

package crashtest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
	"muster/edges/http/adminapi"
)

// crowdSize is how many devices there are: 40 send 200 messages a second in all.
var crowdSize = func() int {
	if n, err := strconv.Atoi(os.Getenv("CHAOS_CLIENTS")); err == nil && n >= 2*partnersOf {
		return n
	}
	return 40
}()

// arena is a cluster with a crowd.
type arena struct {
	*testCluster
	devices []*device
	links   *network // nil: the nodes reach each other directly
	volume  *volume  // nil: all data is in the test's folder
}

// newArena founds a cluster of three on that stage and makes its users. An error says why the stage cannot be set on this machine.
func newArena(t *testing.T, stage string) (a *arena, err error) {
	t.Helper()
	a = &arena{testCluster: newFolder(t)}
	switch stage {
	case onLinks:
		a.links = newNetwork(a.testCluster)
		a.front = func(n *node) string { return a.links.front(t, n) }
		t.Cleanup(a.links.close)
	case onVolume:
		if a.volume, err = newVolume(a.testCluster, t, "three"); err != nil {
			return nil, err
		}
	}
	a.found(t, "one", "two", "three")
	a.devices = a.crowd(crowdSize)
	return a, nil
}

// The stages.
const (
	plain    = ""
	onLinks  = "links"  // the nodes reach each other through a network that can be held up
	onVolume = "volume" // one node's data is on a file system of its own
)

// leader returns the node that leads a log.
func (a *arena) leader(log string) *node {
	a.t.Helper()
	var who *node
	if !eventually(30*time.Second, 100*time.Millisecond, func() bool { who, _ = leaderOf(log, a.nodes); return who != nil }) {
		a.t.Fatalf("the %s log has no leader", log)
	}
	return who
}

// follower returns a node that leads neither log, or else not the message log.
func (a *arena) follower() *node {
	messages, control := a.leader("message"), a.leader("control")
	for _, n := range a.nodes {
		if n != messages && n != control {
			return n
		}
	}
	return a.nodes[(slices.Index(a.nodes, messages)+1)%len(a.nodes)]
}

// removable is a node that is not the publisher, and leads the message log only if it must.
func (a *arena) removable() *node {
	messages := a.leader("message")
	for _, n := range a.nodes[1:] { // the first is the publisher
		if n != messages {
			return n
		}
	}
	return messages
}

// trial is one fault with the load around it.
type trial struct {
	*arena
	name    string
	ledger  *ledger.Ledger
	herded  []*device // further ones, which only wait
	at      time.Time // of the fault
	noticed time.Duration
	remarks []string
}

func (c *trial) remark(format string, args ...any) {
	c.remarks = append(c.remarks, fmt.Sprintf(format, args...))
}

// watch notes when the cluster has decided that a hit node failed.
func (c *trial) watch(ctx context.Context, hit *node) {
	for ctx.Err() == nil {
		for _, n := range c.others(hit) {
			var ha adminapi.HA
			if n.call(2*time.Second, http.MethodGet, "/ha", nil, &ha) != nil {
				continue
			}
			for _, h := range ha.History {
				if h.Node == hit.name && h.Event == "failed over" && h.At.After(c.at) {
					c.noticed = h.At.Sub(c.at)
					return
				}
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// during runs fn while the others are watched for noticing that hit is down.
func (c *trial) during(hit *node, fn func()) {
	c.at = time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var watch sync.WaitGroup
	watch.Go(func() { c.watch(ctx, hit) })
	fn()
	cancel()
	watch.Wait()
}
