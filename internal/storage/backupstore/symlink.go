package backupstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"muster/internal/fault"
)

// ErrSymlink is wrapped by the error for a symbolic link that a Directory does not follow.
var ErrSymlink = errors.New("unsupported symbolic link")

// CheckSymlinks fails if a name passes through a symbolic link that Get cannot follow, such as one that leaves d.Path.
func (d Directory) CheckSymlinks(name string) error {
	prefix := ""
	for part := range strings.SplitSeq(name, "/") {
		prefix = filepath.Join(prefix, part)
		if prefix != "" && d.isUnusableSymlink(prefix) {
			link := filepath.Join(d.Path, prefix)
			return &fault.Error{Code: fault.Forbidden, Op: "backup.read", Subject: link, Err: ErrSymlink,
				Text: link + " is a symbolic link that a restore cannot follow; replace it with its target, or with a bind mount"}
		}
	}
	return nil
}

func (d Directory) isUnusableSymlink(name string) bool {
	if info, err := os.Lstat(filepath.Join(d.Path, name)); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return false
	}

	f, err := os.OpenInRoot(d.Path, name)
	if err == nil {
		f.Close()
	}
	return err != nil
}
