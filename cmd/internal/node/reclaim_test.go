package node

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/cmd/internal/nodetest"
	"muster/fsm"
)

func TestNodeThatIsShortOfSpaceFreesDeletedRows(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		const rows, rowBytes = 3000, 2000
		c, _ := nodetest.NewCluster(t)
		volume := &smallDisk{FS: vfs.Default}
		volume.free.Store(10_000 * mib)
		db := nodetest.StartReady(t, Open, Options{Config: c, FS: volume, Logger: nodetest.Logger()}).messageState
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		size := func() int64 {
			garbage, err := db.Garbage()
			check(err)
			return garbage.Store
		}

		random := rand.NewChaCha8([32]byte{})
		var writes, deletions []fsm.Op
		for i := range rows {
			key, value := fmt.Appendf(nil, "\xfe%05d", i), make([]byte, rowBytes)
			_, _ = random.Read(value)
			writes = append(writes, fsm.Op{Key: key, Value: value})
			deletions = append(deletions, fsm.Op{Key: key, Delete: true})
		}
		check(db.Apply(writes))
		check(db.Flush())
		check(db.Pebble().Compact(t.Context(), nil, []byte{0xff}, false))
		check(db.Apply(deletions))
		if size() < rows*rowBytes {
			t.Fatal("the rows take no space")
		}

		volume.free.Store(600 * mib) // no alarm, as after the remedy has lowered disk.reserve
		nodetest.Await(t, "the space is not freed", func() bool { return size() < rows*rowBytes/10 })
	})
}
