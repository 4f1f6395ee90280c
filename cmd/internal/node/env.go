package node

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"io"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/messaging/message"
	messagestate "muster/feature/messaging/message/state"
	"muster/feature/operations/integrations"
	"muster/feature/operations/migration"
	"muster/feature/peering"
	"muster/internal/network/peerlink"
	"muster/internal/outside"
	"muster/log"
	"muster/replication/mesh"
	"muster/router"
	"muster/router/jobs"
)

// openEnv creates what the features get from this node.
func (n *Node) openEnv() (router.Env, error) {
	identity, err := peerlink.NewIdentity(n.identity.ClusterKey, n.o.PeerClock)
	if err != nil {
		return router.Env{}, err
	}
	for _, g := range partsAs[peerGuest](n) {
		n.mesh.SetGuest(mesh.Guest{ALPN: peerlink.ALPN, Config: g.TLSConfig, Admit: g.Admit})
	}
	n.outside = integrations.NewHub(outside.Options{Node: n.identity.Name, Key: n.key("muster credential fingerprints")}, n.machine, n.live, vault{n}, n.change)
	n.openDirectory()
	peers := peering.Host{Identity: identity, Dial: n.o.Network.Dial, ReceivesLog: func(node uint32) bool { return n.group.Lists(node) }}
	return router.Env{
		Secrets: vault{n}, Key: n.key, Outside: n.outside,
		Dial: func(ctx context.Context, node uint32, stream string) (net.Conn, error) {
			return n.mesh.Dial(ctx, node, stream)
		},
		Listen:  func(stream string) router.Listener { return n.mesh.Listen(stream) },
		FS:      vfs.Root(n.o.FS), // a feature's write to a full disk fails: the reserve is for the logs
		DataDir: n.o.Config.Data, Reserve: n.reserveBytes,
		Parts: []any{n.alarms, n.people, n.newPhoneSystem(), n.newUDSClients(), newArchivist(n), teller{n}, logHost{n}, clientNamer{n}, deviceHost{n}, n.shelf(), n.o.Recent, n.certs, acmeStore{n}, peers, checklistHost{net.DefaultResolver, n}, activityHost{n}},
	}, nil
}

// key implements router.Env.Key.
func (n *Node) key(label string) []byte {
	key, err := hkdf.Key(sha256.New, n.identity.ClusterKey, nil, label, 32)
	if err != nil {
		panic(err) // only for invalid lengths
	}
	return key
}

// change is Router.Propose for parts that are created before the router.
func (n *Node) change(ctx context.Context, entries ...*log.Entry) error {
	return n.router.Propose(ctx, entries...)
}

// runJobs runs the jobs that do not wait for the router. Services may wait for them, as for the first CUCM synchronization.
func (n *Node) runJobs() {
	for n.version() < log.ServingVersion { // a job could delete data under the rules of an earlier release
		n.advanced.Wait(n.ctx, 0) // polling would let the services start first
		if n.ctx.Err() != nil {
			return
		}
	}

	if n.unsupportedVersion() != 0 {
		return
	}

	ctx, stop := context.WithCancel(n.ctx)
	n.background.Go(func() { // the node may learn of the raise only while it catches up
		defer stop()
		for n.unsupportedVersion() == 0 && n.tick(dutyStep) {
		}
	})
	n.router.Jobs().Run(ctx, func(where jobs.Placement) bool {
		g := n.group
		if where == jobs.MessageLeader {
			g = n.messages
		}
		return g.IsLeader() && g.LeaderContact() <= router.IsolationAfter
	})
}

// Features returns the node's features.
func (n *Node) Features() []router.Feature { return n.o.Features }

// peerGuest is the feature that shares the cluster port.
type peerGuest interface {
	TLSConfig() (*tls.Config, error)
	Admit(*tls.Conn) func()
}

// uploadStore is the feature that holds uploaded files.
type uploadStore interface {
	Drain(ctx context.Context, node uint32, acceptLoss bool) error
	OpenForBackup(ctx context.Context, name string) (io.ReadCloser, error)
	SFTPKeySeed() []byte
}

// drainFiles moves a node's file replicas to other nodes before its removal.
func (n *Node) drainFiles(ctx context.Context, node uint32, acceptLoss bool) error {
	if store := part[uploadStore](n); store != nil {
		return store.Drain(ctx, node, acceptLoss)
	}
	return nil
}

// logHost is the node as message retention and exports see it.
type logHost struct{ n *Node }

var (
	_ message.Host   = logHost{}
	_ migration.Logs = logHost{}
)

// CatchUp implements message.Host.
func (h logHost) CatchUp(ctx context.Context) error { return reach(ctx, h.n.group) }

// CatchUpLogs implements migration.Logs.
func (h logHost) CatchUpLogs(ctx context.Context) error {
	if err := h.CatchUp(ctx); err != nil {
		return err
	}
	return reach(ctx, h.n.messages)
}

// ArchiveSize implements message.Host.
func (h logHost) ArchiveSize() uint64 { return h.n.messageState.DiskUsageOf(messagestate.TablePrefix) }
