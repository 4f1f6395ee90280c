package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/cluster"
	"muster/internal/testutil/slow"
	"muster/monitor"
)

// failoverLimit is the time from a failure until every user can send and receive messages again.
const failoverLimit = 5 * time.Second

// Raft's election timeouts are random, and split votes can repeat. If the elections end late, failoverLimit
// gives way to afterElection from their end, up to longestFailover.
const (
	afterElection   = 2500 * time.Millisecond
	longestFailover = 15 * time.Second
)

// elected reports whether nodes other than a witness lead both logs.
func (s *stage) elected() bool {
	control, messages := false, false
	for _, h := range s.Running() {
		if n := h.Node(); n != nil && !slices.Contains(s.Site(nodetest.WitnessSite), h) {
			control, messages = control || n.Group().IsLeader(), messages || n.Messages().IsLeader()
		}
	}
	return control && messages
}

// addProbes creates one user on each node that serves clients.
func (s *stage) addProbes() (probes []*nodetest.Client) {
	for _, n := range cluster.Serving(cluster.Nodes(s.Leader().Node().State())) {
		s.AddUsers("probe-" + n.Name)
		s.Must(cluster.AssignEntry([]string{nodetest.User("probe-" + n.Name).String()}, n.ID))
		probes = append(probes, s.NewClient("probe-"+n.Name, "probe"))
	}
	return probes
}

// tolerance is what the leader reports.
func (s *stage) tolerance() monitor.Tolerance {
	lead := s.Leader()
	if lead == nil {
		return monitor.Tolerance{}
	}
	ha, err := lead.Node().Operator().HA(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return ha.Tolerance
}

// survive kills the hosts together and demands that every probe's message reaches the next probe within failoverLimit.
// Then it starts them again and waits until all users are back on their home nodes.
func (s *stage) survive(probes []*nodetest.Client, lost ...*nodetest.Host) {
	s.t.Helper()
	var names []string
	for _, h := range lost {
		names = append(names, h.Name)
	}
	hosts := s.Hosts()
	survivor := hosts[slices.IndexFunc(hosts, func(h *nodetest.Host) bool { return !slices.Contains(lost, h) })]
	for _, p := range probes {
		p.Disconnect(true)
		if err := p.Connect(survivor); err != nil {
			s.t.Fatal(err)
		}
		p.Send("<presence/>")
	}
	time.Sleep(time.Second)
	for _, h := range lost {
		h.Kill(0)
	}
	sent := make([]string, len(probes))
	killed, limit := time.Now(), failoverLimit
	took := s.Until("messages arrive without "+strings.Join(names, ", "), longestFailover, func() bool {
		if !s.elected() {
			limit = max(limit, time.Since(killed)+afterElection)
		}
		all := true
		for i, p := range probes {
			next := probes[(i+1)%len(probes)]
			if sent[i] == "" || len(p.Received(sent[i], "<error")) > 0 {
				sent[i] = fmt.Sprint(p.User.Local, "-", time.Now().UnixNano())
				p.Send(fmt.Sprintf("<message type='chat' id='%s' to='%s'><body>probe</body></message>", sent[i], next.User))
			}
			all = all && len(next.Received(sent[i])) > 0
		}
		return all
	})
	if took > limit {
		s.t.Errorf("without %s, messages arrived after %v, want at most %v", strings.Join(names, ", "), took, limit)
	}
	for _, h := range lost {
		h.Start()
	}
	s.Until("fallback to "+strings.Join(names, ", "), time.Minute, func() bool {
		lead := s.Leader()
		return lead != nil && len(s.Ready()) == len(hosts) &&
			!slices.ContainsFunc(cluster.Nodes(lead.Node().State()), func(n cluster.Node) bool { return !n.Up || n.Failover != nil })
	})
}

// TestAnyTwoOfSixNodes kills each of the 15 pairs, including both nodes of a redundancy group.
func TestAnyTwoOfSixNodes(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	perform(t, 6, func(s *stage) {
		s.set("ha.fallback_delay", "0s")
		probes := s.addProbes()
		s.Until("five voters in both logs", time.Minute, func() bool { return s.tolerance().Nodes == 2 })
		hosts := s.Hosts()
		for i, a := range hosts {
			for _, b := range hosts[i+1:] {
				s.survive(probes, a, b)
			}
		}
	})
}

// TestSiteLossWithWitness loses each site in turn, with 80 ms round trip between sites.
func TestSiteLossWithWitness(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, topology := range []string{"east west witness", "east east east west west west witness"} {
		t.Run(topology, func(t *testing.T) {
			t.Parallel()
			sites := strings.Fields(topology)
			performAt(t, len(sites), sites, func(s *stage) {
				s.set("ha.fallback_delay", "0s")
				probes, witness := s.addProbes(), s.Site(nodetest.WitnessSite)[0]
				for _, site := range []string{"east", "west", nodetest.WitnessSite} {
					s.Until("every site may fail", time.Minute, func() bool {
						sites := s.tolerance().Sites
						return len(sites) == 3 && !slices.ContainsFunc(sites, func(st monitor.SiteTolerance) bool { return !st.Survives })
					})
					s.survive(probes, s.Site(site)...)
				}
				for _, service := range witness.Node().Runner().Report()[1:] {
					s.expect(service.Name+" on the witness", fmt.Sprint(service.State, ": ", service.Reason), "STOPPED: "+monitor.ReasonWitness)
				}
				s.expect("presence on the witness", fmt.Sprint(witness.Node().Router().PresenceStore().Count()), "0")
			})
		})
	}
}

// TestWitnessHoldsTheOnlyCopy cuts west off, so that east commits with the witness alone, and then loses east.
// Only the witness can win the election; it must pass on both the log and the leadership.
func TestWitnessHoldsTheOnlyCopy(t *testing.T) {
	t.Parallel()
	performAt(t, 3, []string{"east", "west", nodetest.WitnessSite}, func(s *stage) {
		s.Until("three voters", time.Minute, func() bool { return s.tolerance().Nodes == 1 })
		s.Play([]string{"isolate n2", "wait 5s"})
		s.set("ha.fallback_rate", "77")
		s.Play([]string{"kill n1", "heal"})
		west := s.Host("n2").Node()
		s.Until("west leads both logs", failoverLimit, func() bool { return west.Group().IsLeader() && west.Messages().IsLeader() })
		s.expect("the setting", fmt.Sprint(monitor.FallbackRate.Get(west.State(), 0)), "77")
	})
}

// TestPrimarySiteHoldsTheMajority moves the majority while the cluster runs, and loses the other site.
func TestPrimarySiteHoldsTheMajority(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	performAt(t, 4, []string{"east", "east", "west", "west"}, func(s *stage) {
		s.set("ha.fallback_delay", "0s")
		probes := s.addProbes()
		survivable := func() (sites string) {
			for _, st := range s.tolerance().Sites {
				if st.Survives {
					sites += st.Site
				}
			}
			return sites
		}
		s.Until("the founding site holds the majority", time.Minute, func() bool { return survivable() == "west" })
		s.set("cluster.primary_site", "West")
		s.Until("west holds the majority", time.Minute, func() bool { return survivable() == "east" && s.tolerance().Nodes == 1 })
		s.survive(probes, s.Site("east")...)
	})
}
