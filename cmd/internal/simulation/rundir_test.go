package simulation

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var runs atomic.Int64

// newRunDir creates a run's directory. It stays locked until remove is called or the process ends.
func newRunDir(t *testing.T, parent string) (dir string, remove func()) {
	t.Helper()
	dir = fmt.Sprintf("%s/muster-sim-%019d-%06d", parent, time.Now().UnixNano(), runs.Add(1)) // os.MkdirTemp needs random numbers
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}

	lock, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	return dir, func() {
		_ = os.RemoveAll(dir)
		_ = lock.Close()
	}
}

// removeAbandoned deletes the directories of runs that were interrupted.
func removeAbandoned(parent string) {
	dirs, _ := filepath.Glob(parent + "/muster-sim-*")
	for _, dir := range dirs {
		info, err := os.Stat(dir)
		if err != nil || time.Since(info.ModTime()) < time.Hour {
			continue // the owner of a new directory may not have locked it yet
		}

		lock, err := lockDir(dir)
		if err != nil {
			continue // in use, or another user's
		}
		_ = os.RemoveAll(dir)
		_ = lock.Close()
	}
}

func lockDir(dir string) (*os.File, error) {
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}

func TestOnlyAbandonedRunDirectoriesAreRemoved(t *testing.T) {
	parent := t.TempDir()
	running, remove := newRunDir(t, parent)
	defer remove()

	abandoned, starting := filepath.Join(parent, "muster-sim-abandoned"), filepath.Join(parent, "muster-sim-starting")
	for _, dir := range []string{abandoned, starting} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	yesterday := time.Now().Add(-24 * time.Hour)
	for _, dir := range []string{running, abandoned} {
		if err := os.Chtimes(dir, yesterday, yesterday); err != nil {
			t.Fatal(err)
		}
	}

	removeAbandoned(parent)

	for dir, kept := range map[string]bool{running: true, starting: true, abandoned: false} {
		if _, err := os.Stat(dir); (err == nil) != kept {
			t.Errorf("%s: %v, want kept = %v", filepath.Base(dir), err, kept)
		}
	}
}
