package node

import (
	"testing"

	"muster/fsm/cluster"
	"muster/log"
	"muster/monitor"
)

func TestOnlyALeaderOfAnEarlierReleaseIsToldOfExcusedLag(t *testing.T) {
	excused := lag{LagVerdict: monitor.LagVerdict{Behind: true, Excused: true}, why: "behind"}
	for name, c := range map[string]struct {
		leader cluster.Node
		want   string
	}{
		"release 1.7":  {cluster.Node{ID: 2, NewestVersion: 7}, "behind"},
		"this release": {cluster.Node{ID: 2, NewestVersion: log.NewestVersion}, ""},
		"no leader":    {cluster.Node{}, ""},
	} {
		if got := excused.failureUnder(c.leader); got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
