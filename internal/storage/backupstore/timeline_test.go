package backupstore

import (
	"path"
	"testing"
)

func FuzzLogNames(f *testing.F) {
	timeline := NewTimeline("ab12", "")
	f.Add(Segment{Timeline: timeline, Sequence: 9, After: 5, Start: Cut{1, 2}, ID: 255}.Name())
	f.Add(Base{Timeline: timeline, Cut: Cut{1, 2}, From: 5, Backup: "muster-acme-20270101-023000.mbk"}.Name())
	f.Add(Record{Backup: "a_b.mbk", Kind: "manual", Owner: "ab12", pool: "pool"}.name())
	f.Fuzz(func(t *testing.T, name string) {
		if r, ok := parseRecord(name); ok && (path.Dir(name) != recordDir || path.Base(r.Backup) != r.Backup) {
			t.Errorf("took %+v", r)
		}
		if g, ok := timeline.parseSegment(name); ok && path.Dir(g.Name()) != timeline.Dir() {
			t.Errorf("took %+v", g)
		}
		if b, ok := parseBase(name); ok && (path.Dir(b.Timeline.Dir()) != LogDir || path.Base(b.Backup) != b.Backup) {
			t.Errorf("took %+v", b)
		}
	})
}
