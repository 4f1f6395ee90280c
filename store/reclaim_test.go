package store_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"muster/fsm"
	"muster/store"
)

func TestReclaimFreesDeletedRows(t *testing.T) {
	const rows, deleted, rowBytes = 4000, 3000, 2000
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db := open(t, t.TempDir(), store.Options{})
	garbage := func() store.Garbage {
		found, err := db.Garbage()
		check(err)
		return found
	}

	random := rand.NewChaCha8([32]byte{})
	var writes, deletions []fsm.Op
	for i := range rows {
		key, value := fmt.Appendf(nil, "m%05d", i), make([]byte, rowBytes)
		_, _ = random.Read(value)
		writes = append(writes, fsm.Op{Key: key, Value: value})
		deletions = append(deletions, fsm.Op{Key: key, Delete: true})
	}
	check(db.Apply(writes))
	check(db.Flush())
	check(db.Pebble().Compact(t.Context(), []byte("a"), []byte("z"), false))
	if found := garbage(); found.Bytes != 0 || found.Store < rows*rowBytes {
		t.Fatalf("before the deletion: %d bytes of garbage in %d", found.Bytes, found.Store)
	}

	check(db.Apply(deletions[:deleted]))
	check(db.Flush())
	for deadline := time.Now().Add(2 * time.Minute); garbage().Store > (rows-deleted)*rowBytes*11/10; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the store still has %d bytes", garbage().Store)
		}
		check(db.Reclaim(t.Context(), garbage()))
	}
	if _, kept, err := db.Get([]byte("m03000")); !kept || err != nil {
		t.Error("a row that was not deleted is gone")
	}
}
