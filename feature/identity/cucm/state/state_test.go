package state_test

import (
	"strings"
	"testing"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

const alice = "alice@example.com"

func rig(t *testing.T) *fsmtest.Rig {
	m := state.Module()
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(m.UserDeleted), m)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Version: 2, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}), config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice}))
	return r
}

func TestOnlyUsersHaveRows(t *testing.T) {
	r := rig(t)
	said := map[string]state.Person{alice: {UUID: "1", UserID: "Alice", Name: "A\xff", Gone: "x"}, "bob@example.com": {UUID: "2"}}
	r.Must(state.PeopleEntry([]string{alice, "bob@example.com"}, said))
	if p, ok := state.Get(r.M, alice); !ok || p != (state.Person{UUID: "1", UserID: "Alice", Name: "A\uFFFD", Gone: "x"}) {
		t.Errorf("alice is %+v", p)
	}
	if _, ok := state.Get(r.M, "bob@example.com"); ok {
		t.Error("somebody without an account has a row")
	}
	r.Must(user.EraseEntry(alice))
	state.Each(r.M, func(address string, _ state.Person) { t.Errorf("%s is left", address) })
	r.Verify()
}

// TestGoneSince: the time is that of the first entry which says so, and somebody who is back begins anew.
func TestGoneSince(t *testing.T) {
	r := rig(t)
	say := func(gone string) {
		r.Must(state.PeopleEntry([]string{alice}, map[string]state.Person{alice: {UUID: "1", Gone: gone}}))
	}
	since := func() (at time.Time) {
		state.GoneSince(r.M, fsmtest.Start.Add(time.Hour), func(_ string, _ state.Person, since time.Time) bool { at = since; return true })
		return at
	}
	say("")
	if !since().IsZero() {
		t.Error("she has not gone")
	}
	say("disabled")
	first := since()
	say("removed")
	if first.IsZero() || !since().Equal(first) {
		t.Errorf("gone since %v, then since %v", first, since())
	}
	say("")
	say("removed")
	if !since().After(first) {
		t.Errorf("she was back, and has gone since %v", since())
	}
	state.GoneSince(r.M, first, func(string, state.Person, time.Time) bool { t.Error("not for so long"); return false })
}

func TestStatusAndConfirmation(t *testing.T) {
	r := rig(t)
	if _, ok := state.GetStatus(r.M, ""); ok {
		t.Error("there is a status before there was a reading")
	}
	s := state.Status{Server: "cucm", Read: 3, Pairs: []state.Pair{{Address: "a", User: "a", Other: "A"}}, AllPairs: 1, Losses: 2, Lost: []string{"x"}}
	r.Must(state.StatusEntry(s))
	got, ok := state.GetStatus(r.M, "")
	if !ok || !got.Same(s) || got.Time.IsZero() || got.Pairs[0] != s.Pairs[0] {
		t.Errorf("the status is %+v", got)
	}
	now := time.Now()
	r.Must(state.ConfirmEntry("", 2, now.Add(time.Hour)))
	if n := state.Confirmed(r.M, "", now); n != 2 {
		t.Errorf("%d are confirmed", n)
	}
	if n := state.Confirmed(r.M, "", now.Add(2*time.Hour)); n != 0 {
		t.Errorf("%d are confirmed after the time", n)
	}
	s.Losses = 0
	r.Must(state.StatusEntry(s))
	if n := state.Confirmed(r.M, "", now); n != 0 {
		t.Error("a confirmation is good for the next time, too")
	}
}

func TestLines(t *testing.T) {
	r := rig(t)
	const bob = "bob@example.com"
	r.Must(user.CreateEntry(user.User{Name: bob}))
	desk := state.Line{Device: "SEP01", Number: `\+4930`, Presence: true}
	r.Must(state.LinesEntry([]state.Holder{{Address: alice, Lines: []state.Line{desk, {Device: "SEP02"}}}, {Address: bob, Lines: []state.Line{{Device: "SEP01"}, {Number: "12"}}}, {Address: "nobody@example.com", Lines: []state.Line{desk}}}))
	for name, want := range map[string]string{"sep01": alice, "SEP01": alice, "+4930": alice, "SEP02": alice, "12": bob, "1": "", "": "", "12\x00bob": ""} {
		if got := strings.Join(state.Reached(r.M, name), " "); got != want {
			t.Errorf("%q tells of %q, want %q", name, got, want)
		}
	}
	if got := state.Lines(r.M, alice); len(got) != 2 || got[0] != desk {
		t.Errorf("alice has %+v", got)
	}
	r.Must(state.LinesEntry([]state.Holder{{Address: alice, Lines: []state.Line{{Device: "SEP02"}}}}))
	if got := state.Reached(r.M, "SEP01"); len(got) != 1 || got[0] != bob {
		t.Errorf("when alice has it no more, it tells of %q", got)
	}
	r.Must(user.EraseEntry(bob), state.LinesEntry([]state.Holder{{Address: alice}}))
	for _, name := range []string{"SEP01", "SEP02", "12"} {
		if got := state.Reached(r.M, name); got != nil {
			t.Errorf("%s is left with %q", name, got)
		}
	}
	state.EachHolder(r.M, func(h state.Holder) { t.Errorf("%+v is left", h) })
	r.Refused(state.LinesEntry([]state.Holder{{Address: alice, Lines: make([]state.Line, state.MaxLines+1)}}), fault.TooLarge)
	r.Refused(state.LinesEntry([]state.Holder{{Address: alice, Lines: []state.Line{{Number: "1\x00"}}}}), fault.BadRequest)
	r.Verify()
}

func TestFurtherCallManagers(t *testing.T) {
	r := rig(t)
	m := state.Manager{Name: "berlin", Servers: "cucm", User: "muster", Certificate: "PEM"}
	r.Must(state.ManagerEntry(m), state.StatusEntry(state.Status{Source: "berlin", Read: 3}), state.ConfirmEntry("berlin", 2, fsmtest.Start.Add(time.Hour)))
	if all := state.Managers(r.M); len(all) != 1 || all[0] != m {
		t.Errorf("there are %+v", all)
	}
	if s, ok := state.GetStatus(r.M, "berlin"); !ok || s.Read != 3 || s.Source != "berlin" {
		t.Errorf("berlin's status is %+v", s)
	}
	if _, ok := state.GetStatus(r.M, ""); ok || state.Confirmed(r.M, "", fsmtest.Start) != 0 || state.Confirmed(r.M, "berlin", fsmtest.Start) != 2 {
		t.Error("what is said of one holds for the other")
	}
	r.Must(state.ManagerEntry(state.Manager{Name: "berlin"}))
	if _, ok := state.GetStatus(r.M, "berlin"); ok || state.Managers(r.M) != nil {
		t.Error("something of berlin is left")
	}
	r.Refused(state.ManagerEntry(state.Manager{Name: "berlin"}), fault.NotFound)
	r.Refused(state.ManagerEntry(state.Manager{Name: "Berlin!", Servers: "x"}), fault.BadRequest)
	r.Verify()
}

func TestRefusals(t *testing.T) {
	r := rig(t)
	r.Refused(state.StatusEntry(state.Status{Lost: make([]string, state.MaxListed+1)}), fault.TooLarge)
	r.Refused(state.PeopleEntry(make([]string, state.MaxPeople+1), nil), fault.TooLarge)
	r.Must(cluster.VersionEntry(log.NewestVersion))
	r.Refused(state.ConfigEntry(&state.Config{Profiles: []*state.Profile{{Name: "no UUID"}}}), fault.BadRequest)
	for kind := range state.Module().Handlers {
		r.Refused(&log.Entry{Kind: kind, Body: []byte{0xff}}, fault.BadRequest)
	}
}
