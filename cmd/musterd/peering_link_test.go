package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/identity/peers/state"
	"muster/feature/peering"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/internal/testutil/slow"
)

// inMesh runs a test in a bubble with a mesh that has no clusters yet.
func inMesh(t *testing.T, test func(t *testing.T, m *nodetest.Mesh)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		test(t, nodetest.NewMesh(t, nodetest.ClusterOptions{Open: simNode, Seed: 1}))
	})
}

func peeringOf(h *nodetest.Host) *peering.Feature { return nodetest.FeatureOf[*peering.Feature](h) }

func TestPeerCallsAndStreams(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		b.CreateUsers("bob")
		m.Peer(a, b)
		from, to := peeringOf(a.AnyReady()), peeringOf(b.AnyReady())
		to.Handle("greet", func(_ context.Context, p peering.Peer, req []byte) ([]byte, error) {
			if len(req) == 0 {
				return nil, fault.New(fault.Gone, "greet", "", "nobody to greet")
			}
			return append(req, p.Name...), nil
		})
		to.HandleStream("echo", func(_ peering.Peer, c net.Conn) { _, _ = io.Copy(c, c) })
		home, ok := from.HomeOf(nodetest.User("bob"))
		if !ok || home.Name != "b" {
			t.Fatalf("home of bob: %v", home)
		}
		if got, err := from.Call(t.Context(), home.ID, "greet", []byte("from ")); string(got) != "from a" {
			t.Errorf("call: %q, %v", got, err)
		}
		if _, err := from.Call(t.Context(), home.ID, "greet", nil); !fault.Is(err, fault.Gone) || fault.Public(err) != "nobody to greet" {
			t.Errorf("failing call: %v", err)
		}
		if _, err := from.Call(t.Context(), home.ID, "unknown", nil); !fault.Is(err, fault.NotSupported) {
			t.Errorf("unknown method: %v", err)
		}
		c, err := from.Dial(t.Context(), home.ID, "echo")
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		got := make([]byte, 2)
		_, _ = c.Write([]byte("hi"))
		if _, err := io.ReadFull(c, got); string(got) != "hi" {
			t.Errorf("stream: %q, %v", got, err)
		}
		bob := b.Login("bob", "phone", nil)
		bob.Send("<message to='bob@sim.test' type='chat' id='1'><body>note</body></message>")
		bob.Expect("<body>note</body>")
	})
}

func peerStatusOf(c *nodetest.Cluster, peer string) peeringapi.PeerStatus {
	var status peeringapi.Status
	c.MustDo("peer.status", nil, &status)
	if i := slices.IndexFunc(status.Peers, func(p peeringapi.PeerStatus) bool { return p.Peer == peer }); i >= 0 {
		return status.Peers[i]
	}
	return peeringapi.PeerStatus{}
}

// awaitSteps waits until a peer's DNS, TCP, TLS and sync states are as given, and returns the problem.
func awaitSteps(t *testing.T, c *nodetest.Cluster, peer, want string) (problem string) {
	t.Helper()
	var s peeringapi.PeerStatus
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if s = peerStatusOf(c, peer); strings.Join([]string{s.DNS, s.TCP, s.TLS, s.Sync}, " ") == want {
			return s.Problem
		}
	}
	t.Fatalf("%s never shows %q: %+v", c.Name(), want, s)
	return ""
}

func awaitPeerAlarms(c *nodetest.Cluster, want ...string) {
	c.Until(fmt.Sprint("the alarms ", want), 2*time.Minute, func() bool {
		var got []string
		for _, a := range c.AnyReady().Node().Alarms().Active() {
			if strings.HasPrefix(a.Name, "peer-") {
				got = append(got, a.Name)
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// awaitHome waits until every ready node routes a user to a peer, or with "" to none.
func awaitHome(c *nodetest.Cluster, name, want string, most time.Duration) {
	j := nodetest.User(name)
	c.Until(c.Name()+" routes "+name+" to "+want, most, func() bool {
		return !slices.ContainsFunc(c.Ready(), func(h *nodetest.Host) bool {
			home, _ := peeringOf(h).HomeOf(j)
			return home.Name != want || (user.RemoteTransport(h.Node().State(), j) == peering.Transport) != (want != "")
		})
	})
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(fault.Public(err), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestPeerPairing(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1)
		invite := func(name string) (token peeringapi.Invitation) {
			a.MustDo("peer.invite", peeringapi.Invite{LocalName: name, Minutes: 1}, &token)
			return token
		}
		add := func(on *nodetest.Cluster, token peeringapi.Invitation, name string) error {
			return on.Do("peer.add", peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: name}, nil)
		}
		wantRefusal(t, add(b, invite(""), ""), "both clusters are named sim")
		token := invite("a")
		wantRefusal(t, add(a, token, ""), "created by this cluster")
		wantRefusal(t, add(b, peeringapi.Invitation{Address: "n1.c.test", Token: token.Token}, "b"), "does not belong to the cluster that created the token")
		wantRefusal(t, add(b, peeringapi.Invitation{Address: token.Address, Token: token.Token[:len(token.Token)-8] + "aaaaaaaa"}, "b"), "unknown or has expired")
		c.Must(config.SetEntry(peering.SchemeSetting, user.SchemeDirectoryURI, 0))
		wantRefusal(t, add(c, token, "c"), "cluster a uses user-id and cluster c uses directory-uri")
		c.Must(config.ResetEntry(peering.SchemeSetting, 0))

		// The refusals left the token unused. b dies after a has committed, and repeats the command.
		host, done := b.AnyReady(), make(chan error)
		host.SetDisk(nodetest.Disk{Stalled: true})
		go func() {
			done <- host.Do("peer.add", peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: "b"}, nil)
		}()
		a.Until("a has added b", time.Minute, func() bool { return len(peeringOf(a.AnyReady()).Peers()) == 1 })
		b.KillAll()
		<-done
		host.SetDisk(nodetest.Disk{})
		if b.StartAll(); len(peeringOf(host).Peers()) > 0 {
			t.Error("b committed despite its stalled disk")
		}
		if problem := awaitSteps(t, a, "b", "ok ok ok failed"); problem == "" {
			t.Error("a half-paired peer shows no problem")
		}
		if err := add(b, token, "b"); err != nil {
			t.Fatal(err)
		}
		m.Settle(a, b)

		wantRefusal(t, add(c, token, "c"), "already used by another cluster")
		wantRefusal(t, a.Do("peer.invite", peeringapi.Invite{LocalName: "other"}, nil), "peers know it as a")
		token = invite("")
		wantRefusal(t, add(c, token, "b"), "already has another peer named b")
		time.Sleep(time.Minute)
		wantRefusal(t, add(c, token, "c"), "unknown or has expired")
	})
}

func TestPeerDirectory(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1, "only-c.test")
		a.CreateUsers("twin")
		b.CreateUsers("twin", "bob")
		c.CreateUsers("cy@only-c.test")
		m.Peer(a, b, c)
		awaitHome(a, "cy@only-c.test", "c", time.Second)
		awaitHome(a, "twin", "", time.Second)

		c.Must(config.AddDomainEntry("new.test"))
		c.CreateUsers("nina@new.test", "bob")
		awaitHome(a, "nina@new.test", "c", time.Second) // pushed, not polled
		m.Settle(a, c)
		var got peering.Duplicates
		if a.MustDo("peer.duplicates", nil, &got); fmt.Sprint(got.Users) != "[{bob@sim.test [b c] b} {twin@sim.test [a b] a}]" {
			t.Errorf("duplicates: %+v", got)
		}
		awaitPeerAlarms(a, "peer-duplicates")
		a.Must(user.EraseEntry("twin@sim.test"))
		b.Must(user.EraseEntry("bob@sim.test"))
		awaitHome(a, "twin", "b", time.Second)
		awaitHome(a, "bob", "c", time.Second)
		awaitPeerAlarms(a)

		// A damaged copy is repaired by the next comparison of digests, or at once by a forced sync.
		peer, _ := peeringOf(a.AnyReady()).PeerByName("c")
		damage := func() { a.Must(state.DirectoryEntry(peer.ID, []string{"ghost@sim.test"}, []string{"nina@new.test"})) }
		damage()
		m.Settle(a, c)
		time.Sleep(time.Second)
		damage()
		var synced peeringapi.Synced
		if a.MustDo("peer.sync", peeringapi.Named{Peer: "C"}, &synced); synced.Users != 3 || !a.InSync(c) {
			t.Errorf("forced sync: %+v", synced)
		}
	})
}

func TestPeerRemoval(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 2), m.Add("b", 1), m.Add("c", 1)
		b.CreateUsers("bob", "twin")
		m.Peer(a, c)
		var token peeringapi.Invitation
		a.MustDo("peer.invite", nil, &token)
		add := peeringapi.Add{Address: token.Address, Token: token.Token, LocalName: "b"}
		b.MustDo("peer.add", add, nil)
		m.Settle(a, b)
		c.CreateUsers("twin")
		m.Settle(a, c)
		for _, h := range a.Hosts() {
			peeringOf(h).HandleStream("hold", func(_ peering.Peer, c net.Conn) { _, _ = io.Copy(io.Discard, c) })
		}
		from := peeringOf(b.AnyReady())
		stream, err := from.Dial(t.Context(), from.Peers()[0].ID, "hold")
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()

		a.Must(config.SetEntry("peering.accept_moves_from", "B c", 0))
		a.MustDo("peer.remove", peeringapi.Removal{Peer: "b"}, nil)
		if left, _, _ := config.Effective(controlOf(a), "peering.accept_moves_from", 0); left != "c" {
			t.Errorf("after the removal, moves are accepted from %q", left)
		}
		_ = stream.SetDeadline(time.Now().Add(time.Second))
		if _, err := stream.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the stream is still open: %v", err)
		}
		b.Until("no node of a is connected", time.Second, func() bool { return !from.Reachable(from.Peers()[0].ID) })
		awaitHome(a, "bob", "", 5*time.Second)
		awaitHome(a, "twin", "c", 5*time.Second)
		awaitPeerAlarms(b, "peer-unreachable/a")
		if problem := awaitSteps(t, b, "a", "ok ok ok failed"); !strings.Contains(problem, "not paired on both sides") {
			t.Errorf("the removed peer reports: %s", problem)
		}
		wantRefusal(t, b.Do("peer.add", add, nil), "unknown or has expired")
		awaitPeerAlarms(a)
		m.Peer(a, b)
	})
}

func TestPeerFailures(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1)
		m.Peer(a, b, c)
		awaitSteps(t, a, "b", "ok ok ok ok")

		m.Cut(a, b)
		b.CreateUsers("bob")
		c.CreateUsers("cy")
		awaitHome(a, "cy", "c", time.Second)
		awaitSteps(t, a, "b", "ok failed unknown failed")
		awaitPeerAlarms(a, "peer-unreachable/b")
		var tested peering.Tested
		if a.MustDo("peer.test", nil, &tested); !tested.Failed || tested.Probes[0].TCP != "failed" || tested.Probes[1].Sync != "ok" {
			t.Errorf("test: %+v", tested)
		}
		m.Heal(a, b)
		awaitHome(a, "bob", "b", 20*time.Second)

		// Both sides die while changes are in flight, and b's clock is two months behind afterwards.
		a.CreateUsers("ann")
		b.Must(user.EraseEntry("bob@sim.test"))
		a.KillAll()
		b.KillAll()
		b.Hosts()[0].SkewPeerClock(-60 * 24 * time.Hour)
		a.StartAll()
		b.StartAll()
		if problem := awaitSteps(t, a, "b", "ok ok failed failed"); !strings.Contains(problem, "certificate expired") {
			t.Errorf("expired certificate: %s", problem)
		}
		awaitPeerAlarms(a, "peer-certificate/b", "peer-unreachable/b")
		m.Settle(a, c)
		b.Hosts()[0].SkewPeerClock(0)
		m.Settle(a, b, c)
		awaitPeerAlarms(a)
	})
}

func TestPeerSyncProblems(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1)
		m.Peer(a, b, c)
		b.Must(config.SetEntry(peering.SchemeSetting, user.SchemeDirectoryURI, 0))
		awaitPeerAlarms(a, "peer-scheme/b")
		b.Must(config.ResetEntry(peering.SchemeSetting, 0))
		awaitPeerAlarms(a)

		peeringOf(b.AnyReady()).Handle("directory.pull", func(ctx context.Context, _ peering.Peer, _ []byte) ([]byte, error) {
			<-ctx.Done() // b is connected, but never answers
			return nil, ctx.Err()
		})
		time.Sleep(time.Minute)
		c.CreateUsers("cy")
		awaitHome(a, "cy", "c", time.Second)
		awaitPeerAlarms(a, "peer-sync-failed/b")
		awaitSteps(t, a, "b", "ok ok ok failed")
		got := fmt.Sprint(slices.DeleteFunc(peeringOf(a.AnyReady()).Metrics(), func(s metric.Sample) bool { return s.Name != "muster_peer_users" || s.Value != 1 }))
		if !strings.Contains(got, "[{peer c}]") || strings.Contains(got, "[{peer b}]") {
			t.Errorf("peers with one user: %s", got)
		}
	})
}

func TestPeerMembership(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 3), m.Add("b", 1)
		m.Peer(a, b)
		first := a.Leader()
		first.Kill(100)
		b.CreateUsers("bob")
		a.Until("a new leader", time.Minute, func() bool { return a.Leader() != nil })
		a.CreateUsers("ann")
		m.Settle(a, b) // the agent has moved, and b pulls from another node
		awaitSteps(t, b, "a", "ok degraded ok ok")

		a.StartAll()
		a.Join()
		b.Until("b knows it", time.Minute, func() bool { return peerStatusOf(b, "a").Nodes == 4 })
		a.StartAll()
		awaitSteps(t, b, "a", "ok ok ok ok")
		last := a.Hosts()[3]
		a.Until("it is removed", time.Minute, func() bool { return a.Remove(last) })
		b.Until("b forgets it", time.Minute, func() bool { return peerStatusOf(b, "a").Nodes == 3 })
		m.Settle(a, b)
		awaitSteps(t, b, "a", "ok ok ok ok")

		b.Must(config.SetEntry("peering.address", "n1.b.test:1", 1))
		awaitSteps(t, a, "b", "ok failed unknown failed")
		b.Must(config.ResetEntry("peering.address", 1))
		awaitSteps(t, a, "b", "ok ok ok ok")
	})
}
