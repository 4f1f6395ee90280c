package node

import (
	"encoding/json"
	nethttp "net/http"
	"strings"
	"sync"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/feature/operations/notify"
	"muster/feature/operations/notify/state"
	"muster/fsm/config"
	"muster/monitor/health"
)

// TestAlarmsAreTold: an alarm and its end leave the house once each, also if the receiver refuses them at first; a new
// destination learns what is wrong.
func TestAlarmsAreTold(t *testing.T) { nodetest.Run(t, testAlarmsAreTold) }

func testAlarmsAreTold(t *testing.T) {
	var mu sync.Mutex
	var got []string
	refusals, ids := 1, map[string]int{}
	hook := nodetest.HTTPServer(t, nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		mu.Lock()
		defer mu.Unlock()
		var m notify.Message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil || !strings.HasPrefix(m.Name, "test-") {
			return
		}
		if refusals > 0 {
			refusals--
			w.WriteHeader(nethttp.StatusServiceUnavailable)
			return
		}
		ids[m.ID]++
		got = append(got, r.URL.Path+" "+m.State+" "+m.Name)
	}))
	said := func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(got, ", ")
	}

	c, _ := nodetest.NewCluster(t)
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features("")})
	set := func(name, value string) {
		t.Helper()
		if _, err := n.propose(t.Context(), config.SetEntry(name, value, 0)); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.AwaitReady(t, n)
	set("notify.after", "0s")
	set("notify.webhook", hook.URL+"/a")
	nodetest.Await(t, "the channel does not begin", func() bool { _, ok := state.Cursor(n.State(), "webhook"); return ok })
	n.Alarms().Raise(health.Alarm{Name: "test-disk", Severity: health.Critical, Reason: "full"})
	nodetest.Await(t, "the alarm is not told", func() bool { return said() == "/a raised test-disk" })
	n.Alarms().Clear("test-disk")
	nodetest.Await(t, "its end is not told", func() bool { return said() == "/a raised test-disk, /a cleared test-disk" })

	set("notify.webhook", "")
	nodetest.Await(t, "the channel does not end", func() bool { _, ok := state.Cursor(n.State(), "webhook"); return !ok })
	n.Alarms().Raise(health.Alarm{Name: "test-late", Severity: health.Warning, Reason: "still"})
	nodetest.Await(t, "the alarm is not noted", func() bool { return state.Open(n.State())["test-late"].Reason == "still" })
	set("notify.webhook", hook.URL+"/b")
	nodetest.Await(t, "what is wrong is not told to a new destination", func() bool {
		return said() == "/a raised test-disk, /a cleared test-disk, /b raised test-late"
	})
	for id, times := range ids {
		if times != 1 {
			t.Errorf("%s came %d times", id, times)
		}
	}
}
