//go:build long

package state_test

import (
	"fmt"
	"testing"
	"time"

	"muster/feature/contacts/roster/state"
	"muster/internal/jid"
)

// TestLargeRosterIsQuick reads a roster of 1,000; the bound is generous for a busy machine.
func TestLargeRosterIsQuick(t *testing.T) {
	r := rig(t)
	for i := range 1000 {
		r.Must(state.SetEntry(alice, jid.MustParse(fmt.Sprintf("contact%04d@example.org", i)), "A name", []string{"Group"}))
	}
	best := time.Hour
	for range 5 {
		start := time.Now()
		if n := len(state.Items(r.M, alice)); n != 1000 {
			t.Fatalf("%d items", n)
		}
		best = min(best, time.Since(start))
	}
	if best > 50*time.Millisecond {
		t.Errorf("reading took %v", best)
	}
}
