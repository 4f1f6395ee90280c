// Package slow marks the tests that `make test` leaves to `make check`.
//
// Callers: tests that take more than about one CPU second, and that cannot be made cheaper.
package slow

import "testing"

// Test skips the calling test if the flag -short is set.
func Test(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("slow; run it with make test SLOW=1, or without -short")
	}
}
