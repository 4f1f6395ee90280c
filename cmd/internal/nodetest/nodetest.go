// Package nodetest starts nodes in Go tests, with the product's timeouts. By default a test has real files and TLS, and runs on
// virtual time over simulated sockets, so the machine's load cannot make a node miss a deadline:
//
//	func TestLogin(t *testing.T) { nodetest.Run(t, testLogin) }
//
//	func testLogin(t *testing.T) {
//		c, ca := nodetest.NewCluster(t)
//		n := nodetest.StartReady(t, node.Open, node.Options{Config: c, Logger: nodetest.Logger()})
//		conn, err := sockets.Dial(t.Context(), "tcp", c.ClientListen)
//	}
//
// The clock advances only while every goroutine waits for a channel or a timer. If a test hangs, look in its stack dump
// for the goroutine that is not "durable": it spins, waits for a mutex, or uses package net instead of package sockets.
//
// A Host creates or joins a cluster, and starts, stops and kills its node. StartCluster and NewMesh put hosts on a
// network that can be partitioned, with disks in memory that can stall and lose writes. That is much cheaper than Run, so
// prefer them unless the test needs real files, TLS between nodes or an edge.
//
// Callers: tests under cmd, and package simulation. They pass node.Open, because package node's own tests could not
// import a package that imports it.
package nodetest

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/network/sockets"
	"muster/internal/testutil/simnet"
)

// Timeout bounds every wait for a condition.
const Timeout = 2 * time.Minute

// drainTime lets the timers of closed connections expire: a bubble's clock stops when its test ends.
const drainTime = 10 * time.Minute

var (
	virtual   atomic.Bool // Run is running
	realTests sync.Map    // names of the tests that called Real
)

// Run runs a test in a testing/synctest bubble, with package sockets on a simnet.Machine and without DNS. That applies
// to the whole process, so the test cannot be parallel. In place of t.Run, use Subtest outside Run, or Step inside.
//
// The clock starts at the real time, because the product compares it with the modification times of files.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Setenv("MUSTER_TEST_VIRTUAL", "1") // panics in a parallel test
	virtual.Store(true)
	defer virtual.Store(false)
	defer WithoutDNS()()
	restore := func() {}
	defer func() { restore() }()
	start := time.Now().Truncate(time.Second)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		machine := simnet.NewMachine()
		restore = sockets.Simulate(machine)
		t.Cleanup(func() {
			machine.Close()
			time.Sleep(drainTime)
		})
		test(t)
	})
}

// Subtest is Run in a subtest.
func Subtest(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Run(t, test) })
}

// WithoutDNS makes all DNS queries of the process fail immediately. Call it outside a bubble.
func WithoutDNS() (restore func()) {
	system := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("the simulated network has no DNS server")
	}}
	// The first lookup creates channels in package net, which must not belong to a bubble.
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "nodetest.invalid")
	return func() { net.DefaultResolver = system }
}

// Real lets a test and its subtests start nodes on real time and real sockets. reason says what cannot be simulated.
// Such a test must not shorten the product's timeouts or assert on elapsed time.
func Real(tb testing.TB, reason string) {
	tb.Helper()
	tb.Log("on real time:", reason)
	realTests.Store(topLevel(tb), true)
}

func topLevel(tb testing.TB) string {
	name, _, _ := strings.Cut(tb.Name(), "/")
	return name
}

func requireClock(tb testing.TB) {
	tb.Helper()
	if _, real := realTests.Load(topLevel(tb)); !real && !virtual.Load() {
		tb.Fatal("start nodes inside nodetest.Run, or give a reason to nodetest.Real")
	}
}

// Step runs a part of a test, and logs its name afterwards if the test has failed. A bubble cannot have subtests.
func Step(tb testing.TB, name string, step func()) {
	defer func() {
		if tb.Failed() {
			tb.Log("end of step:", name)
		}
	}()
	step()
}

// Poll reports whether done returns true within Timeout. The pauses grow, since most probes cost more CPU than an idle node.
func Poll(done func() bool) bool {
	end := time.Now().Add(Timeout)
	for pause := 5 * time.Millisecond; !done(); pause = min(2*pause, 200*time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// Await is Poll that ends the test with the text failure.
func Await(tb testing.TB, failure string, done func() bool) {
	tb.Helper()
	if !Poll(done) {
		tb.Fatal(failure)
	}
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
