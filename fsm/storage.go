package fsm

import (
	"bytes"
	"strings"

	"muster/log"
)

// Storage is the part of a Table that does not depend on its types. Only this package obtains one, so that all other
// code reads and writes through a Table.
type Storage struct {
	declared AnyTable
	name     string
	prefix   []byte
	since    log.ClusterVersion
	index    *reverseIndex // reverse index from JIDs to this table's rows; nil if there is none

	personal  Personal
	unwatched bool
}

func newStorage(name string, personal Personal) *Storage {
	if name == "" || strings.IndexByte(name, 0) >= 0 || strings.IndexByte(name, 0xff) >= 0 || name[0] == '!' {
		panic("fsm: bad table name " + name)
	}
	return &Storage{name: name, prefix: append([]byte(name), 0), personal: personal}
}

// Name returns the table's name.
func (s *Storage) Name() string { return s.name }

func (s *Storage) key(k []byte) []byte {
	return append(append(make([]byte, 0, len(s.prefix)+len(k)), s.prefix...), k...)
}

// Key joins the parts of a composite key. Parts must not contain a zero byte; JIDs and names never do.
func Key(parts ...string) []byte { return []byte(strings.Join(parts, "\x00")) }

// Prefix returns the prefix of all composite keys that start with the given parts.
func Prefix(parts ...string) []byte { return append(Key(parts...), 0) }

// SplitKey undoes Key.
func SplitKey(key []byte) []string { return strings.Split(string(key), "\x00") }

// prefixEnd returns the smallest key that is greater than every key with this prefix.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i] != 0xff {
			end[i]++
			return end[:i+1]
		}
	}
	return nil
}

// Reader reads the tables at some applied index. Machine, Tx and View are Readers. Pass one to the methods of a Table.
// A store that cannot be read is a broken invariant: reading then panics.
type Reader interface {
	// Get returns the row of t at key and whether it exists. The caller must not modify the returned bytes.
	Get(t *Storage, key []byte) ([]byte, bool)
	// Scan calls fn in key order for the rows of t whose key begins with prefix, until fn returns false. The from
	// argument, if not nil, is an inclusive lower bound. The slices passed to fn are valid only during that call.
	Scan(t *Storage, prefix, from []byte, fn func(key, value []byte) bool)
	// ScanBack is like Scan, but in descending key order. The before argument, if not nil, is an exclusive upper bound.
	ScanBack(t *Storage, prefix, before []byte, fn func(key, value []byte) bool)
	// Index returns the log index of the last entry applied to these rows.
	Index() uint64
	// Clock returns the replicated time of these rows.
	Clock() Clock
}
