package checks

import (
	"fmt"
	"testing"

	"muster/monitor"
)

func TestRating(t *testing.T) {
	for name, tc := range map[string]struct {
		users []int
		ha    bool
		above int
	}{
		"a small restored cluster":      {[]int{9000, 0, 0}, true, 0},
		"a large restored cluster":      {[]int{20_000, 0, 0}, true, 1},
		"the rated size":                {[]int{12_501, 12_499, 12_500}, true, 0},
		"one full node":                 {[]int{25_000}, true, 0},
		"too few nodes":                 {[]int{30_000, 30_000}, false, 2},
		"full nodes without redundancy": {[]int{25_000, 25_000, 0}, false, 0},
		"full nodes with a backup":      {[]int{25_000, 25_000, 25_000}, true, 3},
	} {
		var nodes []monitor.NodeAvailability
		var facts monitor.HAFacts
		for i, users := range tc.users {
			node := fmt.Sprint("node", i)
			nodes = append(nodes, monitor.NodeAvailability{Node: node, Users: users})
			facts.Nodes = append(facts.Nodes, monitor.HANode{Name: node, HA: tc.ha})
		}

		if got := Rating(facts, nodes); len(got) != tc.above {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
