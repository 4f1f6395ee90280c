package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
)

// Every batch of the control log writes near both ends of the key space.
func TestClusteredWritesDoNotRewriteOtherTables(t *testing.T) {
	rewritten := func(otherMiB int) (bytes uint64) {
		synctest.Test(t, func(t *testing.T) {
			db, err := Open("clustered", Options{FS: vfs.NewMem(), Clustered: true})
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, db)
			compacted := func() uint64 {
				synctest.Wait()
				return db.cur.pebble.Metrics().Total().TableBytesCompacted
			}
			flush := func(ops []fsm.Op) {
				if err := db.Apply(ops); err != nil {
					t.Fatal(err)
				}
				if err := db.cur.pebble.Flush(); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}

			random := rand.NewChaCha8([32]byte{})
			for part := range otherMiB {
				ops := make([]fsm.Op, 64)
				for i := range ops {
					ops[i] = fsm.Op{Key: fmt.Appendf(nil, "other\x00%03d.%03d", part, i), Value: make([]byte, 16<<10)}
					_, _ = random.Read(ops[i].Value)
				}
				flush(ops)
			}
			if err := db.cur.pebble.Compact(t.Context(), []byte("a"), []byte("z"), false); err != nil {
				t.Fatal(err)
			}

			before := compacted()
			for range 4 {
				flush([]fsm.Op{{Key: []byte("!head")}, {Key: []byte("user\x00alice")}})
			}
			bytes = compacted() - before
		})
		return bytes
	}
	if small, large := rewritten(8), rewritten(16); large > small+1<<20 {
		t.Errorf("compactions wrote %d bytes beside 8 MiB of other rows, and %d beside 16 MiB", small, large)
	}
}
