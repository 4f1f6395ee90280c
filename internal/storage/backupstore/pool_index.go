package backupstore

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"muster/internal/fault"
)

// Pool is the directory, next to the backups, in which they share SSTables and uploaded files. Each backup has an index there that
// lists its files, one ID per line, so retention needs no passphrase.
type Pool string

// Object returns the name of the file with an ID.
func (p Pool) Object(id string) string { return path.Join(string(p), id[:2], id) }

// Index returns the name of a backup's index. It is written before the backup's files.
func (p Pool) Index(backup string) string { return p.indexes() + backup + indexEnding }

func (p Pool) indexes() string { return string(p) + "/index/" }

const indexEnding = ".txt"

// collect deletes unreferenced files. It lists them before the indexes, so that a file which another node stores
// meanwhile is either not seen, or seen together with its index.
func (e *expiry) collect(ctx context.Context) error {
	s, p, now := e.store, e.pool, e.now
	unused := map[string]bool{}
	err := s.List(ctx, string(p), true, func(o Object) {
		if temporary(o) && !recent(o.Modified, now) || !temporary(o) && !strings.HasPrefix(o.Name, p.indexes()) {
			unused[o.Name] = true
		}
	})
	if err != nil {
		return err
	}
	stored := maps.Clone(unused)
	var indexes []Object
	if err := s.List(ctx, path.Clean(p.indexes()), false, func(o Object) { indexes = append(indexes, o) }); err != nil {
		return err
	}
	for _, index := range indexes {
		switch keep, known := e.retained[index.Name]; {
		case temporary(index):
		case keep || !known && recent(index.Modified, now):
			err := ReadIndex(ctx, s, index.Name, func(id string) {
				delete(unused, p.Object(id))
				e.LacksSSTable = e.LacksSSTable || keep && strings.HasSuffix(id, SSTableSuffix) && !stored[p.Object(id)]
			})
			if err != nil {
				return err
			}
		default:
			unused[index.Name] = true
		}
	}
	_, err = e.delete(ctx, slices.Sorted(maps.Keys(unused))...)
	return err
}

// IDSize is the length of a file's ID in a pool: hexadecimal digits.
const IDSize = 32

// SSTableSuffix ends the pool ID of every SSTable, so that a backup's index shows them without its passphrase.
const SSTableSuffix = "55ab1e00"

// ErrBadIndex is in the error of ReadIndex if the index was transferred, but is malformed.
var ErrBadIndex = errors.New("malformed index")

// ReadIndex calls fn for the file IDs in an index of a pool.
func ReadIndex(ctx context.Context, s Store, name string, fn func(id string)) error {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	defer r.Close()
	line := make([]byte, IDSize+1)
	for in := bufio.NewReader(r); ; {
		_, err := io.ReadFull(in, line)
		if err == io.EOF {
			return nil
		} else if err != nil && err != io.ErrUnexpectedEOF {
			return err
		}
		id := string(line[:IDSize])
		if err != nil || line[IDSize] != '\n' || strings.Trim(id, "0123456789abcdef") != "" {
			return &fault.Error{Code: fault.Unavailable, Op: "backup.prune", Subject: name, Err: ErrBadIndex,
				Text: "the index " + name + " is unreadable, so no shared files were deleted"}
		}
		fn(id)
	}
}
