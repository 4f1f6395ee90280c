package node

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/internal/network/peerlink"
	"muster/internal/testutil/simnet"
	"muster/replication/backup"
)

// TestReplacedPeeringCAIsRefused: neither a copy of a node's keys nor an earlier backup is admitted after a rotation.
func TestReplacedPeeringCAIsRefused(t *testing.T) { nodetest.Run(t, testReplacedPeeringCAIsRefused) }

func testReplacedPeeringCAIsRefused(t *testing.T) {
	network := simnet.New(1)
	a := newPeerCluster(t, network.Host("a.test"), "a.test")
	b := newPeerCluster(t, network.Host("b.test"), "b.test")
	b.create("bob")
	a.pair("a", b, "b")
	a.awaitHome("bob", "b")
	file := (&lab{phoned: &phoned{Node: a.Node, t: t}}).download(adminapi.BackupRequest{Passphrase: labPassphrase})

	copied, err := peerlink.NewIdentity(a.identity.ClusterKey, time.Now)
	a.check(err)
	connectAs := func(node uint32) (conn *tls.Conn, refusal error) {
		const openCalls = 3
		client, err := copied.ClientConfig(peerlink.Issuer{}, 0, node, func(peerlink.Subject) error { return nil })
		a.check(err)
		raw, err := network.Host("copy.test").Dial(t.Context(), "b.test:7400")
		a.check(err)
		t.Cleanup(func() { raw.Close() })
		conn = tls.Client(raw, client)
		a.check(conn.SetDeadline(time.Now().Add(time.Minute)))
		a.check(peerlink.WriteFrame(conn, openCalls, nil))
		_, refusal, err = peerlink.ReadReply(conn, 1<<10)
		a.check(err)
		return conn, refusal
	}
	open := map[uint32]*tls.Conn{a.identity.NodeID: nil, 99: nil}
	for node := range open {
		open[node], err = connectAs(node)
		a.check(err)
	}
	a.check(a.call("peer.rotate-ca", struct{}{}, new(peering.Rotated)))
	for node, conn := range open {
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection as node %d stays open", node)
		}
		if _, refusal := connectAs(node); refusal == nil || !strings.Contains(refusal.Error(), "has replaced this peering CA") {
			t.Errorf("a new connection as node %d: %v", node, refusal)
		}
	}

	conf := a.o.Config
	conf.Data += "2"
	_, _, err = backup.Restore(t.Context(), restoreOptions(conf, backup.Input{Path: file}))
	a.check(err)
	restored := startPeerNode(t, conf, network.Host("a2.test"), "a2.test:7400")
	a.check(restored.call("backup.confirm-restore", struct{}{}, nil))
	restored.await("the refusal", func() bool { return strings.Contains(restored.status().Peers[0].Problem, "pair the clusters again") })
	restored.pair("a", b, "b")
	restored.create("new")
	b.awaitHome("new", "a")
	b.await("the restored cluster's rotation", func() bool { return len(state.Peers(b.machine)[0].CaChain) > 0 })
}
