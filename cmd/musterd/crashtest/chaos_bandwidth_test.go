//go:build chaos && linux

package crashtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
	"muster/edges/http/adminapi"
)

// The load of the bandwidth measurement. The rates are those that muster size assumes for the busy hour.
const (
	wanUsers           = 1000
	wanContacts        = 50
	messagesPerHour    = 25
	presencePerHour    = 6
	wanPhase           = 30 * time.Second
	wanLoginsPerSecond = 25
)

// TestWANBandwidth measures the IP traffic between the sites of a cluster with a witness: make bench NAME=wan.
func TestWANBandwidth(t *testing.T) {
	if !isolated(t) {
		return
	}
	report := newTable(fmt.Sprintf("WAN bandwidth in kbit/s, larger direction (%d users, %d contacts each)", wanUsers, wanContacts), "topology", "load", "busiest site", "witness")
	defer report.print(t)
	for _, perSite := range []int{1, 3} {
		topology := fmt.Sprintf("%d+%d and witness", perSite, perSite)
		t.Run(topology, func(t *testing.T) {
			s := newSited(t, perSite)
			devices := s.clients(wanUsers)
			s.importRing(devices)
			measure := func(load string, run func()) {
				rates := s.wan.measure(run)
				report.row(topology, load, fmt.Sprintf("%.0f", max(rates["east"], rates["west"])), fmt.Sprintf("%.0f", rates[witnessSite]))
			}
			b := newLedger("wan")
			measure("no users online", func() { time.Sleep(wanPhase) })
			measure(fmt.Sprint(wanLoginsPerSecond, " logins a second"), func() {
				for _, d := range devices {
					d.begin(b)
					time.Sleep(time.Second / wanLoginsPerSecond)
				}
			})
			defer everybody(devices, (*device).Stop)
			if !eventually(onlineLimit, time.Second, func() bool { return !slices.ContainsFunc(devices, func(d *device) bool { return !d.idle() }) }) {
				t.Fatal("not all users are online")
			}
			for _, times := range []int{1, 10} {
				measure(fmt.Sprintf("busy hour of %d users", times*wanUsers), func() { busyHour(devices, times*wanUsers) })
			}
			eventually(settleTime, time.Second, func() bool { return ledger.Count(b.All(), ledger.Message.Undecided) == 0 })
			judge(t, &chaos{}, accountOf(b, devices), comeback{}, 0)
		})
	}
}

// importRing gives each user the nearest users on either side as contacts.
func (s *sited) importRing(devices []*device) {
	var pairs []adminapi.Pair
	for i, d := range devices {
		for k := 1; k <= wanContacts/2; k++ {
			pairs = append(pairs, adminapi.Pair{User: d.user.JID(), Contact: devices[(i+k)%len(devices)].user.JID()})
		}
	}
	s.check(s.nodes[0].AddContacts(s.t.Context(), pairs))
	// Replication of the import is not part of the first measurement.
	if differ := s.digests(time.Minute); differ != "" {
		s.t.Fatalf("the import was not replicated to all nodes: %s", differ)
	}
}

// busyHour sends, for one phase, the messages and presence changes of so many users.
func busyHour(devices []*device, users int) {
	const events = messagesPerHour + presencePerHour
	tick := time.NewTicker(time.Hour / time.Duration(users*events))
	defer tick.Stop()
	for i, end := 0, time.Now().Add(wanPhase); time.Now().Before(end); i++ {
		<-tick.C
		if d := devices[i*7%len(devices)]; i%events < presencePerHour {
			d.show(fmt.Sprint("Status ", i))
		} else {
			d.say()
		}
	}
}

// show sends a presence change.
func (d *device) show(status string) {
	d.Lock()
	defer d.Unlock()
	if d.Online() {
		d.Queue([]byte(`<presence><show>away</show><status>` + status + `</status></presence>`))
	}
}

// measure returns each site's WAN traffic during run, in kbit/s of the larger direction.
func (w *wan) measure(run func()) map[string]float64 {
	for _, s := range w.sites {
		s.sent.Store(0)
		s.received.Store(0)
	}
	begun := time.Now()
	run()
	rates := map[string]float64{}
	for _, s := range w.sites {
		rates[s.name] = float64(max(s.sent.Load(), s.received.Load())) * 8 / 1000 / time.Since(begun).Seconds()
	}
	return rates
}
