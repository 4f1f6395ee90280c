// Package turn runs a node's built-in STUN and TURN server according to the turn.* settings, and tracks the servers of
// the other nodes. The protocol is in the relay sub-package; feature/telephony/turn issues the credentials.
//
// Callers: cmd/internal/modules lists the edge. Invariants: a node reports only the listeners that
// are open; nothing is polled while the server is off on all nodes.
package turn

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges"
	"muster/edges/turn/relay"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/turnnode"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/monitor"
	"muster/router"
)

// Edge declares the edge. Its listeners are settings, so that they change without a restart.
func Edge() edges.Edge { return edges.Edge{Name: "turn", Harm: monitor.ImpactNone, Open: open} }

// issuer is the feature that advertises the servers and issues their credentials.
type issuer interface {
	relay.Credentials
	ProbeCredentials() (username, password string)
	ExternalServers() []turnnode.External
	UseBuiltIn(turnnode.Cluster)
}

type service struct {
	n        *edges.Node
	issuer   issuer
	wake     chan struct{}
	cancel   func()
	running  sync.WaitGroup
	network  network // used only by run
	draining atomic.Bool

	server   atomic.Pointer[relay.Server]
	status   atomic.Pointer[turnnode.Status] // of this node, without its load
	reports  reports
	counters relay.Counters

	noPort, nodeQuota, nodeRate recentGrowth
}

func open(n *edges.Node) (monitor.Service, error) {
	s := &service{n: n, wake: make(chan struct{}, 1), cancel: func() {}}
	for _, f := range n.Features {
		if i, ok := f.(issuer); ok {
			s.issuer = i
		}
	}
	if s.issuer == nil {
		return nil, fault.New(fault.Internal, "turn.open", "", "internal error: the TURN service cannot start, because this build of musterd does not include it")
	}
	s.closeServer()
	s.issuer.UseBuiltIn(s)
	n.Router.Registry().OnCallNode(statusCall, s.report)
	n.Router.Registry().OnRevoke(s.revoke)
	return s, nil
}

// Name implements monitor.Service.
func (*service) Name() string { return "turn" }

// Needs implements monitor.Service.
func (*service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (s *service) Health() monitor.Health {
	return monitor.Health{State: monitor.Started, Reason: s.listenFailure()}
}

// SetDraining implements edges.Drainable.
func (s *service) SetDraining(on bool) { s.draining.Store(on) }

// Start implements monitor.Service.
func (s *service) Start(context.Context) error {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.running.Go(func() { s.run(ctx) })
	return nil
}

// Stop implements monitor.Service.
func (s *service) Stop(context.Context) error {
	s.cancel()
	s.running.Wait()
	s.closeServer()
	s.reports.reset()
	return nil
}

func (s *service) run(ctx context.Context) {
	for ctx.Err() == nil {
		var next <-chan time.Time
		if s.enabledAnywhere() {
			s.step(ctx)
			next = pause.Tick(pollInterval)
		} else {
			s.closeServer()
			s.reports.reset()
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-next:
		}
	}
}

func (s *service) step(ctx context.Context) {
	defer panics.Recover(s.n.Logger, "turn_panicked", nil)
	s.configure(ctx)
	s.pollInto(ctx, &s.reports)
	if server := s.server.Load(); server != nil {
		server.SetPolicy(s.policy(*s.status.Load()))
	}
}

func (s *service) enabledAnywhere() bool {
	return setEnabled.Get(s.n.State, 0) ||
		slices.ContainsFunc(cluster.Nodes(s.n.State), func(n cluster.Node) bool { return setEnabled.Get(s.n.State, n.ID) })
}

func (s *service) revoke(e router.Revocation) {
	if e.Trust { // a setting changed
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	if server := s.server.Load(); server != nil {
		server.CloseRevoked(func(owner string) bool {
			account, err := jid.Parse(owner)
			return err == nil && e.Affects(account, user.RightLogin)
		})
	}
}
