package node

import (
	"encoding/json"
	nethttp "net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/operations/backups"
	"muster/feature/operations/notify"
	"muster/fsm/config"
	"muster/internal/testutil/slow"
	"muster/router"
)

// quietSite is a cluster of three with backups, whose notifications are collected.
type quietSite struct {
	nodes []*machine
	mu    sync.Mutex
	sent  []string
}

func newQuietSite(t *testing.T) *quietSite {
	s := &quietSite{nodes: machines(t, 3, func() router.Feature { return notify.New() }, func() router.Feature { return backups.New() })}
	hook := nodetest.HTTPServer(t, nethttp.HandlerFunc(func(_ nethttp.ResponseWriter, r *nethttp.Request) {
		var m notify.Message
		if json.NewDecoder(r.Body).Decode(&m) == nil && m.State == "raised" {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sent = append(s.sent, m.Name)
		}
	}))

	first := s.nodes[0]
	first.must(config.SetEntry("backup.folder", t.TempDir(), 0))
	first.scheduleBackups("10s", 0)
	time.Sleep(30 * time.Second)
	first.must(config.SetEntry("notify.webhook", hook.URL, 0))
	return s
}

func (s *quietSite) raised() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.sent)
}

// restart drains a node, and stops it for a time.
func (m *machine) restart(draining, away time.Duration) {
	nodetest.Await(m.t, m.conf.Name+" cannot drain", func() bool { return m.setDrain(true) == nil })
	time.Sleep(draining)
	nodetest.Stop(m.t, m.Node)
	time.Sleep(away)
	m.boot()
	nodetest.Await(m.t, m.conf.Name+" does not serve", m.serves)
}

func TestPlannedWorkSendsNoAlarm(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		s := newQuietSite(t)
		s.nodes[1].restart(0, time.Second)
		time.Sleep(90 * time.Second)
		if got := s.raised(); len(got) > 0 {
			t.Fatalf("a quick restart with the defaults sent %v", got)
		}

		s.nodes[0].must(config.SetEntry("notify.maintenance_time", "3m", 0))
		for _, m := range s.nodes {
			m.release = "9.9.9"
			m.restart(25*time.Second, 45*time.Second)
			time.Sleep(80 * time.Second)
		}
		if got := s.raised(); len(got) > 0 {
			t.Fatalf("an upgrade sent %v", got)
		}

		nodetest.Stop(t, s.nodes[2].Node)
		time.Sleep(3*time.Minute + 30*time.Second)
		if got := s.raised(); !slices.Contains(got, "node-down/n3") || !slices.Contains(got, "majority-at-risk") {
			t.Errorf("a node that stays away sent %v", got)
		}
	})
}
