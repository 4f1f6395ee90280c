package walls

import (
	"slices"
	"testing"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// An ordinary membership overrides the user's domain, and a presumed one must not.
func TestPresumedMembersAreReportedSeparately(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), groups.Module(), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: node}))

	members := []groups.Member{{JID: "theo@a.test", Restricted: true}, groups.Presume("new@a.test"), groups.Presume("new@b.test")}
	trading := state.Party{Kind: state.LDAPGroup, Name: "Trading", ID: "7"}
	r.Must(groups.Update{ID: "7", Name: "Trading", Put: members}.Entry(),
		state.WallEntry(state.Wall{Name: "deal", Sides: [2][]state.Party{{trading}, {{Kind: state.Domain, Name: "a.test"}}}}))

	reported := exportOf(r.M).Members
	if got := reported[trading.Key()]; !slices.Equal(got, []string{"theo@a.test"}) {
		t.Errorf("ordinary members: %v", got)
	}
	if got := reported[presumedKey(trading)]; !slices.Equal(got, []string{"new@a.test", "new@b.test"}) {
		t.Errorf("presumed members: %v", got)
	}
}
