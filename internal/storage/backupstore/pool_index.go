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

// collect deletes unreferenced files. The survey has listed them before the indexes are, so a file which another node
// stores meanwhile is either not seen, or seen together with its index.
func (e *expiry) collect(ctx context.Context, v *Survey) error {
	unused, read := e.candidates(v), map[string]bool{}
	for _, b := range v.Backups {
		err := v.Needs(ctx, b, OnlyBackup, func(n Need) error {
			delete(unused, n.Name)
			if n.Role != PoolIndex {
				return nil
			}
			read[n.Name] = true
			if n.Lost {
				return fault.New(fault.Unavailable, "backup.expire", b.Name, b.Name+" lacks its index "+n.Name+", or that is damaged, so no shared files were deleted; "+
					"restore the index or the backup's original name, or save the backup with muster backup export and delete it")
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	// The other indexes belong to unfinished backups and to segments. Those beyond a gap count too: it may be repaired.
	var indexes []Object
	if err := e.store.List(ctx, path.Clean(e.pool.indexes()), false, func(o Object) { indexes = append(indexes, o) }); err != nil {
		return err
	}
	for _, index := range indexes {
		switch keep, known := e.retained[index.Name]; {
		case temporary(index), read[index.Name]:
		case keep || !known && recent(index.Modified, e.now):
			if err := ReadIndex(ctx, e.store, index.Name, func(id string) { delete(unused, e.pool.Object(id)) }); err != nil {
				return err
			}
		default:
			unused[index.Name] = true
		}
	}

	_, err := e.delete(ctx, slices.Sorted(maps.Keys(unused))...)
	return err
}

// candidates returns the objects of the pool that may be deleted if no index lists them. Nothing shows the loss of a
// segment's index, so that excludes the uploaded files that were stored during the retained log.
func (e *expiry) candidates(v *Survey) map[string]bool {
	first := slices.IndexFunc(v.Bases, func(b Base) bool { return b.Files && v.pools[b.Backup] == e.pool })
	all := map[string]bool{}
	for name, o := range v.Objects {
		duringLog := first >= 0 && !o.Modified.Before(v.linked[v.Bases[first].Backup]) && !v.afterLog(o.Modified)
		switch {
		case !strings.HasPrefix(name, string(e.pool)+"/"):
		case temporary(o):
			if !recent(o.Modified, e.now) {
				all[name] = true
			}
		case strings.HasPrefix(name, e.pool.indexes()):
		case strings.HasSuffix(name, SSTableSuffix), !duringLog:
			all[name] = true
		}
	}
	return all
}

// IDSize is the length of a file's ID in a pool: hexadecimal digits.
const IDSize = 32

// SSTableSuffix ends the pool ID of every SSTable, so that a backup's index shows them without its passphrase.
const SSTableSuffix = "55ab1e00"

// errBadIndex is in the error of ReadIndex if the index was transferred, but is malformed.
var errBadIndex = errors.New("malformed index")

// WriteIndex stores a list of file IDs.
func WriteIndex(ctx context.Context, s Store, name string, ids []string) error {
	var lines strings.Builder
	lines.Grow(len(ids) * (IDSize + 1))
	for _, id := range ids {
		lines.WriteString(id + "\n")
	}
	return s.Put(ctx, name, int64(lines.Len()), strings.NewReader(lines.String()))
}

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
			return &fault.Error{Code: fault.Unavailable, Op: "backup.prune", Subject: name, Err: errBadIndex,
				Text: "the index " + name + " is unreadable, so no shared files were deleted"}
		}
		fn(id)
	}
}
