package backup

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/log"
	"muster/replication/pki"
)

func (h *pooled) restoreLatest(name string, noMessages bool) (*Report, error) {
	r, _, err := Restore(h.t.Context(), RestoreOptions{
		Input:      Input{Path: filepath.Join(h.dir.Path, name), Replay: ReplayIfContinued},
		Passphrase: pass,
		Dir:        h.t.TempDir(),
		Machines:   h.src.Machines,
		Node:       cluster.Member{Name: "heir", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion},
		NoMessages: noMessages,
	})
	return r, err
}

func TestRestoreOfALiveCopy(t *testing.T) {
	for name, tc := range map[string]struct {
		segments      []int // that the copy lacks, counted from the end
		upload, index bool  // whether it lacks those of the third from the end
		deleted       bool  // they are missing because they were deleted afterwards
		lost          int   // seconds; negative: the restore fails
	}{
		"complete":                  {},
		"the head is ahead":         {segments: []int{1, 2}, lost: 2},
		"only the backup":           {segments: []int{1, 2, 3, 4}, lost: 4},
		"the pool is behind":        {upload: true, index: true, lost: 3},
		"both":                      {segments: []int{1}, upload: true, index: true, lost: 3},
		"a lost file costs nothing": {upload: true, index: true, deleted: true},
		"the index is ahead":        {upload: true, lost: 3},
		"the end was deleted":       {segments: []int{1}, deleted: true, lost: -1},
		"a gap":                     {segments: []int{2}, lost: -1},
		"a gap before the end":      {segments: []int{1, 3}, lost: -1},
	} {
		t.Run(name, func(t *testing.T) {
			h := newPooled(t)
			base := h.backup(2)
			upload := h.archiveUpload()
			h.grow()
			h.grow()

			files := h.segmentFiles()
			for _, n := range tc.segments {
				h.check(os.Remove(files[len(files)-n]))
			}
			if tc.upload {
				h.remove(upload)
			}
			if tc.index {
				h.remove("muster-files-*/index/log-*")
			}
			if tc.deleted { // the test's clock is ahead of the file system's
				for _, file := range []string{files[0], filepath.Join(h.dir.Path, upload)} {
					h.check(os.Chtimes(filepath.Dir(file), time.Time{}, h.now.Add(time.Second)))
				}
			}

			r, err := h.restoreLatest(base, false)
			if tc.lost < 0 {
				if Classify(err) != backupfile.Damaged {
					t.Errorf("got %v", err)
				}
				return
			}
			h.check(err)
			want := h.rows - uint64(tc.lost)
			if r.Counts[0].Count != want || r.Counts[1].Count != want || (r.Log.Lacks != "") != (tc.lost > 0) {
				t.Errorf("restored %v, want %d: %+v", r.Counts, want, r.Log)
			}
		})
	}
}

func TestRestoreWithoutDamagedMessages(t *testing.T) {
	for _, form := range []string{"deduplicated", "single file", "embedded uploads"} {
		t.Run(form, func(t *testing.T) {
			h := newPooled(t)
			filler := make([]byte, 8*chunkSize) // makes the messages most of the backup
			_, _ = rand.NewChaCha8([32]byte{}).Read(filler)
			h.check(h.logs[messageLog].db.Pebble().Set([]byte("filler"), filler, nil))
			h.compact(messageLog)

			h.src.Deduplicate = form == "deduplicated"
			name, err := h.storeTo(h.dir)
			h.check(err)
			file, uploads := filepath.Join(h.dir.Path, name), int64(1)
			if form == "embedded uploads" {
				out, err := os.Create(file)
				h.check(err)
				_, err = Write(t.Context(), out, pass, h.src, nil)
				h.check(err)
				h.check(out.Close())
				if r, err := h.restoreLatest(name, true); err != nil || r.UploadReport.Present != 1 {
					t.Fatalf("before the damage: %+v, %v", r, err)
				}
				uploads = 0
			}
			for _, large := range append(h.objects(true), file) {
				if info, _ := os.Stat(large); info.Size() > int64(len(filler)) {
					h.check(flipByte(large))
				}
			}

			if _, err := h.restoreLatest(name, false); !strings.Contains(fault.Explain(err), "--no-messages") {
				t.Errorf("without the request: %v", err)
			}
			r, err := h.restoreLatest(name, true)
			h.check(err)
			if r.Messages != nil || r.Counts[0].Count != h.rows || r.UploadReport != (UploadReport{Listed: 1, Present: uploads}) {
				t.Errorf("restored %v and %+v", r.Counts, r.UploadReport)
			}
		})
	}
}

func TestChangedPassphraseIsNamed(t *testing.T) {
	h := newPooled(t)
	const changed = "the next passphrase"
	second := backupfile.Name("acme", h.now)
	_, err := Store(t.Context(), h.dir, second, pki.Secret(changed), h.src, nil)
	h.check(err)

	for _, tc := range []struct{ backup, passphrase, want string }{
		{h.first, changed, "written with an older passphrase"},
		{second, string(pass), "this older passphrase opens " + h.first},
		{second, "a mistyped one", "the passphrase is wrong"},
	} {
		err := h.restore(t.TempDir(), h.input(tc.backup, h.dir), pki.Secret(tc.passphrase))
		if Classify(err) != backupfile.Locked || !strings.Contains(fault.Explain(err), tc.want) {
			t.Errorf("got %v, want %q", err, tc.want)
		}
	}
}

func TestRestoreDoesNotLeaveOutHours(t *testing.T) {
	h := newPooled(t)
	base := h.backup(2)
	h.remove(h.archiveUpload())
	h.remove("muster-files-*/index/log-*")
	h.now = h.now.Add(2 * longestCopy)
	h.grow()

	r, err := h.restoreLatest(base, false)
	h.check(err)
	if r.Counts[1].Count != h.rows {
		t.Errorf("restored %v, want %d: %+v", r.Counts, h.rows, r.Log)
	}
}

func TestDamagedFirstBlockIsNamed(t *testing.T) {
	h := newHistory(t)
	h.segments(1)
	newest := h.base()
	h.segments(1)
	h.check(os.Truncate(filepath.Join(h.dir.Path, newest), 200))

	_, err := h.replay(newest, time.Time{})
	for _, want := range []string{newest + " is damaged", "opens " + h.first, "--until latest"} {
		if Classify(err) != backupfile.Damaged || !strings.Contains(fault.Explain(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	h.expect(h.first, time.Time{}, 2, 2)
}
