package rooms

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/process/pause"
)

// The room's new node has no clients, as after a restart, so only the other node knows that the room is occupied.
func TestGatherWaitsOnlyForASlowNode(t *testing.T) {
	withCopy := present{Copies: []copied{{JID: "lea@x.test/a", Nick: "lea"}}}
	for name, c := range map[string]struct {
		latency          time.Duration
		answer           present
		reachable        []uint32
		attempts, copies int
	}{
		"a slow node":   {3 * time.Second, withCopy, []uint32{1, 2}, 2, 1},
		"a silent node": {time.Hour, withCopy, []uint32{1}, 1, 0},
		"a new room":    {time.Millisecond, present{}, []uint32{1, 2}, 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			ask := func(ctx context.Context) map[uint32]present {
				attempts++
				answers := map[uint32]present{1: {}}
				if pause.For(ctx, c.latency) == nil {
					answers[2] = c.answer
				}
				return answers
			}

			parts := gatherFrom(t.Context(), ask, func() []uint32 { return c.reachable })
			if attempts != c.attempts || len(parts[2].Copies) != c.copies {
				t.Errorf("%s: %d copies after %d attempts", name, len(parts[2].Copies), attempts)
			}
		})
	}
}
