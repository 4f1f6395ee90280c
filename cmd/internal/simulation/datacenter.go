package simulation

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/cmd/internal/simulation/overlay"
	"muster/internal/network/sockets"
	"muster/internal/security/certs"
	"muster/internal/testutil/simnet"
)

const (
	imDomain  = nodetest.SimDomain
	httpsPort = ":8443"
	adminPort = ":admin" // stands for a machine's only Unix socket

	workstation = "198.51.100.1" // has the sockets that the simulation itself opens

	certFile, keyFile = "cert.pem", "key.pem"
)

// datacenter is the network of the servers. It takes over the sockets and the working directory of the process.
type datacenter struct {
	Net   *simnet.Net
	trust *tls.Config // verifies the nodes' server certificate

	unit      Unit
	logger    *slog.Logger
	busy      map[string]time.Duration // by IP address, for every server; see server.setBusy
	processes []*nodetest.Process      // by overlay.Clock; nil for the simulation itself
}

func newDatacenter(seed uint64, unit Unit, logger *slog.Logger) *datacenter {
	d := &datacenter{Net: simnet.New(seed), unit: unit, logger: logger, busy: map[string]time.Duration{}, processes: []*nodetest.Process{nil}}
	d.setDelay(0, 0)
	syscall.Umask(0o077)
	sockets.Simulate(network{d})

	ca, err := certs.NewCA("simulation", time.Now())
	must(err)
	cert, key, err := ca.Issue(time.Now(), imDomain, "*."+imDomain)
	must(err)
	must(certs.WriteFiles(certFile, keyFile, append(cert, ca.PEM()...), key))
	d.trust = &tls.Config{ServerName: imDomain, RootCAs: ca.Pool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	return d
}

// Now and then, a busy machine reads another node's data much later than usual.
const longWaitEvery, longWaitFactor = 50, 5

// setDelay sets the latency beyond that of a LAN.
func (d *datacenter) setDelay(base, jitter time.Duration) {
	d.Net.SetDelay(func(from, to string) (time.Duration, time.Duration) {
		var wait time.Duration
		if _, node := d.busy[from]; node && d.busy[to] > 0 {
			if wait = d.busy[to]; rand.N(longWaitEvery) == 0 {
				wait *= longWaitFactor
			}
		}
		return base + nodetest.LANDelay, jitter + wait + nodetest.LANJitter
	})
}

// current returns the process of the calling goroutine, or nil for the simulation's own goroutines.
func (d *datacenter) current() *nodetest.Process { return d.processes[overlay.Current()] }

// must ends the run after a failure of the real machine, such as a full disk.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// network opens each socket in the process of the calling goroutine.
type network struct{ *datacenter }

func (n network) Dial(ctx context.Context, d *net.Dialer, kind, address string) (net.Conn, error) {
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}

	p := n.current()
	if p == nil {
		return n.Net.Host(workstation).Dial(ctx, address)
	}
	if kind == "unix" {
		address = p.Host.Address + adminPort
	}
	return p.Dial(ctx, address)
}

func (n network) Listen(kind, address string) (net.Listener, error) {
	p := n.current()
	if p == nil {
		return n.Net.Host(workstation).Listen(address)
	}
	if kind == "unix" {
		if err := os.WriteFile(address, nil, 0o600); err != nil {
			return nil, err
		}
		address = adminPort
	}
	return p.Listen(address)
}

func (network) ListenUDP(string) (sockets.UDPConn, error) {
	return nil, errors.New("the simulated network has no UDP")
}
