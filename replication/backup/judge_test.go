package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/fsm"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

const nextPassphrase = "the next passphrase"

func (h *history) verified(passphrase string) map[string]backupstore.Damage {
	h.t.Helper()
	h.check(h.a.Verify(h.t.Context(), h.dir, passphrase))
	h.archive()
	return h.a.Status().Verification.Damaged
}

// withUploads gives the cluster the uploaded files a and b, and returns their paths in the pool. No node supplies the
// one named unavailable.
func (h *pooled) withUploads(unavailable string) (a, b string) {
	sum := sha256.Sum256([]byte(content))
	upload := func(name string) Upload { return Upload{Name: name, Size: int64(len(content)), Digest: sum[:]} }
	h.src.Machines.Uploads.Each = func(_ fsm.Reader, fn func(Upload) bool) { _ = fn(upload("aaa.d")) && fn(upload("bbb.d")) }
	h.src.OpenUpload = func(_ context.Context, name string) (io.ReadCloser, error) {
		if name[:1] == unavailable {
			return nil, errors.New("its node is down")
		}
		return io.NopCloser(strings.NewReader(content)), nil
	}

	file := func(name string) string {
		return filepath.Join(h.dir.Path, PoolOf(h.id.ClusterKey).Object(poolID(h.id.ClusterKey, upload(name))))
	}
	return file("aaa.d"), file("bbb.d")
}

func TestUnreadObjectIsNotIntact(t *testing.T) {
	h := newPooled(t)
	older := h.backup(2)
	newer := h.backup(0)
	h.inspect(h.dir)
	h.remove("muster-repository/catalog/receipt_*") // which would show the new size
	h.check(os.Truncate(filepath.Join(h.dir.Path, newer), inspectionBytes))
	h.check(flipByte(filepath.Join(h.dir.Path, older)))
	h.check(os.Chtimes(filepath.Join(h.dir.Path, older), time.Time{}, h.now))

	if found := h.findings(h.dir, string(pass)); !found.Postponed || found.Unknown[older] == nil {
		t.Errorf("beyond the limit: %+v", found)
	}
	if found := h.findings(h.dir, string(pass)); !found.Damaged[older].Broken || len(found.Unknown) > 0 {
		t.Errorf("in the next inspection: %+v", found)
	}
}

func TestUnreadableObjectNeitherClearsNorHidesDamage(t *testing.T) {
	h := newPooled(t)
	name := h.backup(2)
	h.check(flipByte(h.objects(true)[0]))
	h.check(os.Chtimes(h.objects(true)[0], time.Time{}, h.now))
	h.inspect(h.dir)

	h.a = h.archiver(1) // restarted
	if found := h.findings(unreadableSSTables{h.dir}, string(pass)); found.Failure == nil || !h.listedUntil(name).IsZero() {
		t.Errorf("listed until %v: %+v", h.listedUntil(name), found)
	}

	h.check(flipByte(filepath.Join(h.dir.Path, h.first)))
	err := h.a.Verify(t.Context(), unreadableSSTables{h.dir}, string(pass))
	h.archive()
	if v := h.a.Status().Verification; err == nil || len(v.Damaged) != 2 || !v.Time.IsZero() {
		t.Errorf("%v: %+v", err, v)
	}
}

func TestOmittedFileExcusesNoOther(t *testing.T) {
	for how, spoil := range map[string]func(string) error{"missing": os.Remove, "changed": flipByte} {
		t.Run(how, func(t *testing.T) {
			h := newPooled(t)
			_, b := h.withUploads("a")
			name := h.backup(2)
			h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
			if found := h.verified(nextPassphrase); len(found) > 0 {
				t.Errorf("before the damage: %v", found)
			}

			h.withUploads("")
			h.backup(0) // stores a
			h.check(spoil(b))
			if found := h.verified(nextPassphrase); !strings.Contains(found[name].Problem, filepath.Base(b)) {
				t.Errorf("found %v", found)
			}
			restored := h.restore(t.TempDir(), h.input(name, h.dir), pass)
			exported := Export(t.Context(), io.Discard, h.input(name, h.dir), pass, h.src.Machines, nil)
			if Classify(restored) != backupfile.Damaged || Classify(exported) != backupfile.Damaged {
				t.Errorf("restore: %v; export: %v", restored, exported)
			}
		})
	}
}

// TestOmissionUnderAnOlderPassphrase: release 1.7 records omissions only in the manifest.
func TestOmissionUnderAnOlderPassphrase(t *testing.T) {
	h := newPooled(t)
	h.withUploads("a")
	name := h.backup(2)
	h.remove("muster-repository/catalog/*")

	if found := h.findings(h.dir, nextPassphrase); len(found.Damaged) > 0 || found.Unknown[name] == nil || found.Failure != nil {
		t.Errorf("inspection: %+v", found)
	}
	if found := h.verified(nextPassphrase); len(found) > 0 {
		t.Errorf("verification: %v", found)
	}
	h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
}

func TestChangedBitInAnOlderBackup(t *testing.T) {
	for _, passphrase := range []string{string(pass), nextPassphrase} {
		t.Run(passphrase, func(t *testing.T) {
			h := newHistory(t)
			h.segments(1)
			file := filepath.Join(h.dir.Path, h.first)
			h.check(flipByte(file))
			if found := h.verified(passphrase); !found[h.first].Broken {
				t.Errorf("found %v", found)
			}

			h.check(flipByte(file))
			if found := h.verified(passphrase); len(found) > 0 {
				t.Errorf("after the repair: %v", found)
			}
		})
	}
}

func TestShortenedIndexWithoutAReceipt(t *testing.T) {
	h := newPooled(t)
	name := h.backup(2)
	h.remove("muster-repository/catalog/*")
	h.check(os.Truncate(filepath.Join(h.dir.Path, PoolOf(h.id.ClusterKey).Index(name)), backupstore.IDSize+1))
	if found := h.verified(string(pass)); !found[name].Broken {
		t.Errorf("found %v", found)
	}
}

func TestOnlyDamageCountsAsRepaired(t *testing.T) {
	h := newPooled(t)
	h.backup(2)
	replaced := func(to backupstore.Store) int64 {
		name, err := h.storeTo(to)
		h.check(err)
		_, catalog, err := backupstore.Inventory(t.Context(), h.dir)
		h.check(err)
		receipt, _ := catalog.Receipt(backupfile.File{Name: name})
		return receipt.Replaced
	}

	if n := replaced(unreadableSSTables{h.dir}); n != 0 {
		t.Errorf("%d repairs after read errors", n)
	}
	h.check(flipByte(h.objects(true)[0]))
	if n := replaced(h.dir); n != 1 {
		t.Errorf("%d repairs of one damaged file", n)
	}
}

// TestRestoreReadsWhatNeedsLists ties the manifest, by which a restore goes, to the list for health and expiry.
func TestRestoreReadsWhatNeedsLists(t *testing.T) {
	h := newPooled(t)
	h.withUploads("")
	name, s := h.backup(2), &readCounter{Store: h.dir}
	h.grow()
	in := h.input(name, s)
	in.Replay = ReplayRequired
	h.check(h.restore(t.TempDir(), in, pass))

	v, err := backupstore.NewSurvey(t.Context(), h.dir, backupstore.Owner{ID: h.id.ClusterID}, PoolOf(h.id.ClusterKey))
	h.check(err)
	needed := []string{h.a.Status().Timeline.HeadName()} // Needs names it only if it is lost
	h.check(v.Needs(t.Context(), v.Own()[0], backupstore.EndOfLog, func(n backupstore.Need) error {
		if n.Role != backupstore.PoolIndex {
			needed = append(needed, n.Name)
		}
		return nil
	}))

	read := append(s.names, name)
	slices.Sort(read)
	slices.Sort(needed)
	if !slices.Equal(read, needed) {
		t.Errorf("read %v, listed %v", read, needed)
	}
}

func TestUploadsExpireAfterLogArchivingHasEnded(t *testing.T) {
	for name, tc := range map[string]struct {
		stored time.Duration // after the last segment
		stays  bool
	}{"during the log": {0, true}, "after the log": {8 * 24 * time.Hour, false}} {
		t.Run(name, func(t *testing.T) {
			h := newPooled(t)
			h.backup(2)
			unlisted := PoolOf(h.id.ClusterKey).Object(strings.Repeat("a", backupstore.IDSize))
			h.check(h.dir.Put(t.Context(), unlisted, 0, strings.NewReader("")))
			h.check(os.Chtimes(filepath.Join(h.dir.Path, unlisted), time.Time{}, h.now.Add(tc.stored)))

			h.expire(1)
			if stays, err := backupstore.Exists(t.Context(), h.dir, unlisted); stays != tc.stays || err != nil {
				t.Errorf("it exists: %t, %v", stays, err)
			}
			if left, _ := filepath.Glob(filepath.Join(h.dir.Path, "muster-repository/catalog/*")); len(left) != 2 {
				t.Errorf("want the receipt and the checksum of one backup: %v", left)
			}
		})
	}
}
