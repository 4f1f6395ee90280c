package datacenter

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/simulation/overlay"
	"muster/internal/fault"
	"muster/replication"
)

// ErrDown is the result of a call to a node that is not running, or that ended before it answered.
var ErrDown = fault.New(fault.Unavailable, "simulation", "", "musterd is not running")

// raftTiming makes snapshots frequent, so that a node that was away can need one.
var raftTiming = replication.Timing{SnapshotInterval: 5 * time.Second, SnapshotThreshold: 96, TrailingLogs: 24}

// Machine is a virtual machine with musterd as a systemd service.
type Machine struct {
	Name, IP string
	Witness  bool
	Disk     Disk
	Failure  string // why the service ended without a restart

	d       *Datacenter
	dir     string // changes when a process ends, so that its remaining goroutines cannot write to the disk
	dirs    int
	image   string // directory of the last VM snapshot
	offset  time.Duration
	enabled bool     // the administrator has started the service
	process *process // nil while none runs
}

// process is one run of musterd or of a command.
type process struct {
	machine  *Machine
	clock    overlay.Clock
	dir      string
	volume   *volume
	node     *node.Node // nil until it has started
	stopping bool
	dead     bool
	ended    chan struct{}
}

// NewMachine returns a machine with an empty disk.
func (d *Datacenter) NewMachine(name string) *Machine {
	d.machines++
	m := &Machine{Name: name, IP: fmt.Sprint("192.0.2.", d.machines), d: d}
	m.dir, d.busy[m.IP] = m.newDir(), 0
	must(os.MkdirAll(m.dir, 0o700))
	return m
}

func (m *Machine) newDir() string {
	m.dirs++
	return fmt.Sprintf("%s/%d", m.IP, m.dirs)
}

func (m *Machine) config() bootstrap.Config {
	return bootstrap.Config{Data: filepath.Join(m.dir, "data"), Name: m.Name, Cert: certFile, Key: keyFile,
		ClusterListen: m.IP + ClusterPort, ClusterAdvertise: m.IP + ClusterPort, ClientTLSListen: m.IP + ClientPort, HTTPSListen: m.IP + HTTPSPort}
}

func (m *Machine) spawn() *process {
	p := &process{machine: m, clock: overlay.Clock(len(m.d.processes)), dir: m.dir, ended: make(chan struct{})}
	p.volume = &volume{FS: vfs.Default, p: p}
	p.clock.Set(m.offset)
	p.clock.Delay(m.d.busy[m.IP])
	m.d.processes = append(m.d.processes, p)
	return p
}

// Enabled reports whether the service was started, and neither stopped nor powered off since.
func (m *Machine) Enabled() bool { return m.enabled }

// Running reports whether a node has started and has not ended.
func (m *Machine) Running() bool { return m.process != nil && m.process.node != nil }

// Start starts the service unless it is Enabled: the administrator does not notice a failed service.
func (m *Machine) Start() {
	if !m.enabled {
		m.enabled = true
		m.launch()
	}
}

func (m *Machine) launch() {
	if !m.enabled || m.process != nil {
		return
	}
	p, conf := m.spawn(), m.config()
	m.process, m.Failure = p, ""
	go p.clock.Run(func() {
		if err := p.run(conf); fault.Is(err, fault.Internal) {
			p.exit(replication.ExitStatus, err.Error())
		} else if err != nil {
			p.exit(1, err.Error())
		}
	})
}

func (p *process) run(conf bootstrap.Config) error {
	const release = "simulation"
	control := &controlLog{v: p.volume}
	n, err := node.Open(node.Options{Config: conf, Release: release, Features: modules.Features(release), Edges: modules.Edges(),
		Logger: p.machine.d.logger, FS: p.volume, LogStore: control, StableStore: control, Raft: raftTiming,
		Exit: p.exit,
		Restart: func(string) {
			if p.end(100) {
				p.machine.launch()
			}
		}})
	if err != nil {
		return err
	}
	path := filepath.Join(replication.LogDir(conf.Data, replication.ControlLog), "log.db") // node.Open may have emptied the directory
	control.BoltStore, err = raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true, MsgpackUseNewTimeFormat: true})
	must(err)
	if err := n.Start(context.Background()); err != nil {
		return err
	}
	p.node = n
	<-p.ended
	n.Kill()
	p.node = nil
	return nil
}

// end detaches the process from the network and the disk. It reports false if the process had already ended.
func (p *process) end(keep int) bool {
	if p == nil || p.dead {
		return false
	}
	m := p.machine
	p.dead, m.process, m.dir = true, nil, m.newDir()
	p.volume.copyTo(m.dir, keep)
	m.d.Net.Reset(m.IP)
	close(p.ended)
	return true
}

func (p *process) exit(status int, reason string) {
	if !p.end(100) {
		return
	}
	m := p.machine
	overlay.Clock(0).Run(func() { m.d.logger.Warn("process_exited", "node", m.Name, "status", status, "reason", reason) })
	if m.d.unit.restarts(status) {
		time.AfterFunc(m.d.unit.delay, m.launch)
	} else {
		m.Failure = fmt.Sprintf("exited with status %d: %s", status, reason)
	}
}

// Kill is kill -9. The service manager restarts the node.
func (m *Machine) Kill() { m.process.exit(137, "SIGKILL") }

// PowerOff ends the process. Each write that was not synchronized survives with a chance of keep percent.
func (m *Machine) PowerOff(keep int) {
	m.enabled = false
	m.process.end(keep)
}

// Stop is systemctl stop. A process that takes too long is killed.
func (m *Machine) Stop() {
	const drainTime, stopTime = 5 * time.Second, 15 * time.Second // as in cmd/musterd
	m.enabled = false
	p := m.process
	if p == nil {
		return
	}
	if p.stopping { // systemd lets the second command wait for the first one's job
		<-p.ended
		return
	}

	p.stopping = true
	_ = m.Call(drainTime, func(ctx context.Context, n *node.Node) error { n.Drain(ctx); return nil })
	_ = m.Call(stopTime, func(ctx context.Context, n *node.Node) error { p.node = nil; return n.Stop(ctx) })
	p.end(100)
	m.launch() // if Start was called meanwhile
}

// SetClock steps the wall clock to the true time plus offset.
func (m *Machine) SetClock(offset time.Duration) {
	if m.offset = offset; m.process != nil {
		m.process.clock.Set(offset)
	}
}

// SetBusy simulates a CPU shortage: timers, and data from other nodes, are late by a random time up to most.
func (m *Machine) SetBusy(most time.Duration) {
	if m.d.busy[m.IP] = most; m.process != nil {
		m.process.clock.Delay(most)
	}
}

// Busy reports whether the machine is short of CPU time.
func (m *Machine) Busy() bool { return m.d.busy[m.IP] > 0 }

// ClockIsWrong reports whether the wall clock differs from the true time.
func (m *Machine) ClockIsWrong() bool { return m.offset != 0 }

// TakeImage takes a VM snapshot of the disk.
func (m *Machine) TakeImage() {
	if m.image = m.newDir(); m.process != nil {
		m.process.volume.copyTo(m.image, 0)
	} else {
		copyDir(m.image, m.dir)
	}
}

// Revert boots the machine from its last VM snapshot. It reports false if there is none.
func (m *Machine) Revert() bool {
	if m.image == "" {
		return false
	}
	m.PowerOff(100)
	m.dir = m.newDir()
	copyDir(m.dir, m.image)
	m.Start()
	return true
}

// Call runs fn in the node's process. It returns ErrDown if that ends first, and a timeout if fn ignores its context.
func (m *Machine) Call(timeout time.Duration, fn func(context.Context, *node.Node) error) error {
	if !m.Running() {
		return ErrDown
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	p, result := m.process, make(chan error, 1)
	go p.clock.Run(func() {
		if p.dead || p.node == nil {
			result <- ErrDown
		} else if err := fn(ctx, p.node); !p.dead {
			result <- err
		}
	})
	select {
	case err := <-result:
		return err
	case <-p.ended:
		return ErrDown
	case <-time.After(timeout + 10*time.Millisecond):
		return fault.New(fault.Timeout, "simulation", m.Name, "the node did not answer")
	}
}

// Inspect is Call for a function that only reads the node's memory. It reports whether fn ran.
func (m *Machine) Inspect(fn func(*node.Node)) bool {
	return m.Call(0, func(_ context.Context, n *node.Node) error { fn(n); return nil }) == nil
}

// Ready returns the verdict of /health/ready. A witness is ready if it is healthy.
func (m *Machine) Ready() (ready bool, reason string) {
	reason = "not running " + m.Failure
	m.Inspect(func(n *node.Node) {
		if m.Witness {
			ready, reason = n.Runner().Ready()
			return
		}
		v := n.Verdict()
		ready, reason = v.Ready, v.Reason
	})
	return ready, reason
}

// Ended reports whether the calling goroutine belongs to a process that has ended.
func (d *Datacenter) Ended() bool { return d.current() != nil && d.current().dead }
