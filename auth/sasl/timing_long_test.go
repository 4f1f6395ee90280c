//go:build long

package sasl

import (
	"slices"
	"testing"
	"time"
)

// TestUnknownUsersTakeAsLong compares medians of many attempts by plain password (S12). The tolerance is that
// of a shared machine; leaving out the hashing would show as a factor of hundreds.
func TestUnknownUsersTakeAsLong(t *testing.T) {
	a, _ := newTest(t)
	measure := func(user string) time.Duration {
		begin := time.Now()
		if step := client(a, peer(), "PLAIN", "", user, "wrong password"); step.Failure != NotAuthorized {
			t.Fatalf("got %+v", step)
		}
		return time.Since(begin)
	}
	var known, unknown []time.Duration
	for range 2000 {
		known, unknown = append(known, measure("alice")), append(unknown, measure("nobody"))
	}
	slices.Sort(known)
	slices.Sort(unknown)
	a50, b50 := known[len(known)/2], unknown[len(unknown)/2]
	if a50 > b50*3/2 || b50 > a50*3/2 {
		t.Errorf("known user %v, unknown user %v", a50, b50)
	}
	t.Logf("known user %v, unknown user %v", a50, b50)
}
