package state_test

import (
	"fmt"
	"testing"

	"muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// A conversation's actor asks Covers for each message and each join.
func TestHoldReadsOnlyTheHeldAskers(t *testing.T) {
	const users = 200
	store := fsmtest.NewStore()
	r := fsmtest.Over(t, store, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("x.test"))
	var conversations []string
	for i := range users {
		name := fmt.Sprintf("u%d@x.test", i)
		r.Must(user.CreateEntry(user.User{Name: name}))
		u, _ := user.Get(r.M, name)
		conversations = append(conversations, state.ConversationName(r.M, 1, u.ID())+"@conference.x.test")
	}
	r.Must(state.PlaceEntry("case", "", "olga", []string{"u0@x.test"}))

	held, before := state.Held(r.M), store.Reads()
	if !held.Covers(conversations[0]) || held.Covers(conversations[1]) {
		t.Error("the hold does not cover exactly its user's conversation")
	}
	if reads := store.Reads() - before; reads >= users {
		t.Errorf("%d reads for one held user", reads)
	}
}
