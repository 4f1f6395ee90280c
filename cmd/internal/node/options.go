package node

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
	"muster/internal/process/pause"
	"muster/internal/security/certs"
	"muster/monitor"
	"muster/replication"
	"muster/replication/mesh"
	"muster/replication/pki"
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

	FS          vfs.FS                                     // under log, state and hot store; nil: the disk
	Identity    *pki.Identity                              // nil: read from the data folder
	Network     mesh.Network                               // between nodes; nil: TCP
	Plain       bool                                       // no TLS between nodes; for simulations
	Listen      func(address string) (net.Listener, error) // for clients and HTTPS; nil: TCP
	Certs       *certs.Source                              // nil: the files that Config names
	NoAdmin     bool                                       // no administrative socket
	LogStore    raft.LogStore                              // nil: a file; both or none
	StableStore raft.StableStore
	Raft        replication.Timing
	Monitor     monitor.Timing

	PartitionLimit time.Duration // 0: partitionLimit

	MessageLogStore    raft.LogStore // of the message log; nil: files; both or none
	MessageStableStore raft.StableStore

	PeerClock func() time.Time // for peering certificates; nil: time.Now

	Exit    func(status int, reason string) // nil: os.Exit
	Restart func(reason string)             // nil: the process re-executes itself
}

// Timing of a node's own duties.
const (
	dutyStep   = 2 * pause.Grid         // between rounds of periodic duties
	haStep     = 500 * time.Millisecond // between steps of a fallback or a rebalancing
	healthStep = 2 * time.Second        // between questions to the other nodes about their health
	retryStep  = 500 * time.Millisecond // between attempts of what the cluster cannot take just now
	killTime   = 10 * time.Second       // for the parts of a killed node to end
	farewell   = 3 * time.Second        // for the log to take this node's own departure
)

func (o *Options) complete() {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.FS == nil {
		o.FS = vfs.Default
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
