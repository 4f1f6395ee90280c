package searchindex

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/internal/gramindex"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/router/jobs"
)

const (
	alice, bob = "alice@example.com", "bob@example.com"
	room       = "big@rooms.example.com"
	filled     = 8000 // messages of each kind, more than one page of an archive examines
)

// newFilledRig has recorded messages from alice to bob, and imported ones in room. Every thousandth says "zeppelin".
func newFilledRig(t *testing.T, version log.ClusterVersion) *rig {
	r := newRig(t, vfs.NewMem(), "/state", version)
	t.Cleanup(r.close)
	r.shape = gramindex.Shape{BlockRows: 32, SegmentBlocks: 16}

	for range filled / 1000 {
		var entries []*log.Entry
		for i := range 1000 {
			body := fmt.Sprintf("<body>order %d</body>", i)
			if i == 500 {
				body = "<body>Zeppelin 收购</body>"
			}
			entries = append(entries, r.chat(alice, bob, body, true), r.imported(room, bob, body, fsmtest.Start.Add(-time.Hour)))
		}
		r.apply(entries...)
	}
	return r
}

// candidates counts the rows that the index does not exclude for a word.
func candidates(b gramindex.Builder, word string) (n uint64) {
	var q gramindex.Query
	q.Contains(word)
	for part := range b.Select(q).Candidates(gramindex.Range{To: gramindex.End}) {
		n += b.Rows.Count(part, math.MaxUint64)
	}
	return n
}

func TestRareMatchesTakeOnePage(t *testing.T) {
	r := newFilledRig(t, log.SearchIndex)
	r.apply(records.RecordEntry(records.Record{Type: records.Call, From: alice, To: "pat@partner.test", Time: fsmtest.Start}, []byte("call")))
	r.catchUp(r.now)

	r.view(func(v *fsm.View) {
		for name, c := range map[string]struct {
			q    records.Query
			want int
		}{
			"word":        {records.Query{Words: []string{"eppel"}}, filled / 1000},
			"Chinese":     {records.Query{Words: []string{"购"}}, filled / 1000},
			"type":        {records.Query{Types: []records.Type{records.Call}}, 1},
			"domain":      {records.Query{Domain: "partner.test"}, 1},
			"two parties": {records.Query{Participant: []records.Party{{JID: alice}}, With: "carol@example.com"}, 0},
		} {
			c.q.Max, c.q.Reverse = 50, true
			if found, pages := searchRecords(v, c.q, 1000, math.MaxInt); len(found) != c.want || pages != 1 {
				t.Errorf("%s: %d records on %d pages", name, len(found), pages)
			}
		}

		for _, owner := range []string{alice, room} {
			q, examined := textQuery(owner, "zeppelin"), 0
			match := q.Match
			q.Match = func(m *message.Message) bool {
				examined++
				return match(m)
			}
			if found, pages := searchArchive(r, v, q); len(found) != filled/1000 || pages != 1 || examined > filled/20 {
				t.Errorf("%s: %d messages on %d pages, %d examined", owner, len(found), pages, examined)
			}
		}
	})
}

// Beyond the first positions, a search reads its candidates by number, which is not the order of their times.
func TestPagesOfCandidatesAreInOrderOfTime(t *testing.T) {
	r := newFilledRig(t, log.SearchIndex)
	for i := range 40 {
		at := fsmtest.Start.Add(time.Duration(i*7919%filled) * time.Second)
		xml := r.stanza(alice, bob, "<body>zeppelin</body>")
		r.apply(records.RecordEntry(records.Record{Type: records.Chat, From: alice, To: bob, XML: xml, Time: at}, xml))
	}
	r.catchUp(r.now)

	r.view(func(v *fsm.View) {
		for _, q := range []records.Query{{Max: 3}, {Max: 3, Reverse: true}, {Max: 100, End: fsmtest.Start.Add(time.Hour)}} {
			q.Words = []string{"zeppelin"}
			got, _ := searchRecords(v, q, 1, math.MaxInt)
			want, _ := searchRecords(r.machine, q, 1, math.MaxInt)
			if len(want) == 0 || !slices.EqualFunc(got, want, func(a, b records.Record) bool { return a.Number == b.Number }) {
				t.Errorf("%+v finds %d records, the scan %d", q, len(got), len(want))
			}
		}
	})
}

func TestSweepLeavesNoTraceOfDeletedText(t *testing.T) {
	r := newFilledRig(t, log.SearchIndex)
	r.apply(r.imported(room, bob, "<body>nightingale</body>", fsmtest.Start.Add(-2*time.Hour)))
	r.catchUp(r.now)

	var numbers []uint64
	found, _ := searchRecords(r.machine, records.Query{Words: []string{"zeppelin"}, Max: 50}, filled, math.MaxInt)
	for _, rec := range found {
		numbers = append(numbers, rec.Number)
	}
	r.apply(records.ExpireEntry(numbers), message.TrimDeliveredEntry(numbers), message.TrimPastEntry(fsmtest.Start.Add(-90*time.Minute)))

	traces := func() (inLog, inImported uint64) {
		r.view(func(v *fsm.View) {
			inLog = candidates(r.logBuilder(v), "zeppelin") - candidates(r.logBuilder(v), "absent")
			inImported = candidates(r.importedBuilder(v, room), "nightingale") - candidates(r.importedBuilder(v, room), "absent")
		})
		return inLog, inImported
	}
	if inLog, inImported := traces(); inLog == 0 || inImported == 0 {
		t.Fatalf("before the sweep, the words select %d and %d rows", inLog, inImported)
	}

	r.catchUp(r.now.Add(sweepEvery))
	if inLog, inImported := traces(); inLog != 0 || inImported != 0 {
		t.Errorf("after the sweep, the words select %d and %d rows", inLog, inImported)
	}
}

func TestFilesFollowTheirRows(t *testing.T) {
	slow.Test(t)
	r := newFilledRig(t, log.SearchIndex)
	count := func() (segments, logSeries, importedSeries int) {
		r.view(func(v *fsm.View) {
			files := fsm.DerivedOf(v)
			segments = len(records.SearchIndex(v).Segments())
			logSeries, importedSeries = len(files.List(records.SearchIndexDir)), len(files.List(message.ImportedIndexDir))
		})
		return segments, logSeries, importedSeries
	}
	r.catchUp(r.now)

	r.apply(r.imported(room, bob, "<body>late</body>", fsmtest.Start), r.imported(alice, bob, "<body>few</body>", fsmtest.Start))
	r.apply(records.AdoptRecordEntry(records.Record{Number: 1, Type: records.Chat, From: alice, Time: fsmtest.Start}))
	r.catchUp(r.now)
	if segments, logSeries, importedSeries := count(); segments < 2 || logSeries != 1 || importedSeries != 1 {
		t.Errorf("after insertions: %d segments, %d and %d series", segments, logSeries, importedSeries)
	}

	r.finish(message.TrimEntry(math.MaxUint64))
	r.finish(message.PurgePastEntry(room, math.MaxUint64, time.Time{}))
	records.Each(r.machine, 0, func(rec *records.Record) bool {
		r.apply(records.ExpireEntry([]uint64{rec.Number}))
		return true
	})
	r.must(r.follow(context.Background()))
	if segments, _, _ := count(); segments != 1 {
		t.Errorf("after retention: %d segments", segments)
	}

	r.catchUp(r.now.Add(sweepEvery))
	if segments, _, importedSeries := count(); segments != 0 || importedSeries != 0 {
		t.Errorf("after the sweep: %d segments, %d series of imported messages", segments, importedSeries)
	}
}

func TestIndexingWaitsForDiskSpace(t *testing.T) {
	r := newFilledRig(t, log.SearchIndex)
	segments := func() (inLog, inImported int) {
		r.view(func(v *fsm.View) {
			inLog, inImported = len(records.SearchIndex(v).Segments()), len(message.ImportedIndex(v, room).Segments())
		})
		return inLog, inImported
	}

	r.hasSpace = func() bool { return false }
	_ = r.review(t.Context(), r.now) // a sweep needs no space
	for _, err := range []error{r.follow(t.Context()), r.review(t.Context(), r.now)} {
		if !errors.Is(err, jobs.ErrSkipped) {
			t.Errorf("the job returned %v", err)
		}
	}
	if inLog, inImported := segments(); inLog+inImported > 0 {
		t.Errorf("while waiting: %d and %d segments", inLog, inImported)
	}

	r.hasSpace = func() bool { return true }
	r.catchUp(r.now)
	if inLog, inImported := segments(); inLog == 0 || inImported == 0 {
		t.Errorf("afterwards: %d and %d segments", inLog, inImported)
	}
}

func TestDamageIsReportedAndRepaired(t *testing.T) {
	r := newFilledRig(t, log.SearchIndex)
	r.catchUp(r.now)
	toRead := func() (rows uint64) {
		r.view(func(v *fsm.View) { rows = candidates(r.logBuilder(v), "zeppelin") })
		return rows
	}
	wantAlarms := func(when string, want int) {
		t.Helper()
		if got := r.Alarms(); len(got) != want {
			t.Errorf("%s: %v", when, got)
		}
	}
	intact := toRead()
	r.catchUp(r.now)
	wantAlarms("without damage", 0)

	r.view(func(v *fsm.View) {
		s := records.SearchIndex(v)
		for _, name := range s.Files.List(s.Dir)[:5] {
			r.must(s.Files.Write(s.Dir+"/"+name, make([]byte, 4096)))
		}

		found, _ := searchRecords(v, records.Query{Words: []string{"zeppelin"}, Max: 50}, 400, math.MaxInt)
		if len(found) != filled/1000 {
			t.Errorf("the damaged index finds %d records", len(found))
		}
	})

	r.close()
	r.open()
	r.must(r.follow(t.Context()))
	wantAlarms("after a restart", 1)
	if toRead() <= intact {
		t.Error("the damage has no effect")
	}

	r.catchUp(r.now)
	if rows := toRead(); rows != intact {
		t.Errorf("after the repair, a search reads %d rows instead of %d", rows, intact)
	}
	r.catchUp(r.now)
	wantAlarms("after the repair", 0)
}
