package operate_test

import (
	"slices"
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/fsm"
	"muster/replication"
)

func TestOutvoted(t *testing.T) {
	node := func(id uint32, index uint64, users, rosters uint64) replication.NodeHealth {
		return replication.NodeHealth{Node: id, Index: index, Digests: []fsm.TableDigest{{Table: "users", Digest: users}, {Table: "rosters", Digest: rosters}}}
	}
	for name, tt := range map[string]struct {
		nodes []replication.NodeHealth
		want  []string
	}{
		"equal":               {[]replication.NodeHealth{node(1, 9, 1, 1), node(2, 9, 1, 1), node(3, 9, 1, 1)}, nil},
		"alone with a table":  {[]replication.NodeHealth{node(1, 9, 1, 7), node(2, 9, 1, 1), node(3, 9, 1, 1)}, []string{"rosters"}},
		"another one differs": {[]replication.NodeHealth{node(1, 9, 1, 1), node(2, 9, 1, 7), node(3, 9, 1, 1)}, nil},
		"others differ too":   {[]replication.NodeHealth{node(1, 9, 1, 7), node(2, 9, 2, 1), node(3, 9, 1, 1)}, []string{"rosters"}},
		"two nodes":           {[]replication.NodeHealth{node(1, 9, 1, 7), node(2, 9, 1, 1)}, nil},
		"all differ":          {[]replication.NodeHealth{node(1, 9, 1, 1), node(2, 9, 1, 2), node(3, 9, 1, 3)}, nil},
		"another index":       {[]replication.NodeHealth{node(1, 8, 1, 7), node(2, 9, 1, 1), node(3, 9, 1, 1)}, nil},
		"one is down":         {[]replication.NodeHealth{node(1, 9, 1, 7), node(2, 9, 1, 1), {Node: 3}}, nil},
	} {
		if got := operate.Outvoted(tt.nodes, 1); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
