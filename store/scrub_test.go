package store_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/fsm"
	"muster/store"
)

func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text)) {
			found = append(found, filepath.Base(path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// awaitDeletions waits until Pebble has deleted the tables that it has replaced. Its background jobs can still hold one,
// which is then not queued for deletion yet.
func awaitDeletions(t *testing.T, db *store.DB) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Millisecond) {
		tables := db.Pebble().Metrics().Table
		if tables.ZombieCount == 0 && tables.ObsoleteCount == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d replaced tables are in use, and %d are not deleted", tables.ZombieCount, tables.ObsoleteCount)
		}
	}

	db.Pebble().TestOnlyWaitForCleaning() // also WAL files
}

// TestScrub searches the files for a value that was removed in each of the states that retain it.
func TestScrub(t *testing.T) {
	for _, history := range []string{"d", "fd", "cd", "co", "cdf", "sdc", "soc", "csoc", "ffdff"} {
		t.Run(history, func(t *testing.T) {
			t.Parallel()
			testScrub(t, history)
		})
	}
}

// testScrub takes a letter for each step: delete, overwrite, flush, compact, and open a snapshot.
func testScrub(t *testing.T, history string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	random := rand.NewChaCha8([32]byte{})
	incompressible := func() string {
		value := make([]byte, 200)
		_, _ = random.Read(value)
		return string(value)
	}

	dir, secret, kept := t.TempDir(), incompressible(), incompressible()
	db := open(t, dir, store.Options{})
	for i := range 500 {
		put(t, db, fmt.Sprint("a", i), incompressible())
	}
	put(t, db, "a", kept, "m", secret, "z", kept)

	var reader fsm.StoreSnapshot
	for _, step := range history {
		var err error
		switch step {
		case 'd':
			err = db.Apply([]fsm.Op{{Key: []byte("m"), Delete: true}})
		case 'o':
			put(t, db, "m", "other")
		case 'f':
			err = db.Pebble().Flush()
		case 'c':
			err = db.Pebble().Compact(t.Context(), []byte("a"), []byte("zz"), false)
		case 's':
			reader, err = db.Snapshot()
		}
		check(err)
	}
	check(db.Flush())
	if len(filesWith(t, dir, secret[50:100])) == 0 {
		t.Fatal("the search does not find the value before the scrub")
	}
	if reader != nil {
		check(reader.Close())
	}

	before := dump(t, db, "", "") + dump(t, db, "b", "")
	check(db.Scrub(t.Context(), func() error { return nil }))
	if dump(t, db, "", "")+dump(t, db, "b", "") != before {
		t.Error("the scrub changed rows")
	}

	awaitDeletions(t, db)
	if found := filesWith(t, dir, secret[50:100]); len(found) > 0 {
		t.Errorf("the value is still in %v", found)
	}
	check(db.Scrub(t.Context(), func() error { return fs.ErrInvalid })) // a second one rewrites nothing
}

// TestScrubUnderWrites deletes from many tables, and adds a table before each step.
func TestScrubUnderWrites(t *testing.T) {
	t.Parallel()
	const rows = 6000
	dir, random := t.TempDir(), rand.NewChaCha8([32]byte{})
	db, values := open(t, dir, store.Options{}), make([][]byte, rows)
	for i := range values {
		values[i] = make([]byte, 4000)
		_, _ = random.Read(values[i])
		put(t, db, fmt.Sprint(i), string(values[i]))
	}
	for i := 0; i < rows; i += 1000 {
		if err := db.Apply([]fsm.Op{{Key: fmt.Append(nil, i), Delete: true}}); err != nil {
			t.Fatal(err)
		}
	}

	err := db.Scrub(t.Context(), func() error {
		put(t, db, "1 new", "x", "9 new", "x")
		return db.Pebble().Flush()
	})
	if err != nil {
		t.Fatal(err)
	}

	awaitDeletions(t, db)
	for i, want := range values {
		if i%1000 == 0 {
			if found := filesWith(t, dir, string(want[50:100])); len(found) > 0 {
				t.Errorf("row %d is still in %v", i, found)
			}
		} else if got, _, err := db.Get(fmt.Append(nil, i)); !bytes.Equal(got, want) {
			t.Fatalf("row %d has changed: %v", i, err)
		}
	}
}
