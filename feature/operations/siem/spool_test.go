package siem

import (
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
)

var discard = slog.New(slog.DiscardHandler)

func TestSpoolSurvivesCrash(t *testing.T) {
	dir := t.TempDir()
	s := openSpool(vfs.Default, dir, discard)
	defer s.closeFile()
	for i := range maxSpooled + 8 {
		s.add(&auditpb.Queued{Class: auditpb.Queued_FAILED_LOGIN, Time: int64(i)})
	}
	s.add(&auditpb.Queued{Class: auditpb.Queued_LOGIN, Time: maxSpooled})
	s.oldest()
	s.removeOldest()

	restarted, next, lost := openSpool(vfs.Default, dir, discard), int64(audit.MaxBatch), uint64(0)
	for b := restarted.oldest(); b != nil; b = restarted.oldest() {
		for _, e := range b.Events {
			if e.Time != next {
				t.Fatalf("got event %d, want %d", e.Time, next)
			}
			next++
		}
		lost += b.Lost
		restarted.removeOldest()
	}
	if next != maxSpooled+1 || lost != 8 || restarted.size() != 0 {
		t.Errorf("events up to %d, %d lost, %d left", next, lost, restarted.size())
	}
	if openSpool(vfs.Default, dir, discard).oldest() != nil {
		t.Error("a committed batch is still on disk")
	}
}

func TestSpoolWithoutDisk(t *testing.T) {
	fs := vfs.NewMem()
	if _, err := fs.Create(spoolDir, vfs.WriteCategoryUnspecified); err != nil { // in place of the directory
		t.Fatal(err)
	}
	s := openSpool(fs, "", discard)
	s.add(&auditpb.Queued{User: "anna"})
	if b := s.oldest(); len(b.GetEvents()) != 1 {
		t.Errorf("got %v", b)
	}
}

var oneEvent = fsm.Encode(&auditpb.Batch{Events: []*auditpb.Queued{{User: "anna"}}})

func TestDamagedFileIsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		data   string
		events int
	}{
		"empty":     {"", 0},
		"truncated": {string(oneEvent) + string(oneEvent[:4]), 1},
		"zeros":     {string(oneEvent) + "\x00\x00\x00", 1},
	} {
		if b := decodeBatch([]byte(c.data)); len(b.Events) != c.events || b.Lost != 1 {
			t.Errorf("%s: got %v", name, b)
		}
	}
}

func FuzzDecodeBatch(f *testing.F) {
	f.Add(oneEvent)
	f.Fuzz(func(t *testing.T, data []byte) {
		b := decodeBatch(data)
		if fsm.Encode(b); len(b.Events) > audit.MaxBatch {
			t.Errorf("%d events", len(b.Events))
		}
	})
}

// BenchmarkSpool measures what the export adds to a login.
func BenchmarkSpool(b *testing.B) {
	s := openSpool(vfs.Default, b.TempDir(), discard)
	defer s.closeFile()
	for i := 1; b.Loop(); i++ {
		s.add(&auditpb.Queued{Class: auditpb.Queued_LOGIN, Time: time.Now().UnixNano(), User: "anna@example.com", From: "192.0.2.7", Mechanism: "SCRAM-SHA-256"})
		if i%audit.MaxBatch == 0 {
			s.removeOldest()
		}
	}
}
