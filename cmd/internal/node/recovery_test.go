package node

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/monitor"
	"muster/replication"
	"muster/replication/pki"
	"muster/router"
)

// machine is a host with real files and TLS, and the latest node that it has run.
type machine struct {
	*Node
	t     *testing.T
	host  *nodetest.Host
	conf  *bootstrap.Config // the host's
	exits chan string
	limit time.Duration // Options.PartitionLimit

	release  string
	features []func() router.Feature // also of the nodes that it admits
}

func newMachine(t *testing.T, name string) *machine {
	m := &machine{t: t, exits: make(chan string, 2)}
	m.host = nodetest.NewHost(t, nodetest.Config(t, name, nodetest.Domain, nodetest.NewCA(t)), nodetest.With(Open, m.complete))
	m.host.OnExit = func(_ int, reason string) { m.exits <- reason }
	m.conf = &m.host.Config
	return m
}

func (m *machine) complete(o *Options) {
	o.Release, o.PartitionLimit, o.NoAdmin = m.release, m.limit, true
	for _, create := range m.features {
		o.Features = append(o.Features, create())
	}
}

func (m *machine) boot() {
	m.t.Helper()
	m.Node = m.host.Restart().(*Node)
}

func (m *machine) serves() bool {
	return m.fresh.Load() && !slices.ContainsFunc(m.Runner().Report(), func(s monitor.ServiceStatus) bool { return s.State != monitor.Started })
}

func (m *machine) must(e *log.Entry) {
	m.t.Helper()
	nodetest.Await(m.t, m.conf.Name+" cannot write", func() bool {
		_, err := m.propose(m.t.Context(), e)
		return err == nil
	})
}

func (m *machine) admit(name string) *machine { return m.admitMachine(newMachine(m.t, name)) }

func (m *machine) admitMachine(joiner *machine) *machine {
	m.t.Helper()
	e, token := m.keeper.NewToken(time.Hour)
	m.must(e)
	if err := joiner.host.Join(m.conf.ClusterAdvertise, token); err != nil {
		m.t.Fatal(err)
	}
	joiner.features = m.features
	joiner.boot()
	return joiner
}

// machines returns a cluster of n1, n2, … in which all nodes serve and know that all vote.
func machines(t *testing.T, count int, features ...func() router.Feature) []*machine {
	first := newMachine(t, "n1")
	first.features = features
	nodetest.Init(t, *first.conf, nodetest.Domain)
	first.boot()
	nodetest.Await(t, "n1 does not serve", first.serves)
	all := []*machine{first}
	for i := 2; i <= count; i++ {
		all = append(all, first.admit(fmt.Sprint("n", i)))
	}
	for _, m := range all {
		nodetest.Await(t, m.conf.Name+" does not settle", func() bool {
			return m.serves() && len(m.Group().Status().Voters) == count && len(m.Messages().Status().Voters) >= min(count, 3)
		})
	}
	return all
}

// TestSiteRecovery loses three of five nodes. Each survivor has the most advanced copy of one log.
func TestSiteRecovery(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testSiteRecovery)
}

func testSiteRecovery(t *testing.T) {
	all := machines(t, 5)
	old, a, b := all[:3], all[3], all[4]
	nodetest.Await(t, "with a quorum, a plan is not refused as unnecessary", func() bool { // the survey can miss a slow node
		_, err := a.recoverer.Plan(t.Context())
		if !fault.Is(err, fault.Conflict) {
			t.Fatalf("with a quorum: %v", err)
		}
		return strings.Contains(err.Error(), "no recovery is needed")
	})
	history := cluster.HistoryID(a.State())
	_, _ = a.Messages().Close(), b.Group().Close()
	old[0].must(config.AddDomainEntry("late.test"))
	var mark replication.Report
	nodetest.Await(t, "the message log takes nothing", func() bool {
		var err error
		mark, err = b.Messages().CompareDigests(t.Context())
		return err == nil
	})
	nodetest.Await(t, "n4 lacks the last change", func() bool { return config.IsDomain(a.State(), "late.test") })
	for _, m := range all {
		m.Kill()
	}
	a.boot()
	b.boot()

	// A first attempt was interrupted when only one survivor had stored the fence.
	fence, _ := json.Marshal(pki.Fence{ID: "first", Lost: []uint32{1, 2, 3}, Survivors: map[uint32]string{4: pki.KeyHash(a.Identity().Cert), 5: pki.KeyHash(b.Identity().Cert)}})
	if _, err := a.Group().Call(t.Context(), 5, rpc.Member[[]byte, []byte]("recovery-fence"), fence); err != nil {
		t.Fatal(err)
	}
	b.Kill()
	b.boot()

	plan, err := a.planRecovery(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if replication.NodeNames(plan.Others) != "n1, n2, n3" || plan.Logs[0].Source != 4 || plan.Logs[1].Source != 5 || plan.Logs[1].Last < mark.Index || plan.Logs[0].Complete {
		t.Fatalf("the plan: %+v", plan)
	}
	if _, err := a.recoverer.Recover(t.Context(), []uint32{1, 2}, "root"); !fault.Is(err, fault.Conflict) {
		t.Fatalf("with other nodes than planned: %v", err)
	}
	if _, err := a.recoverer.Recover(t.Context(), []uint32{1, 2, 3}, "root"); err != nil {
		t.Fatal(err)
	}
	<-a.exits
	<-b.exits
	a.Kill()
	b.Kill()

	// The old side returns first, has a quorum, and goes on: it removes a survivor and admits a node.
	for _, m := range old {
		m.boot()
	}
	old[0].must(config.AddDomainEntry("old.test"))
	old[0].must(cluster.RemoveEntry(5))
	stranger := old[0].admit("stranger")
	nodetest.Await(t, "the old side's new node does not serve", stranger.serves)
	a.boot()
	b.boot()
	for _, m := range append(old[:3:3], stranger) {
		nodetest.Await(t, m.conf.Name+" is not kept out", func() bool { return m.removed.Load() && !m.serves() && m.Group().Leader() == 0 })
	}
	for _, m := range []*machine{a, b} {
		nodetest.Await(t, m.conf.Name+" does not recover", func() bool {
			return m.serves() && len(cluster.Nodes(m.State())) == 2 && m.Messages().Applied() > mark.Index
		})
		if !config.IsDomain(m.State(), "late.test") || config.IsDomain(m.State(), "old.test") || m.removed.Load() {
			t.Errorf("%s has the domains %v; removed: %v", m.conf.Name, config.Domains(m.State()), m.removed.Load())
		}
	}
	if now := cluster.HistoryID(a.State()); now == history || now != cluster.HistoryID(b.State()) {
		t.Errorf("the history ID was %s, and is %s and %s", history, now, cluster.HistoryID(b.State()))
	}
	if report, err := a.Messages().CompareDigests(t.Context()); err != nil || !report.Equal || len(report.Missing) > 0 {
		t.Errorf("the message logs: %+v, %v", report, err)
	}
	var notes []audit.Event
	audit.ScanBack(b.State(), 0, func(n audit.Event) bool { notes = append(notes, n); return true })
	if !slices.ContainsFunc(notes, func(n audit.Event) bool { return n.Operation == "cluster.recover" && n.Actor == "root" }) {
		t.Errorf("the audit log: %+v", notes)
	}
	replacement := b.admit("n1")
	if replacement.Identity().NodeID != stranger.Identity().NodeID {
		t.Errorf("the two sides were meant to give out the same id")
	}
	nodetest.Await(t, "the replacement does not serve", replacement.serves)

	for _, m := range append(all, stranger, replacement) {
		m.Kill()
	}
	if old[0].boot(); !old[0].removed.Load() {
		t.Error("an excluded node forgets it over a restart")
	}
}

func TestRefillNeedsAQuorumOfTheOthers(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		all := machines(t, 3)
		all[2].Kill()
		all[0].must(config.AddDomainEntry("late.test"))
		all[1].Kill()
		plan, err := replication.PlanRecovery(all[1].conf.Data)
		if err != nil {
			t.Fatal(err)
		}
		if err := plan.Refill(t.Context()); !fault.Is(err, fault.NotAllowed) || !strings.Contains(err.Error(), "start n3") || !strings.Contains(err.Error(), "cluster recover") {
			t.Fatalf("without n3: %v", err)
		}
		all[2].boot()
		nodetest.Await(t, "the refill is still refused", func() bool { return plan.Refill(t.Context()) == nil })
		all[1].boot()
		nodetest.Await(t, "n2 does not catch up", func() bool {
			return all[1].serves() && config.IsDomain(all[1].State(), "late.test") && !all[1].Group().Abstains() && !all[1].Messages().Abstains()
		})
	})
}

// TestAddressChange moves each node of a pair in turn, the leader and the follower, and then all three nodes at once.
func TestAddressChange(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testAddressChange)
}

func testAddressChange(t *testing.T) {
	all := machines(t, 2)
	settled := func() {
		t.Helper()
		for _, m := range all {
			nodetest.Await(t, m.conf.Name+" does not rejoin", func() bool {
				return m.serves() && !slices.ContainsFunc(all, func(peer *machine) bool {
					n, _ := cluster.NodeByID(m.State(), peer.Identity().NodeID)
					return n.ClusterAddr != peer.conf.ClusterAdvertise
				})
			})
		}
	}
	for _, leader := range []bool{true, false} {
		var m *machine
		nodetest.Await(t, "there is no leader", func() bool {
			i := slices.IndexFunc(all, func(m *machine) bool { return m.Group().IsLeader() })
			if m = all[max(i, 0)]; !leader {
				m = all[1-max(i, 0)]
			}
			return i >= 0
		})
		m.Kill()
		nodetest.Readdress(t, m.conf)
		m.boot()
		settled()
	}

	all = append(all, all[0].admit("n3"))
	settled()
	if _, err := replication.Renumber(all[1].conf.Data, nil); !fault.Is(err, fault.Conflict) {
		t.Errorf("on a running node: %v", err)
	}
	addrs := map[string]string{}
	for _, m := range all {
		m.Kill()
		nodetest.Readdress(t, m.conf)
		addrs[m.conf.Name] = m.conf.ClusterAdvertise
	}
	for _, bad := range []map[string]string{{"n9": "h:1"}, {"n1": "h"}, {"n1": ":7400"}, {"n1": "h:70000"}, {"n1": "h:1", "n2": "h:1"}} {
		if _, err := replication.Renumber(all[1].conf.Data, bad); !fault.Is(err, fault.BadRequest) && !fault.Is(err, fault.NotFound) {
			t.Errorf("%v: %v", bad, err)
		}
	}
	if _, err := replication.Renumber(all[1].conf.Data, addrs); err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		m.boot()
	}
	settled()
	nodetest.Await(t, "the addresses file stays", func() bool {
		_, err := os.Stat(filepath.Join(all[1].conf.Data, "addresses.json"))
		return os.IsNotExist(err)
	})
}
