package fsm

import "io"

// Derived holds the files that a node computes from the rows of a store, such as a search index. They are no part of
// the replicated state, and they vanish with the rows when a snapshot, a restore or a resynchronization replaces those.
// So they always stem from the store's own history. Names are relative paths with slashes.
type Derived interface {
	// List returns the names in a directory, in order; none if it cannot be read.
	List(dir string) []string
	// Open opens a file, which later writes and removals do not affect.
	Open(name string) (DerivedFile, error)
	// Write replaces a file atomically. The rows are made durable first, so that no crash leaves the file ahead of them.
	Write(name string, content []byte) error
	// Remove removes a file or a directory with its contents, if it exists.
	Remove(name string) error
}

// DerivedFile is an open file of Derived.
type DerivedFile = interface {
	io.ReaderAt
	io.Closer
}

// DerivedOf returns the files of the store that a View reads, for use until the View is closed. It returns nil for any
// other Reader, such as a log handler's, and for a store without files.
func DerivedOf(r Reader) Derived {
	v, ok := r.(*View)
	if !ok {
		return nil
	}

	s, ok := v.snap.(interface{ Derived() Derived })
	if !ok {
		return nil
	}
	return s.Derived()
}
