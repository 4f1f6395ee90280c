package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/peerlink"
	"muster/internal/operation"
	"muster/internal/testutil/simnet"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/replication/backup"
	"muster/replication/mesh"
)

// peerNode is a one-node cluster on a real disk, with TLS on its cluster port.
type peerNode struct {
	*Node
	tb testing.TB
}

// resolver is a simulated network in which only names under .test resolve.
type resolver struct{ *simnet.Host }

func (r resolver) Dial(ctx context.Context, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); !strings.HasSuffix(host, ".test") {
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: host}}
	}
	return r.Host.Dial(ctx, address)
}

// newPeerCluster creates and starts a cluster of one node.
func newPeerCluster(t *testing.T, network mesh.Network, host string) peerNode {
	c, _ := nodetest.NewCluster(t)
	return startPeerNode(t, c, network, host+":7400")
}

func startPeerNode(tb testing.TB, c bootstrap.Config, network mesh.Network, address string) peerNode {
	nodetest.Readdress(tb, &c)
	c.ClusterListen, c.ClusterAdvertise = address, address
	n := nodetest.StartReady(tb, Open, Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features("test"), Network: network})
	p := peerNode{n, tb}
	p.await("the new address", func() bool { return cluster.Nodes(n.machine)[0].ClusterAddr == address })
	return p
}

func (p peerNode) check(err error) {
	p.tb.Helper()
	if err != nil {
		p.tb.Fatal(err)
	}
}

func (p peerNode) await(what string, done func() bool) {
	p.tb.Helper()
	if !nodetest.Poll(done) {
		p.tb.Fatalf("timed out waiting for %s: %+v", what, p.status())
	}
}

func (p peerNode) call(name string, in, out any) error {
	ctx := operation.As(p.tb.Context(), operation.Caller{Name: "test", Surface: "cli", Role: operation.Administrator})
	return p.router.Executor().Call(ctx, name, in, out)
}

func (p peerNode) status() (s peeringapi.Status) {
	p.check(p.call("peer.status", struct{}{}, &s))
	return s
}

func (p peerNode) pair(name string, other peerNode, otherName string) {
	var token peeringapi.Invitation
	p.check(p.call("peer.invite", peeringapi.Invite{LocalName: name}, &token))
	p.check(other.call("peer.add", peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: otherName}, nil))
}

func (p peerNode) create(names ...string) {
	var entries []*log.Entry
	for _, name := range names {
		entries = append(entries, user.CreateEntry(user.User{Name: name + "@x.test", IM: true}))
	}
	p.check(p.router.Propose(p.tb.Context(), entries...))
}

func (p peerNode) awaitHome(name, peer string) {
	p.tb.Helper()
	f := partsAs[*peering.Feature](p.Node)[0]
	p.await("the home of "+name, func() bool {
		home, _ := f.HomeOf(jid.MustParse(name + "@x.test"))
		return home.Name == peer
	})
}

func TestPeeringSurvivesRestore(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testPeeringSurvivesRestore)
}

func testPeeringSurvivesRestore(t *testing.T) {
	network := simnet.New(1)
	start := func(c bootstrap.Config, host string) peerNode {
		return startPeerNode(t, c, resolver{network.Host(host)}, host+":7400")
	}
	found := func(host string) peerNode {
		c, _ := nodetest.NewCluster(t)
		return start(c, host)
	}
	a, b, c := found("a.test"), found("b.test"), found("c.test")
	a.create("ann")
	b.create("bob")
	a.pair("a", b, "b")
	a.pair("a", c, "c")
	a.awaitHome("bob", "b")
	file := (&lab{phoned: &phoned{Node: a.Node, t: t}}).download(adminapi.BackupRequest{Passphrase: labPassphrase})

	// All of this is missing from the backup.
	a.create("late")
	c.create("cy")
	b.check(b.router.Propose(t.Context(), user.EraseEntry("bob@x.test")))
	b.awaitHome("late", "a")
	c.awaitHome("late", "a")

	// The restored cluster has another address, and the original keeps running.
	conf := a.o.Config
	conf.Data += "2"
	_, _, err := backup.Restore(t.Context(), restoreOptions(conf, backup.Input{Path: file}))
	a.check(err)
	restored := start(conf, "a2.test")
	if s := restored.status(); len(s.Peers) != 2 || !strings.Contains(s.Peers[0].Problem, "confirm-restore") || s.Peers[0].TCP != peering.StateUnknown {
		t.Errorf("before the confirmation: %+v", s)
	}
	a.check(restored.call("backup.confirm-restore", struct{}{}, nil))
	restored.awaitHome("cy", "c")
	restored.awaitHome("bob", "")
	for _, peer := range []peerNode{b, c} {
		peer.awaitHome("late", "")
		peer.awaitHome("ann", "a")
	}
	a.await("the original to be refused", func() bool { return strings.Contains(a.status().Peers[0].Problem, "replaced by a restored copy") })

	c.check(c.router.Propose(t.Context(), config.SetEntry("peering.address", "c.invalid", 0)))
	restored.await("a DNS failure", func() bool { return restored.status().Peers[1].DNS == peering.StateFailed })

	// A peering certificate opens no stream between nodes, not even one of the same cluster.
	for _, key := range [][]byte{b.identity.ClusterKey, restored.identity.ClusterKey} {
		identity, err := peerlink.NewIdentity(key, time.Now)
		a.check(err)
		client, err := identity.ClientConfig(peerlink.Issuer{}, 0, restored.identity.NodeID, nil)
		a.check(err)
		client.NextProtos, client.VerifyConnection = []string{mesh.ALPN}, nil
		raw, err := network.Host("b.test").Dial(t.Context(), "a2.test:7400")
		a.check(err)
		conn := tls.Client(raw, client)
		_, _ = conn.Write([]byte("\x03rpc"))
		if answer, _ := io.ReadAll(conn); !strings.Contains(string(answer), "not signed by this cluster's CA") {
			t.Errorf("the cluster port answers %q", answer)
		}
		_ = raw.Close()
	}
}

// BenchmarkPeering measures the first sync of a full cluster and the delay of a new user, over TCP on this machine.
func BenchmarkPeering(b *testing.B) {
	nodetest.Real(b, "it measures TCP and real time")
	const users, probes = 75_000, 20
	found := func() peerNode {
		c, _ := nodetest.NewCluster(b)
		return startPeerNode(b, c, nil, nodetest.Address(b))
	}
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	source, target := found(), found()
	var names []string
	for i := range users {
		names = append(names, fmt.Sprintf("first.last%05d", i))
	}
	for chunk := range slices.Chunk(names, 500) {
		source.create(chunk...)
	}
	start, startCPU := time.Now(), cpu()
	source.pair("source", target, "target")
	id := state.ID(state.Peers(target.machine)[0])
	target.await("the first sync", func() bool { return state.Count(target.machine, id) == users })
	b.ReportMetric(time.Since(start).Seconds(), "first-sync-s")
	b.ReportMetric((cpu() - startCPU).Seconds(), "first-sync-cpu-s")
	var slowest time.Duration
	for i := range probes {
		start := time.Now()
		source.create(fmt.Sprint("new", i))
		target.awaitHome(fmt.Sprint("new", i), "source")
		slowest = max(slowest, time.Since(start))
	}
	b.ReportMetric(slowest.Seconds(), "new-user-max-s")
}

func TestOutdatedPeerRaisesAnAlarm(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		network := simnet.New(1)
		a := newPeerCluster(t, resolver{network.Host("a.test")}, "a.test")
		b := newPeerCluster(t, resolver{network.Host("b.test")}, "b.test")
		a.pair("a", b, "b")
		expect := func(want string) {
			t.Helper()
			time.Sleep(70 * time.Second)
			var got string
			for _, alarm := range a.alarms.Active() {
				if alarm.Name == "peer-version/b" {
					got = alarm.Reason
				}
			}
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("the alarm says %q, want %q", got, want)
			}
		}
		answer := func(reply string, err error) {
			partsAs[*peering.Feature](b.Node)[0].Handle("cluster.version", func(context.Context, peering.Peer, []byte) ([]byte, error) {
				return []byte(reply), err
			})
		}

		expect("")
		answer("", fault.New(fault.NotSupported, "peer.accept", "", ""))
		expect("runs a release older than 2.0")
		answer("9", nil)
		expect("")
	})
}
