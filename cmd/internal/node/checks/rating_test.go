package checks

import (
	"testing"

	"muster/monitor"
)

func TestRating(t *testing.T) {
	for name, tc := range map[string]struct {
		users []int
		above int
	}{
		"a small restored cluster": {[]int{9000, 0, 0}, 0},
		"a large restored cluster": {[]int{20_000, 0, 0}, 1},
		"the rated size":           {[]int{12_501, 12_499, 12_500}, 0},
		"one full node":            {[]int{25_000}, 0},
		"too few nodes":            {[]int{30_000, 30_000}, 2},
	} {
		var nodes []monitor.NodeAvailability
		for _, users := range tc.users {
			nodes = append(nodes, monitor.NodeAvailability{Users: users})
		}

		if got := Rating(nodes); len(got) != tc.above {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
