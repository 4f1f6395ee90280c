package monitor

import (
	"testing"
	"time"
)

func TestJudgeClock(t *testing.T) {
	const s, h = time.Second, time.Hour
	type others = []time.Duration
	for _, tc := range []struct {
		name       string
		others     others
		replicated time.Duration
		want       ClockVerdict
	}{
		{"a single node", nil, -9 * h, ClockVerdict{}},
		{"within a minute", others{59 * s, 60 * s}, 0, ClockVerdict{}},
		{"another is wrong", others{0, 9 * h}, 0, ClockVerdict{}},
		{"ahead", others{-61 * s, -61 * s}, -61 * s, ClockVerdict{ClockWrong, 61 * s}},
		{"behind", others{9 * h, 9 * h}, 9 * h, ClockVerdict{ClockWrong, -9 * h}},
		{"all have jumped", others{0, 0}, -9 * h, ClockVerdict{}},
		{"close to a clock that has a majority", others{50 * s, 100 * s, h}, 0, ClockVerdict{}},
		{"the later of two uses the other's time", others{-9 * h}, -9 * h, ClockVerdict{ClockDisputed, 9 * h}},
		{"the earlier of two uses its own", others{9 * h}, 0, ClockVerdict{ClockDisputed, 0}},
		{"unless it is behind the replicated time", others{9 * h}, 9 * h, ClockVerdict{ClockDisputed, -9 * h}},
		{"three different clocks", others{-h, -2 * h}, -h, ClockVerdict{ClockDisputed, h}},
		{"two against two", others{0, -h, -h}, -h, ClockVerdict{ClockDisputed, h}},
	} {
		if got := JudgeClock(tc.others, tc.replicated); got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
