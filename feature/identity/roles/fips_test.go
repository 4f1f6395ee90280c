package roles

import (
	"testing"
	"time"
)

// TestFIPSTOTP runs in both modes, with the first example of RFC 6238 appendix B.
func TestFIPSTOTP(t *testing.T) {
	if step := matchStep([]byte("12345678901234567890"), "287082", time.Unix(59, 0)); step != 1 {
		t.Errorf("step %d", step)
	}
}
