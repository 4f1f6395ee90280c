// Package freeport finds addresses on this machine for the real servers of
// tests. Its callers are tests only.
//
// Invariant: a port stays free until the test listens on it, as far as that can
// be: it is one that the system gives to no connection by itself, that this
// process has not given out before, and that lies in a block which this process
// has claimed: a server that a test starts again finds its port as it left it.
package freeport

import (
	"fmt"
	"net"
	"os"
	"sync"
	"testing"
)

// The ports are below those that systems take for outgoing connections.
const (
	lowest = 20_000
	count  = 12_000
	own    = 200 // ports per block
)

var (
	mu     sync.Mutex
	claims []net.Listener // on the first port of each block of this process; open until it exits
	next   = os.Getpid() % (count / own) * own
)

// Address returns host:port on the loopback interface where nobody listens.
func Address(tb testing.TB) string {
	tb.Helper()
	mu.Lock()
	defer mu.Unlock()
	for range count {
		address, first := fmt.Sprintf("127.0.0.1:%d", lowest+next%count), next%own == 0
		next++
		ln, err := net.Listen("tcp", address)
		switch {
		case first && err != nil: // the block is taken
			next += own - 1
		case first:
			claims = append(claims, ln)
		case err == nil:
			ln.Close()
			if udp, err := net.ListenPacket("udp", address); err == nil { // SIP listens on both
				udp.Close()
				return address
			}
		}
	}
	tb.Fatal("no free port")
	return ""
}
