package node

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	membership "muster/feature/messaging/membership/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/internal/testutil/simnet"
)

func TestMembersOnPeersGetBookmarks(t *testing.T) { nodetest.Run(t, testMembersOnPeersGetBookmarks) }

func testMembersOnPeersGetBookmarks(t *testing.T) {
	network := simnet.New(1)
	a := newPeerCluster(t, resolver{network.Host("a.test")}, "a.test")
	b := newPeerCluster(t, resolver{network.Host("b.test")}, "b.test")
	a.create("ann", "amy")
	b.create("bob", "ben", "bea")
	a.pair("a", b, "b")
	a.awaitHome("bea", "b")
	b.awaitHome("ann", "a")

	const local, alias = "desk@conference.x.test", "desk@conference-a.x.test"
	user := func(name string) jid.JID { return jid.MustParse(name + "@x.test") }
	set := func(name string, is rooms.Affiliation) {
		a.check(a.router.Propose(t.Context(), rooms.SetEntry(rooms.Change{Room: jid.MustParse(local), Config: &rooms.Config{Persistent: true, MembersOnly: true},
			People: []rooms.Person{{JID: user(name).String(), Affiliation: is}}, By: user("ann").String()})))
	}
	has := func(p peerNode, name, room string) bool {
		item, _ := pubsub.GetItem(p.machine, user(name), pubsub.BookmarksNode, room)
		return strings.Contains(string(item.XML), `autojoin="true"`)
	}
	set("ann", rooms.Owner)
	b.check(b.router.Propose(t.Context(), blocking.AddEntry(user("bea"), []jid.JID{user("ann")})))
	set("bea", rooms.Member)
	set("bob", rooms.Member)
	a.await("bob's bookmark", func() bool { return has(b, "bob", alias) })

	// The room's cluster has lost the confirmation, and bob has left meanwhile.
	recorded := func() bool { return membership.Get(a.machine, local, "bob@x.test").Status == membership.Member }
	a.await("the record", recorded)
	b.check(b.router.Propose(t.Context(), pubsub.RetractEntry(user("bob"), pubsub.BookmarksNode, true, alias)))
	a.check(a.router.Propose(t.Context(), membership.UpdateEntry(membership.Change{Room: local, User: "bob@x.test"})))
	a.await("the repeated call", recorded)
	if has(b, "bob", alias) || has(b, "bea", alias) {
		t.Error("a user who has left, or who blocks the inviter, has a bookmark")
	}

	config := b.o.Config
	nodetest.Stop(t, b.Node)
	set("ben", rooms.Member)
	set("amy", rooms.Member)
	a.await("a local bookmark while the peer is down", func() bool { return has(a, "amy", local) })
	time.Sleep(time.Minute)
	b = startPeerNode(t, config, resolver{network.Host("b.test")}, "b.test:7400")
	a.await("ben's bookmark", func() bool { return has(b, "ben", alias) })

	set("ben", rooms.None)
	a.await("the removal", func() bool { return !has(b, "ben", alias) })
}
