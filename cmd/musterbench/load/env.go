// Package load implements the load generator's scenarios.
//
// Each scenario (such as login, idle, reconnect storm, chat or presence) takes an Env, which specifies the target and
// the measurements, and returns a Result. The subcommands of musterbench are the only callers. Scenarios run in bounded
// time and report every missing stanza as an error, so a server cannot look fast by losing messages.
package load

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Bounds on what a run may ask for.
const (
	maxWorkers = 1024
	maxSources = 250 // 127.0.0.2 to 127.0.0.251
)

// How long a scenario waits for the server to come to rest.
const (
	quietFor      = 400 * time.Millisecond // no stanza for so long is rest
	quietDeadline = 60 * time.Second
)

// pollEvery is how often rest and progress are looked at.
const pollEvery = 50 * time.Millisecond

// Env is what every scenario needs.
type Env struct {
	Target  *target.Target
	Options client.Options // Address is filled in for each connection
	Tree    *proc.Tree     // the server's processes; empty means that nothing of them is reported
	Workers int            // logins under way at once
	Sources int            // how many loopback addresses connections come from; 0: the kernel's choice
	Drain   time.Duration  // how long stanzas may be under way after the clock stops before they count as lost
	Log     *slog.Logger
}

// Check rejects settings that cannot work, with the remedy.
func (e *Env) Check() error {
	switch {
	case len(e.Target.Nodes) == 0 || len(e.Target.Users) == 0:
		return fault.New(fault.BadRequest, "load.check", "", "give a target: --cluster FILE, or --address with --users")
	case e.Workers < 1 || e.Workers > maxWorkers:
		return fault.New(fault.BadRequest, "load.check", "workers", fmt.Sprintf("the number of workers must be 1 to %d", maxWorkers))
	case e.Sources < 0 || e.Sources > maxSources:
		return fault.New(fault.BadRequest, "load.check", "sources", fmt.Sprintf("the number of source addresses must be 0 to %d", maxSources))
	}
	for _, n := range e.Target.Nodes {
		if e.address(n) == "" {
			return fault.New(fault.BadRequest, "load.check", n.Name, "the node has no address for the chosen transport")
		}
	}
	return nil
}

// address returns where the chosen transport is spoken.
func (e *Env) address(n target.Node) string {
	switch e.Options.Transport {
	case client.StartTLS:
		return n.StartTLS
	case client.WebSocket, client.BOSH:
		return n.HTTPS
	}
	return n.DirectTLS
}

// options returns how connection i logs in: nodes and source addresses take turns.
func (e *Env) options(i int, partners []string) client.Options {
	o := e.optionsAt(i, e.Target.Nodes[i%len(e.Target.Nodes)])
	o.Partners = partners
	return o
}

// optionsAt returns how connection i logs in at a node.
func (e *Env) optionsAt(i int, n target.Node) client.Options {
	o := e.Options
	o.Address = e.address(n)
	if e.Sources > 0 {
		o.Source = net.IPv4(127, 0, 0, byte(2+i%e.Sources))
	}
	return o
}

// isRelay reports whether the target speaks the relay's protocol, which has neither rosters nor presence.
func (e *Env) isRelay() bool { return e.Options.Transport == client.Relay }

// users returns the first n users of the target.
func (e *Env) users(n int) ([]target.User, error) {
	if n > len(e.Target.Users) {
		return nil, fault.New(fault.BadRequest, "load.users", "", fmt.Sprintf("the scenario needs %d users, the target has %d; use fewer (such as --sessions), or create more (muster demo run --users)", n, len(e.Target.Users)))
	}
	return e.Target.Users[:n], nil
}

// fleet is a set of sessions that are logged in and read.
type fleet struct {
	conns  []*client.Conn
	frames atomic.Uint64 // received by all sessions
	ended  atomic.Uint64 // sessions that ended though nobody closed them
	closed atomic.Bool
	wg     sync.WaitGroup
}

// handler gets the frames of session i. It is called from that session's goroutine.
type handler func(i int, conn *client.Conn, frame []byte)

// assemble logs n users in, sends their presence and serves them with handle.
func (e *Env) assemble(ctx context.Context, n int, partners func(i int) []string, handle handler) (*fleet, error) {
	users, err := e.users(n)
	if err != nil {
		return nil, err
	}
	f := &fleet{conns: make([]*client.Conn, n)}
	err = pace.Parallel(ctx, e.Workers, n, func(i int) error {
		var names []string
		if partners != nil {
			names = partners(i)
		}
		conn, err := client.Login(ctx, e.options(i, names), users[i])
		if err != nil {
			return err
		}
		f.serve(i, conn, handle)
		if e.isRelay() {
			return nil
		}
		return conn.Send(available)
	})
	if err != nil {
		f.close()
		return nil, err
	}
	e.Log.Info("sessions_open", "sessions", n)
	return f, f.quiet(ctx)
}

var available = []byte(`<presence/>`)

// serve reads a session until it ends, and answers the server's requests.
func (f *fleet) serve(i int, conn *client.Conn, handle handler) {
	f.read(i, conn, func(frame []byte) {
		if !conn.Reply(frame, benchCaps) && handle != nil {
			handle(i, conn, frame)
		}
	})
}

// read passes every frame of a session to handle until the session ends.
func (f *fleet) read(i int, conn *client.Conn, handle func(frame []byte)) {
	f.conns[i] = conn
	f.wg.Go(func() {
		_ = conn.Serve(func(frame []byte) {
			f.frames.Add(1)
			handle(frame)
		})
		if !f.closed.Load() {
			f.ended.Add(1)
		}
	})
}

// quiet waits until no session has received anything for a while.
func (f *fleet) quiet(ctx context.Context) error {
	deadline := time.Now().Add(quietDeadline)
	last, since := f.frames.Load(), time.Now()
	for time.Since(since) < quietFor {
		if err := pause.For(ctx, pollEvery); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fault.New(fault.Timeout, "load.quiet", "", "the server does not come to rest within a minute")
		}
		if now := f.frames.Load(); now != last {
			last, since = now, time.Now()
		}
	}
	return nil
}

// close ends all sessions and waits for their readers.
func (f *fleet) close() {
	f.closed.Store(true)
	for _, conn := range f.conns {
		if conn != nil {
			_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
			_ = conn.Send([]byte(`</stream:stream>`))
			_ = conn.Close()
		}
	}
	f.wg.Wait()
}

// waitFor polls until done or the deadline, and reports which.
func waitFor(ctx context.Context, limit time.Duration, done func() bool) bool {
	deadline := time.Now().Add(limit)
	for !done() {
		if time.Now().After(deadline) || pause.For(ctx, pollEvery) != nil {
			return done()
		}
	}
	return true
}
