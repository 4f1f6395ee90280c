//go:build long

package xmltok

import (
	"errors"
	"testing"
	"time"
)

func TestBombsAreRefusedQuickly(t *testing.T) {
	for _, c := range bombs {
		in := c.in()
		for _, size := range []int{len(in), 4096, 1} {
			d := stream(t, nil)
			began := time.Now()
			err := explode(d, in, size)
			// Milliseconds are usual; quadratic reading would take minutes.
			if took := time.Since(began); took > 5*time.Second || !errors.Is(err, c.want) {
				t.Errorf("%s in pieces of %d: %v after %v", c.name, size, err, took)
			}
		}
	}
}
