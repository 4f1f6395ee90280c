package jabber

import (
	"context"
	"testing"

	"muster/fsm/cluster"
	"muster/monitor/health"
)

func TestDiscoveryNeedsCUCMsRecord(t *testing.T) {
	nodes := []cluster.Node{{Name: "node1", Addrs: map[string]string{"https": "IM1.example.com:8443"}}}
	for _, c := range []struct {
		name    string
		records map[string]string
		want    health.Status
	}{
		{"none", nil, health.Warning},
		{"only _cuplogin", map[string]string{"cuplogin": "im1.example.com:8443"}, health.Warning},
		{"_cisco-uds at a node", map[string]string{"cisco-uds": "im1.example.com:8443"}, health.Warning},
		{"_cisco-uds at CUCM", map[string]string{"cisco-uds": "cucm.example.com:8443"}, health.OK},
	} {
		lookup := func(_ context.Context, _ string, services ...string) (targets []string, _ error) {
			for _, s := range services {
				if target, ok := c.records[s]; ok {
					targets = append(targets, target)
				}
			}
			return targets, nil
		}
		if got := checkDiscovery(t.Context(), lookup, "example.com", nodes); got.Status != c.want {
			t.Errorf("%s: %+v, want %s", c.name, got, c.want)
		}
	}
}

func TestReloginLimitsGrowWithTheNode(t *testing.T) {
	for users, want := range map[int]int{0: 10, 500: 10, 12_500: 130, 25_000: 255} {
		if lower, upper := reloginLimits(users); lower != 5 || upper != want {
			t.Errorf("%d users: %d to %d seconds, want 5 to %d", users, lower, upper, want)
		}
	}
}
