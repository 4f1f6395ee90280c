package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/cluster/clusterpb"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/monitor"
	"muster/replication"
	"muster/replication/pki"
)

// seedRelease writes the data directory of a release whose newest cluster version is given.
func (m *machine) seedRelease(version log.ClusterVersion, more ...*log.Entry) {
	m.seedReleaseAt(version, version, more...)
}

// seedReleaseAt is seedRelease for a cluster that has not been raised to that release's newest version.
func (m *machine) seedReleaseAt(version, newest log.ClusterVersion, more ...*log.Entry) {
	dir, member := m.conf.Data, nodetest.Member(*m.conf)
	f, err := replication.NewBootstrap("test", member, 1, "")
	if err != nil {
		m.t.Fatal(err)
	}

	var body clusterpb.Init
	err = f.Entries[0].Unmarshal(&body)
	body.Version, body.Node.NewestVersion = uint32(version), uint32(newest)
	f.Entries[0].Body = log.New(log.ClusterInit, &body).Body
	messages := replication.MessageSeed()
	messages[0].Body = cluster.MessageVersionEntry(version).Body
	control := append(append(f.Entries, config.AddDomainEntry(nodetest.Domain)), more...)

	err = errors.Join(err, replication.CreateDataDir(dir), replication.SeedLog(dir, replication.MessageLog, 1, messages),
		replication.SeedLog(dir, replication.ControlLog, 1, control), f.Identity.Save(dir))
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) asAdministrator() context.Context {
	return operation.As(m.t.Context(), operation.Caller{Name: "test", Surface: "cli", Role: operation.Administrator})
}

func (m *machine) raiseAt() time.Time {
	plan, err := adminapi.OpUpgradeStatus.Do(m.asAdministrator(), m.router.Executor(), adminapi.UpgradeTo{})
	if err != nil {
		m.t.Fatal(err)
	}
	return plan.RaiseAt
}

// dueIn shortens the rollback period, because a week of heartbeats takes too long even on virtual time.
func (m *machine) dueIn(d time.Duration) {
	m.storeAsRelease20("upgrade.raise-time", time.Now().Add(d).Format(time.RFC3339))
}

// storeAsRelease20 stores a variable as that release does.
func (m *machine) storeAsRelease20(name, value string) {
	sealed, err := vault{m.Node}.Seal(name, value)
	if err != nil {
		m.t.Fatal(err)
	}
	m.must(cluster.SecretEntry(name, sealed))
}

func (m *machine) wantVersion(want log.ClusterVersion, when string) {
	m.t.Helper()
	if control, messages := m.machine.Version(), m.messageMachine.Version(); control != want || messages != want {
		m.t.Fatalf("%s: the logs have versions %d and %d, want %d", when, control, messages, want)
	}
}

func TestOldDataIsRaisedBeforeServicesStart(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		m.seedRelease(3)
		m.boot()
		nodetest.AwaitReady(t, m.Node)

		m.wantVersion(log.NewestVersion, "when ready")
	})
}

// Nodes of release 2.0 serve during this raise, so no state may have the new version without the setting.
func TestRaiseBesideThePreviousReleaseHidesGroupsInOneRecord(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		m.seedReleaseAt(log.ServingVersion-1, log.ServingVersion)
		m.boot()
		nodetest.AwaitReady(t, m.Node)

		m.wantVersion(log.ServingVersion, "when ready")
		if left := time.Until(m.raiseAt()); left > operate.RollbackPeriod || left < operate.RollbackPeriod-time.Minute {
			t.Errorf("the raise is due in %s", left)
		}

		replay := fsmtest.New(t, modules.Control()...).M
		err := m.group.ReadCommitted(1, m.machine.Applied(), func(record replication.Record) bool {
			if record.Data != nil {
				replay.Apply(record.Index, record.Data)
			}
			shown, _, _ := config.Effective(replay, config.VisibleGroups, 0)
			if replay.Version() >= log.ServingVersion && shown != config.UndecidedGroups {
				t.Errorf("after record %d, search.groups is %q", record.Index, shown)
			}
			return true
		})
		if err != nil || replay.Version() != log.ServingVersion {
			t.Errorf("the replay ends at version %d: %v", replay.Version(), err)
		}
	})
}

func TestVariablesLeaveTheSecretsAtTheRaise(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		m.seedRelease(log.ServingVersion)
		m.boot()
		nodetest.AwaitReady(t, m.Node)

		postponed := time.Now().Add(30 * 24 * time.Hour).UTC().Truncate(time.Second)
		stored := map[string]string{"upgrade.raise-time": postponed.Format(time.RFC3339), "notify.webhook.tested": "https://hook.test", "notify.mail.tested": ""}
		for name, value := range stored {
			m.storeAsRelease20(name, value)
		}
		m.must(cluster.RecoveryEntry("first"))
		m.must(cluster.StartEntry(m.identity.NodeID, "2.0.0", log.ServingVersion))
		history := cluster.HistoryID(m.machine)
		nodetest.Stop(t, m.Node)
		m.boot()
		nodetest.AwaitReady(t, m.Node)
		if got := m.raiseAt(); !got.Equal(postponed) {
			t.Errorf("the raise is due at %s, but was postponed to %s", got, postponed)
		}

		if _, err := adminapi.OpUpgradePostpone.Do(m.asAdministrator(), m.router.Executor(), adminapi.Postpone{For: 40 * 24 * time.Hour}); err != nil {
			t.Fatal(err)
		}
		stored["upgrade.raise-time"] = m.raiseAt().Format(time.RFC3339)
		for name, want := range stored {
			if got, err := (vault{m.Node}).Open(name); got != want || err != nil {
				t.Errorf("release 2.0 would read %s as %q, want %q: %v", name, got, want, err)
			}
		}

		m.must(cluster.VersionEntry(log.Variables))
		time.Sleep(2 * raiseCheck)
		for name, want := range stored {
			if got, err := cluster.Variable(m.machine, name, vault{m.Node}.Open); got != want || err != nil {
				t.Errorf("after the raise, %s is %q, want %q: %v", name, got, want, err)
			}
		}
		if got := cluster.HistoryID(m.machine); got != history {
			t.Errorf("the raise changed the history ID from %s to %s", history, got)
		}

		m.must(cluster.RecoveryEntry("second"))
		if got := cluster.RecoveryID(m.machine); got != "second" {
			t.Errorf("the recovery ID is %q", got)
		}
		for name := range cluster.SecretTable.Keys(m.machine) {
			if name != pki.SecretCAKey && name != pki.SecretFakeSalt {
				t.Errorf("%s is among the secrets", name)
			}
		}
	})
}

func TestUnsupportedVersionStopsTheLogAndAllJobs(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		const next = log.NewestVersion + 1
		m := machines(t, 1)[0]
		nodetest.Await(t, "no job runs", func() bool { return m.router.Jobs().Status("cluster-version").Running })
		m.must(cluster.StartEntry(m.identity.NodeID, "2.2.0", next))
		if _, err := m.propose(t.Context(), cluster.VersionEntry(next)); err == nil {
			t.Fatal("the raise was applied")
		}

		wantHalt := func(when string) {
			time.Sleep(30 * time.Second)
			m.wantVersion(log.NewestVersion, when)
			if alarms := toJSON(m.alarms.Active()); m.serves() || !strings.Contains(alarms, monitor.AlarmVersion.Name) {
				t.Errorf("%s: serves: %v, alarms: %s", when, m.serves(), alarms)
			}
			for _, job := range m.router.Jobs().Statuses() {
				if job.Running {
					t.Errorf("%s: the job %s runs", when, job.Name)
				}
			}
		}
		wantHalt("after the raise")
		nodetest.Stop(t, m.Node)
		m.boot()
		wantHalt("after a restart")
	})
}

func TestOutdatedMemberBlocksEverythingButItsRemoval(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		token := cluster.HashToken([]byte("t"))
		m.seedRelease(9, cluster.TokenEntry(token, time.Now().Add(time.Hour)),
			cluster.JoinEntry(token, cluster.Member{Name: "old", ClusterAddr: nodetest.Address(t), NewestVersion: 9}))
		m.boot()
		time.Sleep(monitor.DelayAlarm + 5*time.Second)

		m.wantVersion(9, "beside an outdated member")
		if m.serves() || m.incarnation() != 0 {
			t.Errorf("serves: %v, start entry at %d", m.serves(), m.incarnation())
		}
		for _, job := range m.router.Jobs().Statuses() {
			if job.Running {
				t.Errorf("the job %s runs", job.Name)
			}
		}
		for _, want := range []string{monitor.AlarmVersion.Name, "on old is older than 2.0", "upgrade all nodes to 2.0 first", "stop all nodes"} {
			if alarms := toJSON(m.alarms.Active()); !strings.Contains(alarms, want) {
				t.Errorf("%q is missing in %s", want, alarms)
			}
		}
		x := m.router.Executor()
		if _, err := adminapi.OpDomainAdd.Do(m.asAdministrator(), x, adminapi.ByDomain{Name: "y.test"}); !fault.Is(err, fault.NotAllowed) {
			t.Errorf("a change got %v", err)
		}

		if _, err := adminapi.OpNodeRemove.Do(m.asAdministrator(), x, adminapi.RemoveNode{Name: "old"}); err != nil {
			t.Fatal(err)
		}
		nodetest.AwaitReady(t, m.Node)
		m.wantVersion(log.NewestVersion, "after the removal")
		nodetest.Await(t, "no job runs", func() bool { return m.router.Jobs().Status("cluster-version").Running })
	})
}

func TestVersionIsRaisedAfterTheRollbackPeriod(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		m.seedRelease(log.ServingVersion)
		m.boot()
		nodetest.AwaitReady(t, m.Node)
		postpone := func(d time.Duration) error {
			_, err := adminapi.OpUpgradePostpone.Do(m.asAdministrator(), m.router.Executor(), adminapi.Postpone{For: d})
			return err
		}
		restart := func() {
			nodetest.Stop(t, m.Node)
			m.boot()
			nodetest.AwaitReady(t, m.Node)
		}

		if err := postpone(time.Hour); !fault.Is(err, fault.NotAcceptable) {
			t.Errorf("a postponement to an earlier time got %v", err)
		}
		m.dueIn(time.Minute)
		if err := postpone(4 * time.Minute); err != nil {
			t.Fatal(err)
		}
		due := m.raiseAt()
		restart()
		if got := m.raiseAt(); !got.Equal(due) {
			t.Errorf("a restart moved the raise from %s to %s", due, got)
		}
		time.Sleep(time.Until(due) - time.Second)
		m.wantVersion(log.ServingVersion, "before the postponed time")

		m.must(cluster.StartEntry(m.identity.NodeID, "2.0.0", log.ServingVersion)) // a rollback
		time.Sleep(2 * raiseCheck)
		m.wantVersion(log.ServingVersion, "after a rollback")
		restart()
		if left := time.Until(m.raiseAt()); left < operate.RollbackPeriod-time.Minute {
			t.Errorf("after the second upgrade, the raise is due in %s", left)
		}

		m.dueIn(0)
		time.Sleep(3 * raiseCheck)
		m.wantVersion(log.NewestVersion, "after the due time")
		if err := postpone(time.Hour); !fault.Is(err, fault.Conflict) || !m.raiseAt().IsZero() {
			t.Errorf("after the raise: %v, due at %s", err, m.raiseAt())
		}
	})
}

func TestRaiseWaitsForANodeThatIsDown(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		m := newMachine(t, "n1")
		m.seedRelease(log.ServingVersion)
		m.boot()
		nodetest.AwaitReady(t, m.Node)
		m.admit("n2")
		third := m.admit("n3")
		nodetest.AwaitReady(t, third.Node)

		nodetest.Stop(t, third.Node)
		m.dueIn(0)
		time.Sleep(2 * raiseCheck)
		m.wantVersion(log.ServingVersion, "while a node is down")

		third.boot()
		time.Sleep(2 * raiseCheck)
		third.wantVersion(log.NewestVersion, "after its return")
	})
}
