//go:build chaos && linux

package crashtest

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"muster/edges/http/adminapi"
	"muster/monitor"
)

// downTime is how long a killed node stays away.
const downTime = 8 * time.Second

// killFor kills a node and brings it back.
func (c *trial) killFor(n *node, down time.Duration) {
	c.during(n, func() {
		n.kill()
		time.Sleep(down)
	})
	c.revive(n)
}

// revive starts a node and waits until it serves.
func (c *trial) revive(n *node) {
	begun := time.Now()
	n.start()
	n.awaitReady(readyTime)
	c.remark("ready again in %.1f s", time.Since(begun).Seconds())
}

func killLeader(c *trial) { c.killFor(c.leader("message"), downTime) }

// killHome kills a node that leads no log: what is hit are the homes and the sessions there.
func killHome(c *trial) { c.killFor(c.follower(), downTime) }

// killTwice kills the node again as soon as it serves, and then the one that leads by now.
func killTwice(c *trial) {
	n := c.follower()
	c.killFor(n, 2*time.Second)
	n.kill()
	time.Sleep(2 * time.Second)
	c.revive(n)
	c.awaitVoters()
	c.killFor(c.leader("message"), downTime)
}

func killAll(c *trial) {
	c.at = time.Now()
	var all sync.WaitGroup
	for _, n := range c.nodes {
		all.Go(n.kill)
	}
	all.Wait()
	time.Sleep(time.Second)
	for _, n := range c.nodes {
		n.start()
	}
	for _, n := range c.nodes {
		n.awaitReady(readyTime)
	}
	c.remark("serving after %.1f s", time.Since(c.at).Seconds())
}

// stopLeader shuts the leader down gracefully, and starts it again.
func stopLeader(c *trial) {
	n := c.leader("message")
	c.during(n, func() {
		n.stop()
		time.Sleep(downTime)
	})
	c.revive(n)
}

// saturate keeps four busy processes per core running beside the cluster. No node may be declared down.
func saturate(c *trial) {
	c.at = time.Now()
	term := c.term()
	ctx, cancel := context.WithTimeout(c.t.Context(), longer(time.Minute, 10*time.Minute))
	defer cancel()
	var busy sync.WaitGroup
	for range 4 * runtime.NumCPU() {
		busy.Go(func() { _ = exec.CommandContext(ctx, "sh", "-c", "while :; do :; done").Run() }) // killed at the timeout
	}
	busy.Wait()
	c.checkNoFailover(term)
}

// throttle gives each node an eighth of its time, as an overcommitted host does. Every node must name the cause, and none may
// be declared down.
func throttle(c *trial) {
	c.at = time.Now()
	term := c.term()
	end := c.at.Add(longer(20*time.Second, time.Minute))
	var throttled sync.WaitGroup
	for _, n := range c.nodes {
		throttled.Go(func() {
			for time.Now().Before(end) {
				stopped := 200*time.Millisecond + rand.N(400*time.Millisecond)
				n.signal(syscall.SIGSTOP)
				time.Sleep(stopped)
				n.signal(syscall.SIGCONT)
				time.Sleep(stopped / 7)
			}
		})
	}
	throttled.Wait()
	for _, n := range c.nodes {
		c.awaitAlarm(n, monitor.FaultCPU+"/"+n.name, true, 5*time.Second)
	}
	c.checkNoFailover(term)
	for _, n := range c.nodes {
		c.awaitAlarm(n, monitor.FaultCPU+"/"+n.name, false, 2*monitor.ShortageHold)
	}
}

// checkNoFailover fails the case if a node has failed over since it began, and reports the elections since term.
func (c *trial) checkNoFailover(term float64) {
	var ha adminapi.HA
	c.nodes[0].must(http.MethodGet, "/ha", nil, &ha)
	for _, h := range ha.History {
		if h.At.After(c.at) && h.Event == "failed over" {
			c.t.Errorf("false failover: %+v", h)
		}
	}
	c.remark("%.0f terms", c.term()-term)
}

// restartInTurn stops each node in good order and starts it again.
func restartInTurn(c *trial) {
	c.at = time.Now()
	for _, n := range c.nodes {
		n.stop()
		n.start()
		n.awaitReady(readyTime)
		c.awaitVoters()
	}
}

// drainInTurn is restartInTurn with a drain before each stop.
func drainInTurn(c *trial) {
	c.at = time.Now()
	for _, n := range c.nodes {
		if out := n.mustMuster("node", "drain", n.name); !strings.Contains(out, n.name+" is drained") {
			c.t.Errorf("node drain: %s", out)
		}
		n.stop()
		n.start()
		n.awaitReady(readyTime)
		c.awaitVoters()
	}
}

// freeze stops a node's process for a while (a gray failure: its sockets live on).
func (c *trial) freeze(n *node, d time.Duration) {
	c.during(n, func() {
		n.signal(syscall.SIGSTOP)
		time.Sleep(d)
		n.signal(syscall.SIGCONT)
	})
	n.awaitReady(readyTime)
}

func freezeLeader(d time.Duration) func(*trial) {
	return func(c *trial) { c.freeze(c.leader("message"), d) }
}

func freezeFollower(d time.Duration) func(*trial) {
	return func(c *trial) { c.freeze(c.follower(), d) }
}

// starve leaves a node no file descriptors for new connections, and takes all that are left.
func starve(c *trial) {
	n := c.follower()
	pid := n.PID
	var was unix.Rlimit
	open, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/fd")
	if err == nil {
		err = unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &was)
	}
	if err == nil {
		few := unix.Rlimit{Cur: uint64(len(open)) + 10, Max: was.Max}
		err = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &few, nil)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.during(n, func() {
		var held []net.Conn
		for range 60 {
			if conn, err := net.DialTimeout("tcp", n.Addresses.Client, time.Second); err == nil {
				held = append(held, conn)
			}
		}
		time.Sleep(10 * time.Second)
		for _, conn := range held {
			conn.Close()
		}
	})
	if !n.running() {
		c.t.Errorf("the process ended with status %d", n.Process.State().ExitCode())
		n.start()
	} else if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, &was, nil); err != nil {
		c.t.Fatal(err)
	}
	n.awaitReady(readyTime)
}
