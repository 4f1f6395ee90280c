package message

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/log"
)

const ann, ben, cat, anna = "ann@example.com", "ben@example.com", "cat@example.com", "anna@example.com"

// renaming is prepare at the newest cluster version, with three users.
func renaming(t *testing.T, test func(k *keeping)) {
	prepare(t, func(k *keeping) {
		k.must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
		k.messages.Must(cluster.MessageVersionEntry(log.NewestVersion))
		k.users("ann", "ben", "cat")
		test(k)
		k.messages.Verify()
	})
}

func (k *keeping) say(from, to string, keepSent, keepReceived bool) {
	xml := fmt.Appendf(nil, `<message from="%s/desk" to="%s"/>`, from, to)
	_, _ = k.Propose(k.ctx, state.PutEntry(state.Put{From: from, To: to, XML: xml, SenderID: 1, RecipientID: 2, KeepSent: keepSent, KeepReceived: keepReceived, Limit: 1000}))
}

// ids returns the archive IDs of an owner's messages with another JID, and checks their stanzas.
func (k *keeping) ids(owner, with string) (ids []string) {
	k.t.Helper()
	page, err := state.Read(k.messages.M, state.Query{Owner: owner, With: with, Max: 1000})
	if err != nil {
		k.t.Fatal(err)
	}
	for _, m := range page.Messages {
		if want := fmt.Appendf(nil, `<message from="%s/desk" to="%s"/>`, m.From, m.To); m.Number != 0 && !bytes.Equal(m.XML, want) {
			k.t.Fatalf("%s is stored as a message from %s to %s", m.XML, m.From, m.To)
		}
		ids = append(ids, m.ID(owner))
	}
	return ids
}

func (k *keeping) rename(from, to string) user.Rename {
	k.must(user.RenameEntry(from, to))
	r, _ := user.PendingRename(k.control.M, from)
	if err := k.r.round(k.ctx); err != nil {
		k.t.Fatal(err)
	}
	return r
}

func TestRenameContinuesAfterACrash(t *testing.T) {
	renaming(t, func(k *keeping) {
		for range state.MaxSweep {
			k.say(ann, ben, true, true)
			k.say(ben, ann, true, true)
		}
		k.say(ann, ben, false, true)  // only in ben's archive
		k.say(cat, ann, false, false) // only in the offline queue
		k.past("ann", 2, 1)
		own, bens, queued := k.ids(ann, ""), k.ids(ben, ann), state.Queue(k.messages.M, ann)

		k.must(user.RenameEntry(ann, anna))
		pending, _ := user.PendingRename(k.control.M, ann)
		if !state.More(k.messages.Must(state.RenameEntry(pending, ann)).Value) {
			t.Fatal("one entry moved everything")
		}
		k.r = NewRetention(k.r.RetentionConfig) // the leader died
		k.start()
		k.wait(time.Minute)

		if !slices.Equal(k.ids(anna, ""), own) || !slices.Equal(k.ids(ben, anna), bens) || !slices.Equal(state.Queue(k.messages.M, anna), queued) {
			t.Errorf("%d of %d own messages, %d of %d of ben's, %d of %d queued", len(k.ids(anna, "")), len(own), len(k.ids(ben, anna)), len(bens), len(state.Queue(k.messages.M, anna)), len(queued))
		}
		for key, value := range k.messages.Store.Rows() {
			if bytes.Contains([]byte(key+value), []byte(ann)) {
				t.Fatalf("the row %q still names the old JID", key)
			}
		}
		k.users("ann") // the rename is complete
	})
}

// TestRenameFindsUnlinkedMessages: cat is not ann's contact, and ann's archive lacks their conversation.
func TestRenameFindsUnlinkedMessages(t *testing.T) {
	renaming(t, func(k *keeping) {
		k.say(ann, cat, false, true)
		k.say(cat, ann, true, false)
		k.messages.Must(state.TakenEntry([]state.Taken{{Owner: ann, Numbers: state.Queue(k.messages.M, ann)}, {Owner: cat, Numbers: state.Queue(k.messages.M, cat)}}, nil))
		cats := k.ids(cat, ann)
		k.rename(ann, anna)
		if got := k.ids(cat, anna); len(cats) != 2 || !slices.Equal(got, cats) || len(k.ids(cat, ann)) != 0 {
			t.Errorf("cat had %v with ann, and has %v with anna", cats, got)
		}
	})
}

// TestRenamedDuplicateLeavesThePeersConversations: nothing set them aside when the duplicate was created at version 6.
func TestRenamedDuplicateLeavesThePeersConversations(t *testing.T) {
	prepare(t, func(k *keeping) {
		k.must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: 6, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
		peer := &peeringpb.Cluster{Ca: make([]byte, 32), Name: "b", Scheme: "user-id", Domains: []string{"example.com"}, Nodes: []*peeringpb.Node{{Name: "b1", Address: "b1:1"}}}
		k.must(peers.AddEntry(peer, "a", nil), peers.DirectoryEntry(peers.ID(peer), []string{ann}, nil))
		k.users("cat")
		k.say(ann, cat, false, true)
		k.messages.Must(state.TakenEntry([]state.Taken{{Owner: cat, Numbers: state.Queue(k.messages.M, cat)}}, nil))
		k.users("ann")
		k.must(cluster.VersionEntry(log.NewestVersion))
		k.messages.Must(cluster.MessageVersionEntry(log.NewestVersion))
		k.rename(ann, anna)
		if _, pending := user.PendingRename(k.control.M, anna); pending || len(k.ids(cat, ann)) != 1 {
			t.Errorf("pending: %t; cat has %v with the peer's user and %v with the duplicate", pending, k.ids(cat, ann), k.ids(cat, anna))
		}
	})
}

func TestSwappedUsersKeepTheirMessages(t *testing.T) {
	renaming(t, func(k *keeping) {
		k.say(ann, cat, true, true)
		k.say(cat, ben, true, true)
		k.say(ann, ben, true, true)
		anns, bens := k.ids(ann, ""), k.ids(ben, "")
		first := k.rename(ann, anna)
		k.rename(ben, ann)
		k.rename(anna, ben)
		k.messages.Must(state.RenameEntry(first, ann)) // a late retry
		if !slices.Equal(k.ids(ben, ""), anns) || !slices.Equal(k.ids(ann, ""), bens) {
			t.Errorf("ann had %v and has %v; ben had %v and has %v", anns, k.ids(ben, ""), bens, k.ids(ann, ""))
		}
	})
}

func TestDeletionDuringARenameLeavesNothing(t *testing.T) {
	renaming(t, func(k *keeping) {
		k.say(ben, ann, false, true)
		k.must(user.RenameEntry(ann, anna), user.EraseEntry(anna))
		k.start()
		k.wait(time.Minute)
		if owner, ok := state.NextOwner(k.messages.M, ""); ok {
			t.Errorf("%s has messages", owner)
		}
	})
}
