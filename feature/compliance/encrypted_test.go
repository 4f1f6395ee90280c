package compliance

import (
	"fmt"
	"testing"

	"muster/feature/records/state"
	"muster/internal/admin/complianceapi"
)

// The pages of a search by text count each encrypted record once, also in the external store.
func TestEncryptedRecordsAcrossPages(t *testing.T) {
	var texts []string
	for i := range 12 {
		texts = append(texts, []string{"price", "?OTR:AAMD.", "other"}[i%3]+fmt.Sprint(i))
	}
	moved := newRecord(t, texts...)
	all := state.Search(moved.M, state.Query{Max: 100}, 100).Records
	moved.Must(state.CursorEntry("db", all[8].Number), state.DropEntry(all[8].Number))

	for name, s := range map[string]source{
		"on the node":           {messages: newRecord(t, texts...).M},
		"in the external store": {messages: moved.M, external: replica{newRecord(t, texts[:9]...)}},
	} {
		count := 0
		for q := (state.Query{Words: []string{"price"}, Reverse: true, Max: 1}); ; {
			page, err := s.read(t.Context(), q)
			on := s.unreadableOn(t.Context(), q, page)
			if err != nil || on.Count != "" {
				t.Fatal(name, on, err)
			}
			count += on.Encrypted
			if q.After = page.Next; q.After.IsZero() {
				break
			}
		}
		if count != 4 {
			t.Errorf("%s: %d encrypted records, want 4", name, count)
		}

		late := s.unreadable(t.Context(), state.Query{}, state.Position{}, 0)
		if late.Count != complianceapi.LowerBound || encryptionWarning(late) != textEncryptedMore.Text(0) {
			t.Errorf("%s: a count that ran out of time is %+v", name, late)
		}
	}
}
