package node

import (
	"bytes"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/filetransfer/files"
	filestate "muster/feature/filetransfer/files/state"
	"muster/feature/operations/backups"
	"muster/feature/telephony/cucm"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
	"muster/internal/testutil/slow"
	"muster/replication/backup"
	"muster/replication/pki"
)

// elsewhere stops the lab's node and returns its configuration with an empty data directory.
func (l *lab) elsewhere() bootstrap.Config {
	conf := l.o.Config
	l.Kill()
	conf.Data += "2"
	return conf
}

func (l *lab) alarmed(text string) bool {
	active, _, _ := strings.Cut(l.admin("GET", "/alarms", ""), `"history"`)
	return strings.Contains(active, text)
}

func (l *lab) backups() *backups.Feature { return partsAs[*backups.Feature](l.Node)[0] }

// storeBackup writes a stored backup and returns its name.
func (l *lab) storeBackup() (name string) {
	latest := func() backupfile.File {
		return append(backupfile.Latest(l.backups().Folders(l.t.Context())), backupfile.File{})[0]
	}
	previous := latest().Name
	l.await("the clock stands still", func() bool { return time.Since(backupfile.TimeOf(previous)) > time.Second })
	l.check(l.backups().WriteNow(labPassphrase))
	l.await("no backup is stored", func() bool { b := latest(); name = b.Name; return name > previous && !b.Partial })
	if alarms := fmt.Sprint(l.backups().Alarms()); strings.Contains(alarms, "backup-failed") {
		l.t.Fatal(alarms)
	}
	return name
}

func namesIn(t *testing.T, s backupstore.Store) map[string]time.Time {
	all := map[string]time.Time{}
	if err := s.List(t.Context(), "", true, func(o backupstore.Object) { all[o.Name] = o.Modified }); err != nil {
		t.Fatal(err)
	}
	return all
}

// contentOf is namesIn without the repository's ID and catalog.
func contentOf(t *testing.T, s backupstore.Store) map[string]time.Time {
	all := namesIn(t, s)
	maps.DeleteFunc(all, func(name string, _ time.Time) bool { return strings.HasPrefix(name, backupstore.RepositoryDir) })
	return all
}

// TestTrialRestore: a restored cluster leaves the bucket, the SFTP server, CUCM and the backup destination alone, also
// across a restart, and catches up when the restore is confirmed.
func TestTrialRestore(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testTrialRestore)
}

func testTrialRestore(t *testing.T) {
	l := newLab(t, "local")
	s3, copies, stored := buckettest.New(t), backupstore.Directory{Path: t.TempDir()}, backupstore.Directory{Path: t.TempDir()}
	cm, err := callmanager.Listen("127.0.0.1:0", callmanager.Options{People: 2, Password: "secret", Servers: []string{"n1", "n2"}})
	l.check(err)
	t.Cleanup(func() { cm.Close() })
	l.do("sync.password", url.Values{"password": {"secret"}})
	l.admin("POST", "/operations/file.secret", `{"of":"bucket","secret":"secret"}`)
	l.set("backup.daily", "")
	l.check(storePassphrase(t.Context(), l.backups(), labPassphrase))
	for _, s := range [][2]string{{"files.bucket_key", s3.Key}, {"files.bucket_region", "here"}, {"files.bucket", s3.Address}, {"files.storage", "bucket"},
		{"files.copies", l.sftpServer("files.copies_host_key", copies.Path)}, {"backup.destination", l.sftpServer("backup.sftp_host_key", stored.Path)}, {"backup.keep", "1"},
		{"cucm.user", "muster"}, {"cucm.certificate", string(cm.Certificate)}, {"cucm.servers", cm.Address}, {"cucm.write_assignment", "true"}} {
		l.set(s[0], s[1])
	}
	l.enable("pws.enabled")
	l.set("pws.callback_networks", "127.0.0.1")
	endpoint, callbacks := l.callbackServer()
	app := l.application("crm")
	l.watch(app, endpoint, "lea", l.pwsLogin("lea", app, ""), "bob@x.test")
	l.await("the original does not call back", func() bool { return callbacks.Load() > 0 })
	path := l.upload("contract.txt", "signed")
	l.await("the original does not copy or write back", func() bool { return len(namesIn(t, copies)) == 1 && cm.Assigned("user00001") == "n1" })
	file := l.download(adminapi.BackupRequest{Passphrase: labPassphrase})
	old := backupfile.Name("test", time.Now().Add(-48*time.Hour))
	l.check(os.WriteFile(filepath.Join(stored.Path, old), nil, 0o600))
	original := slices.Collect(maps.Keys(s3.Objects()))[0]

	conf := l.elsewhere()
	conf.Name = "n2"
	called := callbacks.Load()
	if u := l.restore(conf, backup.Input{Path: file}).UploadReport; u.External != 1 || u.Listed != 0 || !l.serves(path, "signed")() {
		t.Fatalf("the file in the bucket is not served: %+v", u)
	}
	l.await("no alarm names the command", func() bool { return l.alarmed("muster backup confirm-restore") })
	l.set("backup.daily", "02:30")
	l.admin("POST", "/operations/file.delete", `{"user":"lea@x.test"}`)
	l.upload("trial.txt", "new")
	l.admin("POST", "/operations/file.test", "{}")
	l.admin("POST", "/operations/backup.test", "{}")
	if err := l.backups().WriteNow(""); !fault.Is(err, fault.NotAllowed) {
		t.Errorf("a backup to the original's destination: %v", err)
	}
	l.Kill()
	l.restart(conf)
	l.reads(cucm.StateGood)
	if _, there := s3.Objects()[original]; !there || len(namesIn(t, copies)) != 1 || cm.Assigned("user00001") != "n1" || !slices.Equal(slices.Collect(maps.Keys(namesIn(t, stored))), []string{old}) {
		t.Fatalf("the trial changed something: object %v, copies %v, CUCM %s, backups %v", there, namesIn(t, copies), cm.Assigned("user00001"), namesIn(t, stored))
	}
	if callbacks.Load() != called {
		t.Error("the trial called the application back")
	}

	l.admin("POST", "/operations/backup.confirm-restore", "{}")
	l.wake()
	l.await("callbacks do not resume", func() bool { return callbacks.Load() > called })
	l.await("the deferred deletion does not run", func() bool { return s3.Objects()[original] == nil && restore.CountDeferred(l.State()) == 0 })
	l.await("copies do not resume", func() bool { return len(namesIn(t, copies)) == 2 })
	l.await("write-back does not resume", func() bool { return cm.Assigned("user00001") == "n2" })
	l.await("scheduled backups do not resume", func() bool {
		all, err := backupstore.Backups(t.Context(), stored)
		return err == nil && len(all) == 1 && all[0].Name != old
	})
	l.await("the alarm stays", func() bool { return !l.alarmed("restore-unconfirmed") })
	if len(s3.Objects()) != 1 {
		t.Errorf("%d objects are left, want the trial's own", len(s3.Objects()))
	}
}

// TestStoredBackups: in each kind of store, backups share their files, retention frees them, and a restore reads them.
func TestStoredBackups(t *testing.T) {
	slow.Test(t)
	inEachStore(t, testStoredBackups)
}

func inEachStore(t *testing.T, test func(*lab, backupstore.Store)) {
	for kind, configure := range map[string]func(l *lab) (backupstore.Store, error){
		"directory": func(l *lab) (backupstore.Store, error) {
			return backupstore.Directory{Path: l.o.Config.Data + "-backups"}, nil
		},
		"S3": func(l *lab) (backupstore.Store, error) {
			s3 := buckettest.New(l.t)
			l.admin("POST", "/operations/backup.secret", `{"secret":"secret"}`)
			l.set("backup.s3_key", s3.Key)
			l.set("backup.destination", s3.Address+"/site/a")
			return backupstore.Open(backupstore.Remote{URL: s3.Address + "/site/a/", AccessKey: s3.Key, Secret: "secret"})
		},
		"SFTP": func(l *lab) (backupstore.Store, error) {
			url := l.sftpServer("backup.sftp_host_key", l.t.TempDir()+"/new")
			l.set("backup.destination", url)
			return backupstore.Open(backupstore.Remote{URL: url, Secret: fileservertest.Password, HostKeys: fileservertest.New(l.t, "").Key})
		},
	} {
		nodetest.Subtest(t, kind, func(t *testing.T) {
			l := newLab(t, "local")
			store, err := configure(l)
			l.check(err)
			defer store.Close()
			test(l, store)
		})
	}
}

func testStoredBackups(l *lab, store backupstore.Store) {
	t, ctx := l.t, l.t.Context()
	l.set("backup.files", "true")
	l.set("backup.keep", "1")
	l.admin("POST", "/operations/backup.test", "{}")
	pooled := func() (names []string) {
		for name := range contentOf(t, store) {
			if strings.Count(name, "/") == 2 && !strings.Contains(name, "/index/") {
				names = append(names, name)
			}
		}
		return names
	}
	large := strings.Repeat("0123456789", 20_000)
	kept := l.upload("kept.bin", large)
	l.storeBackup()
	first := pooled()[0]
	gone := l.upload("gone.txt", "obsolete")
	read := func(name string) []byte {
		r, _, err := store.Get(ctx, name)
		l.check(err)
		defer r.Close()
		var b bytes.Buffer
		_, err = b.ReadFrom(r)
		l.check(err)
		return b.Bytes()
	}
	sealed := read(first)
	if l.storeBackup(); len(pooled()) != 2 || !bytes.Equal(read(first), sealed) || bytes.Contains(sealed, []byte("0123456789")) {
		t.Errorf("the pool has %v; the first file must be stored once, encrypted", pooled())
	}
	l.admin("POST", "/operations/file.delete", toJSON(map[string][]string{"files": {gone}}))
	name := l.storeBackup()
	if all := contentOf(t, store); len(all) != 3 || all[first].IsZero() {
		t.Errorf("the store has %v, want one backup, its index and one file", all)
	}
	if check := l.admin("POST", "/operations/backup.check", toJSON(map[string]string{"name": name, "passphrase": labPassphrase})); !strings.Contains(check, "uploaded files") {
		t.Errorf("the check says %s", check)
	}

	conf := l.elsewhere()
	input := func() backup.Input {
		return backup.Input{Path: name, Stream: bytes.NewReader(read(name)), Store: store}
	}
	damaged := bytes.Clone(sealed)
	damaged[len(damaged)-100] ^= 1
	l.check(store.Put(ctx, first, int64(len(damaged)), bytes.NewReader(damaged)))
	_, _, err := backup.Restore(ctx, restoreOptions(conf, input()))
	if left, _ := os.ReadDir(conf.Data); err == nil || !strings.Contains(err.Error(), first) || len(left) > 0 {
		t.Errorf("a restore with a damaged file says %v and leaves %v", err, left)
	}
	partial := restoreOptions(conf, input())
	partial.Dir, partial.Input.AllowMissing = t.TempDir(), true
	if r, _, err := backup.Restore(ctx, partial); err != nil || r.UploadReport != (backup.UploadReport{Listed: 1}) {
		t.Errorf("a restore that allows missing files: %+v, %v", r, err)
	}
	l.check(store.Put(ctx, first, int64(len(sealed)), bytes.NewReader(sealed)))
	if l.restore(conf, input()); !l.serves(kept, large)() {
		t.Error("the file is not restored")
	}
	if file := filestate.Of(l.State(), labUser)[0]; !slices.Equal(file.Holders, []uint32{l.Identity().NodeID}) {
		t.Errorf("the file is assigned to %v", file.Holders)
	}
}

// TestBackupWithUnreadableFiles: a lost or damaged file is reported and does not prevent the backup.
func TestBackupWithUnreadableFiles(t *testing.T) { nodetest.Run(t, testBackupWithUnreadableFiles) }

func testBackupWithUnreadableFiles(t *testing.T) {
	l := newLab(t, "local")
	good := l.upload("good.txt", "good")
	l.upload("lost.txt", "lost")
	l.upload("damaged.txt", "damaged")
	for _, f := range filestate.Of(l.State(), labUser) {
		switch path := filepath.Join(l.o.Config.Data, files.Dir, f.Copy[:2], f.Copy); f.Name {
		case "lost.txt":
			l.check(os.Remove(path))
		case "damaged.txt":
			l.check(os.WriteFile(path, []byte("DAMAGED"), 0o600))
		}
	}
	l.set("backup.daily", "")
	l.check(storePassphrase(t.Context(), l.backups(), labPassphrase))
	stored := l.storeBackup()
	for _, file := range []string{filepath.Join(l.o.Config.Data+"-backups", stored), l.downloadStored(stored), l.download(adminapi.BackupRequest{Passphrase: labPassphrase, NoMessages: true})} {
		r, err := backup.Verify(t.Context(), backup.Input{Path: file}, pki.Secret(labPassphrase), BackupMachines(), nil)
		if err != nil || r.UploadReport != (backup.UploadReport{Listed: 3, Present: 1}) {
			t.Errorf("%s: %+v, %v", file, r, err)
		}
	}
	l.await("no alarm is raised", func() bool { return l.alarmed("backup-incomplete") })
	password := l.admin("POST", "/operations/phone.password", `{"user":"lea@x.test"}`)
	options := restoreOptions(l.o.Config, backup.Input{Path: l.download(adminapi.BackupRequest{Passphrase: labPassphrase})})
	conf := l.elsewhere()
	options.Dir, options.NewKey = conf.Data, true
	_, _, err := backup.Restore(t.Context(), options)
	l.check(err)
	l.restart(conf)
	if !l.serves(good, "good")() || l.admin("POST", "/operations/phone.password", `{"user":"lea@x.test"}`) == password {
		t.Error("with a new key, files must be served as before and SIP passwords must change")
	}
}
