package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	lobby = jid.MustParse("lobby@conference.example.com")
	alice = jid.MustParse("alice@example.com")
	bob   = jid.MustParse("bob@example.com")
)

func rig(tb testing.TB) *fsmtest.Rig { return rigAt(tb, log.NewestVersion) }

func rigAt(tb testing.TB, version log.ClusterVersion) *fsmtest.Rig {
	m := state.Module()
	r := fsmtest.New(tb, cluster.Module(), config.Module(), user.Module(m.UserDeleted), m)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Version: version, CACert: []byte("x"), Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), user.CreateEntry(user.User{Name: bob.String()}))
	return r
}

func people(is state.Affiliation, who ...jid.JID) (all []state.Person) {
	for _, j := range who {
		all = append(all, state.Person{JID: j.String(), Affiliation: is, Nick: strings.ToUpper(j.Local)})
	}
	return all
}

func TestRoom(t *testing.T) {
	r := rig(t)
	r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Name: "Lobby", Persistent: true}, People: people(state.Owner, alice), Limit: 1}))
	r.Must(state.SetEntry(state.Change{Room: lobby, Subject: &state.Subject{Text: "Lunch", Nick: "A", Time: fsmtest.Start}}))
	got, ok := state.Get(r.M, lobby)
	if !ok || got.Config.Name != "Lobby" || got.Subject.Text != "Lunch" || !got.Subject.Time.Equal(fsmtest.Start) || got.Owners != 1 || state.Persistent(r.M) != 1 {
		t.Errorf("the room is %+v, %v", got, ok)
	}
	other := lobby
	other.Local = "other"
	r.Refused(state.SetEntry(state.Change{Room: other, Config: &state.Config{Persistent: true}, Limit: 1}), fault.TooLarge)
	r.Refused(state.SetEntry(state.Change{Room: lobby, Create: true}), fault.Conflict)
	if p := state.PersonOf(r.M, lobby, alice.WithResource("x")); p.Affiliation != state.Owner || p.Nick != "ALICE" {
		t.Errorf("alice is %+v", p)
	}
	if who, ok := state.Holder(r.M, lobby, "ALICE"); !ok || who != alice.String() {
		t.Errorf("the nickname is %q's", who)
	}
	r.Refused(state.SetEntry(state.Change{Room: lobby, People: []state.Person{{JID: bob.String(), Affiliation: state.Member, Nick: "ALICE"}}}), fault.Conflict)
	r.Refused(state.SetEntry(state.Change{Room: lobby, People: people(state.None, alice)}), fault.Conflict)
	r.Must(state.SetEntry(state.Change{Room: lobby, People: append(people(state.None, alice), people(state.Owner, bob)...)}))
	r.Must(state.DestroyEntry(lobby))
	r.Refused(state.DestroyEntry(lobby), fault.NotFound)
	r.Must(state.ErasedEntry(lobby, state.EndedAt(r.M, lobby)))
	nothingLeft(t, r)
	r.Verify()
}

func TestDeletedUserLeavesRooms(t *testing.T) {
	r := rig(t)
	r.Must(state.SetEntry(state.Change{Room: lobby, People: append(people(state.Owner, alice), people(state.Member, bob)...)}))
	r.Must(user.EraseEntry(alice.String()))
	if got, _ := state.Get(r.M, lobby); got.Owners != 0 || got.Affiliations != 1 || len(state.People(r.M, lobby)) != 1 {
		t.Errorf("left of the room: %+v", got)
	}
	r.Must(user.EraseEntry(bob.String()), state.DestroyEntry(lobby))
	nothingLeft(t, r)
}

func nothingLeft(t *testing.T, r *fsmtest.Rig) {
	t.Helper()
	initial := rig(t).Store.Rows()
	for key := range r.Store.Rows() {
		if _, had := initial[key]; !had && strings.HasPrefix(key, "rooms.") {
			t.Errorf("row left: %q", key)
		}
	}
}

func TestRefused(t *testing.T) {
	r := rig(t)
	person := func(j string, is state.Affiliation) *log.Entry {
		return state.SetEntry(state.Change{Room: lobby, People: []state.Person{{JID: j, Affiliation: is}}})
	}
	for name, tt := range map[string]struct {
		entry *log.Entry
		code  fault.Code
	}{
		"a service is no room":    {state.SetEntry(state.Change{Room: jid.JID{Domain: "conference.example.com"}}), fault.BadRequest},
		"long subject":            {state.SetEntry(state.Change{Room: lobby, Subject: &state.Subject{Text: strings.Repeat("x", state.MaxText+1), Time: time.Now()}}), fault.TooLarge},
		"large avatar":            {state.SetEntry(state.Change{Room: lobby, Avatar: make([]byte, state.MaxAvatar+1)}), fault.TooLarge},
		"no such affiliation":     {person(alice.String(), 9), fault.BadRequest},
		"a domain is no owner":    {person("example.com", state.Owner), fault.BadRequest},
		"a client is no person":   {person("alice@example.com/x", state.Member), fault.BadRequest},
		"an address out of shape": {person("ALICE@example.com", state.Member), fault.BadRequest},
		"garbage":                 {&log.Entry{Kind: log.RoomSet, Body: []byte{0xff}}, fault.BadRequest},
	} {
		t.Run(name, func(t *testing.T) { r.Refused(tt.entry, tt.code) })
	}
	nothingLeft(t, r)
}

// TestAccessNeedsItsVersion: below AccessSince the rows stay as nodes of the previous release write them.
func TestAccessNeedsItsVersion(t *testing.T) {
	for version, want := range map[log.ClusterVersion]string{state.AccessSince - 1: "false [] false", state.AccessSince: "true [dan@partner.example] true"} {
		r, open := rigAt(t, version), true
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{}, Federated: &open, Invite: "dan@partner.example"}))
		room, _ := state.Get(r.M, lobby)
		if got := fmt.Sprint(room.Federated, room.Invited, user.Generation(r.M, bob.String()) > 0); got != want {
			t.Errorf("version %d: got %s, want %s", version, got, want)
		}
	}
}

func TestOldestInvitationExpires(t *testing.T) {
	r := rig(t)
	r.Refused(state.SetEntry(state.Change{Room: lobby, Invite: "dan@partner.example"}), fault.NotFound)
	for i := range state.MaxInvited + 1 {
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{}, Invite: fmt.Sprint(i, "@partner.example")}))
	}
	if room, _ := state.Get(r.M, lobby); len(room.Invited) != state.MaxInvited || room.Invited[0] != "1@partner.example" {
		t.Errorf("invitations: %v", room.Invited)
	}
}

func TestKicksAndDisclosure(t *testing.T) {
	for version, want := range map[log.ClusterVersion]int{state.AccessSince - 1: 0, state.AccessSince: state.MaxKicks} {
		r := rigAt(t, version)
		var kicks []*state.Kick
		for i := range uint64(state.MaxKicks + 1) {
			kicks = append(kicks, &state.Kick{Session: i})
		}
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Anonymous: true}, Kicks: kicks}))
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{}}))
		room, _ := state.Get(r.M, lobby)
		if len(room.Kicks) != want || room.Disclosed.IsZero() != (want == 0) || want > 0 && room.Kicks[0].Session != 1 {
			t.Errorf("version %d: %d kicks, disclosed at %v", version, len(room.Kicks), room.Disclosed)
		}
		later := state.SetEntry(state.Change{Room: lobby})
		later.Time = fsmtest.Start.Add(72 * time.Hour)
		r.Must(later)
		if room, _ = state.Get(r.M, lobby); len(room.Kicks) > 0 {
			t.Errorf("version %d: %d kicks did not expire", version, len(room.Kicks))
		}
	}
}

func TestPinsNeedTheirVersion(t *testing.T) {
	for version, want := range map[log.ClusterVersion]int{state.PinsSince - 1: 0, state.PinsSince: 1} {
		r := rigAt(t, version)
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{}, Pin: "a"}))
		if room, _ := state.Get(r.M, lobby); len(room.Pins) != want {
			t.Errorf("pins at version %d: %q", version, room.Pins)
		}
	}
}

func TestAwaitedRequiresClusterVersion(t *testing.T) {
	for version, want := range map[log.ClusterVersion]string{log.GroupChatTitles - 1: "", log.GroupChatTitles: "b c"} {
		r := rigAt(t, version)
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Persistent: true}, People: people(state.Owner, alice), Limit: 1}))
		r.Must(state.SetEntry(state.Change{Room: lobby, Await: []string{"a", "b"}}))
		r.Must(state.SetEntry(state.Change{Room: lobby, Await: []string{"b", "c"}, Unawait: []string{"a"}}))

		if room, _ := state.Get(r.M, lobby); strings.Join(room.Awaited, " ") != want {
			t.Errorf("cluster version %d awaits %q, want %q", version, room.Awaited, want)
		}
	}
}

func TestOwningGroupRequiresClusterVersion(t *testing.T) {
	for version, want := range map[log.ClusterVersion]string{log.GroupRooms - 1: "", log.GroupRooms: "Ward 1"} {
		r := rigAt(t, version)
		ward := &state.OwningGroup{Id: "id-1", Name: "Ward 1"}
		r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Persistent: true}, Create: true, OwningGroup: ward}))

		room, _ := state.Get(r.M, lobby)
		if room.Config.Name != want || room.OwningGroup.GetName() != want || (len(state.GroupsOf(r.M, lobby)) == 1) != (want != "") {
			t.Errorf("cluster version %d stores %+v", version, room)
		}
	}
}
