//go:build chaos && linux

package crashtest

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
	"muster/edges/http/adminapi"
	"muster/monitor"
)

// serviceLimit is the longest that a client of a cluster with a witness may be without service when a site is lost.
const serviceLimit = 5 * time.Second

const witnessSite = "witness"

// A session's messages are committed one after the other, each with up to three WAN round trips.
// So there are more clients than on a LAN, and each sends less often.
const (
	siteClients = 72
	siteStep    = 500 * time.Millisecond
)

// sited is a cluster in two sites with a witness in a third.
type sited struct {
	*arena
	wan     *wan
	bySite  map[string][]*node
	serving []*node
}

// newSited creates the cluster with the commands of the deployment planning guide.
func newSited(t *testing.T, perSite int) *sited {
	s := &sited{arena: &arena{testCluster: newFolder(t)}, wan: newWAN(t, "east", "west", witnessSite), bySite: map[string][]*node{}}
	for _, site := range append(slices.Repeat([]string{"east", "west"}, perSite), witnessSite) {
		at := s.wan.site(site)
		s.host = at.address
		n := s.lay(t, fmt.Sprint(site, len(s.bySite[site])+1))
		n.wrap, s.bySite[site] = at.enter, append(s.bySite[site], n)
		switch {
		case len(s.nodes) == 1:
			n.mustMuster("cluster", "init", "--domain", domain, "--site", site)
		case site == witnessSite:
			n.join(s.nodes[0], "--site", site, "--witness")
		default:
			n.join(s.nodes[0], "--site", site)
		}
		n.start()
		n.mustMuster("node", "wait")
	}
	s.serving = s.nodes[:len(s.nodes)-1]
	s.nodes[0].set("ha.fallback_delay", "5s")
	s.nodes[0].set("c2s.unlimited_networks", s.wan.sites[0].address+"/32")
	s.awaitNormal()
	return s
}

// clients creates users whose devices connect to the nodes that serve clients.
func (s *sited) clients(count int) []*device {
	devices := s.crowd(count)
	for i, d := range devices {
		d.step = siteStep
		d.source, d.places, d.seat = nil, d.places[:len(s.serving)], i/len(s.serving)%len(s.serving) // independent of the home node
	}
	return devices
}

// awaitNormal waits until all users are on their home nodes and the cluster reports that it survives the loss of each site.
func (s *sited) awaitNormal() {
	s.t.Helper()
	var ha adminapi.HA
	if !eventually(readyTime, 200*time.Millisecond, func() bool {
		ha = adminapi.HA{}
		return s.nodes[0].call(2*time.Second, http.MethodGet, "/ha", nil, &ha) == nil && len(ha.Tolerance.Sites) == 3 &&
			!slices.ContainsFunc(ha.Tolerance.Sites, func(site monitor.SiteTolerance) bool { return !site.Survives }) &&
			!slices.ContainsFunc(ha.Nodes, func(n monitor.NodeAvailability) bool { return n.State != monitor.HANormal })
	}) {
		s.t.Fatalf("the cluster does not return to normal: %+v", ha)
	}
}

// TestChaosSites loses each site in turn under chat, room and upload load. The other sites see no TCP reset, only silence.
func TestChaosSites(t *testing.T) {
	if only := os.Getenv("CHAOS_ONLY"); only != "" && !slices.Contains(strings.Split(only, ","), "F35") {
		return
	}
	if !isolated(t) {
		return
	}
	report := newReport(fmt.Sprintf("Site loss (%v round trip, %d clients)", wanRoundTrip, siteClients))
	defer report.print(t)
	for _, perSite := range []int{1, 3} {
		topology := fmt.Sprintf("%d+%d and witness", perSite, perSite)
		t.Run(topology, func(t *testing.T) {
			s := newSited(t, perSite)
			s.devices = s.clients(siteClients)
			for _, site := range []string{"east", "west", witnessSite} {
				s.loseSite(t, report, topology, site, true)
			}
			s.loseSite(t, report, topology, "east", false)
		})
	}
}

// loseSite cuts a site off the WAN. With kill, its nodes die too; without, they keep running and their clients stay connected.
func (s *sited) loseSite(t *testing.T, report *table, topology, site string, kill bool) {
	name := topology + ": " + site + map[bool]string{true: " lost", false: " partitioned"}[kill]
	c := &trial{arena: s.arena, name: name, ledger: newLedger(fmt.Sprintf("%s-%v", site, kill))}
	lost, link := s.bySite[site], s.wan.site(site)
	survivors := slices.DeleteFunc(slices.Clone(s.serving), func(n *node) bool { return slices.Contains(lost, n) })
	halls := s.halls(c.ledger, s.devices[:len(s.devices)/2])
	files := s.startUploads(s.devices[0], s.serving)
	var healed time.Time
	stuck := crowdAround(t, s.devices, c.ledger, func() {
		c.during(lost[0], func() {
			link.cut.Store(true)
			for _, n := range lost {
				if kill {
					n.kill()
				}
			}
			time.Sleep(2 * cutTime)
			c.remark("%d files readable during the outage", files.verify(t, survivors[0]))
		})
		healed = time.Now()
		link.cut.Store(false)
		for _, n := range lost {
			if kill {
				n.start()
			}
		}
		s.awaitNormal()
		c.remark("fallback complete after %.0f s", time.Since(healed).Seconds())
	})
	files.stop()
	if during := files.between(c.at.Add(serviceLimit), healed); during == 0 {
		t.Errorf("%s: no upload succeeded during the outage", name)
	}
	c.remark("%d files in all", files.verify(t, s.serving[0]))

	affected := slices.DeleteFunc(slices.Clone(s.devices), func(d *device) bool { return !kill && slices.Contains(lost, s.serving[d.seat]) })
	outage, worst := longestOutage(c.ledger, affected, c.at, healed)
	if c.remark("service back after %.1f s", outage.Seconds()); outage > serviceLimit {
		t.Errorf("%s: a client was without service for %v: %s", name, outage, worst.story())
	}
	back, sum := comebacks(s.devices, c.at), accountOf(c.ledger, s.devices)
	judge(t, &chaos{home: kill && site != witnessSite}, sum, back, stuck)
	checkHalls(t, halls, c.ledger)
	addChaosRow(report, "F35", name, sum, back, stuck, c)
	t.Logf("%s: %s", name, strings.Join(c.remarks, "; "))
}

// longestOutage is the longest time between from and to in which none of a device's messages was acknowledged or delivered.
func longestOutage(l *ledger.Ledger, devices []*device, from, to time.Time) (longest time.Duration, worst *device) {
	for _, d := range devices {
		accepted := []time.Time{from, to}
		for m := range l.All() {
			for _, at := range []time.Time{m.Acknowledged, m.Arrived} {
				if m.From == d.JID && !m.Bounced() && at.After(from) && at.Before(to) {
					accepted = append(accepted, at)
				}
			}
		}
		slices.SortFunc(accepted, time.Time.Compare)
		for i := 1; i < len(accepted); i++ {
			if gap := accepted[i].Sub(accepted[i-1]); gap > longest {
				longest, worst = gap, d
			}
		}
	}
	return longest, worst
}
