package scale

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/webchat"
)

// dialer finds a node as a web chat without a load balancer does.
type dialer struct {
	webchat.Connection
	open   func(ctx context.Context, node int) (*client.Conn, error)
	failed func(node int, err error) // err is nil if another node answered first

	order         []int // nodes
	first         int   // index in order at which each round begins
	tried, rounds int
	busy          busyNodes
}

// busyNodes are the nodes that have queued a connection and then closed it. A page waits at one of them at a time.
type busyNodes struct {
	turns    []int
	refusals int
	until    time.Time
}

func (b busyNodes) spared(node int) bool {
	return slices.Contains(b.turns, node) && (node != b.turns[0] || time.Now().Before(b.until))
}

// nodeOrder returns the order in which a page that origin has served tries the nodes.
func nodeOrder(nodes, origin int) []int {
	order := rand.Perm(nodes)
	return append([]int{origin}, slices.DeleteFunc(order, func(node int) bool { return node == origin })...)
}

// loggedIn makes a node the first one to try next time.
func (d *dialer) loggedIn(node int) { d.first, d.tried, d.rounds = slices.Index(d.order, node), 0, 0 }

type attempt struct {
	node   int
	conn   *client.Conn
	err    error
	queued bool // it ended after QueuedTime, but not by a timeout
}

// dial tries the nodes until a WebSocket is open. After a failed login, the next call continues the round.
func (d *dialer) dial(ctx context.Context) attempt {
	ctx, cancel := context.WithCancel(ctx)
	results, pending := make(chan attempt, len(d.order)), map[int]bool{}
	defer func() {
		cancel()
		for range len(pending) {
			d.abandon(<-results)
		}
	}()

	for {
		node, wait := d.next()
		if pending[node] || d.busy.spared(node) {
			continue
		}
		if node != noNode {
			pending[node] = true
			go func() { results <- d.try(ctx, node) }()
		}

		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return attempt{err: ctx.Err()}
			case <-wait:
				waiting = false
			case a := <-results:
				delete(pending, a.node)
				if a.err == nil {
					d.busy = busyNodes{}
					return a
				}
				d.noteFailure(a)
				d.failed(a.node, a.err)
				waiting = a.node != node
			}
		}
	}
}

// next returns the node to try, or noNode for the pause after a round, and when to go on without an answer.
func (d *dialer) next() (node int, wait <-chan time.Time) {
	if d.tried == len(d.order) {
		d.tried = 0
		d.rounds++
		mean := d.Pauses[min(d.rounds, len(d.Pauses)-1)].Duration()
		return noNode, time.After(mean*3/4 + rand.N(mean/2))
	}

	node = d.order[(d.first+d.tried)%len(d.order)]
	d.tried++
	return node, time.After(d.HeadStart.Duration())
}

func (d *dialer) try(ctx context.Context, node int) attempt {
	ctx, cancel := context.WithTimeout(ctx, d.ConnectTime.Duration())
	defer cancel()

	began := time.Now()
	conn, err := d.open(ctx, node)
	return attempt{node, conn, err, ctx.Err() == nil && time.Since(began) > d.QueuedTime.Duration()}
}

func (d *dialer) noteFailure(a attempt) {
	b := &d.busy
	hadTurn := len(b.turns) == 0 || b.turns[0] == a.node
	b.turns = slices.DeleteFunc(b.turns, func(node int) bool { return node == a.node })
	if !a.queued || len(d.BusyPauses) == 0 {
		return
	}

	b.turns = append(b.turns, a.node)
	if hadTurn {
		longest := d.BusyPauses[min(b.refusals, len(d.BusyPauses)-1)].Duration()
		b.until = time.Now().Add(rand.N(longest))
		b.refusals++
	}
}

func (d *dialer) abandon(a attempt) {
	if a.conn != nil {
		_ = a.conn.Close()
	}
	d.failed(a.node, nil)
}
