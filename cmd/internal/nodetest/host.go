package nodetest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/node/options"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/operation"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
)

// CommandTimeout is how long an administrator waits for a command.
const CommandTimeout = 20 * time.Second

// Administrator is the caller of Host.Do.
var Administrator = operation.Caller{Name: "local:0", Surface: "cli", Role: operation.Administrator}

// Host is a machine that runs at most one node at a time. Its fields may change while no node runs.
type Host struct {
	bootstrap.Config
	ID      uint32 // set by Init and Join
	Site    string
	Witness bool

	T       testing.TB // needed by Start and Stop
	Open    Opener
	Net     *simnet.Net // nil: package sockets
	Address string      // its name on Net
	Storage Storage     // nil: the files in Config.Data, of which a crash loses nothing

	OnExit func(status int, reason string) // called when a process has ended by Process.Exit; may be nil
	Spawn  func(*Process) func(func())     // returns how to run code as part of a new process; may be nil

	mu          sync.Mutex
	process     *Process // nil while none runs
	disk        Disk
	diskChanged chan struct{} // closed by SetDisk; nil while no write waits
	processes   sync.WaitGroup
	peerSkew    atomic.Int64 // nanoseconds
}

// NewHost returns a host with real files and the test's sockets. It is killed when the test ends.
func NewHost(tb testing.TB, c bootstrap.Config, open Opener) *Host {
	tb.Helper()
	requireClock(tb)
	h := &Host{Config: c, T: tb, Open: open}
	tb.Cleanup(func() { h.Kill(100) })
	return h
}

// Member describes the node to the cluster that it creates, joins or restores.
func (h *Host) Member() cluster.Member {
	m := Member(h.Config)
	m.Site, m.Witness = h.Site, h.Witness
	return m
}

// Command runs fn as a process of the CLI on this host.
func (h *Host) Command(fn func(context.Context, *Process) error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), CommandTimeout)
	defer cancel()
	p := h.newProcess()
	p.run(func() { err = fn(ctx, p) })
	return err
}

// Init is muster cluster init.
func (h *Host) Init(name, domain string) error {
	create := replication.Init
	if m, ok := h.Storage.(*memory); ok {
		create = m.init
	}

	h.ID = 1
	return h.Command(func(context.Context, *Process) error {
		_, err := create(replication.InitOptions{Dir: h.Data, ClusterName: name, Domain: domain, Node: h.Member()})
		return err
	})
}

// Join is muster node join.
func (h *Host) Join(address string, token pki.Token) error {
	return h.Command(func(ctx context.Context, p *Process) error {
		identity, err := replication.Join(ctx, replication.JoinOptions{Dir: h.Data, Addr: address, Token: token, Node: h.Member(), Network: p})
		if err == nil {
			h.ID = identity.NodeID
		}
		return err
	})
}

// Admit is muster node token on this host, followed by Join on the other.
func (h *Host) Admit(joiner *Host) error {
	var created struct{ Token string }
	if err := h.DoAs(Administrator, CommandTimeout, "node.token", struct{ For time.Duration }{time.Hour}, &created); err != nil {
		return err
	}
	token, err := pki.ParseToken(created.Token)
	if err != nil {
		return err
	}
	return joiner.Join(h.ClusterAdvertise, token)
}

// Launch starts a node in the background unless one runs, and returns its process.
func (h *Host) Launch() *Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.process != nil {
		return h.process
	}

	p := h.newProcess()
	o := options.Options{Config: h.Config, Logger: Logger(), Network: p, Listen: p.Listen, PeerClock: h.peerClock, Exit: p.Exit}
	if h.Storage != nil {
		h.Storage.Mount(p, &o)
	}
	h.process = p
	h.processes.Go(func() { p.run(func() { p.serve(o) }) })
	return p
}

// Start starts a node unless one runs. It does not wait for the node's services.
func (h *Host) Start() {
	h.T.Helper()
	p := h.Launch()
	<-p.started
	if p.err != nil {
		h.T.Fatalf("starting %s: %v", h.Name, p.err)
	}
}

// Restart kills what is left of the previous node, and returns a new one.
func (h *Host) Restart() Node {
	h.T.Helper()
	h.Kill(100)
	h.Start()
	return h.Node()
}

// Stop is Process.Terminate, and fails the test on an error.
func (h *Host) Stop() {
	h.T.Helper()
	if err := h.Process().Terminate(); err != nil {
		h.T.Errorf("stopping %s: %v", h.Name, err)
	}
}

// Kill is kill -9 or a power failure: each write that was not synchronized survives with a chance of keep percent.
func (h *Host) Kill(keep int) {
	h.Process().End(keep)
	if h.Storage == nil {
		h.processes.Wait() // until the node has released its files
	}
}

// Process returns the running process, or nil.
func (h *Host) Process() *Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process
}

// Node returns the node from the end of its start to the beginning of its stop, and otherwise nil.
func (h *Host) Node() Node { return h.Process().Node() }

// Running reports whether there is a Node.
func (h *Host) Running() bool { return h.Node() != nil }

// Ready reports whether the node serves clients.
func (h *Host) Ready() bool {
	n := h.Node()
	if n == nil {
		return false
	}
	ready, _ := n.Runner().Ready()
	return ready
}

// Call runs fn in the node's process. It returns ErrDown if that ends first, and a timeout if fn ignores its context.
func (h *Host) Call(timeout time.Duration, fn func(context.Context, Node) error) error {
	p := h.Process()
	if p.Node() == nil {
		return ErrDown
	}

	return p.call(timeout, func(ctx context.Context) error {
		n := p.Node()
		if n == nil {
			return ErrDown
		}
		return fn(ctx, n)
	})
}

// Do runs an operation as Administrator. in and out, which may be nil, are converted through JSON.
func (h *Host) Do(name string, in, out any) error {
	return h.DoAs(Administrator, Timeout, name, in, out)
}

// DoAs is Do for any caller.
func (h *Host) DoAs(caller operation.Caller, timeout time.Duration, name string, in, out any) error {
	if in == nil {
		in = struct{}{}
	}
	return h.Call(timeout, func(ctx context.Context, n Node) error {
		return n.Router().Executor().Call(operation.As(ctx, caller), name, in, out)
	})
}

// Propose writes entries to the control log through this node.
func (h *Host) Propose(entries ...*log.Entry) ([]fsm.Result, error) {
	for _, e := range entries {
		if e.Actor == "" {
			e.Actor, e.Surface = Administrator.Name, Administrator.Surface
		}
	}

	var results []fsm.Result
	err := h.Call(CommandTimeout, func(ctx context.Context, n Node) (err error) {
		results, err = n.Group().Propose(ctx, entries...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// SkewPeerClock makes the clock by which the node issues and checks peering certificates wrong by d.
func (h *Host) SkewPeerClock(d time.Duration) { h.peerSkew.Store(int64(d)) }

func (h *Host) peerClock() time.Time { return time.Now().Add(time.Duration(h.peerSkew.Load())) }

// FeatureOf returns the feature of a type on a running host.
func FeatureOf[F any](h *Host) (f F) {
	for _, candidate := range h.Node().Features() {
		if f, ok := candidate.(F); ok {
			return f
		}
	}
	h.T.Fatalf("%s has no %T", h.Name, f)
	return f
}
