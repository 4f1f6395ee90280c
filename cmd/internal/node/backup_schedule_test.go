package node

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/operations/backups"
	backupstate "muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
	"muster/router"
)

var errBackupFault = errors.New("the checkpoint cannot be written")

func newBackups() router.Feature { return backups.New() }

func (m *machine) backups() *backups.Feature { return partsAs[*backups.Feature](m.Node)[0] }

func (m *machine) setBackupPassphrase(passphrase string) {
	nodetest.Await(m.t, "the passphrase is not stored", func() bool { return storePassphrase(m.t.Context(), m.backups(), passphrase) == nil })
}

func (m *machine) scheduleBackups(interval string, node uint32) {
	m.must(config.SetEntry("backup.daily", "", 0))
	if part[uploadStore](m.Node) == nil {
		m.must(config.SetEntry("backup.files", "false", 0))
	}
	m.setBackupPassphrase(labPassphrase)
	m.must(config.SetEntry("backup.log_interval", interval, 0))
	m.must(config.SetEntry("backup.daily", time.Now().Add(12*time.Hour).Format("15:04"), node))
}

// awaitBackupHealth waits until the nodes fail the health check with an alarm that has a text, or for "" pass without one.
func awaitBackupHealth(t *testing.T, text string, nodes ...*machine) {
	t.Helper()
	for _, m := range nodes {
		var seen string
		if !nodetest.Poll(func() bool {
			results, _ := m.backups().Checks()[0].Run(t.Context())
			alarms, bad := m.backups().Alarms(), text != ""
			seen = fmt.Sprint(results, alarms)
			return len(results) == 1 && results[0].Status.Bad() == bad && (len(alarms) > 0) == bad && strings.Contains(fmt.Sprint(alarms), text)
		}) {
			t.Fatalf("%s: want %q, got %s", m.conf.Name, text, seen)
		}
	}
}

// TestBackupScheduleMoves: three nodes share a directory, and the fourth has its own.
func TestBackupScheduleMoves(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testBackupScheduleMoves)
}

func testBackupScheduleMoves(t *testing.T) {
	shared, own, mount := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "mount")
	if err := os.Symlink(shared, mount); err != nil {
		t.Fatal(err)
	}
	all := machines(t, 3, newBackups)
	first := all[0]
	all = append(all, first.admit("n4"))
	nodetest.Await(t, "n4 does not serve", all[3].serves)
	for node, folder := range map[uint32]string{0: shared, 1: mount, 4: own} {
		first.must(config.SetEntry("backup.folder", folder, node))
	}
	first.scheduleBackups("4s", 0)
	stored := func(want int) {
		t.Helper()
		time.Sleep(20 * time.Second)
		for _, dir := range []string{shared, own} {
			if files, _ := filepath.Glob(dir + "/*.mbk"); len(files) != want {
				t.Fatalf("want %d backups in %s: %v", want, dir, files)
			}
		}
	}
	stored(1)
	awaitBackupHealth(t, "", all...)

	if err := os.Remove(mount); err != nil {
		t.Fatal(err)
	}
	awaitBackupHealth(t, "lacks backup repository", first)
	all[1].Kill()
	first.setBackupPassphrase("it requires a full backup")
	stored(2)
	awaitBackupHealth(t, "", all[2:]...)
}

// TestNextWriterFindsTheStoredBase moves the schedule to a node whose latest round of archiving precedes the first backup.
func TestNextWriterFindsTheStoredBase(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		folder, all := t.TempDir(), machines(t, 3, newBackups)
		all[0].must(config.SetEntry("backup.folder", folder, 0))
		all[0].backingUp.Store(true) // until every node has had its round
		all[0].scheduleBackups("1h", 0)
		time.Sleep(10 * time.Second)
		all[0].backingUp.Store(false)
		time.Sleep(10 * time.Second)

		all[0].Kill()
		time.Sleep(20 * time.Second)
		if files, _ := filepath.Glob(folder + "/*.mbk"); len(files) != 1 {
			t.Errorf("want one backup: %v", files)
		}
	})
}

// hostFinder is a feature that gets the same host as the backups.
type hostFinder struct{ host backups.Host }

func (f *hostFinder) Setup(reg *router.Registry) error {
	f.host = router.Part[backups.Host](reg.Env())
	return nil
}

// TestSecondRepositoryIDKeepsTheTimeline: a backup becomes a base only if the archiver knows the timeline at that moment.
func TestSecondRepositoryIDKeepsTheTimeline(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		finder := &hostFinder{}
		folder, m := t.TempDir(), machines(t, 1, newBackups, func() router.Feature { return finder })[0]
		m.must(config.SetEntry("backup.folder", folder, 0))
		m.scheduleBackups("4s", 0)
		archiver := finder.host.Archiver
		nodetest.Await(t, "no base backup", func() bool { return archiver().Status().Base.Backup != "" })
		timeline := archiver().Status().Timeline

		// An unreadable head prolongs the moment in which an archiver that starts afresh knows no timeline.
		head, id := filepath.Join(folder, timeline.HeadName()), strings.Repeat("0", backupstore.IDSize)
		idOfAnotherNode := filepath.Join(folder, backupstore.RepositoryDir, "id", id)
		if err := errors.Join(os.Remove(head), os.Mkdir(head, 0o700), os.WriteFile(idOfAnotherNode, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "the node does not adopt the first ID", func() bool { return backupstate.Attached(m.State(), id) })

		time.Sleep(5 * time.Second)
		if got := archiver().Status().Timeline; got != timeline {
			t.Errorf("the archiver's timeline is %q, want %q", got, timeline)
		}
	})
}

func TestScheduledBackupWaitsForAManualOne(t *testing.T) {
	for name, start := range map[string]func(*machine){
		"that is running":            func(m *machine) { m.backingUp.Store(true) },
		"that starts just before it": func(m *machine) { m.backupFault.Store(new(error(backups.ErrWriting))) },
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.Run(t, func(t *testing.T) {
				folder, m := t.TempDir(), machines(t, 1, newBackups)[0]
				start(m)
				m.must(config.SetEntry("backup.folder", folder, 0))
				m.scheduleBackups("0s", 0)
				for want := range 2 {
					time.Sleep(15 * time.Second)
					files, _ := filepath.Glob(folder + "/*.mbk")
					if alarms := m.backups().Alarms(); len(files) != want || len(alarms) > 0 {
						t.Fatalf("want %d backups: %v, alarms: %v", want, files, alarms)
					}
					m.backingUp.Store(false)
					m.backupFault.Store(nil)
				}
			})
		})
	}
}

func TestOverdueBackupIsWrittenByAnotherNode(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testOverdueBackupIsWrittenByAnotherNode)
}

func testOverdueBackupIsWrittenByAnotherNode(t *testing.T) {
	folder := t.TempDir()
	all := machines(t, 3, newBackups)
	all[0].backupFault.Store(&errBackupFault)
	all[0].must(config.SetEntry("backup.folder", folder, 0))
	all[0].scheduleBackups("0s", 0)
	awaitBackupHealth(t, "backup-failed", all[0])
	time.Sleep(11 * time.Minute)
	awaitBackupHealth(t, "", all[1:]...)
	if files, _ := filepath.Glob(folder + "/*.mbk"); len(files) != 1 {
		t.Errorf("stored %v", files)
	}
}

func TestEveryNodeReportsStoppedBackups(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testEveryNodeReportsStoppedBackups)
}

func testEveryNodeReportsStoppedBackups(t *testing.T) {
	folder := t.TempDir()
	all := machines(t, 3, newBackups)
	first, others := all[0], all[:2]
	first.must(config.SetEntry("backup.folder", folder, 0))
	first.scheduleBackups("4s", 3)
	awaitBackupHealth(t, "", all...)
	all[2].Kill()
	awaitBackupHealth(t, "is down", others...)
	first.must(cluster.RemoveEntry(3))
	awaitBackupHealth(t, "no longer in the cluster", others...)

	first.scheduleBackups("0s", 0)
	awaitBackupHealth(t, "", others...)
	time.Sleep(5 * time.Second)
	first.must(config.ResetEntry("backup.daily", 0))
	if results, _ := first.backups().Checks()[0].Run(t.Context()); len(results) > 0 {
		t.Errorf("after the schedule was turned off: %v", results)
	}
}

func TestUpgradeAdoptsBackups(t *testing.T) { nodetest.Run(t, testUpgradeAdoptsBackups) }

func testUpgradeAdoptsBackups(t *testing.T) {
	folder := t.TempDir()
	m := newMachine(t, "n1")
	m.seedRelease(6)
	for _, months := range []int{-3, -2} {
		if err := os.WriteFile(filepath.Join(folder, backupfile.Name("test", time.Now().AddDate(0, months, 0))), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.features = append(m.features, newBackups)
	m.boot()
	m.must(config.SetEntry("backup.folder", folder, 0))
	m.scheduleBackups("4s", 0)
	expect := func(adopted int) {
		t.Helper()
		time.Sleep(time.Minute)
		awaitBackupHealth(t, "", m)
		got := m.backups().Folders(t.Context())[0]
		if len(got.Backups) != 3 || strings.Count(toJSON(got), `"adopted"`) != adopted || (got.Repository != "") != (adopted > 0) {
			t.Fatalf("want %d adopted backups: %+v", adopted, got)
		}
	}
	expect(2)
}

// storePassphrase runs backup.passphrase without an executor.
func storePassphrase(ctx context.Context, f *backups.Feature, passphrase string) error {
	all := f.Operations()
	o := all[slices.IndexFunc(all, func(o operation.Operation) bool { return o.Name == "backup.passphrase" })]
	in, err := o.Fill(url.Values{"passphrase": {passphrase}})
	if err == nil {
		_, err = o.Do(ctx, in)
	}
	return err
}
