package replication

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// frequentSnapshots takes a snapshot every few records and retains almost no log.
var frequentSnapshots = Timing{SnapshotInterval: 200 * time.Millisecond, SnapshotThreshold: 8, TrailingLogs: 2}

func TestLaggingFollowerGetsASnapshot(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, frequentSnapshots)
		c.settle(3)
		late := c.follower()
		late.must("start", "1")
		c.isolate(late.id, true)
		c.until("a leader among the others", 10*time.Second, func() bool { l := c.leader(); return l != nil && l != late })
		lead := c.leader()
		for i := range 100 {
			lead.must(fmt.Sprint("k", i), strings.Repeat("v", 1000))
			time.Sleep(20 * time.Millisecond)
		}
		c.until("the log to be cut", 10*time.Second, func() bool { return lead.Status().FirstLog > late.Status().LastLog+1 })
		view, err := late.machine.View() // must stay readable while the state is replaced
		if err != nil {
			t.Fatal(err)
		}
		c.isolate(late.id, false)
		c.until("catching up", 30*time.Second, func() bool { return late.get("k99") != "" })
		if v, ok := kv.Get(view, []byte("k99")); ok {
			t.Errorf("the old view has %q", v)
		}
		view.Close()
		late.mu.Lock()
		replaced := len(late.replaced)
		late.mu.Unlock()
		if replaced == 0 {
			t.Error("nobody was told that the state was replaced")
		}
		c.equal(lead)
		late.crash()
		late.start()
		c.equal(c.settle(3))
	})
}

func TestSnapshotsBoundTheLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, frequentSnapshots)
		lead := c.settle(3)
		for i := range 200 {
			lead.must(fmt.Sprint("k", i%10), "v")
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		for _, n := range c.nodes {
			st := n.Status()
			if st.LastLog-st.FirstLog > 40 || st.SnapshotIndex == 0 {
				t.Errorf("node %d keeps %d to %d, snapshot %d", n.id, st.FirstLog, st.LastLog, st.SnapshotIndex)
			}
			names, _ := n.fs.List("data/snapshots")
			if len(names) != 1 {
				t.Errorf("node %d keeps the snapshots %q", n.id, names)
			}
		}
		for _, n := range c.nodes {
			n.crash()
		}
		for _, n := range c.nodes {
			n.start()
		}
		lead = c.settle(3)
		if got := len(lead.get("count")); got != 200 {
			t.Errorf("%d of 200 changes are there after a crash of all nodes", got)
		}
		c.equal(lead)
	})
}

func TestLostStateComesBackFromTheSnapshot(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, Timing{TrailingLogs: 1})
		n := c.nodes[1]
		for i := range 20 {
			n.must(fmt.Sprint("k", i), "v")
		}
		if err := n.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.must("later", "v")
		n.stop()
		if err := n.fs.RemoveAll("data/state"); err != nil {
			t.Fatal(err)
		}
		n.start()
		c.settle(1)
		if n.get("k19") != "v" || n.get("later") != "v" || len(n.get("count")) != 21 {
			t.Errorf("k19=%q later=%q, %d changes", n.get("k19"), n.get("later"), len(n.get("count")))
		}
	})
}

// The reference to the snapshot 1-2-3, as release 2.0 sends it.
func snapRefOfPreviousRelease() []byte {
	b := bytes.NewBufferString("MUSTERS\x01")
	_ = writeFrame(b, []byte(`{"version":2,"id":"1-2-3","state_index":0,"files":null}`))
	return b.Bytes()
}

func TestSnapshotReference(t *testing.T) {
	for _, ref := range [][]byte{encodeSnapRef("1-2-3"), snapRefOfPreviousRelease()} {
		if id, err := readSnapRef(bytes.NewReader(ref)); err != nil || id != "1-2-3" {
			t.Errorf("%q names %q: %v", ref, id, err)
		}
		for i := range ref {
			bad := bytes.Clone(ref)
			bad[i] ^= 0x40
			if _, err := readSnapRef(bytes.NewReader(bad)); err == nil {
				t.Fatalf("a changed byte at %d of %d was not noticed", i, len(ref))
			}
			if _, err := readSnapRef(bytes.NewReader(ref[:i])); err == nil {
				t.Fatalf("a stream cut at %d was not noticed", i)
			}
		}
	}

	other := bytes.NewBufferString(snapRefMagic)
	_ = writeFrame(other, []byte(`{"version":3,"id":"1-2-3"}`))
	if _, err := readSnapRef(other); err == nil {
		t.Error("another version was taken")
	}
}

func TestStreamWithFilesIsRefused(t *testing.T) {
	s, _ := openSnapStore(vfs.NewMem(), "snaps", testLogger())
	sink, _ := s.Create(1, 10, 2, raft.Configuration{}, 1, nil)
	_, err := sink.Write(make([]byte, 32<<10))

	var status Status
	s.meter.report(&status)
	if err == nil || !strings.Contains(status.Copying(), "stop all nodes, install this release") {
		t.Errorf("error %v, status %q", err, status.Copying())
	}
}

func TestBadFileNamesAreRefused(t *testing.T) {
	for _, name := range []string{"../evil", "a/b", "..", ".", "", "a\x00b", strings.Repeat("x", 200), "/etc/passwd"} {
		if checkFiles([]snapFile{{name, 1}}) == nil {
			t.Errorf("the file name %q was taken", name)
		}
	}
	if checkFiles([]snapFile{{"a", 1}, {"a", 1}}) == nil {
		t.Error("a file twice was taken")
	}
}

func FuzzSnapshotMeta(f *testing.F) {
	f.Add(encodeMeta(&snapMeta{ID: "1", Index: 5, Files: []snapFile{{"a", 1}}}))
	f.Add([]byte("00000000\n{}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta(b)
		if err == nil && m == nil {
			t.Error("neither a snapshot nor an error")
		}
	})
}

// beginSnapshot returns an unfinished snapshot with one file.
func beginSnapshot(t *testing.T, s *snapStore, index uint64) *snapSink {
	sink, err := s.Create(1, index, 2, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = s.fs.MkdirAll("checkpoint", 0o700)
	f, err := s.fs.Create("checkpoint/CURRENT", "test")
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()

	k := sink.(*snapSink)
	if err := k.adopt("checkpoint", index); err != nil {
		t.Fatal(err)
	}
	return k
}

func TestUnfinishedSnapshotsAreSwept(t *testing.T) {
	fs := vfs.NewMem()
	s, err := openSnapStore(fs, "snaps", testLogger())
	if err != nil {
		t.Fatal(err)
	}
	sink, err := s.Create(1, 10, 2, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(encodeSnapRef("1-2-3")[:12]); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err == nil {
		t.Error("half a snapshot was kept")
	}
	beginSnapshot(t, s, 11) // and the process dies here
	if err := beginSnapshot(t, s, 12).Close(); err != nil {
		t.Fatal(err)
	}

	s, err = openSnapStore(fs, "snaps", testLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, _ := s.List()
	names, _ := fs.List("snaps")
	if len(list) != 1 || list[0].Index != 12 || len(names) != 1 {
		t.Errorf("after a restart there are %+v, files %q", list, names)
	}
}

func TestReadSnapshotIsKeptUntilReleased(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openSnapStore(fs, "snaps", testLogger())
	add := func(index uint64) string {
		k := beginSnapshot(t, s, index)
		if err := k.Close(); err != nil {
			t.Fatal(err)
		}
		return k.ID()
	}
	first := add(1)
	meta, rc, err := s.Open(first)
	if err != nil {
		t.Fatal(err)
	}
	add(2)
	n, err := io.Copy(io.Discard, rc)
	if names, _ := fs.List("snaps"); err != nil || n != meta.Size || len(names) != 2 {
		t.Errorf("read %d of %d bytes of a replaced snapshot: %v; files %q", n, meta.Size, err, names)
	}

	_ = rc.Close()
	if names, _ := fs.List("snaps"); len(names) != 1 {
		t.Errorf("the replaced snapshot is not removed: %q", names)
	}
	if _, _, err := s.Open(first); err == nil {
		t.Error("a removed snapshot was opened")
	}
}

func TestLogSizes(t *testing.T) {
	var s logSizes
	size := func(data int) int64 { return int64(data + recordCost) }
	steps := []struct {
		name   string
		do     func()
		after  uint64 // index asked about
		want   int64
		limit  int64
		newest int
	}{
		{"empty", func() {}, 0, 0, 1000, 0},
		{"one of ten", func() { s.add(5, 10) }, 4, size(10), size(10), 1},
		{"beyond it there is nothing", func() {}, 5, 0, size(10) - 1, 0},
		{"three of ten", func() { s.add(6, 10); s.add(7, 10) }, 5, 2 * size(10), 2*size(10) + 1, 2},
		{"all", func() {}, 0, 3 * size(10), 1 << 20, 3},
		{"the last written anew", func() { s.add(7, 100) }, 5, size(10) + size(100), size(100), 1},
		{"the first cut off", func() { s.deleteRange(1, 5) }, 0, size(10) + size(100), 1 << 20, 2},
		{"the last cut off", func() { s.deleteRange(7, 7) }, 0, size(10), 1 << 20, 1},
		{"a cut that misses", func() { s.deleteRange(1, 5); s.deleteRange(7, 9) }, 0, size(10), size(10), 1},
		{"a gap: what was before is forgotten", func() { s.add(20, 1); s.add(21, 1) }, 0, 2 * size(1), size(1), 1},
		{"nothing left", func() { s.deleteRange(20, 30) }, 0, 0, 1 << 20, 0},
		{"and on", func() { s.add(22, 7) }, 21, size(7), size(7), 1},
	}
	for _, st := range steps {
		st.do()
		if got := s.after(st.after); got != st.want {
			t.Errorf("%s: %d bytes after %d, want %d", st.name, got, st.after, st.want)
		}
		if got := s.newest(st.limit); got != st.newest {
			t.Errorf("%s: %d records in %d bytes, want %d", st.name, got, st.limit, st.newest)
		}
	}
}

// TestBytesBoundTheLog checks that the message log is bounded in bytes, whatever the size of its records.
func TestBytesBoundTheLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const snapshotBytes, trailing = 200_000, 100_000
		c := newClusterOf(t, MessageLog, 3, Timing{SnapshotBytes: snapshotBytes, TrailingBytes: trailing})
		lead := c.settle(3)
		most, kept := int64(0), int64(0)
		for i := range 300 {
			lead.must(fmt.Sprint("k", i%10), strings.Repeat("v", 20+(i%7)*1500))
			time.Sleep(50 * time.Millisecond)
			for _, n := range c.nodes {
				most = max(most, n.log.sizes.after(0))
			}
		}
		time.Sleep(5 * time.Second)
		for _, n := range c.nodes {
			st := n.Status()
			first, _ := n.log.FirstIndex()
			kept = n.log.sizes.after(0)
			if st.SnapshotIndex == 0 || first == 1 || n.log.sizes.first != first || st.DiskBytes == 0 {
				t.Errorf("node %d keeps records from %d (sizes from %d), snapshot %d, %d bytes of disk", n.id, first, n.log.sizes.first, st.SnapshotIndex, st.DiskBytes)
			}
			if kept < trailing/2 {
				t.Errorf("node %d keeps only %d bytes", n.id, kept)
			}
		}
		// One second of entries, about 90,000 bytes, may arrive before the next size check.
		if limit := int64(snapshotBytes + trailing + 2*90_000); most > limit {
			t.Errorf("the log grew to %d bytes, the limit is %d", most, limit)
		}
		if got := len(lead.get("count")); got != 300 {
			t.Errorf("%d changes applied", got)
		}
		c.nodes[1].crash() // the sizes must be rebuilt at startup
		c.nodes[1].start()
		lead = c.settle(3)
		if got := c.nodes[1].log.sizes.after(0); got < trailing/2 {
			t.Errorf("after a start it knows of %d bytes", got)
		}
		c.equal(lead)
	})
}
