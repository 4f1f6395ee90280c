package ratelimit

import (
	"testing"
	"time"
)

var start = time.Unix(1_800_000_000, 0)

func TestAllow(t *testing.T) {
	const allowed, refused, refund = "allowed", "refused", "refund"
	type step struct {
		key    string
		minute time.Duration
		want   string
	}
	for _, c := range []struct {
		name    string
		maxKeys int
		steps   []step // at a limit of two per hour
		keys    int    // at the end
	}{
		{"the window slides", 0, []step{
			{"a", 0, allowed}, {"a", 50, allowed}, {"a", 59, refused}, {"a", 60, allowed}, {"a", 61, refused}, {"a", 111, allowed},
		}, 1},
		{"keys are separate, and idle ones are deleted", 0, []step{
			{"a", 0, allowed}, {"a", 30, allowed}, {"a", 59, refused}, {"b", 59, allowed}, {"a", 60, allowed}, {"a", 89, refused},
			{"a", 200, allowed},
		}, 1},
		{"a refund removes one event", 0, []step{
			{"a", 0, allowed}, {"a", 0, allowed}, {"a", 0, refund}, {"a", 1, allowed}, {"a", 2, refused},
		}, 1},
		{"a refund of an unknown event does nothing", 0, []step{
			{"a", 0, allowed}, {"a", 1, allowed}, {"a", 2, refund}, {"b", 1, refund}, {"a", 3, refused},
		}, 1},
		{"the bound refuses new keys only", 2, []step{
			{"a", 0, allowed}, {"b", 0, allowed}, {"c", 1, refused}, {"a", 2, allowed}, {"a", 3, refused},
		}, 2},
		{"an idle key makes room between two sweeps", 2, []step{
			{"a", 0, allowed}, {"b", 10, allowed}, {"a", 65, allowed}, {"c", 69, refused}, {"c", 70, allowed},
		}, 2},
		{"a refund makes room", 1, []step{{"a", 0, allowed}, {"a", 0, refund}, {"b", 1, allowed}}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := New[string](time.Hour, c.maxKeys)
			for i, s := range c.steps {
				now := start.Add(s.minute * time.Minute)
				if s.want == refund {
					l.Refund(s.key, now)
				} else if l.Allow(s.key, 2, now) != (s.want == allowed) {
					t.Errorf("step %d is not %s", i, s.want)
				}
			}

			if len(l.keys) != c.keys {
				t.Errorf("%d keys remain, want %d", len(l.keys), c.keys)
			}
		})
	}
}

func TestReserve(t *testing.T) {
	const s = time.Second
	type step struct {
		key       string
		at        time.Duration
		perSecond int64
		maxWait   time.Duration
		taken     int           // until the first refusal; at most 1000
		delay     time.Duration // of that refusal
	}
	for _, c := range []struct {
		name    string
		maxKeys int
		steps   []step
		keys    int // at the end
	}{
		{"burst, refill and deletion of idle keys", 0, []step{
			{"a", 0, 10, 0, 600, s / 10}, {"b", 0, 10, 0, 600, s / 10}, {"a", 2 * s, 10, 0, 20, s / 10}, {"a", 500 * s, 10, 0, 600, s / 10},
		}, 1},
		{"no limit", 0, []step{{"a", 0, 10, 0, 600, s / 10}, {"a", 0, 0, 0, 1000, 0}}, 1},
		{"waiting events take future tokens, and refused ones do not", 0, []step{
			{"a", 0, 2, 5 * s, 130, 5*s + s/2}, {"a", 0, 2, 0, 0, 5*s + s/2}, {"a", 6 * s, 2, 0, 2, s / 2},
		}, 1},
		{"a changed rate retains the share that is used", 0, []step{{"a", 0, 1, 0, 60, s}, {"a", 30 * s, 10, 0, 300, s / 10}}, 1},
		{"the bound refuses new keys until one is idle", 1, []step{
			{"a", 0, 1, 0, 60, s}, {"b", 59 * s, 1, 0, 0, 60 * s}, {"b", 60 * s, 1, 0, 60, s},
		}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := New[string](time.Minute, c.maxKeys)
			for i, step := range c.steps {
				var taken int
				var delay time.Duration
				for ; taken < 1000; taken++ {
					var ok bool
					delay, ok = l.Reserve(step.key, step.perSecond, step.maxWait, start.Add(step.at))
					if !ok {
						break
					}
				}
				if taken != step.taken || delay != step.delay {
					t.Errorf("step %d: %d tokens and a delay of %v, want %d and %v", i, taken, delay, step.taken, step.delay)
				}
			}

			if len(l.keys) != c.keys {
				t.Errorf("%d keys remain, want %d", len(l.keys), c.keys)
			}
		})
	}
}
