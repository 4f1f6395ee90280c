package replication

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/storage/smallfile"
)

func TestResyncAfterInterruptedMarker(t *testing.T) {
	fs := vfs.NewMem()
	if err := fs.MkdirAll("control", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log.db", resyncBegunFile + ".new"} {
		if err := smallfile.WriteDurable(fs, fs.PathJoin("control", name), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := MarkForResync(fs, "control", Resync{Log: "control"}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := PrepareResync(fs, "control"); err != nil {
		t.Fatal(err)
	}
	left, _ := fs.List("control")
	if aside, _ := fs.List("control" + asideSuffix); !slices.Equal(left, []string{resyncFile}) || !slices.Equal(aside, []string{"log.db"}) {
		t.Errorf("%q are left, and %q set aside", left, aside)
	}
}
