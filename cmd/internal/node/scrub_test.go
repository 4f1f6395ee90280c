package node

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
	"muster/replication/backup"
)

// Texts that compression leaves alone.
const (
	purgedMessage = "Zq8Xw3Kv7Jh1Yb5Gf9Td2Rc6Pn0Lm4"
	purgedNote    = "u7Qi2Wo9Ea4Sy1Dk6Fz3Hx8Vj5Bg0N"
	keptNote      = "M3tC8rU1pI6sO9lA2eK7wZ4hX0dJ5y"
)

// filesWith returns the paths below dir of the files that contain a text.
func filesWith(dir, text string) (found string) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() { // the node deletes files meanwhile
			return nil
		}
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text[4:len(text)-4])) {
			found += " " + strings.TrimPrefix(path, dir)
		}
		return nil
	})
	return found
}

// TestPurgedDataLeavesTheDisk searches the bytes of the data directory, and of what the backups unpack to.
func TestPurgedDataLeavesTheDisk(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testPurgedDataLeavesTheDisk)
}

func testPurgedDataLeavesTheDisk(t *testing.T) {
	l, store := newLab(t, "local"), backupstore.Directory{Path: t.TempDir()}
	conf, ctx, began := l.o.Config, t.Context(), time.Now()
	l.check(l.scrubIfDue(ctx, began)) // the worst case: the purge follows a mark
	l.check(l.scrubIfDue(ctx, began.Add(scrubDelay)))

	l.createWithEmail("erika@x.test", "")
	for name, note := range map[string]string{"erika": purgedNote, "lea": keptNote} {
		l.sessionOf(name, "notes").iq("type='set'", "<query xmlns='jabber:iq:private'><n xmlns='urn:test'>"+note+"</n></query>")
	}
	l.sessionOf("erika", "desk").Exchange("<message type='chat' to='erika@x.test/desk'><body>"+purgedMessage+"</body></message>", purgedMessage)
	l.check(l.state.Scrub(ctx, ctx.Err)) // into tables, which snapshots and backups share
	l.check(l.messageState.Scrub(ctx, ctx.Err))
	for _, g := range l.logs() {
		l.check(g.Snapshot(ctx))
	}

	l.operate("user.purge", `{"user":"erika@x.test","delete":true}`)
	l.await("the purge does not end", func() bool { return len(user.Tombstones(l.machine, 1)) == 0 })
	purged := func(dir string) string { return filesWith(dir, purgedNote) + filesWith(dir, purgedMessage) }
	l.contains("after the purge", purged(conf.Data),
		"control/state", "control/snapshots", "control/log.db", "message/state", "message/snapshots", "message/log")

	l.set("backup.folder", store.Path)
	l.set("backup.deduplicate", "true")
	unpacked := func(name string) string {
		target := conf
		target.Data = filepath.Join(t.TempDir(), "data")
		_, _, err := backup.Restore(ctx, restoreOptions(target, backup.Input{Path: filepath.Join(store.Path, name)}))
		l.check(err)
		return target.Data
	}
	earlier := l.storeBackup()
	earlierObjects := namesIn(t, store)
	if purged(unpacked(earlier)) == "" {
		t.Error("the search finds nothing in a backup from before the scrub")
	}

	l.check(l.scrubIfDue(ctx, began.Add(scrubEvery)))
	l.Kill()
	l.restart(conf)
	time.Sleep(2 * time.Minute) // a node that starts retains its log for a while
	l.check(l.scrubIfDue(ctx, began.Add(scrubEvery+scrubDelay)))
	if !nodetest.Poll(func() bool { return purged(conf.Data) == "" }) {
		t.Errorf("after seven days, purged data is in%s", purged(conf.Data))
	}

	latest := l.storeBackup()
	plan, err := backupstore.Policy{Owner: backupstore.Owner{Name: "test", ID: l.Identity().ClusterID}, Keep: 1, Now: time.Now()}.Plan(ctx, store)
	l.check(err)
	_, err = plan.Apply(ctx, store, backup.PoolOf(l.Identity().ClusterKey), time.Now().AddDate(100, 0, 0))
	l.check(err)
	if dir := unpacked(latest); purged(dir) != "" || filesWith(dir, keptNote) == "" {
		t.Errorf("a later backup has purged data in [%s] and other data in [%s]", purged(dir), filesWith(dir, keptNote))
	}
	for name := range namesIn(t, store) {
		if _, old := earlierObjects[name]; old && strings.HasPrefix(name, "muster-files") {
			t.Errorf("%s outlives the backup that shared it", name)
		}
	}

	l.Kill()
	l.restart(conf)
	note := l.session("notes").iq("type='get'", "<query xmlns='jabber:iq:private'><n xmlns='urn:test'/></query>")
	l.contains("after a restart", note, keptNote)
}
