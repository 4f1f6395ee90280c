package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

func (h *history) inspect(s backupstore.Store) map[string]backupstore.Damage {
	h.t.Helper()
	found := h.findings(s, string(pass))
	h.check(found.Failure)
	return found.Damaged
}

func (h *history) findings(s backupstore.Store, passphrase string) backupstore.Findings {
	h.t.Helper()
	ctx := h.t.Context()
	v, err := backupstore.NewSurvey(ctx, s, backupstore.Owner{Name: "acme", ID: h.id.ClusterID}, PoolOf(h.id.ClusterKey))
	h.check(err)
	found := h.a.Inspect(ctx, s, v, passphrase)
	_, _, err = v.RecordInspection(ctx, s, h.id.ClusterID, found)
	h.check(err)
	return found
}

func (h *history) remove(pattern string) {
	h.t.Helper()
	files, _ := filepath.Glob(filepath.Join(h.dir.Path, pattern))
	if len(files) == 0 {
		h.t.Fatalf("the repository has no %s", pattern)
	}
	for _, file := range files {
		h.check(os.Remove(file))
	}
}

// readCounter records the objects that are opened.
type readCounter struct {
	backupstore.Store
	names []string
}

func (s *readCounter) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	s.names = append(s.names, name)
	return s.Store.Get(ctx, name)
}

func TestInspectionReadsOnlyWhatIsNew(t *testing.T) {
	h := newPooled(t)
	h.backup(2)
	h.backup(0)
	h.inspect(h.dir)
	h.segments(5)
	for _, segments := range []int{5, 0} {
		s := &readCounter{Store: h.dir}
		if found := h.inspect(s); len(found) > 0 || len(s.names) != segments+2 { // with the head and the verification result
			t.Errorf("found %v by reading %v", found, s.names)
		}
	}
}

func TestSegmentTruncatedBeforeItIsListed(t *testing.T) {
	h := newHistory(t)
	h.inspect(h.dir)
	moments, file := h.segments(3), h.segmentFiles()[1]
	info, err := os.Stat(file)
	h.check(err)
	h.check(os.Truncate(file, info.Size()-9))
	h.check(os.Chtimes(file, time.Time{}, info.ModTime()))

	for range 2 {
		if found := h.inspect(h.dir); !found[h.first].Broken || !h.listedUntil(h.first).Equal(moments[0]) {
			t.Errorf("listed until %v: %v", h.listedUntil(h.first), found)
		}
	}
}

func TestInspectionShortensAndRestoresTheRange(t *testing.T) {
	h := newHistory(t)
	moments, files := h.segments(3), h.segmentFiles()
	h.check(os.Rename(files[1], files[1]+".away"))
	if found := h.inspect(h.dir); !h.listedUntil(h.first).Equal(moments[0]) {
		t.Errorf("listed until %v: %v", h.listedUntil(h.first), found)
	}

	h.check(os.Rename(files[1]+".away", files[1]))
	if found := h.inspect(h.dir); !h.listedUntil(h.first).Equal(moments[2]) {
		t.Errorf("listed until %v: %v", h.listedUntil(h.first), found)
	}
}

// TestInspectionWithoutReceipts: release 1.7 writes none.
func TestInspectionWithoutReceipts(t *testing.T) {
	h := newPooled(t)
	h.src.OpenUpload = func(context.Context, string) (io.ReadCloser, error) { return nil, errors.New("its node is down") }
	name := h.backup(2)
	h.remove("muster-repository/catalog/receipt_*")
	if found := h.inspect(h.dir); len(found) > 0 {
		t.Errorf("an omitted file counts as damage: %v", found)
	}

	h.check(os.Truncate(filepath.Join(h.dir.Path, h.first), 200))
	h.check(os.Remove(h.objects(true)[0]))
	if found := h.inspect(h.dir); !found[h.first].Broken || !found[name].Broken {
		t.Errorf("found %v", found)
	}
}

// TestBackupEndsAtEachRequest: wherever a repairing backup ends, it leaves no backup that does not restore.
func TestBackupEndsAtEachRequest(t *testing.T) {
	h := newPooled(t)
	earlier := h.backup(2)
	h.check(flipByte(h.objects(true)[0]))
	h.check(flipByte(h.objects(false)[0]))

	for allowed := 0; ; allowed++ {
		requests := 0
		name, err := h.storeTo(hookedStore{h.dir, func(string, string) error {
			requests++
			if requests > allowed {
				return errors.New("killed")
			}
			return nil
		}})
		if _, missing := os.Stat(filepath.Join(h.dir.Path, name)); (err == nil) != (missing == nil) {
			t.Fatalf("after %d requests: %v, %v", allowed, err, missing)
		}
		if err == nil {
			h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
			break
		}
	}

	h.check(h.restore(t.TempDir(), h.input(earlier, h.dir), pass))
	if found := h.inspect(h.dir); len(found) > 0 {
		t.Errorf("found %v", found)
	}
}

func TestBackupAndVerificationReadSSTablesOnce(t *testing.T) {
	h := newPooled(t)
	h.backup(2)
	for _, file := range h.objects(true) {
		h.check(os.Chtimes(file, time.Time{}, time.Now().Add(-time.Hour)))
	}

	s := &watched{Store: h.dir}
	name, err := h.storeTo(s)
	h.check(err)
	h.check(h.a.VerifyRest(t.Context(), s, string(pass), name))
	if s.count != 2 {
		t.Errorf("%d transfers of 2 SSTables", s.count)
	}
}

func TestExpiryDistrustsAShortenedIndex(t *testing.T) {
	h := newPooled(t)
	name, pool := h.backup(2), PoolOf(h.id.ClusterKey)
	h.check(os.Truncate(filepath.Join(h.dir.Path, pool.Index(name)), backupstore.IDSize+1))
	if _, err := (backupstore.Plan{}).Apply(t.Context(), h.dir, pool, h.now); err == nil {
		t.Error("the expiry reports nothing")
	}
	h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
}

func TestExpirySparesTheLogOfALostLink(t *testing.T) {
	h := newHistory(t)
	record := backupstore.Record{Backup: h.first, Kind: backupfile.Scheduled, Owner: backupfile.Tag(h.id.ClusterID), Taken: h.now}
	h.check(record.Write(t.Context(), h.dir))
	at := h.segments(2)[0]
	h.base()
	h.segments(1)

	h.remove("muster-log/bases/*" + strings.TrimSuffix(h.first, backupfile.Ending))
	h.expire(2)
	h.expect(h.first, at, 1, 1)
	if found := h.inspect(h.dir); len(found) != 1 {
		t.Errorf("found %v", found)
	}
}

func TestExpirySparesTheUploadsOfALostIndex(t *testing.T) {
	h := newPooled(t)
	h.backup(2)
	file := h.archiveUpload()
	h.remove("muster-files-*/index/log-*")
	h.expire(2)
	if _, err := os.Stat(filepath.Join(h.dir.Path, file)); err != nil {
		t.Error(err)
	}
}

// unreadableSSTables is a store whose disk has bad sectors.
type unreadableSSTables struct{ backupstore.Store }

func (s unreadableSSTables) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if strings.HasSuffix(name, backupstore.SSTableSuffix) {
		return nil, 0, errors.New("input/output error")
	}
	return s.Store.Get(ctx, name)
}

func TestBackupReplacesAnUnreadableFile(t *testing.T) {
	h := newPooled(t)
	h.backup(2)
	h.check(flipByte(h.objects(true)[0]))

	name, err := h.storeTo(unreadableSSTables{h.dir})
	h.check(err)
	h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
}

func TestDamagedCopyOfAnOmittedFile(t *testing.T) {
	h := newPooled(t)
	earlier := h.backup(2)
	h.check(os.Truncate(h.objects(false)[0], 1))
	h.src.OpenUpload = func(context.Context, string) (io.ReadCloser, error) { return nil, errors.New("its node is down") }

	later := h.backup(0)
	if found := h.inspect(h.dir); found[earlier].Problem == "" || found[later].Problem != "" {
		t.Errorf("found %v", found)
	}
}

func TestSymlinkedPool(t *testing.T) {
	h := newPooled(t)
	name, pool := h.backup(2), PoolOf(h.id.ClusterKey)
	link, target := filepath.Join(h.dir.Path, string(pool)), filepath.Join(t.TempDir(), "pool")
	h.check(os.Rename(link, target))
	h.check(os.Symlink(target, link))

	_, listed := backupstore.NewSurvey(t.Context(), h.dir, backupstore.Owner{ID: h.id.ClusterID}, pool)
	for _, err := range []error{listed, h.restore(t.TempDir(), h.input(name, h.dir), pass)} {
		if !errors.Is(err, backupstore.ErrSymlink) || !strings.Contains(err.Error(), link+" is a symbolic link") {
			t.Errorf("got %v", err)
		}
	}

	h.check(os.Remove(link))
	h.check(os.Rename(target, link))
	h.check(os.Symlink(h.dir.Path, target)) // the repository as a whole may be one
	h.dir.Path = target
	h.check(h.restore(t.TempDir(), h.input(name, h.dir), pass))
	if found := h.inspect(h.dir); len(found) > 0 {
		t.Errorf("found %v", found)
	}
}
