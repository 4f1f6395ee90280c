package state_test

import (
	"fmt"
	"slices"
	"testing"

	"muster/feature/messaging/membership/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

const desk = "desk@conference.example.com"

var (
	alice      = jid.MustParse("alice@example.com")
	conference = []byte(`<conference xmlns="urn:xmpp:bookmarks:1" autojoin="true"/>`)
)

func rig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), pubsub.Module(), pubsub.LaterModule(), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.AddDomainEntry(alice.Domain), user.CreateEntry(user.User{Name: alice.String()}))
	return r
}

func joins(room string, created int64) *log.Entry {
	return state.UpdateEntry(state.Change{Room: room, User: alice.String(), Status: state.Member, Created: created, Bookmark: conference})
}

func TestOneBookmarkPerMembership(t *testing.T) {
	r := rig(t)
	for _, step := range []struct {
		name  string
		entry *log.Entry
		want  bool
	}{
		{"member", joins(desk, 1), true},
		{"left", pubsub.RetractEntry(alice, pubsub.BookmarksNode, true, desk), false},
		{"repeated entry", joins(desk, 1), false},
		{"new room with the JID", joins(desk, 2), true},
		{"excluded", state.UpdateEntry(state.Change{Room: desk, User: alice.String()}), false},
	} {
		r.Must(step.entry)
		if _, has := pubsub.GetItem(r.M, alice, pubsub.BookmarksNode, desk); has != step.want {
			t.Errorf("%s: bookmark %v, want %v", step.name, has, step.want)
		}
	}
	r.Refused(joins("example.com", 1), fault.BadRequest)
	r.Verify()
}

// A node of an earlier release may be open to contacts and limited to one item.
func TestBookmarkDisplacesNothing(t *testing.T) {
	r := rig(t)
	r.Must(config.SetEntry("pubsub.max_items", "10", 0), pubsub.PublishEntry(alice, pubsub.BookmarksNode, nil, pubsub.Item{ID: "own", XML: conference}))
	for i := range 9 {
		if refused := state.Refused(r.Must(joins(fmt.Sprint(i, desk), 1)).Value); refused != nil {
			t.Fatalf("bookmark %d was refused", i)
		}
	}
	refused := state.Refused(r.Must(joins(desk, 1)).Value)
	node, _ := pubsub.GetNode(r.M, alice, pubsub.BookmarksNode)
	if _, kept := pubsub.GetItem(r.M, alice, pubsub.BookmarksNode, "own"); !kept || node.Items != 10 || !slices.Equal(refused, []string{alice.String()}) ||
		node.Config.Get(pubsub.AccessModel) != "whitelist" {
		t.Errorf("own bookmark kept: %v; node %+v; refused %v", kept, node, refused)
	}
	if rooms := state.Rooms(r.M); len(rooms) != 10 {
		t.Errorf("rooms with records: %v", rooms)
	}
}
