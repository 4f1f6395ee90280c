package scenarios_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	files "muster/feature/filetransfer/files/state"
	record "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/log"
)

// TestFilesExpire: a file goes when the time that the setting gives it is over, and those that are newer stay.
func TestFilesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.addUser("alice", false)
		w.must(config.SetEntry("retention.grace", "0s", 0))
		w.must(config.SetEntry("files.expiry", "2h", 0))
		put := func(id string) {
			w.must(files.PutEntry(files.File{ID: id, Owner: "alice@example.com", Name: "a.jpg", Size: 1, Digest: bytes.Repeat([]byte{1}, 32), Copy: id + ".x", Holders: []uint32{1}}))
		}
		there := func(id string) bool { _, ok := files.Get(w.router.State(), id); return ok }
		put("old")
		time.Sleep(time.Hour)
		put("new")
		if !there("old") {
			t.Error("a file has gone before its time")
		}
		time.Sleep(time.Hour + 5*time.Minute)
		if there("old") || !there("new") {
			t.Errorf("after two hours the old file is there: %v, the new one: %v", there("old"), there("new"))
		}
	})
}

// TestFilesOfDeletedUser: recipients can download them until the user is purged.
func TestFilesOfDeletedUser(t *testing.T) {
	slow.Test(t)
	for name, purged := range map[string]bool{"the retention period ends": false, "purged": true} {
		t.Run(name, func(t *testing.T) {
			withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
				w.must(config.SetEntry("account.deleted_retention", "1h", 0))
				w.must(user.DeleteEntry(w.machine, at("ann")))
				w.wantDownload(plainFile, true)

				if purged {
					w.run("user.purge", map[string]any{"user": "ann"})
				}
				time.Sleep(time.Hour + 5*time.Minute)
				if len(user.DeletedWith(w.machine, at("ann"))) > 0 {
					t.Fatal("the account was not erased")
				}
				w.wantDownload(plainFile, !purged)
			})
		})
	}
}

// TestFilesOfErasedUser: an administrator who is asked to erase a leaver's data finds the files by the JID.
func TestFilesOfErasedUser(t *testing.T) {
	withRoom(t, "by JID", "", func(m *mucRig) {
		m.must(config.SetEntry("account.deleted_retention", "0s", 0))
		m.must(files.PutEntry(files.File{ID: keyOf(plainFile), Owner: at("bob"), Digest: make([]byte, 32), Copy: "c", Object: "c"}))
		m.must(user.DeleteEntry(m.machine, at("bob")))
		ctx := operation.As(m.t.Context(), operation.Caller{Name: "test", Role: operation.Administrator})
		call := func(name string) error {
			return m.router.Executor().Call(ctx, name, map[string]string{"user": at("bob")}, nil)
		}

		if err := call("user.purge"); err == nil || !strings.Contains(err.Error(), "muster file delete --user "+at("bob")) {
			m.t.Errorf("the purge answers %v", err)
		}

		err := call("file.delete")
		if _, exists := files.Get(m.machine, keyOf(plainFile)); exists || err != nil {
			m.t.Errorf("the file exists: %v, after %v", exists, err)
		}
	})
}

// TestUpgradeKeepsFiles: archive.max_age deletes new files, but none that release 1.9 has stored for a year.
func TestUpgradeKeepsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newClusterAt(t, log.LastingFiles-1, 1)
		defer w.close()
		w.addUser("alice", false)
		put := func(id string) {
			w.must(files.PutEntry(files.File{ID: id, Owner: at("alice"), Digest: make([]byte, 32), Copy: id, Holders: []uint32{1}}))
		}
		there := func(id string) bool { _, ok := files.Get(w.router.State(), id); return ok }

		const year = int64(365 * 24 * time.Hour)
		w.must(config.SetEntry("retention.grace", "0s", 0))
		w.must(config.SetEntry("archive.max_age", "1h", 0))
		w.must(record.LimitsEntry(record.Limit{Name: "files.expiry", Wanted: year, Applied: year})) // as 1.9 has stored it
		put("old")
		time.Sleep(2 * time.Hour)

		w.must(cluster.VersionEntry(log.LastingFiles))
		put("new")
		time.Sleep(time.Hour + 5*time.Minute)
		if !there("old") || there("new") {
			t.Errorf("the old file is there: %v, the new one: %v", there("old"), there("new"))
		}
	})
}
