// Package options declares what a node is made of.
//
// Callers: package node, which exports the type as node.Options, and package nodetest. The tests of package node import
// nodetest, which therefore cannot import node.
package options

import (
	"io/fs"
	"log/slog"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/cmd/internal/bootstrap"
	"muster/edges"
	"muster/internal/network/sockets"
	"muster/internal/process/logging"
	"muster/replication"
	"muster/replication/mesh"
	"muster/router"
)

// Options say what a node is made of. Config and Features are required; what
// is left zero is the real thing, what is set is a simulation's or a test's.
type Options struct {
	Config   bootstrap.Config
	Release  string           // software release, shown to operators and clients
	Features []router.Feature // in order of registration
	Edges    []edges.Edge     // besides that of XMPP clients
	Manual   fs.FS            // served by the console; nil: none
	Logger   *slog.Logger     // nil: slog.Default
	Levels   *logging.Levels  // of Logger's handler, which the setting log.level changes; nil: they stay as they are

	ConfigFile string              // from which the next start will read Config; "": the next start is not checked
	Waiting    func(reason string) // called if Open waits for disk space; may be nil

	Recent *logging.Recent // the end of Logger's log, for muster diagnose and muster log search; nil: it has none

	FS      vfs.FS                                     // under log, state and hot store; nil: the disk
	Logs    func(name string) LogStore                 // replaces the files of a Raft log, unless it returns nil
	Network mesh.Network                               // between nodes; nil: TCP
	Plain   bool                                       // no TLS between nodes; for simulations
	Listen  func(address string) (net.Listener, error) // for clients and HTTPS; nil: TCP
	NoAdmin bool                                       // no administrative socket
	Raft    replication.Timing

	PartitionLimit time.Duration // 0: the default

	PeerClock func() time.Time // for peering certificates; nil: time.Now

	Exit    func(status int, reason string) // nil: os.Exit
	Restart func(reason string)             // nil: the process re-executes itself
}

// LogStore holds a Raft log with its term and vote.
type LogStore interface {
	raft.LogStore
	raft.StableStore
}

// Complete fills in the defaults.
func (o *Options) Complete() {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logs == nil {
		o.Logs = func(string) LogStore { return nil }
	}
	if o.Network == nil {
		o.Network = mesh.TCP{}
	}
	if o.Listen == nil {
		o.Listen = func(address string) (net.Listener, error) { return sockets.Listen("tcp", address) }
	}
	if o.PeerClock == nil {
		o.PeerClock = time.Now
	}
	if o.Release == "" {
		o.Release = "dev"
	}
}
