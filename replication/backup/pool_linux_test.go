package backup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// BenchmarkReuse measures how a full backup checks the SSTables that it reuses, in a directory and with a cold page
// cache. -benchtime 32x needs 2 GB in TMPDIR.
func BenchmarkReuse(b *testing.B) {
	const size = 62_500_000
	ctx, id := b.Context(), &pki.Identity{ClusterKey: pki.NewSecret(pki.KeySize)}
	dir := backupstore.Directory{Path: b.TempDir()}
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	backUp := func() (reused int) {
		pool, err := openPool(ctx, dir, id, &backupstore.Receipt{})
		check(err)
		for i := range b.N {
			check(pool.ensure(ctx, sstableID(id.ClusterKey, fmt.Append(nil, i)), size, func(w io.Writer) error {
				_, err := io.CopyN(w, zeros{}, size)
				return err
			}))
		}
		return len(pool.reused)
	}

	backUp()
	check(dir.List(ctx, "", true, func(o backupstore.Object) {
		f, err := os.Open(filepath.Join(dir.Path, o.Name))
		check(err)
		defer f.Close()
		check(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	}))

	var before, after unix.Rusage
	check(unix.Getrusage(unix.RUSAGE_SELF, &before))
	b.ResetTimer()
	if reused := backUp(); reused != b.N {
		b.Fatalf("%d of %d SSTables were reused", reused, b.N)
	}
	check(unix.Getrusage(unix.RUSAGE_SELF, &after))

	cpu := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
	b.ReportMetric(time.Duration(cpu).Seconds(), "CPU-s")
	b.ReportMetric(float64(after.Inblock-before.Inblock)*512/1e6, "MB-read")
}
