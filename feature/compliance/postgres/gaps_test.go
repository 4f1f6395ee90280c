//go:build crash && linux

package postgres

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/log"
)

func (r *rig) gaps() []compliance.Gap {
	r.t.Helper()
	page, err := r.Search(r.t.Context(), compliance.Query{Max: 1})
	if err != nil {
		r.t.Fatal(err)
	}
	return page.Gaps
}

func (r *rig) wantGaps(want ...compliance.Gap) {
	r.t.Helper()
	for i, g := range want {
		want[i].Start, want[i].End = g.Start.UTC(), g.End.UTC()
	}
	if got := r.gaps(); !slices.Equal(got, want) {
		r.t.Errorf("gaps %v, want %v", got, want)
	}
}

// The rollback is noticed without a new message, whether or not the log has passed the database's numbers again.
func testRollbackGap(t *testing.T, first *rig) {
	for _, c := range []struct {
		entries  int
		recorded bool
	}{{0, true}, {20, true}, {20, false}} {
		r := newRig(t, first.server)
		r.put(chat(alice, bob, "shared", true))
		shared := r.now
		r.drain()
		snapshot := r.copy()
		for range 3 {
			r.put(chat(alice, bob, "newer", c.recorded))
		}
		r.drain()
		r.wantGaps()

		for range c.entries {
			snapshot.apply(message.MoveEntry(0, 0))
		}
		snapshot.drain()
		snapshot.drain()
		gaps := snapshot.gaps()
		if len(gaps) != 1 || gaps[0].Kind != compliance.RolledBack || !gaps[0].Start.Equal(shared) || gaps[0].End.Before(r.now) {
			t.Errorf("%+v: gaps %v, want one from %v", c, gaps, shared)
		}
		if stored := compliance.Gaps(snapshot.control, compliance.RolledBack); !slices.Equal(stored, gaps) {
			t.Errorf("%+v: the cluster stores %v, want %v", c, stored, gaps)
		}
	}
}

func testRollbackJournal(t *testing.T, r *rig) {
	r.apply(compliance.SwitchJournalEntry(true))
	r.put(chat(alice, bob, "exported", true))
	r.drain()
	r.put(chat(alice, bob, "shared", true))
	snapshot, want := r.copy(), []string{"exported", "shared", "transient", "link", "pending"}
	r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Chat, From: alice, To: bob, XML: chatXML(alice, bob, "transient")}, nil))
	r.put(withFile(alice, bob, "link", "f1"))
	r.put(chat(alice, bob, "unrecorded", false))
	snapshot.now = r.now.Add(time.Hour)
	for range 2*adoptRecords + 1 { // the same numbers on both sides
		r.put(chat(alice, bob, "newer", true))
		snapshot.put(chat(alice, bob, "new", true))
		want = append(want, "newer", "new")
	}
	r.drain()
	if err := r.admit("k", "pending"); err != nil {
		t.Fatal(err)
	}
	snapshot.now = time.Now()

	for range 2 { // the second time as after a failure before the progress was stored
		snapshot.drain()
		snapshot.drain()
		var got []string
		compliance.Each(snapshot.messages, compliance.JournalOf(snapshot.messages).Next, func(rec *compliance.Record) bool {
			got = append(got, rec.Body())
			return true
		})
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) || compliance.AwaitsAdoption(snapshot.control) {
			t.Errorf("the journal has %q to send, want %q", got, want)
		}
		snapshot.wantFileKept("f1", compliance.Attached)
		snapshot.wantSQL(`SELECT body FROM muster.messages WHERE recorded ORDER BY body`, strings.Join(want, " "))
		a, _ := compliance.AdoptionOf(snapshot.control)
		snapshot.change(compliance.AdoptionEntry(compliance.Adoption{End: a.End}))
	}
}

// cursorless loses the entries that move the cursor, as a node does that fails after the database's commit.
type cursorless struct{}

func (cursorless) Propose(context.Context, ...*log.Entry) ([]fsm.Result, error) { return nil, nil }

func testPurgeIsNoRollback(t *testing.T, r *rig) {
	r.put(chat(alice, bob, "first", true))
	r.drain()
	r.put(chat(carol, carol, "purged", false))
	r.log = cursorless{}
	r.drain()
	r.log = r
	r.apply(message.PurgeEntry(carol, message.Last(r.messages)+1, false))
	r.drain()
	r.wantGaps()
}

// exportAsBefore exports the next messages with only the text of their bodies, and leaves muster.reindex as it was.
func (r *rig) exportAsBefore() {
	r.t.Helper()
	r.exec(`CREATE TEMP TABLE saved AS SELECT * FROM muster.reindex`)
	r.drain()
	r.exec(`UPDATE muster.messages SET folded = NULL WHERE number >= (SELECT next_number FROM saved);
		DELETE FROM muster.reindex; INSERT INTO muster.reindex SELECT * FROM saved; DROP TABLE saved`)
}

func testReindex(t *testing.T, r *rig) {
	card := func(body string) time.Time {
		xml := `<message><body>` + body + `</body><card xmlns="urn:test" caption="Hidden offer"/></message>`
		r.apply(compliance.RecordEntry(compliance.Record{Type: compliance.Chat, From: alice, To: bob, XML: []byte(xml)}, []byte(body)))
		return r.now
	}
	step := func() {
		t.Helper()
		r.exporter = r.newExporter() // as on another node
		r.exporter.reindexing = true
		if _, err := r.exporter.reindex(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.drain()
	first := card("first")
	r.now = r.now.Add(40 * day)
	var filler []*log.Entry
	for range reindexRows {
		filler = append(filler, message.PutEntry(chat(alice, bob, "plain", true)))
	}
	r.apply(filler...)
	middle := r.now
	last := card("last")
	r.exportAsBefore()
	r.exec(`DROP TABLE muster.reindex, muster.rollbacks; UPDATE muster.text_blocks SET filter = decode(repeat('00', length(filter)), 'hex')`)

	offer := compliance.Query{Words: []string{"hidden offer"}}
	r.wantFound(offer, "")
	r.wantGaps(compliance.Gap{Kind: compliance.TextUnindexed, End: last})
	step()
	r.wantFound(offer, "last")
	r.wantGaps(compliance.Gap{Kind: compliance.TextUnindexed, Start: first, End: middle})
	r.drain()
	r.wantFound(offer, "first last")
	r.wantGaps()
	r.wantSQL(`SELECT count(*) FROM muster.messages WHERE folded IS NOT NULL`, "2")

	mixed := card("mixed") // a node of the previous release takes its turn
	r.exportAsBefore()
	r.wantGaps(compliance.Gap{Kind: compliance.TextUnindexed, End: mixed})
	card("current")
	if _, err := r.exporter.exportBatch(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wantGaps(compliance.Gap{Kind: compliance.TextUnindexed, Start: mixed, End: mixed})
	r.drain()
	r.wantFound(offer, "first last mixed current")
	r.wantGaps()
}
