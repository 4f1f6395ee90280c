package site

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// store is the directory of one size. A demo cluster's files name its directory, so it is filled and measured in
// the same one.
type store struct{ dir string }

func (s store) run() string      { return filepath.Join(s.dir, "run") }
func (s store) prepared() string { return filepath.Join(s.dir, "prepared") }

func (s store) isPrepared() bool {
	_, err := os.Stat(s.prepared())
	return err == nil
}

func (s store) clear() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return os.RemoveAll(s.run())
}

// keep makes the stopped site the prepared one. An interrupted fill thus leaves none.
func (s store) keep() error { return os.Rename(s.run(), s.prepared()) }

// checkOut makes a fresh copy of the prepared site.
func (s store) checkOut(ctx context.Context) error {
	if err := s.clear(); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "cp", "-a", s.prepared(), s.run()).CombinedOutput(); err != nil {
		return fmt.Errorf("copying %s: %w: %s", s.prepared(), err, out)
	}
	return nil
}
