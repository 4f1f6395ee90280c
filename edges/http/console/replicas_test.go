package console

import (
	"testing"
	"time"

	"muster/edges/http/adminapi"
)

func TestReplicasLine(t *testing.T) {
	type nodes = []adminapi.ReplicationNode
	for _, tc := range []struct {
		name      string
		edit      func(control, message nodes)
		want, lag string
	}{
		{"healthy", func(_, _ nodes) {}, "ok: Consistent", "0"},
		{"a node is down", func(c, m nodes) {
			c[1], m[1] = adminapi.ReplicationNode{Name: "b"}, adminapi.ReplicationNode{Name: "b"}
		}, "warn: Not verified: b unreachable", "–"},
		{"a node lags", func(_, m nodes) { m[1].Lag = adminapi.MaxLag + 1 }, "warn: Catching up: b", "0"},
		{"the control log diverges", func(c, _ nodes) { c[1].Digest = "other" }, "bad: Inconsistent", "0"},
		{"the message log diverges", func(_, m nodes) { m[1].Digest = "other" }, "bad: Inconsistent", "0"},
		{"digests of different indexes", func(c, _ nodes) { c[1].Digest, c[1].DigestIndex = "other", 7 }, "ok: Consistent", "0"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			pair := func() nodes {
				return nodes{{Name: "a", Reachable: true, Digest: "same"}, {Name: "b", Reachable: true, Digest: "same"}}
			}
			p := &picture{Status: adminapi.Status{Nodes: pair(), Logs: []adminapi.LogReplication{{Nodes: pair()}}}}
			tc.edit(p.Status.Nodes, p.Status.Logs[0].Nodes)
			line := (&request{texts: languages()["en"]}).replicas(p)
			now := time.Now()
			all := charts([]sample{{At: now}}, now)
			hideUnknownLag(all, p)
			if got := line.Icon + ": " + line.Text; got != tc.want || all[3].Now != tc.lag {
				t.Errorf("got %q with lag %q, want %q with %q", got, all[3].Now, tc.want, tc.lag)
			}
		})
	}
}
