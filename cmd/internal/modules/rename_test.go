package modules_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	alicia = jid.MustParse("alicia@example.com")
	carol  = jid.MustParse("carol@example.com")
)

func renameRig(t *testing.T) *fsmtest.Rig { return renameRigAt(t, log.NewestVersion) }

func renameRigAt(t *testing.T, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(t, modules.Control()...)
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: version, Node: node}), config.AddDomainEntry(alice.Domain))
	for _, u := range []jid.JID{alice, bob, carol} {
		r.Must(user.CreateEntry(user.User{Name: u.String(), IM: true, SHA256: verifier(32), SHA1: verifier(20)}))
	}
	return r
}

// rename renames a user completely.
func rename(r *fsmtest.Rig, from, to jid.JID) {
	r.TB.Helper()
	index := r.Must(user.RenameEntry(from.String(), to.String())).Index
	r.Must(user.RenamedEntry(user.Rename{From: from.String(), Index: index}))
	r.Verify()
}

func subscription(r *fsmtest.Rig, from, to jid.JID, t roster.Type) {
	r.Must(roster.SubscriptionEntry(roster.Request{From: from, To: to, Type: t, Payload: fmt.Appendf(nil, `<presence from="%s" to="%s"/>`, from, to)}))
}

func befriend(r *fsmtest.Rig, a, b jid.JID) {
	for _, pair := range [][2]jid.JID{{a, b}, {b, a}} {
		subscription(r, pair[0], pair[1], roster.Subscribe)
		subscription(r, pair[1], pair[0], roster.Subscribed)
	}
}

func TestRenameKeepsRosters(t *testing.T) {
	r, romeo, dave := renameRig(t), jid.MustParse("romeo@montague.net"), jid.MustParse("dave@example.com")
	r.Must(user.CreateEntry(user.User{Name: dave.String()}))
	befriend(r, alice, bob)
	befriend(r, alice, romeo)
	subscription(r, alice, dave, roster.Subscribe)
	r.Must(roster.SetEntry(bob, alice, "Al", []string{"Sales"}), roster.SetEntry(carol, alice, "only noted", nil), roster.SetEntry(bob, alicia, "early", nil))
	r.Must(config.SetEntry("roster.max_contacts", "1", 0))
	version := roster.Version(r.M, bob)
	rename(r, alice, alicia)
	for _, c := range []struct {
		owner, contact jid.JID
		want           roster.Item
	}{
		{alicia, bob, roster.Item{Sub: roster.Both}},
		{bob, alicia, roster.Item{Sub: roster.Both, Name: "Al", Groups: []string{"Sales"}}},
		{carol, alicia, roster.Item{Name: "only noted"}},
		{alicia, romeo, roster.Item{Ask: true, Approved: true}},
		{dave, alicia, roster.Item{PendingIn: true, Hidden: true, Request: []byte(`<presence from="alicia@example.com" to="dave@example.com"/>`)}},
	} {
		got, _ := roster.Own(r.M, c.owner, c.contact)
		if got.Revision, c.want.Contact = 0, c.contact; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s has %+v, want %+v", c.owner, got, c.want)
		}
		if _, ok := roster.Own(r.M, c.owner, alice); ok {
			t.Errorf("%s still has the old JID", c.owner)
		}
	}
	if d, ok := roster.Changed(r.M, bob, version); !ok || len(d) != 2 || !d[0].Removed || d[1].Item.Contact != alicia {
		t.Errorf("bob's client gets the deltas %+v", d)
	}
	want := []roster.Stanza{{Type: roster.Unsubscribed, From: alice, To: romeo}, {Type: roster.Unsubscribe, From: alice, To: romeo}, {Type: roster.Subscribe, From: alicia, To: romeo}}
	if got := roster.RenameStanzas(r.M, alice, alicia); !slices.Equal(got, want) {
		t.Errorf("the federated contact gets %+v", got)
	}
}

func TestRenameKeepsRightsAndBlocks(t *testing.T) {
	r, lobby, service := renameRig(t), jid.MustParse("lobby@conference.example.com"), jid.MustParse("pubsub.example.com")
	hat := &rooms.Hat{Jid: alice.String(), Uri: "urn:x", Generation: user.Generation(r.M, alice.String())}
	r.Must(rooms.SetEntry(rooms.Change{Room: lobby, Config: &rooms.Config{Hats: []*rooms.Hat{hat}}, People: []rooms.Person{{JID: alice.String(), Affiliation: rooms.Owner, Nick: "Al"}}}))
	r.Must(blocking.AddEntry(bob, []jid.JID{alice, alice.WithResource("desk")}), config.SetEntry("rooms.administrators", alice.String(), 0))
	r.Must(pubsub.CreateServiceEntry(service, "news", alice, nil), pubsub.ContributeEntry(service, "news", alice, nil, []pubsub.Item{{ID: "1"}}, false))
	before, _ := user.Get(r.M, alice.String())
	home, _ := cluster.AssignmentOf(r.M, alice.String())
	rename(r, alice, alicia)

	after, _ := user.Get(r.M, alicia.String())
	if !reflect.DeepEqual(after.SHA256, before.SHA256) || after.Epochs.Login == before.Epochs.Login || after.Epochs.SIP == before.Epochs.SIP || after.Epochs.Role == before.Epochs.Role {
		t.Errorf("the password must stay and all credentials must end: %+v", after)
	}
	if now, _ := cluster.AssignmentOf(r.M, alicia.String()); now.Home != home.Home || user.Count(r.M) != 3 {
		t.Errorf("home %+v, %d users", now, user.Count(r.M))
	}
	room, _ := rooms.Get(r.M, lobby)
	if holder, _ := rooms.Holder(r.M, lobby, "Al"); holder != alicia.String() || room.Config.Hats[0].Jid != holder || room.Config.Hats[0].Generation != user.Generation(r.M, holder) {
		t.Errorf("the nickname is %s's, the hats are %v", holder, room.Config.Hats)
	}
	if got, _, _ := config.Effective(r.M, "rooms.administrators", 0); got != alicia.String() {
		t.Errorf("rooms.administrators is %q", got)
	}
	item, _ := pubsub.GetItem(r.M, service, "news", "1")
	if owners := pubsub.Owners(r.M, service, "news"); !slices.Equal(owners, []jid.JID{alicia}) || item.Author != alicia.String() {
		t.Errorf("owners %v, author %q", owners, item.Author)
	}
	if got := blocking.List(r.M, bob); !slices.Equal(got, []jid.JID{alicia, alicia.WithResource("desk")}) {
		t.Errorf("bob blocks %v", got)
	}
	r.Must(blocking.AddEntry(carol, []jid.JID{alicia})) // after the index was built
	rename(r, alicia, alice)
	if got := blocking.List(r.M, carol); !slices.Equal(got, []jid.JID{alice}) {
		t.Errorf("carol blocks %v", got)
	}
}

func TestRenameRefusals(t *testing.T) {
	r := renameRig(t)
	to := func(name string) *log.Entry { return user.RenameEntry(alice.String(), name) }
	r.Refused(to(bob.String()), fault.Conflict)
	r.Refused(to("alice@example.org"), fault.NotFound)
	r.Refused(to("Alicia@example.com"), fault.BadRequest)
	r.Must(user.EraseEntry(carol.String()))
	r.Refused(to(carol.String()), fault.Unavailable) // her messages are not purged yet

	index := r.Must(to(alicia.String())).Index
	r.Refused(to(alicia.String()), fault.NotFound)
	r.Must(user.RenamedEntry(user.Rename{From: alice.String(), Index: index - 1})) // of an earlier rename
	r.Refused(user.RenameEntry(bob.String(), alice.String()), fault.Unavailable)
	r.Refused(user.RenameEntry(alicia.String(), "ali@example.com"), fault.Unavailable)
	r.Must(user.RenamedEntry(user.Rename{From: alice.String(), Index: index}))
	r.Must(user.CreateEntry(user.User{Name: alice.String()}))
}

// TestRenameCost: not even a cluster's first rename reads or writes more if there are more users.
func TestRenameCost(t *testing.T) {
	type cost struct {
		written int
		read    uint64
	}
	for name, created := range map[string]log.ClusterVersion{"new cluster": log.NewestVersion, "upgraded cluster": log.RenameIndexes - 1} {
		measure := func(others int) cost {
			r := renameRigAt(t, created)
			befriend(r, alice, bob)
			r.Must(roster.SetEntry(carol, alice, "only noted", nil))
			for i := range others {
				u := jid.MustParse(fmt.Sprintf("u%d@example.com", i))
				r.Must(user.CreateEntry(user.User{Name: u.String()}), roster.SetEntry(u, bob, "", nil), blocking.AddEntry(u, []jid.JID{bob}))
			}
			if created < log.NewestVersion {
				r.Must(cluster.VersionEntry(log.NewestVersion))
			}

			before := r.Store.Reads()
			r.Must(user.RenameEntry(alice.String(), alicia.String()))
			spent := cost{len(r.Changes), r.Store.Reads() - before}
			if item, _ := roster.Own(r.M, carol, alicia); item.Name != "only noted" {
				t.Errorf("%s: an item without a subscription did not follow the rename", name)
			}
			return spent
		}
		if few, many := measure(1), measure(50); few != many {
			t.Errorf("%s: %+v rows with 1 other user, %+v with 50", name, few, many)
		}
	}
}
