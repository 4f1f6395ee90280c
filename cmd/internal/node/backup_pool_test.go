package node

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/feature/operations/backups"
	"muster/fsm/config"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
	"muster/replication/pki"
	"muster/router"
)

func TestDownloadedBackupRestoresAlone(t *testing.T) {
	const stored = "correct horse"
	for name, tc := range map[string]struct {
		setting, passphrase string
		deduplicated        bool
	}{
		"turned on":          {"true", stored, true},
		"turned off":         {"false", stored, false},
		"another passphrase": {"true", "battery staple", false},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.Run(t, func(t *testing.T) {
				check := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				c, _ := nodetest.NewCluster(t)
				features := modules.Features("7.7")
				f := features[slices.IndexFunc(features, func(f router.Feature) bool { _, ok := f.(*backups.Feature); return ok })].(*backups.Feature)
				n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Release: "7.7", Features: features})
				defer nodetest.Stop(t, n)
				nodetest.AwaitReady(t, n)
				_, err := n.propose(t.Context(), config.SetEntry("backup.deduplicate", tc.setting, 0))
				check(err)
				_, err = n.propose(t.Context(), config.SetEntry("backup.daily", "", 0))
				check(err)
				check(storePassphrase(t.Context(), f, stored))
				check(n.state.Flush())
				check(n.state.Pebble().Flush()) // writes an SSTable
				check(f.WriteNow(tc.passphrase))
				var all []backupfile.File
				nodetest.Await(t, "no backup is written", func() bool {
					all = backupfile.Latest(f.Folders(t.Context()))
					return len(all) == 1 && !all[0].Partial
				})
				if got, err := backupstore.Deduplicated(t.Context(), backupstore.Directory{Path: c.Data + "-backups"}, all[0].Name); err != nil || got != tc.deduplicated {
					t.Errorf("deduplicated: %t, %v", got, err)
				}
				r, size, err := f.Kept(t.Context(), all[0].Name)
				check(err)
				defer r.Close()
				file, err := io.ReadAll(r)
				if check(err); int64(len(file)) != size {
					t.Errorf("%d bytes, %d announced", len(file), size)
				}
				_, err = backup.Verify(t.Context(), backup.Input{Stream: bytes.NewReader(file)}, pki.Secret(tc.passphrase), BackupMachines(), nil)
				check(err)
			})
		})
	}
}

// downloadStored saves a stored backup as the console sends it, away from the repository.
func (l *lab) downloadStored(name string) (path string) {
	r, _, err := l.backups().Kept(l.t.Context(), name)
	l.check(err)
	defer r.Close()
	content, err := io.ReadAll(r)
	l.check(err)

	path = filepath.Join(l.t.TempDir(), name)
	l.check(os.WriteFile(path, content, 0o600))
	return path
}
