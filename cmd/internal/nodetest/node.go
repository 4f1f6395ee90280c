package nodetest

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/node/options"
	"muster/fsm"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/pki"
	"muster/router"
)

// Node is a *node.Node.
type Node interface {
	Start(context.Context) error
	Drain(context.Context)
	Stop(context.Context) error
	Kill()

	Alarms() *health.Alarms
	Features() []router.Feature
	Group() *replication.Group
	Identity() *pki.Identity
	Messages() *replication.Group
	MessageState() *fsm.Machine
	Operator() *operate.Operator
	Router() *router.Router
	Runner() *monitor.Runner
	State() *fsm.Machine
	Verdict() monitor.NodeVerdict
}

// Opener opens a host's node.
type Opener func(options.Options) (Node, error)

// With returns an Opener that completes the options of each process, as with its own features. open is node.Open.
func With[N Node](open func(options.Options) (N, error), complete func(*options.Options)) Opener {
	return func(o options.Options) (Node, error) {
		complete(&o)
		return open(o)
	}
}

// stopTime bounds a graceful shutdown on virtual time.
const stopTime = 10 * time.Second

// Logger returns a logger that writes to standard error if MUSTER_TEST_LOG is set, and otherwise nowhere.
func Logger() *slog.Logger {
	if os.Getenv("MUSTER_TEST_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	return slog.New(slog.DiscardHandler)
}

// Open opens a node without starting it, and kills it when the test ends. open is node.Open.
func Open[N Node](tb testing.TB, open func(options.Options) (N, error), o options.Options) (N, error) {
	tb.Helper()
	requireClock(tb)
	n, err := open(o)
	if err == nil {
		tb.Cleanup(n.Kill)
	}
	return n, err
}

// Start opens and starts a node. It does not wait for the node's services.
func Start[N Node](tb testing.TB, open func(options.Options) (N, error), o options.Options) N {
	tb.Helper()
	n, err := Open(tb, open, o)
	check(tb, err)
	check(tb, n.Start(tb.Context()))
	return n
}

// StartReady is Start followed by AwaitReady.
func StartReady[N Node](tb testing.TB, open func(options.Options) (N, error), o options.Options) N {
	tb.Helper()
	n := Start(tb, open, o)
	AwaitReady(tb, n)
	return n
}

// AwaitReady waits until a node serves clients.
func AwaitReady(tb testing.TB, n Node) {
	tb.Helper()
	var reason string
	if !Poll(func() (ready bool) { ready, reason = n.Runner().Ready(); return ready }) {
		tb.Fatal("the node is not ready: ", reason)
	}
}

// Stop shuts a node down gracefully, unless it has already ended.
func Stop(tb testing.TB, n Node) {
	tb.Helper()
	limit := Timeout
	if virtual.Load() {
		limit = stopTime
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		tb.Errorf("stopping the node: %v", err)
	}
}

// Serve runs a node until SIGTERM, in a test binary that was started as a child process in place of musterd.
func Serve[N Node](open func(options.Options) (N, error), o options.Options) error {
	n, err := open(o)
	if err != nil {
		return err
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	if err := n.Start(context.Background()); err != nil {
		return err
	}
	<-stop
	return n.Stop(context.Background())
}
