package backupstore

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"path"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/bucket"
)

// Pool is the directory, next to the backups, in which they share uploaded files. Each backup has an index there that
// lists its files, one ID per line, so retention needs no passphrase.
type Pool string

// Object returns the name of the file with an ID.
func (p Pool) Object(id string) string { return path.Join(string(p), id[:2], id) }

// Index returns the name of a backup's index. It is written before the backup's files.
func (p Pool) Index(backup string) string { return p.indexes() + backup + indexEnding }

func (p Pool) indexes() string { return string(p) + "/index/" }

const indexEnding = ".txt"

// unfinishedTime is how long the index of a backup that does not exist, or a temporary file, is left alone:
// another node may still be writing it.
const unfinishedTime = 7 * 24 * time.Hour

func recent(modified, now time.Time) bool { return now.Sub(modified) < unfinishedTime }

// clockSlack is well above the difference between correct clocks, and below a jump of the replicated time.
const clockSlack = 10 * time.Minute

// Postdated reports whether a backup is dated after now, so that one of the two times is from a wrong clock.
func Postdated(b backupfile.File, now time.Time) bool {
	return backupfile.TimeOf(b.Name).After(now.Add(clockSlack))
}

func temporary(o Object) bool { return strings.HasPrefix(path.Base(o.Name), ".") }

// abandonedTime is how long the temporary file of a full backup may stay unmodified. Its writer never pauses that long.
const abandonedTime = 15 * time.Minute

// Sweep deletes the temporary files of full backups whose writer was killed. What it cannot delete is left for the next call.
func Sweep(ctx context.Context, s Store) {
	var abandoned []string
	_ = s.List(ctx, "", false, func(o Object) {
		number, local := strings.CutPrefix(o.Name, backupfile.TempPrefix)
		sftp, _ := path.Match(".muster-*.part*", o.Name)
		if (sftp || local && strings.Trim(number, "0123456789") == "") && time.Since(o.Modified) > abandonedTime {
			abandoned = append(abandoned, o.Name)
		}
	})
	for _, name := range abandoned {
		_ = s.Delete(ctx, name)
	}
}

// Thin deletes all but the latest keep backups of a cluster, and nothing else.
func Thin(ctx context.Context, s Store, owner Owner, keep int) error {
	backups, _, err := Inventory(ctx, s)
	for _, b := range owner.expired(backups, keep, time.Now()) {
		if err == nil {
			err = s.Delete(ctx, b.Name)
		}
	}
	return err
}

// Prune deletes all but the latest keep backups of a cluster, then the log segments and pooled files that no backup needs.
// It skips what the server refuses to delete, and returns the first refusal at the end. It measures ages from now.
func Prune(ctx context.Context, s Store, owner Owner, keep int, pool Pool, now time.Time) error {
	backups, _, err := Inventory(ctx, s)
	if err != nil {
		return err
	}
	retained := map[string]bool{} // by index; false: deleted just now
	for _, b := range backups {
		retained[pool.Index(b.Name)] = true
	}
	var skipped bucket.Skipped
	for _, b := range owner.expired(backups, keep, now) {
		if err := s.Delete(ctx, b.Name); err == nil {
			retained[pool.Index(b.Name)] = false
		} else if !skipped.Add(err) {
			return err
		}
	}
	if err := (logPruner{s, pool, retained, &skipped, now}).prune(ctx, backups); err != nil {
		return err
	}
	return cmp.Or(pool.collect(ctx, s, retained, now), skipped.First)
}

// collect deletes unreferenced files. It lists them before the indexes, so that a file which another node stores
// meanwhile is either not seen, or seen together with its index.
func (p Pool) collect(ctx context.Context, s Store, retained map[string]bool, now time.Time) error {
	unused := map[string]bool{}
	err := s.List(ctx, string(p), true, func(o Object) {
		if temporary(o) && !recent(o.Modified, now) || !temporary(o) && !strings.HasPrefix(o.Name, p.indexes()) {
			unused[o.Name] = true
		}
	})
	if err != nil {
		return err
	}
	var indexes []Object
	if err := s.List(ctx, path.Clean(p.indexes()), false, func(o Object) { indexes = append(indexes, o) }); err != nil {
		return err
	}
	for _, index := range indexes {
		switch keep, known := retained[index.Name]; {
		case temporary(index):
		case keep || !known && recent(index.Modified, now):
			if err := ReadIndex(ctx, s, index.Name, func(id string) { delete(unused, p.Object(id)) }); err != nil {
				return err
			}
		default:
			unused[index.Name] = true
		}
	}
	var skipped bucket.Skipped
	for name := range unused {
		if err := s.Delete(ctx, name); err != nil && !skipped.Add(err) {
			return err
		}
	}
	return skipped.First
}

// IDSize is the length of a file's ID in a pool: hexadecimal digits.
const IDSize = 32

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
		}
		id := string(line[:IDSize])
		if err != nil || line[IDSize] != '\n' || strings.Trim(id, "0123456789abcdef") != "" {
			return &fault.Error{Code: fault.Unavailable, Op: "backup.prune", Subject: name, Err: err,
				Text: "the index " + name + " is unreadable, so no uploaded files were pruned"}
		}
		fn(id)
	}
}
