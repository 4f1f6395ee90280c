package node_test

import (
	"context"
	"encoding/json"
	"html"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/node/operate/operatetest"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/edges/http/console"
	"muster/fsm/cluster"
	"muster/internal/process/metric"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
)

// healthyDesk is a console on two ready nodes.
func healthyDesk(t *testing.T) *desk {
	d := newDesk(t)
	d.world.Services = nil
	for i, name := range []string{"node1", "node2"} {
		id := uint32(i + 1)
		d.world.Health = append(d.world.Health, replication.NodeHealth{Node: id, Name: name, Reachable: true, Version: "1.0",
			Status: replication.Status{Node: id, Role: "follower", Voter: true, Voters: []uint32{1, 2}, Leader: 1, Commit: 40, Applied: 40}})
	}
	d.world.Messages.Nodes = d.world.Health
	d.world.NodeAlarms = map[string][]health.Alarm{"node2": nil}
	return d
}

// declareDown declares node2 down. A reason makes it a node that is running but withdrawn.
func (d *desk) declareDown(reason string) {
	n, _ := cluster.NodeByID(d.world.Rig.M, 2)
	d.world.Rig.Must(cluster.DownEntry(2, n.Incarnation))
	d.world.Live.Nodes[2] = operate.NodeLiveness{Outage: reason}
	alarm := health.Alarm{Name: "node-down/node2", Severity: health.Critical, Reason: "node node2 is down: start musterd there, or remove the node with muster node remove"}
	if reason != "" {
		alarm.Reason = "node node2 is running but withdrawn from service: " + reason
	}
	d.world.Alarms.Raise(alarm)
}

func (d *desk) addFault(kind, text string, nodes ...string) {
	d.world.Faults = append(d.world.Faults, monitor.Fault{Kind: kind, Nodes: nodes, Text: text})
	if kind != monitor.FaultNode {
		d.world.Alarms.Raise(health.Alarm{Name: kind + "/" + strings.Join(nodes, "+"), Severity: health.Critical, Reason: text})
	}
}

func TestConsoleShowsTheVerdict(t *testing.T) {
	link, disk := monitor.LinkDownText("node1", "node2"), monitor.SlowDiskText("node2", 2*time.Second)
	const behind, withdrawn = "the message log is catching up (index 3 of 40)", "running but withdrawn from service"
	cutLink := func(d *desk) {
		d.world.Health[1] = replication.NodeHealth{Node: 2, Name: "node2", Reason: "connection refused"}
		d.addFault(monitor.FaultLink, link, "node1", "node2")
		d.world.Alarms.Raise(health.Alarm{Name: monitor.AlarmQuorumAtRisk.Name, Severity: health.Warning, Reason: "unreachable: node2. Start musterd there, or repair the network"})
	}
	healthy := []string{"Service is available.", "All checks passed", "The node is serving its users"}
	stopped := []string{"start musterd", "Start the service", "Start the node", "Start either", "node2 is not responding", "The node is not responding", "Node node2 is down", "Down since"}
	all := func(text string) map[string]string {
		return map[string]string{"": text, "nodes": text, "nodes/node2": text, "alarms": text, "checks": text}
	}
	for _, tc := range []struct {
		name    string
		arrange func(*desk)
		want    map[string]string // by page; texts are separated by |
		absent  []string          // from those pages
	}{
		{"healthy", func(*desk) {}, map[string]string{"": healthy[0], "nodes/node2": healthy[2], "checks": "Disk write latency on node2"}, stopped},
		{"broken link", cutLink, all(link), append(stopped, healthy...)},
		{"withdrawn behind a broken link", func(d *desk) { cutLink(d); d.declareDown(link) }, all(link + "|withdrawn from service"), append(stopped, healthy...)},
		{"withdrawn and catching up", func(d *desk) { d.declareDown(behind) }, all(behind + "|withdrawn from service"), append(stopped, healthy...)},
		{"behind", func(d *desk) { d.addFault(monitor.FaultBehind, behind, "node2") }, all(behind), append(healthy, "Replication on node2 is up to date")},
		{"slow disk", func(d *desk) { d.addFault(monitor.FaultDisk, disk, "node2") }, all(disk), append(healthy, "Disk write latency on node2")},
		{"not ready", func(d *desk) { d.world.Unfit = behind }, map[string]string{"": "node1 is not ready: " + behind, "nodes": behind, "nodes/node1": "node1: Not ready|" + behind, "checks": "node1 is not ready|" + behind}, healthy},
		{"stopped", func(d *desk) {
			d.world.Health[1] = replication.NodeHealth{Node: 2}
			d.addFault(monitor.FaultNode, "node node2 is down", "node2")
			d.declareDown("")
		}, map[string]string{"": "Start musterd on node2", "nodes/node2": "Start the service", "checks": "node2 is not responding"}, append(healthy, withdrawn)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := healthyDesk(t)
			tc.arrange(d)
			session := d.logIn("administrator")
			for path, want := range tc.want {
				r := d.ask(console.Root+path, session, nil)
				page := strings.ToLower(html.UnescapeString(text(t, r)))
				if r.StatusCode != nethttp.StatusOK || strings.Contains(page, "%!") {
					t.Errorf("/%s: status %d, or a text with wrong arguments", path, r.StatusCode)
				}
				for s := range strings.SplitSeq(want, "|") {
					if !strings.Contains(page, strings.ToLower(s)) {
						t.Errorf("/%s lacks %q", path, s)
					}
				}
				for _, s := range tc.absent {
					if strings.Contains(page, strings.ToLower(s)) {
						t.Errorf("/%s says %q", path, s)
					}
				}
			}
		})
	}
}

func TestConsoleTranslatesFaults(t *testing.T) {
	d, link := healthyDesk(t), monitor.LinkDownText("node1", "node2")
	d.addFault(monitor.FaultLink, link, "node1", "node2")
	d.declareDown(link)
	session := d.logIn("administrator")
	for _, path := range []string{"", "nodes", "nodes/node2", "alarms", "checks"} {
		page := text(t, d.ask(console.Root+path, session, nil, func(r *nethttp.Request) { r.AddCookie(&nethttp.Cookie{Name: "lang", Value: "zh"}) }))
		if !strings.Contains(page, "node1 与 node2 之间的链路已中断") || strings.Contains(page, "withdrawn") || strings.Contains(page, "link between") {
			t.Errorf("/%s is not translated", path)
		}
	}
}

// worldHealth serves the health pages from a world.
type worldHealth struct{ *operatetest.World }

func (worldHealth) Live() error { return nil }

func (h worldHealth) Replication(ctx context.Context) (adminapi.Replication, error) {
	return h.Operator.Replication(ctx)
}

func TestHealthPagesAgreeOnAnUnfitNode(t *testing.T) {
	d := healthyDesk(t)
	pages := http.Public(worldHealth{d.world}, func(*nethttp.Request) error { return nil }, func() []metric.Sample { return nil })
	expect := func(path string, status int) {
		t.Helper()
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, httptest.NewRequest(nethttp.MethodGet, path, nil))
		if w.Code != status || !strings.Contains(w.Body.String(), d.world.Unfit) {
			t.Errorf("%s: %d, want %d: %s", path, w.Code, status, w.Body)
		}
	}
	expect("/health/ready", nethttp.StatusOK)
	expect("/health/replication?strict=1", nethttp.StatusOK)
	d.world.Unfit = monitor.SlowDiskText("node1", 2*time.Second)
	expect("/health/ready", nethttp.StatusServiceUnavailable)
	expect("/health/replication?strict=1", nethttp.StatusServiceUnavailable)
	expect("/health/replication", nethttp.StatusOK)
}

func TestOpenAPIDescribesTheVerdict(t *testing.T) {
	var doc struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]any }
		}
	}
	if err := json.NewDecoder(newDesk(t).api("GET", "/api/openapi.json", "", "").Body).Decode(&doc); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"Status", "HA", "Replication"} {
		p := doc.Components.Schemas[name].Properties
		if p["ready"] == nil || p["reason"] == nil || p["faults"] == nil || p["NodeVerdict"] != nil || p["Unfit"] != nil {
			t.Errorf("%s has the properties %v", name, p)
		}
	}
	if p := doc.Components.Schemas["monitor.Fault"].Properties; p["kind"] == nil || p["nodes"] == nil || p["text"] == nil {
		t.Errorf("a fault has the properties %v", p)
	}
}
