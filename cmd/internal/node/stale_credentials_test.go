package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges"
	"muster/fsm/config"
	"muster/internal/testutil/slow"
	"muster/replication"
	"muster/store"
)

// refusal returns the text of a 503 that the REST API and the console both answer with; "" if neither does.
func (m *machine) refusal() string {
	m.t.Helper()
	web := &http.Client{Transport: nodetest.Transport(&tls.Config{InsecureSkipVerify: true})}
	defer web.CloseIdleConnections()
	var texts []string
	for _, path := range []string{"/api/users", "/console/login"} {
		response, err := web.Get("https://" + m.HTTPS() + path)
		if err != nil {
			m.t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode == http.StatusServiceUnavailable {
			texts = append(texts, strings.TrimSpace(string(body)))
		}
	}
	if len(texts) == 1 || len(texts) == 2 && texts[0] != texts[1] {
		m.t.Fatalf("the interfaces differ: %q", texts)
	}
	return append(texts, "")[0]
}

func TestStaleOrRemovedNodeRefusesAdministration(t *testing.T) {
	nodetest.Run(t, testStaleOrRemovedNodeRefusesAdministration)
}

func testStaleOrRemovedNodeRefusesAdministration(t *testing.T) {
	all := machines(t, 2)
	a, b := all[0], all[1]
	old := filepath.Join(t.TempDir(), "state")
	if err := a.state.Checkpoint(old); err != nil {
		t.Fatal(err)
	}
	a.must(config.AddDomainEntry("late.test"))
	a.Kill()
	b.Kill()
	// A crash loses what the state had not flushed.
	db, err := store.Open(replication.StateDir(a.conf.Data, replication.ControlLog), store.Options{Logger: nodetest.Logger()})
	if err == nil {
		err = errors.Join(db.Replace(old), db.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	if a.boot(); config.IsDomain(a.State(), "late.test") || a.refusal() != closedStale {
		t.Errorf("without quorum: %q", a.refusal())
	}
	b.boot()
	nodetest.Await(t, "n1 does not catch up", a.serves)
	if got := a.refusal(); got != "" {
		t.Errorf("with a quorum: %s", got)
	}
	if a.onRemoved("test"); a.refusal() != closedRemoved {
		t.Errorf("after removal: %q", a.refusal())
	}
}

func TestPartitionedNodeRefusesAdministration(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testPartitionedNodeRefusesAdministration)
}

func testPartitionedNodeRefusesAdministration(t *testing.T) {
	all := machines(t, 3)
	a := all[0]
	a.Kill()
	a.limit = 2 * time.Second
	a.boot()
	nodetest.Await(t, "n1 does not catch up", a.serves)
	all[1].Kill()
	all[2].Kill()
	nodetest.Await(t, "n1 still accepts credentials", func() bool { return a.clientsClosed() == closedOutdated })
	if got := a.refusal(); got != closedOutdated {
		t.Errorf("without a leader: %q", got)
	}
	all[1].boot()
	nodetest.Await(t, "n1 does not open again", func() bool { return a.clientsClosed() == "" && a.serves() })
}

func TestNodeThatIsBehindAcceptsNoCredentials(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		leader, behind := machines(t, 2)[0], newMachine(t, "n3")
		behind.host.UseMemory()
		leader.admitMachine(behind)
		nodetest.Await(t, "n3 does not catch up", behind.serves)

		behind.host.SetDisk(nodetest.Disk{Latency: 2 * time.Second}) // not yet a stall
		for i := range 1000 {
			leader.must(config.SetEntry("c2s.login_queue", fmt.Sprint(1000+i), 0))
		}
		leader.must(config.AddDomainEntry("late.test"))
		nodetest.Await(t, "n3 keeps its client ports open", func() bool { return behind.standing.suspended.Load() != nil })
		if got := behind.refusal(); got != closedBehind || config.IsDomain(behind.State(), "late.test") {
			t.Errorf("while n3 is behind: %q", got)
		}

		leader.shortage.mu.Lock()
		for range 3 {
			leader.shortage.meter.Observe(time.Now(), time.Second)
		}
		leader.shortage.mu.Unlock()
		nodetest.Await(t, "the leader's CPU shortage excuses no lag", func() bool { return behind.standing.lag().Excused })
		time.Sleep(time.Second)
		if got := behind.refusal(); got != closedBehind {
			t.Errorf("with an excuse: %q", got)
		}

		behind.host.SetDisk(nodetest.Disk{})
		nodetest.Await(t, "n3 does not open again", func() bool { return behind.serves() && behind.refusal() == "" })
	})
}

func TestOutdatedNodeEndsRunningRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		reason := func() string {
			if time.Since(start) < time.Minute {
				return ""
			}
			return closedOutdated
		}
		stream := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		closedWhile(reason, []edges.Route{{Handler: stream}})[0].Handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		if took := time.Since(start); took != time.Minute {
			t.Errorf("the request ended after %v", took)
		}
	})
}
