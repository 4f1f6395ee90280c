// Package datacenter runs complete nodes on simulated machines. Each machine has a network address, a wall clock, a disk
// with real files and a service manager. Nodes use TLS, bbolt and Pebble, and they join, recover and restore through the
// functions behind the CLI's commands.
//
// Callers: package simulation. It requires the runtime of package overlay, in which goroutines switch only when they
// block, so it has no locks. It takes over the process: its sockets, its resolver and its working directory.
package datacenter

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"muster/cmd/internal/simulation/overlay"
	"muster/internal/network/sockets"
	"muster/internal/security/certs"
	"muster/internal/testutil/simnet"
)

// Domain is the IM domain of all clusters.
const Domain = "sim.test"

// Ports of every node.
const (
	ClusterPort = ":7400"
	ClientPort  = ":5223"
	HTTPSPort   = ":8443"
)

const certFile, keyFile = "cert.pem", "key.pem"

// Datacenter is a network with machines.
type Datacenter struct {
	Net   *simnet.Net
	Trust *tls.Config // verifies the nodes' server certificate

	unit      Unit
	logger    *slog.Logger
	machines  int
	busy      map[string]time.Duration // by IP address; see Machine.SetBusy
	processes []*process               // by overlay.Clock; nil for the simulation itself
}

// New returns an empty data center. Call it in a testing/synctest bubble, with an empty working directory.
func New(seed uint64, unit Unit, logger *slog.Logger) *Datacenter {
	d := &Datacenter{Net: simnet.New(seed), unit: unit, logger: logger, busy: map[string]time.Duration{}, processes: []*process{nil}}
	d.SetDelay(0, 0)
	syscall.Umask(0o077)
	sockets.Simulate(network{d})
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("the simulated network has no DNS server")
	}}
	ca, err := certs.NewCA("simulation", time.Now())
	must(err)
	cert, key, err := ca.Issue(time.Now(), Domain, "*."+Domain)
	must(err)
	must(certs.WriteFiles(certFile, keyFile, append(cert, ca.PEM()...), key))
	d.Trust = &tls.Config{ServerName: Domain, RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	d.Trust.RootCAs.AppendCertsFromPEM(ca.PEM())
	return d
}

// Now and then, a busy machine reads another node's data much later than usual.
const longWaitEvery, longWaitFactor = 50, 5

// SetDelay sets the latency beyond that of a LAN. Without any, a loop over the network would stop the virtual clock.
func (d *Datacenter) SetDelay(base, jitter time.Duration) {
	d.Net.SetDelay(func(from, to string) (time.Duration, time.Duration) {
		var wait time.Duration
		if _, node := d.busy[from]; node && d.busy[to] > 0 {
			if wait = d.busy[to]; rand.N(longWaitEvery) == 0 {
				wait *= longWaitFactor
			}
		}
		return base + 100*time.Microsecond, jitter + wait + 400*time.Microsecond
	})
}

// current returns the process of the calling goroutine, or nil for the simulation's own goroutines.
func (d *Datacenter) current() *process { return d.processes[overlay.Current()] }

// must ends the run after a failure of the real machine, such as a full disk.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
