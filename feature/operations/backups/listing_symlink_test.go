package backups

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

func TestBackupWithSymlinkedPoolIsNotListedAsRestorable(t *testing.T) {
	dir := backupstore.Directory{Path: t.TempDir()}
	if err := os.Symlink(t.TempDir(), filepath.Join(dir.Path, "pool")); err != nil {
		t.Fatal(err)
	}

	files := []backupfile.File{{Needs: "pool", Restorable: &backupfile.Range{}}, {Restorable: &backupfile.Range{}}}
	err := markUnreachable(dir, files)
	if !errors.Is(err, backupstore.ErrSymlink) || files[0].Restorable != nil || files[1].Restorable == nil {
		t.Errorf("%+v, %v", files, err)
	}
}
