package gramindex

import (
	"errors"
	"io"
	"path"
)

// Files stores segments. It is implemented by fsm.Derived, which documents the methods.
type Files interface {
	List(dir string) []string
	Open(name string) (File, error)
	Write(name string, content []byte) error
	Remove(name string) error
}

// File is an open file.
type File = interface {
	io.ReaderAt
	io.Closer
}

// Series is the index of one table, as seen with one consistent view of its rows.
type Series struct {
	Files   Files  // nil: there is no index
	Dir     string // of its segments
	Applied uint64 // log index of the view
}

// Segments returns the keys at which the segments begin, in order.
func (s Series) Segments() (firsts []Key) {
	for _, name := range s.Files.List(s.Dir) {
		if first, ok := parseFileName(name); ok {
			firsts = append(firsts, first)
		}
	}
	return firsts
}

func (s Series) path(first Key) string { return path.Join(s.Dir, first.fileName()) }

// DamageFile exists once a reader has found a damaged segment in any series. Whoever refreshes all segments removes it.
const DamageFile = "search/damaged"

// Damaged reports whether DamageFile exists.
func Damaged(files Files) bool {
	file, err := files.Open(DamageFile)
	if err == nil {
		_ = file.Close() // nothing was written
	}
	return err == nil
}

// use calls fn with an open segment, and records if that is damaged.
func (s Series) use(first Key, fn func(*segmentFile) error) error {
	file, err := s.Files.Open(s.path(first))
	if err != nil {
		return err
	}
	defer file.Close()

	stored, err := openSegment(file)
	if err == nil {
		err = fn(stored)
	}

	if errors.Is(err, errDamaged) && !Damaged(s.Files) {
		_ = s.Files.Write(DamageFile, nil) // the next reader tries again
	}
	return err
}

func (s Series) load(first Key) (loaded *segment, err error) {
	err = s.use(first, func(stored *segmentFile) error {
		loaded, err = stored.load()
		return err
	})
	return loaded, err
}

func (s Series) save(seg *segment) error {
	seg.applied = s.Applied
	return s.Files.Write(s.path(seg.bounds[0]), seg.encode())
}
