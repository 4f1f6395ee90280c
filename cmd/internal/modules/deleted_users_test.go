package modules_test

import (
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	archive "muster/feature/messaging/archive/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

func remove(r *fsmtest.Rig, who jid.JID) (alias string) {
	r.Must(user.DeleteEntry(r.M, who.String()))
	goldentest.Settle(r)
	return user.DeletedWith(r.M, who.String())[0].Alias
}

func undelete(r *fsmtest.Rig, alias, as string) {
	r.Must(user.RestoreEntry(alias, as))
	goldentest.Settle(r)
	r.Verify()
}

func create(r *fsmtest.Rig, who jid.JID) {
	r.Must(user.CreateEntry(user.User{Name: who.String(), IM: true}))
	goldentest.Settle(r)
}

func wantSubscription(r *fsmtest.Rig, a, b jid.JID, want roster.Sub) {
	r.TB.Helper()
	one, _ := roster.Own(r.M, a, b)
	other, _ := roster.Own(r.M, b, a)
	if one.Sub != want || other.Sub != want {
		r.TB.Errorf("%s and %s have %v and %v, want %v", a, b, one.Sub, other.Sub, want)
	}
}

func TestRestoredSubscriptionsFollowTheAccounts(t *testing.T) {
	t.Run("the contact was renamed and its JID reused", func(t *testing.T) {
		r := renameRig(t)
		befriend(r, alice, bob)
		alias := remove(r, alice)
		rename(r, bob, alicia)
		create(r, bob)
		undelete(r, alias, "")
		wantSubscription(r, alice, alicia, roster.Both)
		wantSubscription(r, alice, bob, roster.None)
	})
	t.Run("the contact was replaced", func(t *testing.T) {
		r := renameRig(t)
		befriend(r, alice, bob)
		alias := remove(r, alice)
		r.Must(user.EraseEntry(bob.String()))
		create(r, bob)
		undelete(r, alias, "")
		wantSubscription(r, alice, bob, roster.None)
	})
	for _, reversed := range []bool{false, true} {
		r := renameRig(t)
		befriend(r, alice, bob)
		aliases := []string{remove(r, alice), remove(r, bob)}
		if reversed {
			slices.Reverse(aliases)
		}
		undelete(r, aliases[0], "")
		wantSubscription(r, alice, bob, roster.None)
		undelete(r, aliases[1], "")
		wantSubscription(r, alice, bob, roster.Both)
	}
}

func TestRestoreBesideTheNextHolder(t *testing.T) {
	r, lobby, closed := renameRig(t), jid.MustParse("lobby@conference.example.com"), jid.MustParse("closed@conference.example.com")
	own := func(room jid.JID, who jid.JID) {
		r.Must(rooms.SetEntry(rooms.Change{Room: room, Config: &rooms.Config{}, People: []rooms.Person{{JID: who.String(), Affiliation: rooms.Owner}}}))
	}
	own(lobby, alice)
	own(closed, alice)
	befriend(r, alice, bob)
	r.Must(blocking.AddEntry(alice, []jid.JID{carol}), blocking.AddEntry(carol, []jid.JID{alice}), config.SetEntry("rooms.administrators", alice.String(), 0))
	before, _ := user.Get(r.M, alice.String())
	seed := archive.OccupantSeed(r.M, alice.String())

	alias := remove(r, alice)
	r.Must(rooms.DestroyEntry(closed))
	own(closed, carol)
	create(r, alice)
	r.Refused(user.RestoreEntry(alias, ""), fault.Conflict)
	r.Refused(user.CreateEntry(user.User{Name: alias}), fault.BadRequest)
	undelete(r, alias, alicia.String())

	after, _ := user.Get(r.M, alicia.String())
	if after.ID() != before.ID() || after.Epochs == before.Epochs || archive.OccupantSeed(r.M, alicia.String()) != seed || user.Count(r.M) != 4 {
		t.Errorf("restored %+v from %+v", after, before)
	}
	wantSubscription(r, alicia, bob, roster.Both)
	wantSubscription(r, alice, bob, roster.None)
	if got := blocking.List(r.M, carol); !slices.Contains(got, alicia) {
		t.Errorf("carol blocks %v", got)
	}
	if rooms.PersonOf(r.M, lobby, alicia).Affiliation != rooms.Owner || rooms.PersonOf(r.M, lobby, alice).Affiliation != rooms.None || rooms.PersonOf(r.M, closed, alicia).Affiliation != rooms.None {
		t.Error("wrong affiliations")
	}
	if got, _, _ := config.Effective(r.M, "rooms.administrators", 0); got != alicia.String() || len(blocking.List(r.M, alicia)) != 1 || len(blocking.List(r.M, alice)) != 0 {
		t.Errorf("rooms.administrators is %q, the blocklist %v", got, blocking.List(r.M, alicia))
	}
}

func TestRestoreTakesNoLoginNameBack(t *testing.T) {
	r, email := renameRig(t), "desk@mail.example"
	r.Must(user.UpdateEntry(alice.String(), user.Update{Email: &email}))
	alias := remove(r, alice)
	r.Must(user.UpdateEntry(bob.String(), user.Update{Email: &email}))
	undelete(r, alias, "")
	if u, _ := user.Get(r.M, alice.String()); u.Email != email || u.LoginEmail() != "" {
		t.Errorf("restored %+v", u)
	}
}

func TestRenameWaitsBehindTheEviction(t *testing.T) {
	r := renameRig(t)
	alias := remove(r, alice)
	r.Must(user.RenameEntry(bob.String(), alice.String()))
	eviction := user.PendingRenames(r.M)
	if len(eviction) != 1 || eviction[0].To != alias || !user.Vacating(r.M, alice.String()) || !user.Vacating(r.M, bob.String()) {
		t.Fatalf("due: %+v", eviction)
	}
	r.Must(user.RenamedEntry(eviction[0]), user.RenamedEntry(eviction[0])) // the second is a retry
	next := user.PendingRenames(r.M)
	if len(next) != 1 || next[0].From != bob.String() || !next[0].Time.After(eviction[0].Time) || user.Vacating(r.M, alice.String()) {
		t.Errorf("due: %+v after %+v", next, eviction)
	}
}

// TestFollowMessages: a copy of messages follows their authors, whether it was made before, during or after a rename.
func TestFollowMessages(t *testing.T) {
	r := renameRig(t)
	want := func(name jid.JID, tick uint64, want string) {
		t.Helper()
		if got := user.FollowMessages(r.M, name.String(), tick); got != want {
			t.Errorf("the messages of %s belong to %s, not %s", name, got, want)
		}
	}
	before := user.Tick(r.M)
	alias := remove(r, alice)
	vacant := user.Tick(r.M)
	want(alice, before, alice.String())

	r.Must(user.RenameEntry(bob.String(), alice.String()))
	evicting := user.Tick(r.M)
	r.Must(user.RenamedEntry(user.PendingRenames(r.M)[0]))
	renaming := user.Tick(r.M)
	want(alice, vacant, alias)

	goldentest.Settle(r)
	create(r, bob)
	settled := user.Tick(r.M)
	rename(r, alice, alicia)
	goldentest.Settle(r)
	for _, tick := range []uint64{before, vacant, evicting} {
		want(alice, tick, alias)
		want(bob, tick, alicia.String())
	}
	want(alice, renaming, alicia.String())
	want(bob, renaming, alicia.String())
	want(alice, settled, alicia.String())
	want(bob, settled, bob.String())
}

func TestAliasOfAnyJID(t *testing.T) {
	for _, local := range []string{"a", "a#deleted-1", "שלום", "jörg", strings.Repeat("x", jid.MaxPart)} {
		r, who := renameRig(t), jid.MustParse(local+"@example.com")
		create(r, who)
		alias := remove(r, who)
		if !user.IsAlias(alias) || !user.IsAccountJID(alias) || user.IsAlias(who.String()) {
			t.Errorf("%.20s has the alias %.60s", local, alias)
		}
		create(r, who)
		undelete(r, alias, alicia.String())
	}
}

func TestDeletedUsersOutliveTheirDomain(t *testing.T) {
	r, dora := fsmtest.New(t, modules.Control()...), jid.MustParse("dora@example.org")
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.RemovableDomains - 1, Node: node}))
	r.Must(config.AddDomainEntry(alice.Domain), config.AddDomainEntry(dora.Domain))
	create(r, alice)
	create(r, dora)
	befriend(r, alice, dora)
	alias := remove(r, dora)
	r.Refused(config.RemoveDomainEntry(dora.Domain), fault.Conflict)

	r.Must(cluster.VersionEntry(log.RemovableDomains))
	r.Must(config.RemoveDomainEntry(dora.Domain))
	goldentest.Settle(r)
	r.Refused(user.RestoreEntry(alias, ""), fault.NotFound)

	r.Must(config.AddDomainEntry(dora.Domain))
	undelete(r, alias, "")
	wantSubscription(r, alice, dora, roster.Both)
}

// TestAllowancesFollowTheAccount: a privacy list that admits only alice does not admit the next holder of her JID.
func TestAllowancesFollowTheAccount(t *testing.T) {
	for name, reuse := range map[string]func(*fsmtest.Rig){
		"created": func(r *fsmtest.Rig) { create(r, alice) },
		"renamed": func(r *fsmtest.Rig) { rename(r, bob, alice); goldentest.Settle(r) },
	} {
		t.Run(name, func(t *testing.T) {
			r := renameRig(t)
			allow := blocking.Item{Order: 2, Type: blocking.ByJID, Value: alice.String()}
			hide := blocking.Item{Order: 1, Type: blocking.ByJID, Value: alice.String(), Deny: true, Traffic: blocking.PresenceOut}
			others := blocking.Item{Order: 3, Deny: true}
			r.Must(blocking.PutListEntry(carol, "strict", []blocking.Item{allow, others}), blocking.PutListEntry(carol, "hidden", []blocking.Item{hide, allow, others}))
			want := func(allowed string) {
				t.Helper()
				p := blocking.StoredPrivacy(r.M, carol)
				if items := p.ByName("strict").Items; len(items) != 2 || items[0].JID.String() != allowed {
					t.Errorf("got %+v, want an item that allows %s", items, allowed)
				}
				if items := p.ByName("hidden").Items; len(items) != 2 || items[0].JID != alice || !items[0].Deny || !items[1].Deny {
					t.Errorf("an allowance outlasts its restriction: %+v", items)
				}
			}
			alias := remove(r, alice)
			reuse(r)
			want(alias)
			undelete(r, alias, alicia.String())
			want(alicia.String())
		})
	}
}
