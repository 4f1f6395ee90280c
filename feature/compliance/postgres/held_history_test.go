//go:build crash && linux

package postgres

import (
	"strings"
	"testing"

	compliance "muster/feature/records/state"
	"muster/internal/storage/fileid"
)

func testHoldOnFiles(t *testing.T, r *rig) {
	key := func(letter string) string { return strings.Repeat(letter, fileid.KeyLength) }
	send := func(to, letter string) {
		r.put(chat(alice, to, "https://example.com/files/"+key(letter)+"/a.pdf", false))
	}
	for range adoptRecords {
		send(bob, "a")
	}
	send(bob, "b")
	send(carol, "c")
	r.moveAll()
	r.change(compliance.PlaceEntry("case", "", carol, []string{bob}))
	for _, want := range []bool{false, true} {
		if secured, err := r.Secured(t.Context(), []string{bob}); err != nil || secured != want {
			t.Errorf("secured: %t, %v; want %t", secured, err, want)
		}
		r.drain()
	}
	r.secure()
	r.moveAll()
	r.wantFileKept(key("b"), compliance.OnHold)
	r.wantFileKept(key("c"), compliance.Deletable)
	page, err := r.Search(t.Context(), compliance.Query{With: bob, Max: 100, Reverse: true})
	if err != nil || len(page.Records) != adoptRecords+1 || page.Records[0].Files[0] != key("b") {
		t.Errorf("found %d records, %v", len(page.Records), err)
	}
}

func testUnjournaledStay(_ *testing.T, r *rig) {
	r.apply(compliance.SwitchJournalEntry(true))
	r.put(chat(alice, bob, "unjournaled", true))
	r.set("compliance.retention", "720h")
	r.drain()
	r.wantFound(compliance.Query{}, "unjournaled")
	r.apply(compliance.SwitchJournalEntry(false))
	r.drain()
	r.wantFound(compliance.Query{}, "")
}
