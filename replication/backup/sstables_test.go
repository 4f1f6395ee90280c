package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication/pki"
)

// pooled is a history with deduplicated backups and an uploaded file.
type pooled struct {
	*history
	src  Source
	rows uint64
}

func newPooled(t *testing.T) *pooled {
	h := &pooled{history: newHistory(t)}
	sum, machines := sha256.Sum256([]byte(content)), testMachines
	machines.Uploads = Uploads{Dir: "files",
		Each: func(_ fsm.Reader, fn func(Upload) bool) {
			fn(Upload{Name: "abc.d", Size: int64(len(content)), Digest: sum[:]})
		},
		Assign: func(uint32, []string) *log.Entry { return &log.Entry{Kind: log.UserCreate} }}
	h.src = Source{Control: h.logs[controlLog].db, Message: h.logs[messageLog].db, Machines: machines, Identity: h.id, Temp: t.TempDir(), Archiver: h.a, Deduplicate: true,
		OpenUpload: func(context.Context, string) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(content)), nil
		}}
	h.grow()
	h.compact(controlLog)
	h.compact(messageLog)
	return h
}

func (h *pooled) grow() {
	h.segments(1)
	h.rows++
}

// compact moves a log's state into one SSTable.
func (h *pooled) compact(log int) {
	db := h.logs[log].db
	h.check(db.Flush())
	h.check(db.Pebble().Compact(h.t.Context(), nil, []byte{0xff, 0xff}, false))
}

// watched counts the transfers of SSTables, and fails them from the one numbered failAt on.
type watched struct {
	backupstore.Store
	count, failAt int
	uploads       int
}

func (s *watched) transfer(name string) error {
	if !isSSTableID(filepath.Base(name)) {
		return nil
	}
	if s.count++; s.failAt > 0 && s.count >= s.failAt {
		return fault.New(fault.Unavailable, "test", name, "the connection was closed")
	}
	return nil
}

func (s *watched) Put(ctx context.Context, name string, size int64, r io.Reader) error {
	if err := s.transfer(name); err != nil {
		return err
	}
	if isSSTableID(filepath.Base(name)) {
		s.uploads++
	}
	return s.Store.Put(ctx, name, size, r)
}

func (s *watched) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := s.transfer(name); err != nil {
		return io.NopCloser(iotest.ErrReader(err)), 1 << 20, nil
	}
	return s.Store.Get(ctx, name)
}

func (h *pooled) storeTo(to backupstore.Store) (string, error) {
	name := backupfile.Name("acme", h.now)
	_, err := Store(h.t.Context(), to, name, pass, h.src, nil)
	h.grow()
	return name, err
}

// backup writes a backup, which must upload that many SSTables.
func (h *pooled) backup(uploads int) string {
	h.t.Helper()
	to := &watched{Store: h.dir}
	name, err := h.storeTo(to)
	if h.check(err); to.uploads != uploads {
		h.t.Errorf("%d SSTables were uploaded, want %d", to.uploads, uploads)
	}
	return name
}

// objects returns the paths of the pool's SSTables, or else of its uploaded files.
func (h *pooled) objects(sstables bool) []string {
	all, err := filepath.Glob(filepath.Join(h.dir.Path, string(PoolOf(h.id.ClusterKey)), "??", "*"))
	h.check(err)
	return slices.DeleteFunc(all, func(name string) bool { return isSSTableID(filepath.Base(name)) != sstables })
}

func (h *pooled) input(name string, from backupstore.Store) Input {
	file, err := os.ReadFile(filepath.Join(h.dir.Path, name))
	h.check(err)
	return Input{Path: name, Stream: bytes.NewReader(file), Store: from, MarkDamage: true}
}

func (h *pooled) verify(in Input) (*Report, error) {
	return Verify(h.t.Context(), in, pass, h.src.Machines, nil)
}

func (h *pooled) restore(dir string, in Input, passphrase pki.Secret) error {
	_, _, err := Restore(h.t.Context(), RestoreOptions{Input: in, Passphrase: passphrase, Dir: dir, Machines: h.src.Machines,
		Node: cluster.Member{Name: "heir", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}})
	return err
}

func flipByte(name string) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	data[len(data)/2] ^= 1
	return os.WriteFile(name, data, 0o600)
}

func TestBackupUploadsOnlyNewSSTables(t *testing.T) {
	h := newPooled(t)
	names := []string{h.backup(2), h.backup(0)}
	h.check(os.WriteFile(filepath.Join(h.src.Temp, idCacheFile), []byte("damaged"), 0o600))
	h.compact(messageLog)
	for _, name := range append(names, h.backup(1)) {
		h.expect(name, time.Time{}, h.rows, h.rows)
	}
	h.src.Deduplicate = false
	_, err := h.verify(h.input(h.backup(0), nil))
	h.check(err)
}

func TestInterruptedBackupResumes(t *testing.T) {
	h := newPooled(t)
	name, err := h.storeTo(&watched{Store: h.dir, failAt: 2})
	if _, missing := os.Stat(filepath.Join(h.dir.Path, name)); err == nil || missing == nil {
		t.Fatalf("the interrupted backup exists: %v", err)
	}
	name = h.backup(1)
	h.expect(name, time.Time{}, h.rows, h.rows)
}

func TestSSTableDeletedDuringBackup(t *testing.T) {
	h := newPooled(t)
	open := h.src.OpenUpload
	h.src.OpenUpload = func(ctx context.Context, name string) (io.ReadCloser, error) {
		_ = os.Remove(h.objects(true)[0])
		return open(ctx, name)
	}
	name := h.backup(3)
	h.expect(name, time.Time{}, h.rows, h.rows)
}

func TestLostSSTablesAreFoundAndReplaced(t *testing.T) {
	for kind, spoil := range map[string]func(string) error{"missing": os.Remove, "changed": flipByte, "truncated": func(name string) error { return os.Truncate(name, 100) }} {
		for _, finder := range []string{"check", string(pass), "another passphrase"} {
			t.Run(kind+"/"+finder, func(t *testing.T) {
				h := newPooled(t)
				names := []string{h.backup(2), h.backup(0)}
				for _, name := range h.objects(true) {
					h.check(spoil(name))
				}
				if finder == "check" {
					_, err := h.verify(h.input(names[0], h.dir))
					if Classify(err) != backupfile.Damaged {
						t.Fatal(err)
					}
					_, err = h.a.RecordCheck(t.Context(), h.dir, names[0], string(pass), err)
					h.check(err)
				} else {
					h.check(h.a.Verify(t.Context(), h.dir, finder))
				}
				for _, name := range names {
					if !h.listedUntil(name).IsZero() {
						t.Errorf("%s is still listed as restorable", name)
					}
				}
				names = append(names, h.backup(2), h.backup(0))
				h.check(h.a.Verify(t.Context(), h.dir, string(pass)))
				for _, name := range names {
					if h.expect(name, time.Time{}, h.rows, h.rows); h.listedUntil(name).IsZero() {
						t.Errorf("%s is not listed as restorable after the repair", name)
					}
				}
			})
		}
	}
}

func TestDamagedUploadIsReplaced(t *testing.T) {
	h := newPooled(t)
	name := h.backup(2)
	h.check(flipByte(h.objects(false)[0]))
	if _, err := h.verify(h.input(name, h.dir)); Classify(err) != backupfile.Damaged {
		t.Fatal(err)
	}
	_, err := h.verify(h.input(h.backup(0), h.dir))
	h.check(err)
}

func TestTransportErrorIsNoDamage(t *testing.T) {
	h := newPooled(t)
	name, failing := h.backup(2), &watched{Store: h.dir, failAt: 1}
	cut := h.input(name, h.dir)
	cut.Stream = io.MultiReader(io.LimitReader(cut.Stream, 200), iotest.ErrReader(io.ErrUnexpectedEOF))
	for what, in := range map[string]Input{"the pool fails": h.input(name, failing), "no pool": h.input(name, nil), "the file is cut": cut} {
		if _, err := h.verify(in); Classify(err) != backupfile.Unchecked {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := h.a.Verify(t.Context(), failing, string(pass)); err == nil || h.listedUntil(name).IsZero() {
		t.Errorf("the scheduled verification has a result: %v", err)
	}
	h.backup(0)
}

func TestInterruptedRestoreResumes(t *testing.T) {
	for kind, downloads := range map[string]int{"intact": 1, "damaged": 2} {
		t.Run(kind, func(t *testing.T) {
			h := newPooled(t)
			name, dir := h.backup(2), t.TempDir()
			if err := h.restore(dir, h.input(name, &watched{Store: h.dir, failAt: 2}), pass); !strings.Contains(fault.Explain(err), "again to resume") {
				t.Fatal(err)
			}
			if err := h.restore(dir, h.input(name, h.dir), pki.Secret("mistyped")); !errors.Is(err, errLocked) {
				t.Fatal(err)
			}
			kept, _ := filepath.Glob(filepath.Join(dir, "*", downloadDir, "*"))
			if kind == "damaged" {
				h.check(flipByte(kept[0]))
			}
			running, err := openWorkspace(dir)
			h.check(err)
			if err := h.restore(dir, h.input(name, h.dir), pass); !fault.Is(err, fault.Conflict) {
				t.Errorf("beside another restore: %v", err)
			}
			running.lock.Close()
			from := &watched{Store: h.dir}
			h.check(h.restore(dir, h.input(name, from), pass))
			if _, err := os.Stat(kept[0]); from.count != downloads || err == nil {
				t.Errorf("%d downloads, want %d; the first one afterwards: %v", from.count, downloads, err)
			}
			if err := h.restore(dir, h.input(name, h.dir), pass); !fault.Is(err, fault.Conflict) {
				t.Errorf("over a restored node: %v", err)
			}
		})
	}
}

func TestRejectedRestoreLeavesNothing(t *testing.T) {
	h := newPooled(t)
	name, dir := h.backup(2), t.TempDir()
	h.check(flipByte(h.objects(true)[0]))
	err := h.restore(dir, h.input(name, h.dir), pass)
	if left, _ := os.ReadDir(dir); Classify(err) != backupfile.Damaged || len(left) > 0 {
		t.Errorf("%v, left %v", err, left)
	}
}

func TestExport(t *testing.T) {
	h := newPooled(t)
	name := h.backup(2)
	export := func(in Input) (Input, error) {
		var file bytes.Buffer
		return Input{Stream: &file}, Export(t.Context(), &file, in, pass, h.src.Machines, nil)
	}
	expect := func(in Input, files int64) {
		t.Helper()
		out, err := export(in)
		h.check(err)
		r, err := h.verify(out)
		if h.check(err); r.UploadReport.Present != files || r.Counts[1].Count != 1 {
			t.Errorf("exported %v and %+v", r.Counts, r.UploadReport)
		}
	}
	expect(h.input(name, h.dir), 1)
	single, err := export(h.input(name, h.dir))
	h.check(err)
	expect(single, 1)
	for _, sstable := range []bool{false, true} {
		h.check(os.Remove(h.objects(sstable)[0]))
		partial, err := export(h.input(name, h.dir))
		if _, rejected := h.verify(partial); !fault.Is(err, fault.BadRequest) || rejected == nil {
			t.Errorf("with a missing object: %v, then %v", err, rejected)
		}
		if in := h.input(name, h.dir); !sstable {
			in.AllowMissing = true
			expect(in, 0)
		}
	}
}

func TestSingleFile(t *testing.T) {
	h := newPooled(t)
	deduplicated := h.backup(2)
	for name, passphrase := range map[string]pki.Secret{deduplicated: pass, h.first: nil} {
		stored := h.input(name, nil).Stream.(*bytes.Reader)
		r, size, err := SingleFile(t.Context(), Input{Stream: stored, Store: h.dir}, stored.Size(), passphrase, h.src.Machines)
		h.check(err)
		file, err := io.ReadAll(r)
		wantSize := map[string]int64{deduplicated: UnknownSize, h.first: int64(len(file))}[name] // only the first has no uploads
		if h.check(err); size != wantSize || !bytes.HasPrefix(file, []byte(magicFor(false))) {
			t.Errorf("%d bytes that begin with %.9q, %d announced", len(file), file, size)
		}
		_, err = h.verify(Input{Stream: bytes.NewReader(file)})
		h.check(err)
	}
	if _, _, err := SingleFile(t.Context(), Input{Stream: h.input(deduplicated, nil).Stream, Store: h.dir}, 0, nil, Machines{}); !strings.Contains(fault.Explain(err), "muster backup export") {
		t.Errorf("without its passphrase: %v", err)
	}
}

func TestManifestRefusesBadPoolIDs(t *testing.T) {
	good := sstableID(make([]byte, 32), nil)
	for _, ids := range []map[string]string{{"1.sst": ""}, {"1.sst": "../" + good[3:]}, {"2.sst": good}} {
		if _, err := readManifest(manifestStream(Manifest{Format: 1, Files: []File{{"1.sst", 5}}, Pooled: ids})); err == nil {
			t.Errorf("%v was accepted", ids)
		}
	}
}

func TestLostIndexBreaksTheBackup(t *testing.T) {
	for name, lose := range map[string]func(h *pooled, pool, index string){
		"no pool, inspection": func(h *pooled, pool, _ string) {
			h.check(os.RemoveAll(pool))
			h.inspect(h.dir)
		},
		"no pool, verification": func(h *pooled, pool, _ string) {
			h.check(os.RemoveAll(pool))
			h.check(h.a.Verify(h.t.Context(), h.dir, string(pass)))
		},
		"malformed": func(h *pooled, _, index string) {
			h.check(os.Truncate(index, 40))
			h.check(h.a.Verify(h.t.Context(), h.dir, string(pass)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newPooled(t)
			earlier, pool := h.backup(2), PoolOf(h.id.ClusterKey)
			h.backup(0)
			lose(h, filepath.Join(h.dir.Path, string(pool)), filepath.Join(h.dir.Path, pool.Index(earlier)))
			if !h.listedUntil(earlier).IsZero() || h.listedUntil(h.first).IsZero() {
				t.Errorf("restorable until %v, and the single file until %v", h.listedUntil(earlier), h.listedUntil(h.first))
			}
		})
	}
}

func TestBackupWithoutLogArchivingChecksWhatItReuses(t *testing.T) {
	h := newPooled(t)
	h.src.Archiver = nil
	h.backup(2)
	h.check(flipByte(h.objects(true)[0]))
	name, err := h.storeTo(h.dir)
	h.check(err)
	_, err = h.verify(h.input(name, h.dir))
	h.check(err)
}

// cramped has room for each object, but not for all.
type cramped struct{ backupstore.Store }

func (cramped) CheckRoom(int64) error { return fault.New(fault.Unavailable, "test", "", "no room") }

func TestBackupThatDoesNotFitStoresNothing(t *testing.T) {
	h := newPooled(t)
	if _, err := h.storeTo(cramped{h.dir}); fault.Explain(err) != "no room" {
		t.Error(err)
	}
	h.check(h.dir.List(t.Context(), string(PoolOf(h.id.ClusterKey)), true, func(o backupstore.Object) { t.Errorf("%s is left", o.Name) }))
}
