package main

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/testutil/slow"
	"muster/monitor"
)

var siteLosses = flag.Int("site-losses", 2, "how often TestElectionsAfterSilentSiteLoss loses the leader's site, per topology")

// splitVoteLimit is the readiness guarantee after a split vote (docs/ARCHITECTURE.md).
const splitVoteLimit = 10 * time.Second

// TestElectionsAfterSilentSiteLoss cuts the leader's site off the WAN, so that no connection is reset. With -v, it logs
// the distribution of the time until nodes that serve users lead both logs (docs/chaos.md).
func TestElectionsAfterSilentSiteLoss(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, topology := range []string{"east west witness", "east east east west west west witness"} {
		t.Run(topology, func(t *testing.T) {
			t.Parallel()
			sites := strings.Fields(topology)
			performAt(t, len(sites), sites, func(s *stage) {
				s.set("ha.fallback_delay", "0s")
				random := rand.New(rand.NewPCG(1, 2))
				var times []time.Duration
				for range *siteLosses {
					times = append(times, s.loseLeadersSite(sites, random))
				}
				slices.Sort(times)
				t.Log(times)
			})
		})
	}
}

// loseLeadersSite returns how long the elections take. The site is lost at a random moment, while a record is in flight.
func (s *stage) loseLeadersSite(sites []string, random *rand.Rand) time.Duration {
	s.Until("every site may fail", time.Minute, func() bool {
		all := s.tolerance().Sites
		survives := len(all) == 3 && !slices.ContainsFunc(all, func(st monitor.SiteTolerance) bool { return !st.Survives })
		return survives && len(s.Ready()) == len(s.Hosts()) && s.elected()
	})
	for _, h := range s.Hosts() {
		h.SetDisk(nodetest.Disk{Latency: time.Duration(1+random.IntN(20)) * time.Millisecond})
	}
	time.Sleep(2*time.Second + time.Duration(random.Int64N(int64(time.Second))))

	leader := s.Leader()
	lost := s.Site(sites[slices.Index(s.Hosts(), leader)])
	go leader.Propose(config.SetEntry("ha.fallback_rate", "77", 0))
	time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
	for _, h := range lost {
		s.Isolate(h)
	}
	for _, h := range lost {
		h.Kill(0)
	}
	took := s.Until("nodes that serve users lead both logs", splitVoteLimit, s.elected)

	s.Heal()
	for _, h := range lost {
		h.Start()
	}
	return took
}
