package replication

import (
	"testing"
	"time"

	"muster/log"
	"muster/log/deferred"
)

func TestDeferredProposalsWait(t *testing.T) {
	const tick, soon = 80 * time.Millisecond, 10 * time.Millisecond
	proposed := func(wait time.Duration) *proposal {
		p := &proposal{entries: make([]*log.Entry, 1)}
		if wait > 0 {
			p.due = time.Now().Add(wait)
		}
		return p
	}

	bubble(t, func(t *testing.T) {
		for _, tt := range []struct {
			name   string
			coming func() *proposal // after soon
			room   int              // entries of a batch
			want   int
			takes  time.Duration
			urgent bool
		}{
			{"until the tick", func() *proposal { return proposed(time.Second) }, 64, 2, tick, false},
			{"until an earlier tick", func() *proposal { return proposed(soon) }, 64, 2, 2 * soon, false},
			{"until an urgent one comes", func() *proposal { return proposed(0) }, 64, 2, soon, true},
			{"until a flush", func() *proposal { return flushNow }, 64, 1, soon, true},
			{"until the batch is full", func() *proposal { return proposed(time.Second) }, 2, 2, soon, false},
		} {
			limit := func() Batch { return Batch{Entries: tt.room, Bytes: 1 << 20} }
			g := &Group{cfg: Config{Batch: limit}, queue: make(chan *proposal, 1), ctx: t.Context()}
			time.AfterFunc(soon, func() { g.queue <- tt.coming() })

			start := time.Now()
			batch, urgent := g.gather(proposed(tick), time.NewTimer(time.Hour))
			if took := time.Since(start); len(batch) != tt.want || took != tt.takes || urgent != tt.urgent {
				t.Errorf("%s: %d proposals after %v, urgent %v; want %d after %v, urgent %v", tt.name, len(batch), took, urgent, tt.want, tt.takes, tt.urgent)
			}
		}
	})
}

// A follower whose clock is wrong forwards at any time of the leader's interval.
func TestLeaderHoldsForwardedProposalsBriefly(t *testing.T) {
	tick := deferred.Tick(time.Now())
	if due := forwardedDue(tick.Add(time.Millisecond)); !due.Equal(tick.Add(tickLag)) {
		t.Errorf("a proposal of the tick is due %v after it, want %v", due.Sub(tick), tickLag)
	}

	for offset := range deferred.Interval / time.Millisecond {
		now := tick.Add(offset * time.Millisecond)
		if wait := forwardedDue(now).Sub(now); wait < 0 || wait > 2*tickLag {
			t.Errorf("%d ms after the tick, a proposal waits %v", offset, wait)
		}
	}
}
