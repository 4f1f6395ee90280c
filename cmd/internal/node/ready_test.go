package node

import (
	"fmt"
	"io"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http"
	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/log"
	"muster/monitor/health"
)

// opened starts a node of its own and waits until it is ready.
func opened(t *testing.T) *Node {
	t.Helper()
	c, _ := nodetest.NewCluster(t)
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger()})
	nodetest.Await(t, "it is never ready", func() bool { ok, _ := n.ready(); return ok })
	return n
}

// page asks a health page as a load balancer does.
func page(t *testing.T, n *Node, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	http.Public(pages{n}, authorizeAll, n.samples).ServeHTTP(w, httptest.NewRequest(nethttp.MethodGet, path, nil))
	body, err := io.ReadAll(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	return w.Code, string(body)
}

// TestReadyPage walks a node through what sends people elsewhere.
func TestReadyPage(t *testing.T) { nodetest.Run(t, testReadyPage) }

func testReadyPage(t *testing.T) {
	n := opened(t)
	expect := func(what string, code int, reason string) {
		t.Helper()
		var got string
		if !nodetest.Poll(func() bool {
			var status int
			status, got = page(t, n, "/health/ready")
			return status == code && strings.Contains(got, reason)
		}) {
			t.Fatalf("%s: the page says %s", what, got)
		}
	}
	expect("started", 200, "ok")
	service := func(stopped bool) {
		if _, err := n.propose(t.Context(), cluster.ServiceEntry(n.identity.NodeID, xmpp.ServiceName, stopped)); err != nil {
			t.Fatal(err)
		}
	}
	service(true)
	expect("client service stopped", 503, "muster services start client-connections")
	service(false)
	expect("client service started", 200, "ok")
	n.onRemoved("it was removed")
	expect("removed", 503, "removed from the cluster")
	time.Sleep(healthStep)
	if a := n.alarms.Active(); len(a) == 0 || a[0].Name != "node-removed" || strings.Contains(fmt.Sprint(a), "majority") {
		t.Errorf("a removed node says %+v", a)
	}
	if status, _ := page(t, n, "/health/live"); status != 200 {
		t.Errorf("live: %d", status)
	}
}

// TestCertificatesAreJudged: the domain, the setting and the file decide.
func TestCertificatesAreJudged(t *testing.T) { nodetest.Run(t, testCertificatesAreJudged) }

func testCertificatesAreJudged(t *testing.T) {
	n := opened(t)
	if a := n.certificateAlarms(); len(a) != 0 {
		t.Fatalf("a good certificate raises %+v", a)
	}
	if _, err := n.propose(t.Context(), config.AddDomainEntry("other.test")); err != nil {
		t.Fatal(err)
	}
	alarms := n.certificateAlarms()
	if len(alarms) != 1 || alarms[0].Name != "certificate" || alarms[0].Severity != health.Critical || !strings.Contains(alarms[0].Reason, "does not cover other.test") || !strings.Contains(alarms[0].Reason, n.o.Config.Cert) {
		t.Fatalf("alarms %+v", alarms)
	}
	if ok, why := n.ready(); !ok {
		t.Errorf("the only node is not ready, which helps nobody: %s", why)
	}

	if _, err := n.propose(t.Context(), cluster.TokenEntry(cluster.HashToken([]byte("t")), time.Now().Add(time.Hour))); err != nil {
		t.Fatal(err)
	}
	member := cluster.Member{Name: "two", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}
	if _, err := n.propose(t.Context(), cluster.JoinEntry(cluster.HashToken([]byte("t")), member)); err != nil {
		t.Fatal(err)
	}
	better := func(ready bool, answers ...health.Statement) bool {
		topology := n.topology()
		report := topology.Reports[1]
		report.State.Ready = ready
		topology.Reports[2] = report

		n.alarms.Hear(n.inService(), answers)
		return n.betterElsewhere(topology)
	}
	good := health.Statement{Node: "two"}
	if better(true, good) {
		t.Error("a report from before the new domain is trusted")
	}

	time.Sleep(3 * healthStep)
	if !better(true, good) || better(false, good) || better(true) ||
		better(true, health.Statement{Node: "two", Active: alarms}) {
		t.Error("who has a better certificate is judged wrongly")
	}
	if _, err := n.propose(t.Context(), config.RemoveDomainEntry("other.test")); err != nil {
		t.Fatal(err)
	}
	if a := n.certificateAlarms(); len(a) != 0 {
		t.Errorf("still %+v", a)
	}
	_, metrics := page(t, n, "/metrics")
	for _, c := range []string{"certificate", "node-certificate", "cluster-authority"} {
		if !strings.Contains(metrics, fmt.Sprintf(`muster_certificate_problem{certificate=%q} 0`, c)) || !strings.Contains(metrics, fmt.Sprintf(`muster_certificate_valid_until_seconds{certificate=%q}`, c)) {
			t.Errorf("no metrics of %s", c)
		}
	}
	later := map[health.Condition]string{}
	for _, c := range n.certificates(n.mesh.Identity().Cert.NotAfter.Add(time.Hour)) {
		later[c.alarm] = c.Problem
	}
	if !strings.Contains(later[alarmNodeCertificate], "node.crt") || !strings.Contains(later[alarmNodeCertificate], "expired on") || later[alarmAuthority] != "" {
		t.Errorf("a year later: %v", later)
	}
	for _, c := range n.certificates(n.mesh.Identity().CA.NotAfter.AddDate(0, -6, 0)) {
		later[c.alarm] = c.Problem
	}
	if !strings.Contains(later[alarmAuthority], "muster backup") {
		t.Errorf("half a year before the authority's end: %v", later)
	}
}

func authorizeAll(*nethttp.Request) error { return nil }
