package node

import (
	"encoding/json"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"muster/cmd/internal/modules"
	"muster/feature/notify"
	"muster/feature/notify/state"
	"muster/fsm/config"
	"muster/monitor"
)

// TestAlarmsAreTold: an alarm and its end leave the house once each, also if the receiver refuses them at first; a new
// destination learns what is wrong.
func TestAlarmsAreTold(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var got []string
	refusals, ids := 1, map[string]int{}
	hook := httptest.NewServer(nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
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
	defer hook.Close()
	said := func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(got, ", ")
	}

	c, _ := founded(t)
	n, err := Open(Options{Config: c, Logger: quiet(), Features: modules.Features("")})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	set := func(name, value string) {
		t.Helper()
		if _, err := n.propose(t.Context(), config.SetEntry(name, value, 0)); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "it is never ready", func() bool { ok, _ := n.Runner().Ready(); return ok })
	set("notify.after", "0s")
	set("notify.webhook", hook.URL+"/a")
	eventually(t, "the channel does not begin", func() bool { _, ok := state.Cursor(n.State(), "webhook"); return ok })
	n.Alarms().Raise(monitor.Alarm{Name: "test-disk", Severity: monitor.Critical, Reason: "full"})
	eventually(t, "the alarm is not told", func() bool { return said() == "/a raised test-disk" })
	n.Alarms().Clear("test-disk")
	eventually(t, "its end is not told", func() bool { return said() == "/a raised test-disk, /a cleared test-disk" })

	set("notify.webhook", "")
	eventually(t, "the channel does not end", func() bool { _, ok := state.Cursor(n.State(), "webhook"); return !ok })
	n.Alarms().Raise(monitor.Alarm{Name: "test-late", Severity: monitor.Warning, Reason: "still"})
	eventually(t, "the alarm is not noted", func() bool { return state.Open(n.State())["test-late"].Reason == "still" })
	set("notify.webhook", hook.URL+"/b")
	eventually(t, "what is wrong is not told to a new destination", func() bool {
		return said() == "/a raised test-disk, /a cleared test-disk, /b raised test-late"
	})
	for id, times := range ids {
		if times != 1 {
			t.Errorf("%s came %d times", id, times)
		}
	}
}

// TestMerged: what several nodes see is one alarm, and a node's own one has one name everywhere.
func TestMerged(t *testing.T) {
	got := merged([]nodeAlarms{
		{"n2", []monitor.Alarm{{Name: "certificate", Severity: monitor.Warning, Reason: "old"}, {Name: "node-down/n3", Severity: monitor.Warning, Reason: "gone"}}},
		{"n1", []monitor.Alarm{{Name: "certificate@n2", Severity: monitor.Warning, Reason: "on n2: old"}, {Name: "node-down/n3", Severity: monitor.Critical, Reason: "down"}}},
	})
	text := ""
	for _, a := range got {
		text += fmt.Sprintf("%s %s %s %v; ", a.Name, a.Severity, a.Reason, a.Nodes)
	}
	if want := "certificate@n2 warning on n2: old [n1 n2]; node-down/n3 critical down [n1 n2]; "; text != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}
