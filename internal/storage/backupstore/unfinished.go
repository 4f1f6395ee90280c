package backupstore

import (
	"context"
	"path"
	"strings"
	"time"

	"muster/internal/storage/backupfile"
)

// unfinishedTime is how long the index of a backup that does not exist, or a temporary file, is left alone:
// another node may still be writing it, and a retry reuses its files.
const unfinishedTime = 7 * 24 * time.Hour

func recent(modified, now time.Time) bool { return now.Sub(modified) < unfinishedTime }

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
