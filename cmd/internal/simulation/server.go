package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/cmd/internal/simulation/overlay"
	"muster/replication"
)

// raftTiming makes snapshots frequent, so that a node that was away can need one.
var raftTiming = replication.Timing{SnapshotInterval: 5 * time.Second, SnapshotThreshold: 96, TrailingLogs: 24}

// server is a virtual machine with its own wall clock, a disk with real files, and musterd as a systemd service.
type server struct {
	*nodetest.Host
	d      *datacenter
	drive  *drive
	offset time.Duration // of the wall clock

	enabled  bool              // the administrator has started the service, and neither stopped it nor cut the power
	stopping *nodetest.Process // the latest that systemd was told to stop
	failure  string            // why the service ended without a restart
}

func (d *datacenter) newServer(name string) *server {
	ip := fmt.Sprint("192.0.2.", len(d.busy)+1)
	d.busy[ip] = 0

	s := &server{d: d}
	s.Host = &nodetest.Host{Net: d.Net, Address: ip, Open: nodetest.With(node.Open, s.complete), OnExit: s.exited, Spawn: s.spawn}
	s.Config = bootstrap.Config{Name: name, Cert: certFile, Key: keyFile, ClusterListen: ip + nodetest.ClusterPort,
		ClusterAdvertise: ip + nodetest.ClusterPort, ClientTLSListen: ip + nodetest.ClientPort, HTTPSListen: ip + httpsPort}
	s.drive = newDrive(s.Host)
	s.Storage = s.drive
	return s
}

func (s *server) complete(o *node.Options) {
	p := s.d.current()
	o.Release, o.Logger, o.Raft = "simulation", s.d.logger, raftTiming
	o.Features, o.Edges = modules.Features(o.Release), modules.Edges()
	o.Restart = func(string) {
		if p.End(100) {
			s.launch()
		}
	}
}

// spawn gives a process its own clock, by which the datacenter also recognizes its goroutines.
func (s *server) spawn(p *nodetest.Process) func(func()) {
	clock := overlay.Clock(len(s.d.processes))
	s.d.processes = append(s.d.processes, p)
	s.adjust(clock)
	return clock.Run
}

func (s *server) adjust(clock overlay.Clock) {
	clock.Set(s.offset)
	clock.Delay(s.d.busy[s.Address])
}

func (s *server) adjustRunning() {
	if p := s.Process(); p != nil {
		s.adjust(overlay.Clock(slices.Index(s.d.processes, p)))
	}
}

// setClock steps the wall clock to the true time plus offset.
func (s *server) setClock(offset time.Duration) {
	s.offset = offset
	s.adjustRunning()
}

func (s *server) clockIsWrong() bool { return s.offset != 0 }

// setBusy simulates a CPU shortage: timers, and data from other nodes, are late by a random time up to most.
func (s *server) setBusy(most time.Duration) {
	s.d.busy[s.Address] = most
	s.adjustRunning()
}

func (s *server) isBusy() bool { return s.d.busy[s.Address] > 0 }

// revert boots the machine from its last VM snapshot. It reports false if there is none.
func (s *server) revert() bool {
	if s.drive.image == "" {
		return false
	}
	s.powerOff(100)
	s.drive.restoreImage()
	s.start()
	return true
}

// inspect is Call for a function that only reads the node's memory. It reports whether fn ran.
func (s *server) inspect(fn func(nodetest.Node)) bool {
	return s.Call(0, func(_ context.Context, n nodetest.Node) error { fn(n); return nil }) == nil
}

// health returns the verdict of /health/ready. A witness is ready if it is healthy.
func (s *server) health() (ready bool, reason string) {
	reason = "not running " + s.failure
	s.inspect(func(n nodetest.Node) {
		if s.Witness {
			ready, reason = n.Runner().Ready()
			return
		}
		v := n.Verdict()
		ready, reason = v.Ready, v.Reason
	})
	return ready, reason
}
