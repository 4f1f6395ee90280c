//go:build chaos && linux

package crashtest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
	"muster/internal/testutil/trend"
)

var soakDuration = flag.Duration("soak", 0, "duration of TestSoak; 0 skips it")

const (
	soakHost      = "127.0.2.1" // no other test listens here, so none can take the ports of a restarting node
	partnerDomain = "partner.test"
	soakSamples   = 60 // at most
	minSampleStep = 10 * time.Second
	restartEvery  = 5 // samples
	soakChatStep  = 10 * time.Second
)

// soak is a cluster of three and a federated single node. The first node and the partner are never restarted.
type soak struct {
	*testCluster
	partner *node
	sip     map[*node]string // listen addresses
	users   []*device        // accounts for the workloads; never started
}

// TestSoak runs a mixed load with node restarts, and fails if a workload fails or a node's resource usage keeps growing.
func TestSoak(t *testing.T) {
	if *soakDuration == 0 {
		t.Skip("run make soak")
	}
	step := max(*soakDuration/soakSamples, minSampleStep)
	samples := int(*soakDuration / step)
	if samples < trend.MinSamples {
		t.Fatalf("the minimum duration is %v", trend.MinSamples*minSampleStep)
	}
	s := newSoak(t)
	messages, history := newLedger("soak"), usageHistory{}
	devices, halls := s.residents(messages)
	workloads := s.workloads()
	stuck := crowdAround(t, devices, messages, func() {
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		for _, w := range workloads {
			running.Go(func() { w.run(ctx, s.testCluster) })
		}
		tick := time.NewTicker(step)
		defer tick.Stop()
		for i := 1; i <= samples && !t.Failed(); i++ {
			<-tick.C
			fmt.Printf("%s sample %d of %d; succeeded/attempted: %v\n", time.Now().Format(time.TimeOnly), i, samples, workloads)
			history.sample(s.testCluster)
			history.sample(s.partner.cluster)
			if i%restartEvery == 1 {
				s.restart(i / restartEvery)
			}
		}
	})
	sum := checkLedger(t, devices, messages, stuck)
	fmt.Printf("chat and rooms: %d messages, %d acknowledged, %d bounced, %d lost\n", sum.Sent, sum.Accepted, sum.Bounced, sum.Lost)
	for _, h := range halls {
		h.checkOrder(t, messages)
		for _, d := range h.people {
			if ledger.Count(messages.All(), func(m ledger.Message) bool { return m.To == h.name && !slices.Contains(m.NotReached, d.JID) }) == 0 {
				t.Errorf("%s: %s received no message", h.name, d.JID)
			}
		}
	}
	if differ := s.digests(readyTime); differ != "" {
		t.Errorf("tables differ: %s", differ)
	}
	history.judge(t)
}

// checkLedger fails the test unless nine messages in ten were accepted, and each of those was delivered intact.
func checkLedger(t *testing.T, devices []*device, messages *ledger.Ledger, stuck int) account {
	t.Helper()
	if ledger.Count(messages.All(), ledger.Message.Lost) > 0 {
		drain(devices, messages)
	}
	a := accountOf(messages, devices)
	checkIntact(t, a.Summary)
	if stuck+a.Lost+a.StoredTwice+a.Unconfirmed > 0 || a.Accepted <= a.Sent*9/10 {
		t.Errorf("chat failed: %d clients stuck, %+v", stuck, a)
	}
	return a
}

func newSoak(t *testing.T) *soak {
	s := &soak{testCluster: newFolder(t), sip: map[*node]string{}}
	remote := newFolder(t)
	s.host, remote.host = soakHost, soakHost
	s2s := map[*node]string{}
	add := func(c *testCluster, name, imDomain string) *node {
		sipAddress, s2sAddress := c.freeAddress(t), c.freeAddress(t)
		n := c.lay(t, name, fmt.Sprintf("sip:\n  listen: %s\nserver:\n  listen: %s\n", sipAddress, s2sAddress))
		s.sip[n], s2s[n] = sipAddress, s2sAddress
		if n == c.nodes[0] {
			n.mustMuster("cluster", "init", "--domain", imDomain)
		} else {
			n.join(c.nodes[0])
		}
		n.start()
		n.awaitReady(readyTime)
		return n
	}
	for _, name := range []string{"one", "two", "three"} {
		add(s.testCluster, name, domain)
	}
	s.partner = add(remote, partnerDomain, partnerDomain) // the node's name is in its certificate
	s.awaitVoters()
	federate := func(n, peer *node, peerDomain string) {
		n.set("federation.dns", s.freeAddress(t)) // no query leaves the host
		n.set("federation.hosts", peerDomain+"="+s2s[peer])
		n.set("federation.authorities", string(peer.cluster.ca.PEM()))
		n.set("federation.partners", peerDomain)
		n.set("federation.policy", "partners")
	}
	one := s.nodes[0]
	federate(one, s.partner, partnerDomain)
	federate(s.partner, one, domain)
	one.set("sip.trunks", "127.0.0.1 "+soakHost)
	one.set("c2s.byte_rate", "1048576")
	one.set("ha.fallback_delay", "10s")
	one.set("audit.max_notes", "1000")
	if err := s.partner.createUsers(partnerUser); err != nil {
		t.Fatal(err)
	}
	return s
}

// residents creates the users, and returns the clients that stay online: some chat in pairs, the others in MUC rooms.
func (s *soak) residents(l *ledger.Ledger) ([]*device, []*hall) {
	const chatters, occupants = 8, 2 * roomsOfChaos
	all := s.crowd(chatters + occupants + workloadUsers)
	devices := all[:chatters+occupants]
	s.users = all[len(devices):]
	for i, d := range devices {
		d.step, d.partners = soakChatStep, []*device{devices[(i+1)%chatters], devices[(i+2)%chatters]}
	}
	return devices, s.halls(l, devices[chatters:])
}

// restart restarts the second or third node, with SIGTERM and SIGKILL in turn.
func (s *soak) restart(round int) {
	n, signal := s.nodes[1+round/2%2], "SIGTERM"
	if round%2 == 0 {
		n.stop()
	} else {
		signal = "SIGKILL"
		n.kill()
	}
	n.start()
	n.awaitReady(readyTime)
	fmt.Printf("restarted %s after %s\n", n.name, signal)
}
