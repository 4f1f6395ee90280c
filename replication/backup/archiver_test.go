package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/storage/backupstore"
	"muster/log"
)

var latest time.Time

func (h *history) refuses(until time.Time, want string) {
	h.t.Helper()
	if _, err := h.replay(h.first, until); err == nil || !strings.Contains(err.Error(), want) {
		h.t.Errorf("got %v, want %q", err, want)
	}
}

func TestRestorePointsIgnoreEntryClocks(t *testing.T) {
	h := newHistory(t)
	h.commit(messageLog, &log.Entry{Kind: log.MessagePut, Time: h.now.Add(time.Hour)})
	first := h.work()
	h.commit(controlLog, &log.Entry{Kind: log.UserCreate, Time: h.now.Add(-time.Hour)})
	second := h.work()
	h.segments(2)
	if r := h.expect(h.first, first, 1, 2); r.Estimated || len(r.Undone) != 0 || len(r.Changes) != 1 ||
		r.Changes[0].Change != "user.create (4 log entries)" || !r.Until.Equal(first) || !r.UndoneUntil.Equal(h.now) {
		t.Errorf("report: %+v", r)
	}
	h.expect(h.first, second, 3, 3)
	h.expect(h.first, latest, 5, 5)
	h.refuses(h.now.Add(time.Second), "last restorable moment is "+moment(h.now))
	h.refuses(first.Add(-time.Second), "first restorable moment")
}

func TestWrongClockMarksNoRestorePoint(t *testing.T) {
	h := newHistory(t)
	right, wrong := h.a.now, errors.New("the clock is ahead")
	h.a.now = func() (time.Time, error) { return h.now.Add(9 * time.Hour), wrong }
	if err := h.a.MarkPoint(t.Context()); err != wrong {
		t.Errorf("got %v", err)
	}
	h.a.now = right
	h.commit(messageLog, &log.Entry{Kind: log.MessagePut})
	h.expect(h.first, h.segments(2)[1], 2, 3)
}

func TestIdleRangeAdvancesWithoutListingSegments(t *testing.T) {
	h := newHistory(t)
	h.tick()
	h.check(h.a.Archive(t.Context(), hookedStore{h.dir, func(verb, name string) error {
		if verb == "list" && (name == h.a.Status().Timeline.Dir() || strings.HasPrefix(name, "muster-files")) {
			t.Error("a round lists", name)
		}
		return nil
	}}, testTakeover, true))
	if h.expect(h.first, h.now, 0, 0); !h.listedUntil(h.first).Equal(h.now) {
		t.Errorf("the range ends at %v", h.listedUntil(h.first))
	}
}

func TestCutIncludesWhatAConfirmationDependsOn(t *testing.T) {
	h := newHistory(t)
	h.logs[messageLog].afterRead = func() {
		h.commit(messageLog, &log.Entry{Kind: log.MessagePurge})
		h.commit(controlLog, &log.Entry{Kind: log.UserPurged})
	}
	at := h.tick()
	h.segments(1)
	h.expect(h.first, at, 1, 1)
}

func TestWrappedEntriesAreDependent(t *testing.T) {
	for kind, want := range map[log.Kind]bool{log.UserDepart: true, log.UserAdmit: true, log.SettingSet: false} {
		e, err := fsm.If(fsm.Condition{Table: testUsers}, &log.Entry{Kind: kind})
		if err != nil {
			t.Fatal(err)
		}
		if record, err := log.Encode([]*log.Entry{e}); err != nil || dependent(record) != want {
			t.Errorf("%s: want dependent = %t; error %v", kind, want, err)
		}
	}
}

func TestReplayAcrossVersionRaise(t *testing.T) {
	h := newHistory(t)
	h.commit(messageLog, &log.Entry{Kind: log.PastPut}) // rejected at version 2
	h.commit(messageLog, cluster.MessageVersionEntry(log.NewestVersion))
	h.commit(messageLog, &log.Entry{Kind: log.PastPut})
	h.segments(1)
	h.expect(h.first, latest, 1, 2)
	h.commit(messageLog, &log.Entry{Kind: 60000})
	h.segments(1)
	h.refuses(latest, "use the release that wrote it")
}

func TestRestartLosesRestorePoints(t *testing.T) {
	h := newHistory(t)
	before := h.work()
	h.commit(messageLog, &log.Entry{Kind: log.MessagePurge})
	during := h.work()
	h.a = h.archiver(1)
	h.segments(1)
	if r := h.expect(h.first, before, 1, 1); !r.Estimated {
		t.Error("the estimate is not reported")
	}
	h.refuses(during, "nearest restorable moments are "+moment(before)+" and "+moment(h.now))
}

func TestOutageIsCaughtUpInBoundedSegments(t *testing.T) {
	h := newHistory(t)
	early := h.work()
	for range 3 {
		h.commit(messageLog, &log.Entry{Kind: log.MessagePut, Body: make([]byte, segmentBytes/2)})
	}
	split := h.work()
	down := errors.New("down")
	err := h.a.Archive(t.Context(), hookedStore{h.dir, func(_, name string) error {
		if name == h.a.Status().Timeline.HeadName() { // the segment stays behind
			return down
		}
		return nil
	}}, testTakeover, false)
	if !errors.Is(err, down) || h.logs[messageLog].held != 1 {
		t.Errorf("got %v, with a hold at %d", err, h.logs[messageLog].held)
	}
	h.segments(1)
	h.expect(h.first, early, 1, 1)
	if r := h.expect(h.first, split, 2, 5); r.Segments != 2 || r.Estimated || h.logs[messageLog].held != h.logs[messageLog].Applied() {
		t.Errorf("report: %+v, with a hold at %d", r, h.logs[messageLog].held)
	}
}

func TestTwoWriters(t *testing.T) {
	h := newHistory(t)
	other := h.archiver(2)
	h.segments(1)
	if h.check(other.Archive(t.Context(), h.dir, testTakeover, false)); other.Status().Segments != 0 {
		t.Error("a second node writes while the first is active")
	}
	for _, overtaken := range []string{".seg", "/heads/"} {
		h.work()
		h.check(h.a.Archive(t.Context(), hookedStore{h.dir, func(verb, name string) error {
			if verb != "put" || !strings.Contains(name, overtaken) {
				return nil
			}
			h.work()
			return other.Archive(t.Context(), h.dir, 0, false)
		}}, 0, false))
	}
	h.a, h.now = other, h.now.Add(testTakeover)
	h.segments(1)
	if r := h.expect(h.first, latest, 6, 6); r.Segments != 4 || len(h.segmentFiles()) != 6 {
		t.Errorf("%d of %d segments were replayed", r.Segments, len(h.segmentFiles()))
	}
}

func TestGapsStartATimeline(t *testing.T) {
	for name, tc := range map[string]struct {
		cause func(*history, *memoryLog)
		want  gapError
	}{
		"compacted":     {func(h *history, l *memoryLog) { h.work(); l.compacted = l.Applied(); h.work() }, gapCompacted},
		"shorter":       {func(_ *history, l *memoryLog) { l.records = l.records[:1] }, gapDiverged},
		"other term":    {func(_ *history, l *memoryLog) { l.records[1].Term++ }, gapDiverged},
		"other content": {func(h *history, l *memoryLog) { l.records = l.records[:1]; h.work() }, gapDiverged},
		"head deleted":  {func(h *history, _ *memoryLog) { h.check(h.dir.Delete(h.t.Context(), h.a.Status().Timeline.HeadName())) }, gapCursor},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			at, old := h.segments(1)[0], h.a.Status().Timeline
			tc.cause(h, h.logs[messageLog])
			_ = h.a.Archive(t.Context(), h.dir, testTakeover, false) // it may first wait for other nodes
			h.now = h.now.Add(2 * testTakeover)
			h.archive()
			if s := h.a.Status(); s.Timeline <= old || s.Head.Gap != string(tc.want) || s.Base.Backup != "" {
				t.Errorf("status: %+v", s)
			}
			h.expect(h.first, at, 1, 1)
			h.refuses(h.now, "last restorable moment is "+moment(at))
		})
	}
}

func TestDamagedChain(t *testing.T) {
	for name, tc := range map[string]struct {
		segment int
		damage  func(file string, all []string) error
	}{
		"missing":       {1, func(file string, _ []string) error { return os.Remove(file) }},
		"first missing": {0, func(file string, _ []string) error { return os.Remove(file) }},
		"last missing":  {2, func(file string, _ []string) error { return os.Remove(file) }},
		"truncated":     {1, func(file string, _ []string) error { return os.Truncate(file, 80) }},
		"replaced":      {1, func(file string, all []string) error { return os.Rename(all[2], file) }},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			moments, files := h.segments(3), h.segmentFiles()
			h.check(tc.damage(files[tc.segment], files))
			want, last := "only the full backup", time.Time{}
			if tc.segment > 0 {
				last = moments[tc.segment-1]
				want = "last restorable moment is " + moment(last)
				if r := h.expect(h.first, last, uint64(tc.segment), uint64(tc.segment)); !strings.Contains(r.Problem, filepath.Base(files[tc.segment])[:11]) {
					t.Errorf("report: %+v", r)
				}
			}
			h.refuses(latest, want)
			h.refuses(moments[2], want)
			h.check(h.a.Verify(t.Context(), h.dir, string(pass)))
			if h.archive(); !strings.Contains(h.a.Status().Verification.Damaged[h.first].Problem, want) || !h.listedUntil(h.first).Equal(last) {
				t.Errorf("verification: %+v, listed until %v", h.a.Status().Verification, h.listedUntil(h.first))
			}
		})
	}
}

func TestManualCheckIsRecorded(t *testing.T) {
	h := newHistory(t)
	h.segments(2)
	second := h.base()
	moments, files := h.segments(3), h.segmentFiles()
	check := func(name string, until time.Time, damaged int) {
		t.Helper()
		_, outcome := h.replay(name, latest)
		shown, err := h.a.RecordCheck(t.Context(), h.dir, name, string(pass), outcome)
		h.check(err)
		if h.archive(); !shown || len(h.a.Status().Verification.Damaged) != damaged || !h.listedUntil(second).Equal(until) {
			t.Errorf("after %v: %+v, listed until %v", outcome, h.a.Status().Verification, h.listedUntil(second))
		}
	}
	h.check(os.Rename(files[4], files[4]+".away"))
	check(h.first, moments[1], 1) // the damage follows the second backup
	h.check(os.Rename(files[4]+".away", files[4]))
	check(second, moments[2], 0)
	h.check(os.Truncate(filepath.Join(h.dir.Path, second), 200))
	check(second, time.Time{}, 1)
}

func TestMissingLogDirectory(t *testing.T) {
	h := newHistory(t)
	h.check(os.RemoveAll(filepath.Join(h.dir.Path, backupstore.LogDir)))
	in := Input{Path: filepath.Join(h.dir.Path, h.first), Replay: ReplayIfContinued}
	if _, err := Verify(t.Context(), in, pass, testMachines, nil); err == nil || !strings.Contains(err.Error(), in.Path) {
		t.Errorf("got %v", err)
	}
}

func TestDeletedArchiveIsRebuilt(t *testing.T) {
	h := newHistory(t)
	for _, want := range []gapError{gapDeleted, gapCursor} {
		h.segments(2)
		old := h.a.Status().Timeline
		h.check(os.RemoveAll(filepath.Join(h.dir.Path, map[gapError]string{gapDeleted: old.Dir(), gapCursor: backupstore.LogDir}[want])))
		h.a = h.archiver(1) // restarted
		h.a.Expect(old)
		if h.archive(); h.a.Status().Timeline <= old || h.a.Status().Head.Gap != string(want) {
			t.Errorf("want %q: %+v", want, h.a.Status())
		}
	}
}

func (h *history) expire(keep int) {
	owner := backupstore.Owner{Name: "acme", ID: h.a.identity.ClusterID, Sources: []string{h.id.ClusterID}}
	plan, err := backupstore.Policy{Owner: owner, Keep: keep, Unadopted: true, Now: h.now}.Plan(h.t.Context(), h.dir)
	h.check(err)
	_, err = plan.Apply(h.t.Context(), h.dir, PoolOf(h.id.ClusterKey), h.now)
	h.check(err)
}

func TestManualBackupOutlivesItsLog(t *testing.T) {
	h := newHistory(t)
	h.check(backupstore.Record{Backup: h.first, Kind: "manual", Taken: h.now}.Write(t.Context(), h.dir))
	h.segments(2)
	h.base()
	h.segments(1)
	h.expire(1)
	r, err := Verify(t.Context(), Input{Path: filepath.Join(h.dir.Path, h.first), Replay: ReplayIfPresent}, pass, testMachines, nil)
	if err != nil || r.Log != nil || len(h.segmentFiles()) != 1 || !h.listedUntil(h.first).IsZero() {
		t.Errorf("got %+v, %v, with the segments %v", r, err, h.segmentFiles())
	}
	h.refuses(latest, "no archived log")
}

func TestPruningKeepsChains(t *testing.T) {
	h := newHistory(t)
	prune := func(keep, segments int) {
		t.Helper()
		h.expire(keep)
		if left := h.segmentFiles(); len(left) != segments {
			t.Errorf("left %v, want %d", left, segments)
		}
	}
	h.segments(2)
	h.work()
	second := h.base()
	at := h.segments(2)[0]
	prune(2, 4)
	h.expect(h.first, latest, 5, 5)
	prune(1, 2)
	h.expect(second, at, 4, 4)

	h.a = h.archiver(2)
	h.a.identity.ClusterID = strings.Repeat("f", 32) // restored
	h.archive()
	h.segments(1)
	prune(1, 3)
	third := h.base()
	h.segments(1)
	prune(2, 3)
	h.expect(second, latest, 5, 5)
	prune(1, 1)
	h.expect(third, latest, 7, 7)
	h.check(h.a.Verify(t.Context(), h.dir, string(pass)))
	if h.archive(); h.a.Status().Verification.Time.IsZero() || len(h.a.Status().Verification.Damaged) > 0 {
		t.Errorf("verification: %+v", h.a.Status().Verification)
	}
}

func FuzzSegment(f *testing.F) {
	f.Add([]byte("\x18" + `{"format":1,"end":[2,2]}` + "\x00\x01x"))
	f.Fuzz(func(t *testing.T, plain []byte) {
		s, err := decodeSegment(plain, backupstore.Cut{1, 1})
		if err == nil && s.End != (backupstore.Cut{uint64(len(s.records[controlLog])) + 1, uint64(len(s.records[messageLog])) + 1}) {
			t.Errorf("took %+v", s)
		}
	})
}
