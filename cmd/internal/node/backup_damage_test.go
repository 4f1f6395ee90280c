package node

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	nethttp "net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/storage/backupstore"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
	"muster/replication/backup"
)

var damageSeed = flag.Uint64("damage-seed", 1, "selects the objects and bytes that TestRepositoryDamage damages")

const anySSTable = "muster-files-*/??/*" + backupstore.SSTableSuffix

// repositoryObjects has a pattern for each kind of object. The first that matches counts.
var repositoryObjects = []struct {
	kind, pattern string
	empty         bool
}{
	{"backup", "*.mbk", false},
	{"SSTable", anySSTable, false},
	{"upload", "muster-files-*/??/*", false},
	{"backup index", "muster-files-*/index/*.mbk.txt", false},
	{"segment index", "muster-files-*/index/log-*", false},
	{"early index", "muster-files-*/index/early-*", false},
	{"segment", "muster-log/*/*.seg", false},
	{"head", "muster-log/heads/*", false},
	{"verification", "muster-log/verified/*", false},
	{"link", "muster-log/bases/*", true},
	{"receipt", "muster-repository/catalog/receipt_*", true},
	{"checksum", "muster-repository/catalog/checksum_*", true},
	{"record", "muster-repository/catalog/*", true},
	{"ID", "muster-repository/id/*", true},
}

// damageLab is a node with deduplicated backups, and the moments that they must restore.
type damageLab struct {
	*lab
	store   backupstore.Store
	moments []time.Time // each has one more user and uploaded file
}

func newDamageLab(l *lab, store backupstore.Store) *damageLab {
	l.check(l.state.Flush())
	l.check(l.state.Pebble().Flush()) // writes an SSTable
	l.set("backup.deduplicate", "true")
	l.scheduleBackups(labPassphrase)
	l.set("backup.log_interval", "10s")
	l.archived(store, "")
	return &damageLab{lab: l, store: store}
}

func (d *damageLab) work() {
	name := fmt.Sprint("user", len(d.moments))
	d.commit(user.CreateEntry(user.User{Name: name + "@x.test"}))
	d.upload(name+".txt", name)
	time.Sleep(time.Second)
	_, until := d.archived(d.store, "")
	d.moments = append(d.moments, until)
	time.Sleep(time.Second)
}

// restores returns an error unless a restore has that many rounds of work. The zero time is the latest moment.
func (d *damageLab) restores(until time.Time, rounds int) error {
	ctx, conf := d.t.Context(), d.o.Config
	name, err := backupstore.Choose(ctx, d.store, until)
	if err != nil {
		return err
	}
	file, _, err := d.store.Get(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()

	conf.Data = d.t.TempDir()
	in := backup.Input{Path: name, Stream: file, Store: d.store, Replay: backup.ReplayIfContinued, Until: until}
	r, _, err := backup.Restore(ctx, restoreOptions(conf, in))
	if err != nil {
		return err
	}
	if r.Counts[0].Count != uint64(2+rounds) || r.UploadReport.Present != int64(rounds) {
		return fmt.Errorf("restored %v and %+v after %d rounds", r.Counts, r.UploadReport, rounds)
	}
	return nil
}

func (d *damageLab) restoresAll() error {
	for i, until := range d.moments {
		if err := d.restores(until, i+1); err != nil {
			return err
		}
	}
	return d.restores(time.Time{}, len(d.moments))
}

// told reports whether an alarm about lost data is raised within a period.
func (d *damageLab) told(within time.Duration) bool {
	loss := func(a health.Alarm) bool {
		return slices.Contains([]string{"backup-damaged", "backup-repaired", "backup-lost", "backup-log-gap"}, a.Name)
	}
	for end := time.Now().Add(within); !slices.ContainsFunc(d.backups().Alarms(), loss); time.Sleep(time.Second) {
		if !time.Now().Before(end) {
			return false
		}
	}
	return true
}

// objects returns the repository's objects by kind, the oldest first.
func (d *damageLab) objects() map[string][]string {
	all, written := map[string][]string{}, namesIn(d.t, d.store)
next:
	for name := range written {
		for _, o := range repositoryObjects {
			if ok, _ := filepath.Match(o.pattern, name); ok {
				all[o.kind] = append(all[o.kind], name)
				continue next
			}
		}
		d.t.Errorf("repositoryObjects lacks the kind of %s", name)
	}
	for _, names := range all {
		slices.SortFunc(names, func(a, b string) int { return written[a].Compare(written[b]) })
	}
	return all
}

// spoil damages a file. A changed bit leaves no trace in the listing.
func (d *damageLab) spoil(file, how string, random *rand.Rand) {
	info, err := os.Stat(file)
	d.check(err)
	switch how {
	case "removed":
		d.check(os.Remove(file))
	case "truncated":
		d.check(os.Truncate(file, random.Int64N(info.Size())))
	case "changed":
		content, err := os.ReadFile(file)
		d.check(err)
		content[random.IntN(len(content))] ^= 1 << random.IntN(8)
		d.check(os.WriteFile(file, content, 0o600))
		d.check(os.Chtimes(file, time.Time{}, info.ModTime()))
	}
}

// TestRepositoryDamage: whatever happens to an object, every restore stays exact or an alarm is raised: within two
// minutes if a listing shows the damage, and otherwise with the next full backup.
func TestRepositoryDamage(t *testing.T) {
	slow.Test(t)
	for _, o := range repositoryObjects {
		for _, how := range []string{"removed", "truncated", "changed"} {
			if how == "removed" || !o.empty {
				nodetest.Subtest(t, o.kind+" "+how, func(t *testing.T) { testRepositoryDamage(t, o.kind, how) })
			}
		}
	}
}

func testRepositoryDamage(t *testing.T, kind, how string) {
	l := newLab(t, "local")
	dir := l.o.Config.Data + "-backups"
	d := newDamageLab(l, backupstore.Directory{Path: dir})
	defer d.Kill()
	d.work()
	d.storeBackup()
	d.work()
	if len(d.objects()[kind]) == 0 { // an upload that coincides with a round of archiving gets no early index
		d.work()
	}
	time.Sleep(5500 * time.Millisecond) // past the verification, and between two rounds of archiving
	if !d.backupsCurrent() || len(d.backups().Alarms()) > 0 {
		t.Fatalf("before the damage: %v", d.backups().Alarms())
	}

	random := rand.New(rand.NewPCG(*damageSeed, uint64(crc32.ChecksumIEEE([]byte(kind+how)))))
	candidates := d.objects()[kind]
	victim := candidates[random.IntN(len(candidates))]
	d.spoil(filepath.Join(dir, victim), how, random)

	problem := d.restoresAll()
	t.Logf("%s: %v", victim, problem)
	if problem != nil && how != "changed" && !d.told(2*time.Minute) {
		t.Fatal("no alarm within two minutes")
	}

	time.Sleep(10 * time.Second) // for a full backup that the alarm starts
	d.check(d.backups().WriteNow(""))
	time.Sleep(10 * time.Second)
	if problem == nil {
		problem = d.restoresAll() // the backup's expiry may have relied on the object
	}
	if problem != nil && !d.told(0) {
		t.Errorf("no alarm after the next full backup: %v", problem)
	}
	if err := d.restores(time.Time{}, len(d.moments)); err != nil {
		t.Errorf("the next full backup does not restore: %v", err)
	}
}

// TestLostSSTableFailsTheCheck: in each kind of store, the check fails until a full backup has replaced the file.
func TestLostSSTableFailsTheCheck(t *testing.T) {
	slow.Test(t)
	inEachStore(t, func(l *lab, store backupstore.Store) {
		d := newDamageLab(l, store)
		d.work()
		d.await("the check fails", d.backupsCurrent)

		d.backupFault.Store(&errBackupFault)
		d.check(store.Delete(d.t.Context(), d.objects()["SSTable"][0]))
		if !d.told(2*time.Minute) || d.backupsCurrent() {
			d.t.Errorf("the backups count as current: %v", d.backups().Alarms())
		}
		d.await("the range stays listed", func() bool {
			return !strings.Contains(d.admin("POST", "/operations/backup.list", "{}"), `"restorable"`)
		})

		d.awaitBackupAlarm("backup-failed")
		d.backupFault.Store(nil)
		d.storeBackup()
		d.Kill()
		d.restart(d.o.Config) // the notice outlasts it
		d.await("the damage is not repaired", func() bool {
			alarms := d.backups().Alarms()
			return d.backupsCurrent() && len(alarms) == 1 && alarms[0].Name == "backup-repaired"
		})
		d.check(d.restoresAll())
		d.Kill()
	})
}

// newBucketLab backs up to a bucket with Object Lock.
func newBucketLab(t *testing.T) (*damageLab, *buckettest.Store) {
	l, s3 := newLab(t, "local"), buckettest.New(t)
	s3.Lock(time.Hour)
	l.admin("POST", "/operations/backup.secret", `{"secret":"secret"}`)
	l.set("backup.s3_key", s3.Key)
	l.set("backup.destination", s3.Address)
	store, err := backupstore.Open(backupstore.Remote{URL: s3.Address, AccessKey: s3.Key, Secret: "secret"})
	l.check(err)
	t.Cleanup(store.Close)
	return newDamageLab(l, store), s3
}

func TestBucketRefusesBackupRequests(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testBucketRefusesBackupRequests)
}

func testBucketRefusesBackupRequests(t *testing.T) {
	d, s3 := newBucketLab(t)
	defer func() { d.Kill() }()
	d.work()

	s3.Deny(func(r *nethttp.Request) bool { return r.URL.Query().Has("retention") })
	d.storeBackup()
	list := d.admin("POST", "/operations/backup.list", "{}")
	if alarms := d.backups().Alarms(); len(alarms) > 0 || !strings.Contains(list, "s3:GetObjectRetention") {
		t.Errorf("with a key that cannot tell whether the bucket has locks: %v, %s", alarms, list)
	}

	s3.Deny(func(r *nethttp.Request) bool { return r.URL.Query().Has("retention") && r.Method == nethttp.MethodPut })
	d.storeBackup()
	d.awaitBackupAlarm("backup-unlocked")

	s3.Deny(nil)
	begun := time.Now()
	d.storeBackup()
	for _, name := range []string{d.objects()["SSTable"][0], d.objects()["upload"][0]} {
		if until := s3.LockedUntil(name); until.Before(begun.Add(time.Hour)) {
			t.Errorf("%s is locked until %v, for a backup of %v", name, until, begun)
		}
	}
	d.await("the alarm stays", func() bool { return len(d.backups().Alarms()) == 0 })

	s3.Deny(func(r *nethttp.Request) bool { return strings.HasPrefix(r.URL.Query().Get("prefix"), "muster-files") })
	time.Sleep(70 * time.Second)
	if !d.backupsCurrent() {
		t.Error("a failed listing fails the check at once")
	}
	d.Kill()
	d.restart(d.o.Config)
	time.Sleep(15 * time.Second)
	if !d.backupsCurrent() {
		t.Error("the check fails before the first inspection has ended")
	}

	time.Sleep(10 * time.Minute)
	d.await("a pool that cannot be listed counts as intact", func() bool { return !d.backupsCurrent() })
	if d.told(0) {
		t.Errorf("a refusal counts as damage: %v", d.backups().Alarms())
	}
	s3.Deny(nil)
	d.await("the check does not recover", d.backupsCurrent)
}

func TestListingFailsAfterABackup(t *testing.T) { nodetest.Run(t, testListingFailsAfterABackup) }

func testListingFailsAfterABackup(t *testing.T) {
	d, s3 := newBucketLab(t)
	defer d.Kill()
	d.work()

	written := false
	s3.Deny(func(r *nethttp.Request) bool {
		written = written || r.Method == nethttp.MethodPut && strings.HasSuffix(r.URL.Path, ".mbk")
		return written && strings.HasPrefix(r.URL.Query().Get("prefix"), "muster-repository/catalog")
	})
	d.check(d.backups().WriteNow(""))
	d.awaitBackupAlarm("cannot be deleted") // a failure of the backup itself would take precedence

	s3.Deny(nil)
	if stored := d.objects()["backup"]; len(stored) != 2 {
		t.Errorf("stored %v", stored)
	}
	d.check(d.restores(time.Time{}, 1))
}
