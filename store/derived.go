package store

import (
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
	"muster/internal/storage/smallfile"
)

// derivedDir is within a generation's directory. Pebble ignores it, so no checkpoint has it.
const derivedDir = "derived"

// derived implements fsm.Derived.
type derived struct {
	g  *generation
	fs vfs.FS
}

// Derived returns the files that are computed from the snapshot's generation.
func (s *snapshot) Derived() fsm.Derived {
	return derived{s.g, vfs.Root(s.fs)} // on a full disk a write fails: the reserve is for the logs
}

func (d derived) path(name string) string { return d.fs.PathJoin(d.g.path, derivedDir, name) }

// List implements fsm.Derived.
func (d derived) List(dir string) []string {
	names, err := d.fs.List(d.path(dir))
	if err != nil {
		return nil
	}

	slices.Sort(names)
	return names
}

// Open implements fsm.Derived.
func (d derived) Open(name string) (fsm.DerivedFile, error) { return d.fs.Open(d.path(name)) }

// Write implements fsm.Derived.
func (d derived) Write(name string, content []byte) error {
	if err := d.g.sync(); err != nil {
		return err
	}

	path := d.path(name)
	if err := d.fs.MkdirAll(d.fs.PathDir(path), 0o700); err != nil {
		return err
	}
	return smallfile.WriteDurable(d.fs, path, content)
}

// Remove implements fsm.Derived.
func (d derived) Remove(name string) error { return d.fs.RemoveAll(d.path(name)) }
