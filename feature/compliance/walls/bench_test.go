package walls

import (
	"fmt"
	"slices"
	"testing"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// BenchmarkWall measures a check between users on opposite sides, and the compilation that a change causes.
func BenchmarkWall(b *testing.B) {
	for _, size := range []int{10, 50_000} {
		r := fsmtest.New(b, cluster.Module(), config.Module(), user.Module(), groups.Module(), state.Module())
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
		traders, analyst := make([]jid.JID, size), jid.MustParse("analyst@example.com")
		for i := range traders {
			traders[i] = jid.MustParse(fmt.Sprintf("trader%d@example.com", i))
		}
		for part := range slices.Chunk(traders, state.MaxGroupChange) {
			r.Must(state.GroupEntry("trading", part, nil))
		}
		r.Must(state.GroupEntry("research", []jid.JID{analyst}, nil),
			state.WallEntry(state.Wall{Name: "deal", Sides: [2][]state.Party{{{Kind: state.LocalGroup, Name: "trading"}}, {{Kind: state.LocalGroup, Name: "research"}}}}))
		none := func(string) bool { return false }
		w := compile(r.M, none, none)
		b.Run(fmt.Sprint("check/", size), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if !w.Separates(traders[i%10*size/10], analyst) {
					b.Fatal("not separated")
				}
			}
		})
		b.Run(fmt.Sprint("compile/", size), func(b *testing.B) {
			for b.Loop() {
				compile(r.M, none, none)
			}
		})
	}
}
