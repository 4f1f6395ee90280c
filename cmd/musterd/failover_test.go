package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	notify "muster/feature/operations/notify/state"
	"muster/fsm/cluster"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/monitor"
)

// slowest logs all users in at a host, causes a fault, and returns the longest delay of the messages that they send for three seconds.
func (n *network) slowest(at *nodetest.Host, fault func()) (worst time.Duration) {
	n.t.Helper()
	var clients []*nodetest.Client
	for _, user := range n.users {
		n.serial++
		cl := n.Login(user, fmt.Sprint("d", n.serial), at)
		defer cl.Disconnect(true)
		clients = append(clients, cl)
	}
	time.Sleep(time.Second)
	done := make(chan struct{})
	go func() { fault(); close(done) }()
	type flight struct {
		to   *nodetest.Client
		sent time.Time
	}
	flights := map[string]flight{}
	for i, begin := 0, time.Now(); time.Since(begin) < 3*time.Second || len(flights) > 0; i++ {
		if time.Since(begin) > time.Minute {
			n.t.Fatalf("%d messages did not arrive\n%s", len(flights), n.Describe())
		}
		if i%2 == 0 && time.Since(begin) < 3*time.Second {
			from, to, body := clients[i/2%len(clients)], clients[(i/2+1)%len(clients)], fmt.Sprintf("<body>%d.%d</body>", n.serial, i)
			flights[body] = flight{to, time.Now()}
			from.Send(fmt.Sprintf("<message type='chat' to='%s'>%s</message>", to.User, body))
		}
		time.Sleep(20 * time.Millisecond)
		for body, f := range flights {
			if len(f.to.Received(body)) > 0 {
				worst = max(worst, time.Since(f.sent))
				delete(flights, body)
			}
		}
	}
	<-done
	return worst
}

func (n *network) alarmsOf(h *nodetest.Host) (names []string) {
	for _, a := range h.Node().Alarms().Active() {
		if !a.Is(monitor.AlarmCertificate) { // the simulation's certificate covers no service domain
			names = append(names, a.Name)
		}
	}
	return names
}

// awaitAlarm waits until an alarm is active on a host, or is not.
func (n *network) awaitAlarm(h *nodetest.Host, name string, active bool, most time.Duration) {
	n.t.Helper()
	n.Until(fmt.Sprint(name, " on ", h.Name, " is active: ", active), most, func() bool { return slices.Contains(n.alarmsOf(h), name) == active })
}

// expectVerdict checks that all interfaces of a host agree on its readiness and name a fault.
func (n *network) expectVerdict(h *nodetest.Host, ready bool, fault string) {
	n.t.Helper()
	op := h.Node().Operator()
	status, _ := op.Status(n.t.Context())
	ha, _ := op.HA(n.t.Context())
	replication, _ := op.Replication(n.t.Context())
	for name, v := range map[string]monitor.NodeVerdict{"ready": h.Node().Verdict(), "status": status.NodeVerdict, "ha": ha.NodeVerdict, "replication": replication.NodeVerdict} {
		if v.Ready != ready || !slices.ContainsFunc(v.Faults, func(f monitor.Fault) bool { return strings.Contains(f.Text, fault) }) {
			n.t.Errorf("%s on %s: %+v, want ready %v and %q", name, h.Name, v, ready, fault)
		}
	}
	if strict := len(replication.Problems) == 0; strict != ready {
		n.t.Errorf("strict replication check on %s: %q, want ready %v", h.Name, replication.Problems, ready)
	}
}

// TestFailoverTime measures on the virtual clock how long a node's failure delays the clients of another node.
func TestFailoverTime(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, tc := range []struct {
		name  string
		limit time.Duration
		fault func(*network, *nodetest.Host)
	}{
		{"killed", 300 * time.Millisecond, func(_ *network, h *nodetest.Host) { h.Kill(0) }},
		{"silent", 2500 * time.Millisecond, func(n *network, h *nodetest.Host) { n.Isolate(h) }},
		{"stopped", 100 * time.Millisecond, func(_ *network, h *nodetest.Host) { h.Stop() }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			onNetwork(t, 3, nil, func(n *network) {
				hosts := n.Hosts()
				for _, leader := range hosts {
					n.leadAt(leader)
					took := n.slowest(hosts[2], func() { tc.fault(n, hosts[0]) })
					if t.Logf("led by %s: %v", leader.Name, took); took > tc.limit {
						t.Errorf("led by %s, the slowest message took %v, want at most %v", leader.Name, took, tc.limit)
					}
					n.expectVerdict(hosts[2], true, "node n1 is down")
					if status, _ := hosts[2].Node().Operator().Status(n.t.Context()); !status.Complete {
						t.Errorf("a node failure counts as an incomplete installation: %s", status.Missing)
					}
					hosts[0].Start()
					n.recover()
				}
			})
		})
	}
}

var stableFor = flag.Duration("stable-for", time.Minute, "virtual duration of TestNoFalseFailover")

// TestNoFalseFailover: 80 ms between sites, jitter, and short outages of each link cause no failover.
func TestNoFalseFailover(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNetwork(t, 3, []string{"east", "west", nodetest.WitnessSite}, func(n *network) {
		hosts := n.Hosts()
		before, term := n.incarnations(hosts[0]), hosts[0].Node().Group().Position().Term
		n.SetDelay(0, 40*time.Millisecond)
		time.Sleep(*stableFor)
		if now := hosts[0].Node().Group().Position().Term; now != term {
			t.Errorf("the term rose from %d to %d", term, now)
		}
		for i, a := range hosts {
			b := hosts[(i+1)%len(hosts)]
			n.Play([]string{"cut " + a.Name + " " + b.Name, "wait 1400ms", "heal", "wait 5s"})
		}
		n.expect("nodes in service", n.incarnations(hosts[0]), before)
	})
}

// TestLinkBetweenFollowers: one of the two withdraws, says why, closes its client port, and returns with the link.
func TestLinkBetweenFollowers(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1, n2, n3 := n.Host("n1"), n.Host("n2"), n.Host("n3")
		n.leadAt(n1)
		n.Play([]string{"cut n2 n3", "wait 8s"})
		for h, ready := range map[*nodetest.Host]bool{n1: true, n2: true, n3: false} {
			n.expectVerdict(h, ready, "the link between n2 and n3 is down")
			n.awaitAlarm(h, "link-down/n2+n3", true, 10*time.Second)
		}
		if state := n.state("n3"); !strings.Contains(state.Text, "running but withdrawn") || !strings.Contains(state.Next, "link between n3 and n2") {
			t.Errorf("ha status: %+v", state)
		}
		if got := n.tolerance().Nodes; got != 0 {
			t.Errorf("the leader reports that %d nodes may fail, but its own failure would cost the quorum", got)
		}
		if _, err := n1.Node().Operator().Fallback(n.t.Context(), &adminapi.ByNode{Node: "n3"}); err == nil || !strings.Contains(err.Error(), "withdrawn") {
			t.Errorf("manual fallback: %v", err)
		}
		if conn, err := n.Net.Host("client").Dial(n.t.Context(), "n3:5223"); err == nil {
			conn.Close()
			t.Error("the withdrawn node accepts clients")
		}
		n.recover()
		n.Until("no alarms", 10*time.Second, func() bool { return len(slices.Concat(n.alarmsOf(n1), n.alarmsOf(n2), n.alarmsOf(n3))) == 0 })
	})
}

// TestLinkToTheLeader: a follower that cannot learn of revocations takes no logins while other nodes are ready, and nobody is advised to start it.
func TestLinkToTheLeader(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1 := n.Host("n1")
		n.leadAt(n1)
		n.Play([]string{"cut n1 n3", "wait 8s"})
		if n.Host("n3").Ready() {
			t.Error("the services of n3 are running")
		}
		if state := n.state("n3"); !strings.Contains(state.Next, "no contact with the leader") {
			t.Errorf("ha status: %+v", state)
		}
	})
}

// partitionLimit replaces the product's hour, which takes too long to simulate.
const partitionLimit = 90 * time.Second

// TestPartitionLimit: a partitioned node stops its services after the limit, and starts them again when it rejoins.
func TestPartitionLimit(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n.leadAt(n.Host("n1"))
		n.Must(cluster.OverrideEntry(2, time.Now().Add(time.Hour), "an override does not keep it open"))
		n.Play([]string{"wait 1s", "isolate n2", fmt.Sprint("wait ", partitionLimit-5*time.Second)})
		if !n.Host("n2").Ready() {
			t.Error("the services have stopped before the limit")
		}
		if n.Play([]string{"wait 10s"}); n.Host("n2").Ready() {
			t.Errorf("the services run after the limit\n%s", n.Describe())
		}
		n.recover()
		if failed := n.chat(n.ready()); failed != nil {
			t.Errorf("no chat after the partition: %v", failed)
		}
	})
}

// TestSilentNodeIsNotified: the leader records the alarm for notification although each poll of the silent node times out.
func TestSilentNodeIsNotified(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1 := n.Host("n1")
		n.leadAt(n1)
		n.Isolate(n.Host("n3"))
		n.Until("the alarm is recorded", 40*time.Second, func() bool { _, open := notify.Open(n1.Node().State())["node-down/n3"]; return open })
	})
}

// TestFlappingLink: after its second withdrawal, the node stays out of service until the link is stable.
func TestFlappingLink(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n.leadAt(n.Host("n1"))
		for cycle := range 4 {
			n.Play([]string{"cut n2 n3", "wait 6s", "heal", "wait 5s"})
			if ready := n.Host("n3").Node().Verdict().Ready; ready != (cycle == 0) {
				t.Errorf("after outage %d, ready is %v", cycle+1, ready)
			}
		}
		n.recover()
	})
}

// TestDrainedLeaderYields: of two sites that lose their link, the one that takes clients stays in service.
func TestDrainedLeaderYields(t *testing.T) {
	t.Parallel()
	for _, lagging := range []bool{false, true} {
		t.Run(fmt.Sprint("lagging=", lagging), func(t *testing.T) {
			onNetwork(t, 3, []string{"east", "west", nodetest.WitnessSite}, func(n *network) {
				n.leadAt(n.Host("n1"))
				n.Must(cluster.ServiceEntry(1, "client-connections", true))
				n.Play([]string{"wait 1s", "cut n1 n2"})
				cut := time.Now()
				if lagging { // n2 misses an entry of the message log
					if _, err := n.Host("n1").Node().Messages().Propose(context.Background(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Until(cut.Add(5 * time.Second)))
				if ready := n.ready(); !slices.Equal(ready, n.Hosts()[1:2]) {
					t.Fatalf("want n2 ready\n%s", n.Describe())
				} else if failed := n.chat(ready); failed != nil {
					t.Errorf("no chat: %v", failed)
				}
			})
		})
	}
}

// TestLinkBetweenNodesWithoutBackups: a withdrawal would cost users their home, so both stay in service and neither is ready.
func TestLinkBetweenNodesWithoutBackups(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1 := n.Host("n1")
		for _, g := range cluster.Groups(n1.Node().State()) {
			g.HA = false
			n.Must(cluster.GroupEntry(g))
		}
		n.leadAt(n1)
		n.Play([]string{"cut n2 n3", "wait 5s"})
		if ready := n.ready(); !slices.Equal(ready, []*nodetest.Host{n1}) {
			t.Fatalf("want only n1 ready\n%s", n.Describe())
		}
		if failed := n.chat(n.ready()); failed != nil {
			t.Errorf("no chat at n1: %v", failed)
		}
	})
}

// TestSplitLeadersAreJoined: the link between the sites fails just when each leads one log.
func TestSplitLeadersAreJoined(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, []string{"east", "west", nodetest.WitnessSite}, func(n *network) {
		east, west := n.Host("n1"), n.Host("n2")
		n.leadAt(east)
		if err := east.Node().Messages().TransferLeadershipTo(n.t.Context(), west.ID); err != nil {
			t.Fatal(err)
		}
		n.Play([]string{"cut n1 n2"})
		n.Until("west leads the message log", time.Second, west.Node().Messages().IsLeader)
		time.Sleep(recoveryLimit - time.Second)
		if ready := n.ready(); len(ready) != 1 {
			t.Fatalf("want one node ready\n%s", n.Describe())
		} else if failed := n.chat(ready); failed != nil {
			t.Errorf("no chat: %v", failed)
		}
	})
}

// TestReturnWithoutMessageQuorum: a node returns to service while the message log has no quorum, and no node is ready.
func TestReturnWithoutMessageQuorum(t *testing.T) {
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		n1, n3 := n.Host("n1"), n.Host("n3")
		n.leadAt(n1)
		n.Play([]string{"isolate n3", "wait 5s"})
		for _, h := range n.Hosts()[:2] {
			if err := h.Node().Messages().Close(); err != nil {
				t.Fatal(err)
			}
		}
		n.Heal()
		n.Until("n3 is in service", 15*time.Second, func() bool { node, _ := cluster.NodeByID(n1.Node().State(), n3.ID); return node.Up })
		if len(n.ready()) != 0 {
			t.Errorf("want no node ready\n%s", n.Describe())
		}
	})
}

// TestSlowDisk: a leader whose writes take 2 s hands over its leadership and its users, until its disk has recovered.
func TestSlowDisk(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		slow, other := n.Host("n1"), n.Host("n3")
		n.leadAt(slow)
		n.slowest(other, func() { slow.SetDisk(nodetest.Disk{Latency: 2 * time.Second}) })
		n.Until("its users fail over", 30*time.Second, func() bool { return n.served("n1") == "n2" })
		if took := n.slowest(other, func() {}); took > 100*time.Millisecond {
			t.Errorf("the slowest message took %v", took)
		}
		time.Sleep(40 * time.Second) // an idle disk is still slow
		n.expectVerdict(slow, false, "the disk of n1 is slow: a log write took 2s")
		n.expectVerdict(other, true, "the disk of n1 is slow")
		n.awaitAlarm(other, "disk-slow/n1", true, time.Second)
		slow.SetDisk(nodetest.Disk{})
		n.recover()
		n.awaitAlarm(other, "disk-slow/n1", false, 5*time.Second)
	})
}

// TestStoragePause stalls the disks of the leader, of both followers and of all nodes.
func TestStoragePause(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, paused := range [][]string{{"n1"}, {"n2", "n3"}, {"n1", "n2", "n3"}} {
		t.Run(strings.Join(paused, "+"), func(t *testing.T) {
			t.Parallel()
			onNetwork(t, 3, nil, func(n *network) {
				first, last := n.Host("n1"), n.Host("n3")
				n.leadAt(first)
				for _, name := range paused {
					n.Host(name).SetDisk(nodetest.Disk{Stalled: true})
				}
				time.Sleep(30 * time.Second)
				fault := monitor.StalledText(paused[0])
				n.expectVerdict(first, false, fault)
				n.expectVerdict(last, len(paused) == 1, fault)
				n.awaitAlarm(last, "disk-stalled/"+paused[0], true, time.Second)
				n.Heal()
				n.Until("a node is ready", 5*time.Second, func() bool { return len(n.ready()) > 0 })
				n.recover()
				n.awaitAlarm(last, "disk-stalled/"+paused[0], false, 5*time.Second)
			})
		})
	}
}

// TestAllDisksSlow: no node is better than another, so all stay ready and the leader stays. An election still ends.
func TestAllDisksSlow(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	onNetwork(t, 3, nil, func(n *network) {
		for _, h := range n.Hosts() {
			h.SetDisk(nodetest.Disk{Latency: 600 * time.Millisecond})
		}
		lead := n.Leader()
		n.slowest(lead, func() {})
		n.awaitAlarm(lead, "disk-slow/"+lead.Name, true, 30*time.Second)
		time.Sleep(30 * time.Second)
		if len(n.ready()) != 3 || n.Leader() != lead {
			t.Errorf("want all ready and %s leading\n%s", lead.Name, n.Describe())
		}
		lead.Kill(0)
		n.Until("the others elect a leader despite their disks", time.Minute, func() bool { return len(n.ready()) == 2 && n.elected() })
	})
}

// TestNodeThatFallsBehind: a node that needs a copy of the archive serves nobody until the copy has arrived, whether it
// was cut off meanwhile or only had a narrow link.
func TestNodeThatFallsBehind(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, cutOff := range []bool{true, false} {
		t.Run(fmt.Sprint("cut off ", cutOff), func(t *testing.T) {
			t.Parallel()
			onNetwork(t, 3, nil, func(n *network) {
				n1, behind := n.Host("n1"), n.Host("n3")
				n.leadAt(n1)
				n.CreateUsers("absent")
				n.set("offline.max_messages", "1000")
				n.Net.SetRate(behind.Name, 80_000)
				if cutOff {
					n.Isolate(behind)
				}
				writer, noise := n.Login("user-n1", "writer", n1), make([]byte, 8<<10)
				for range 180 {
					rand.Read(noise)
					writer.Send(fmt.Sprintf("<message type='chat' to='%s'><body>%s</body></message>", nodetest.User("absent"), hex.EncodeToString(noise)))
					time.Sleep(25 * time.Millisecond)
				}
				n.Play([]string{"snapshot n1", "heal", "wait 15s"})
				n.expectVerdict(behind, false, "node n3 is behind in replication: the message log")
				n.awaitAlarm(n1, "node-behind/n3", true, 5*time.Second)
				n.awaitAlarm(behind, monitor.AlarmWaiting.Name, true, 10*time.Second)
				if served := n.served("n3"); served == "n3" || behind.Ready() {
					t.Errorf("its users are served by %s, and its services run: %v", served, behind.Ready())
				}
				if failed := n.chat(n.ready()); failed != nil || len(n.ready()) != 2 {
					t.Errorf("no chat: %v\n%s", failed, n.Describe())
				}
				n.Until("the copy has arrived", 2*time.Minute, func() bool { return behind.Node().Verdict().Ready })
				n.recover()
				n.awaitAlarm(behind, monitor.AlarmWaiting.Name, false, 5*time.Second)
				n.awaitAlarm(n1, "node-behind/n3", false, 5*time.Second)
			})
		})
	}
}
