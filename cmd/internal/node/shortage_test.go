package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestQuietNodeForgetsSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m commitMeter
		commit := func(took time.Duration) {
			time.Sleep(took)
			m.observe(took)
		}

		for range 4 * commitWeight {
			commit(2 * time.Second)
		}
		if got := m.delay(); got < 1900*time.Millisecond {
			t.Errorf("after slow commits in a row: %v", got)
		}

		time.Sleep(3 * time.Second)
		commit(time.Millisecond)
		if got := m.delay(); got > time.Millisecond {
			t.Errorf("after a pause and a fast commit: %v", got)
		}
	})
}
