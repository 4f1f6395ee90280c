package nodetest

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"muster/cmd/internal/node/options"
	"muster/internal/fault"
	"muster/replication"
	"muster/replication/mesh"
)

// ErrDown is the result of a call to a node that is not running, or that ended before it answered.
var ErrDown = fault.New(fault.Unavailable, "nodetest", "", "musterd is not running")

// shutdownTime bounds a graceful shutdown, as in cmd/musterd.
const shutdownTime = 15 * time.Second

// Process is one run of a node or of a command. Node, End, Exit and Terminate accept a nil Process.
type Process struct {
	Host *Host

	run     func(func())
	node    atomic.Pointer[Node]
	err     error         // of the start
	started chan struct{} // closed when the start has succeeded or failed
	dead    atomic.Bool
	ended   chan struct{} // closed after dead is set and the disk is detached
}

func (h *Host) newProcess() *Process {
	p := &Process{Host: h, run: func(fn func()) { fn() }, started: make(chan struct{}), ended: make(chan struct{})}
	if h.Spawn != nil {
		p.run = h.Spawn(p)
	}
	return p
}

func (p *Process) serve(o options.Options) {
	if n := p.start(o); n != nil {
		<-p.ended
		n.Kill()
	}
}

func (p *Process) start(o options.Options) Node {
	defer close(p.started) // a failed store ends the goroutine
	n, err := p.Host.Open(o)
	if err == nil {
		err = n.Start(context.Background())
	}

	p.err = err
	switch {
	case err == nil:
		p.node.Store(&n)
		return n
	case fault.Is(err, fault.Internal): // the statuses are those of cmd/musterd
		p.Exit(replication.ExitStatus, err.Error())
	default:
		p.Exit(1, err.Error())
	}
	return nil
}

// Node is Host.Node for this process.
func (p *Process) Node() Node {
	if p == nil || p.Ended() {
		return nil
	}
	if n := p.node.Load(); n != nil {
		return *n
	}
	return nil
}

// Ended reports whether the process has ended. Its goroutines may still run.
func (p *Process) Ended() bool { return p.dead.Load() }

// Wait returns when the process has ended.
func (p *Process) Wait() { <-p.ended }

// End detaches the process from Host.Net and Host.Storage; keep is that of Host.Kill. It reports false if the process
// had already ended.
func (p *Process) End(keep int) bool {
	if p == nil {
		return false
	}
	h := p.Host
	h.mu.Lock()
	defer h.mu.Unlock()
	if p.dead.Swap(true) {
		return false
	}

	h.process = nil
	if h.Net != nil {
		h.Net.Reset(h.Address) // first, so that no write is acknowledged after the disk was copied
	}
	if h.Storage != nil {
		h.Storage.Crash(keep)
	}
	close(p.ended)
	return true
}

// Exit is os.Exit.
func (p *Process) Exit(status int, reason string) {
	if p.End(100) && p.Host.OnExit != nil {
		p.Host.OnExit(status, reason)
	}
}

// Terminate stops the node gracefully, without draining it first. A node that takes too long is killed.
func (p *Process) Terminate() (err error) {
	if n := p.Node(); n != nil {
		p.node.Store(nil)
		err = p.call(shutdownTime, n.Stop)
	}
	p.End(100)
	return err
}

func (p *Process) call(timeout time.Duration, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	result := make(chan error, 1)
	go p.run(func() {
		defer func() {
			if p.Ended() {
				_ = recover() // its stores were closed under fn
			}
		}()
		if err := fn(ctx); !p.Ended() {
			result <- err
		}
	})

	select {
	case err := <-result:
		return err
	case <-p.ended:
		return ErrDown
	case <-time.After(timeout + 10*time.Millisecond):
		return fault.New(fault.Timeout, "nodetest", p.Host.Name, "the node did not answer")
	}
}

func (p *Process) network() mesh.Network {
	if p.Host.Net == nil {
		return mesh.TCP{}
	}
	return p.Host.Net.Host(p.Host.Address)
}

// Listen implements mesh.Network.
func (p *Process) Listen(address string) (net.Listener, error) {
	if p.Ended() {
		return nil, ErrDown
	}
	return p.network().Listen(address)
}

// Dial implements mesh.Network.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	if p.Ended() {
		return nil, ErrDown
	}
	conn, err := p.network().Dial(ctx, address)
	if err == nil && p.Ended() {
		return nil, errors.Join(ErrDown, conn.Close())
	}
	return conn, err
}
