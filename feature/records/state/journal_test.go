package state_test

import (
	"math"
	"reflect"
	"testing"

	"muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
)

func journalRig(t *testing.T) (r *fsmtest.Rig, numbers []uint64) {
	r = fsmtest.NewMessage(t, state.MessageModule(), cluster.MessageModule())
	r.Must(cluster.MessageVersionEntry(6))
	for i := range 3 {
		r.Must(state.RecordEntry(state.Record{Type: state.Chat, From: "alice@example.com", To: "bob@example.com"}, []byte{byte(i)}))
	}
	state.Each(r.M, 0, func(rec *state.Record) bool {
		numbers = append(numbers, rec.Number)
		return true
	})
	return r, numbers
}

func TestJournalProtectsRecords(t *testing.T) {
	for _, name := range []string{"expire", "drop"} {
		r, n := journalRig(t)
		left := func(want ...bool) {
			t.Helper()
			if name == "expire" {
				r.Must(state.ExpireEntry(n))
			} else {
				r.Must(state.DropEntry(math.MaxUint64))
			}
			if got := []bool{state.Has(r.M, n[0]), state.Has(r.M, n[1]), state.Has(r.M, n[2])}; !reflect.DeepEqual(got, want) {
				t.Errorf("%s leaves %v, want %v", name, got, want)
			}
		}
		r.Must(state.CursorEntry("store", math.MaxUint64), state.SwitchJournalEntry(true), state.OpenBatchEntry(0, n[2]))
		left(true, true, true)
		refused := []state.Refusal{{First: n[1], End: n[2]}}
		r.Must(state.AdvanceJournalEntry(state.Journal{End: n[2], Sent: n[2], Refused: refused}))
		left(false, true, true)
		r.Must(state.SettleRefusalsEntry(refused))
		left(false, false, true)
		r.Must(state.SwitchJournalEntry(false))
		left(false, false, false)
	}
}

func TestJournalIgnoresStaleEntries(t *testing.T) {
	r, n := journalRig(t)
	progress := state.Journal{On: true, End: n[2], Sent: n[1], Refused: []state.Refusal{{Conversation: 7, First: n[0], End: n[2], Reason: "550"}}}
	r.Must(state.SwitchJournalEntry(true), state.OpenBatchEntry(0, n[2]), state.OpenBatchEntry(0, n[1]),
		state.AdvanceJournalEntry(progress), state.AdvanceJournalEntry(progress),
		state.AdvanceJournalEntry(state.Journal{End: n[2], Sent: n[0]}), state.AdvanceJournalEntry(state.Journal{End: n[1], Sent: n[1] + 1}))
	if got := state.JournalOf(r.M); !reflect.DeepEqual(got, progress) {
		t.Errorf("got %+v, want %+v", got, progress)
	}
}

func TestJournalStopsAtTooManyRefusals(t *testing.T) {
	r, n := journalRig(t)
	progress := state.Journal{End: n[2], Sent: n[2]}
	for i := range uint64(state.MaxRefused + 5) {
		progress.Refused = append(progress.Refused, state.Refusal{First: i + 1, End: n[2]})
	}
	r.Must(state.OpenBatchEntry(0, n[2]), state.AdvanceJournalEntry(progress))
	if j := state.JournalOf(r.M); len(j.Refused) != state.MaxRefused || j.Sent != state.MaxRefused+1 || j.Next != 0 {
		t.Errorf("%d refusals, sent %d, next %d", len(j.Refused), j.Sent, j.Next)
	}
}
