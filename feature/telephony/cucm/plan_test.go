package cucm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/model/fact"
	"muster/log"
)

// trial applies what is decided, as put does.
type trial struct {
	t      *testing.T
	rig    *fsmtest.Rig
	people map[string]Person

	awaited map[string]bool // call managers that were not read yet
}

func newTrial(t *testing.T) *trial {
	m := state.Module()
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(m.UserDeleted), m)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}), config.AddDomainEntry("x.test"))
	return &trial{t: t, rig: r, people: map[string]Person{}}
}

func (tr *trial) decide() *plan {
	c := census{people: tr.people, read: map[string]bool{"": true}, awaited: tr.awaited}
	for _, p := range tr.people {
		c.read[p.Source] = true
	}
	return decide(tr.rig.M, "x.test", c)
}

// has gives the call manager somebody who is enabled; her UUID is the user id unless another one is given.
func (tr *trial) has(userid string, uuid ...string) {
	id := userid
	if len(uuid) > 0 {
		id = uuid[0]
	}
	tr.people[id] = Person{UUID: id, UserID: userid, Name: "The " + userid, Enabled: fact.Yes, Home: fact.Yes, Active: fact.Yes}
}

// sync writes steps and losses, and says what was written: "+a" made, "~a" changed, "-a" disabled, "=a" only noted.
func (tr *trial) sync() (*plan, string) {
	tr.t.Helper()
	pl := tr.decide()
	var did []string
	for _, s := range append(pl.steps, pl.losses...) {
		name := strings.TrimSuffix(s.address, "@x.test")
		mark := "="
		if s.entry != nil {
			tr.rig.Must(s.entry)
			mark = "~"
			if s.entry.Kind == log.UserCreate {
				mark = "+"
			} else if s.said.Gone != "" {
				mark = "-"
			}
		}
		tr.rig.Must(state.PeopleEntry([]string{s.address}, map[string]state.Person{s.address: s.said}))
		did = append(did, mark+name)
	}
	return pl, strings.Join(did, " ")
}

func (tr *trial) want(what string) *plan {
	tr.t.Helper()
	pl, did := tr.sync()
	if did != what {
		tr.t.Errorf("it did %q, want %q", did, what)
	}
	if _, again := tr.sync(); again != "" {
		tr.t.Errorf("a repetition does %q", again)
	}
	return pl
}

func (tr *trial) user(name string) user.User {
	u, _ := user.Get(tr.rig.M, name+"@x.test")
	return u
}

func TestPeopleBecomeUsers(t *testing.T) {
	tr := newTrial(t)
	tr.rig.Must(user.CreateEntry(user.User{Name: "bob@x.test", DisplayName: "Bobby", IM: true}), user.CreateEntry(user.User{Name: "local@x.test", IM: true}))
	for _, id := range []string{"alice", "bob", "o'brien", "smith&jones", "a@b", "anna maria"} {
		tr.has(id)
	}
	p := tr.people["alice"]
	p.UUID, p.UserID, p.Enabled = "carol", "carol", fact.No
	tr.people["carol"] = p
	pl := tr.want(`+a\40b +alice +anna\20maria =bob +o\27brien +smith\26jones`)
	if pl.enabled[""] != 6 || len(pl.refused)+len(pl.pairs) != 0 {
		t.Errorf("%+v", pl)
	}
	if u := tr.user("alice"); !u.IM || !u.Presence || u.DisplayName != "The alice" {
		t.Errorf("alice is %+v", u)
	}
	if u := tr.user("bob"); u.DisplayName != "Bobby" {
		t.Errorf("bob's account from before is %+v", u)
	}
	if !tr.user("local").IM {
		t.Error("somebody whom the call manager does not know was disabled")
	}
}

func TestWhatWasChangedHereStays(t *testing.T) {
	tr := newTrial(t)
	tr.has("alice")
	tr.want("+alice")
	name, no := "Lady A.", false
	tr.rig.Must(user.UpdateEntry("alice@x.test", user.Update{DisplayName: &name, IM: &no}))
	tr.want("")
	p := tr.people["alice"]
	p.Email = "a@x.test"
	tr.people["alice"] = p
	tr.want("~alice")
	if u := tr.user("alice"); u.DisplayName != name || u.IM || u.Email != "a@x.test" {
		t.Errorf("alice is %+v", u)
	}
}

func TestPeopleGoAndComeBack(t *testing.T) {
	for why, change := range map[string]func(p *Person){
		goneDisabled: func(p *Person) { p.Enabled = fact.No }, goneElsewhere: func(p *Person) { p.Home = fact.No },
		goneInactive: func(p *Person) { p.Active = fact.No }, goneRemoved: nil,
	} {
		t.Run(why, func(t *testing.T) {
			tr := newTrial(t)
			tr.has("alice")
			tr.want("+alice")
			was := tr.people["alice"]
			if change == nil {
				delete(tr.people, "alice")
			} else {
				p := was
				change(&p)
				tr.people["alice"] = p
			}
			tr.want("-alice")
			if u := tr.user("alice"); u.Name == "" || u.IM || u.Presence {
				t.Errorf("alice is %+v", u)
			}
			if p, _ := state.Get(tr.rig.M, "alice@x.test"); p.Gone != why {
				t.Errorf("it says %q", p.Gone)
			}
			tr.people["alice"] = was
			if pl, _ := tr.sync(); pl.enabled[""] != 1 || !tr.user("alice").IM {
				t.Errorf("she is not back: %+v", tr.user("alice"))
			}
		})
	}
}

func TestTwoWithOneAddress(t *testing.T) {
	tr := newTrial(t)
	tr.has("Ada", "1")
	tr.has("ADA", "2")
	tr.want("+ada")
	first, _ := state.Get(tr.rig.M, "ada@x.test")
	tr.has("ada", "0")
	pl := tr.want("") // whose the address was keeps it
	if len(pl.pairs) != 2 || pl.pairs[0].User != first.UserID || pl.pairs[0].Address != "ada@x.test" || pl.enabled[""] != 1 {
		t.Errorf("%+v of %+v", pl.pairs, first)
	}
	delete(tr.people, first.UUID)
	if pl := tr.want("-ada"); len(pl.claims) != 1 || pl.claims[0].UUID != "0" {
		t.Errorf("claims %+v, want that of the user whose ID is the JID", pl.claims)
	}
}

func TestSamePerson(t *testing.T) {
	p := Person{UUID: "new", Source: "berlin", Email: "Ada@example.com"}
	for was, want := range map[state.Person]bool{
		{UUID: "NEW", Source: "berlin"}:                              true,
		{UUID: "old", Source: "berlin", Email: p.Email}:              false,
		{UUID: "old", Email: "ada@example.com", Gone: goneElsewhere}: true,
		{UUID: "old", Email: p.Email, Gone: goneRemoved}:             false,
		{UUID: "old", Email: "other@example.com"}:                    false,
	} {
		if samePerson(was, p) != want {
			t.Errorf("%+v: want %v", was, want)
		}
	}
}

func TestManyLossesAndTheLastAdministrator(t *testing.T) {
	tr := newTrial(t)
	for i := range 10 {
		tr.has(fmt.Sprint("user", i))
	}
	tr.sync()
	yes := true
	tr.rig.Must(user.UpdateEntry("user9@x.test", user.Update{Admin: &yes}))
	for losses := range 10 {
		if lost, tooMany := tr.decide().lost(tr.rig.M, "", time.Now()); len(lost) != losses || tooMany != (losses > 2) {
			t.Errorf("%d losses, too many: %v, want %d", len(lost), tooMany, losses)
		}
		delete(tr.people, fmt.Sprint("user", losses))
	}
	pl := tr.decide()
	if len(pl.losses) != 9 || len(pl.refused) != 1 || !strings.Contains(pl.refused[0].Why, "last administrator") {
		t.Errorf("%d losses, refused %+v", len(pl.losses), pl.refused)
	}
}

func TestWhoCannotBeAUser(t *testing.T) {
	tr := newTrial(t)
	tr.has("tab\tbed")
	tr.has(strings.Repeat("x", 2000))
	if pl := tr.want(""); len(pl.refused) != 2 || !strings.Contains(pl.refused[0].Why, "U+0009") {
		t.Errorf("refused %+v", pl.refused)
	}
}

func TestFormerUsers(t *testing.T) {
	tr := newTrial(t)
	tr.has("alice")
	tr.has("bob")
	tr.has("carol")
	tr.sync()
	delete(tr.people, "alice")
	delete(tr.people, "bob")
	tr.sync()
	yes, later := true, fsmtest.Start.Add(time.Hour)
	tr.rig.Must(user.UpdateEntry("bob@x.test", user.Update{IM: &yes})) // by an administrator
	if got, more := former(tr.rig.M, later); len(got) != 1 || more || got[0].User != "alice@x.test" || got[0].Why != goneRemoved {
		t.Errorf("former users are %+v", got)
	}
	if got, _ := former(tr.rig.M, fsmtest.Start); len(got) != 0 {
		t.Errorf("before they went: %+v", got)
	}
}

func TestShort(t *testing.T) {
	if got := short("aä", 2); got != "a" {
		t.Errorf("got %q", got)
	}
}

// at puts somebody into a further call manager.
func (tr *trial) at(source, userid string, enabled bool) {
	tr.people[key(source, userid)] = Person{Source: source, UUID: userid, UserID: userid, Name: "The " + userid, Enabled: fact.Of(enabled), Home: fact.Yes, Active: fact.Yes}
}

func TestSeveralCallManagers(t *testing.T) {
	tr := newTrial(t)
	tr.has("alice")
	tr.at("berlin", "alice", false) // her phones are there
	tr.at("berlin", "bob", true)
	if pl := tr.want("+alice +bob"); len(pl.pairs) != 0 {
		t.Errorf("who is enabled once is in the pairs %+v", pl.pairs)
	}
	tr.at("berlin", "alice", true)
	pair := state.Pair{Address: "alice@x.test", User: "alice", Other: "alice", OtherSource: "berlin"}
	if pl := tr.want(""); len(pl.pairs) != 1 || pl.pairs[0] != pair || pl.enabled[""] != 1 || pl.enabled["berlin"] != 1 {
		t.Errorf("alice is in two: %+v", pl)
	}
	delete(tr.people, "alice")
	tr.want("=alice") // the other one has her now
	if !tr.user("alice").IM {
		t.Error("alice was disabled when she moved")
	}
	for id := range tr.people {
		delete(tr.people, id)
	}
	tr.has("bob")
	tr.awaited = map[string]bool{"berlin": true}
	if pl := tr.want(""); len(pl.pairs) != 1 || pl.pairs[0].UserSource != "berlin" {
		t.Errorf("berlin is not read yet, and its people lose what they have: %+v", pl)
	}
	tr.awaited = nil
	tr.want("=bob") // berlin is no call manager any more
	if !tr.user("alice").IM {
		t.Error("when a call manager is forgotten, its people are disabled")
	}
}

func TestLinesOfSeveralCallManagers(t *testing.T) {
	tr := newTrial(t)
	tr.has("alice")
	tr.at("berlin", "alice", false)
	pl, _ := tr.sync()
	c := census{people: tr.people, read: map[string]bool{"": true, "berlin": true}, lines: map[string]map[string][]Line{"": {},
		"berlin": {"alice": {{Device: "SEP01", Number: "2001", Presence: true}, {Device: "SEP01"}, {Number: "2001"}, {Device: "SEP02"}}}}}
	changed := changedLines(tr.rig.M, "x.test", c, pl.chosen)
	if len(changed) != 1 || fmt.Sprint(changed[0].Lines) != "[{SEP01  2001 true berlin false false  } {SEP02   false berlin false false  }]" {
		t.Fatalf("alice's lines are %+v", changed)
	}
	tr.rig.Must(state.LinesEntry(changed))
	delete(c.lines, "berlin")
	if again := changedLines(tr.rig.M, "x.test", c, pl.chosen); again != nil {
		t.Errorf("while berlin cannot be read, there are changes: %+v", again)
	}
	delete(c.read, "berlin")
	if again := changedLines(tr.rig.M, "x.test", c, pl.chosen); len(again) != 1 || again[0].Lines != nil {
		t.Errorf("when berlin is forgotten, its lines stay: %+v", again)
	}
}

func TestNodesOfPeople(t *testing.T) {
	tr := newTrial(t)
	tr.rig.Must(cluster.TokenEntry(cluster.HashToken([]byte("t")), fsmtest.Start.Add(time.Hour)), cluster.JoinEntry(cluster.HashToken([]byte("t")), cluster.Member{Name: "n2.x.test", ClusterAddr: "192.0.2.2:1", NewestVersion: log.NewestVersion}))
	for _, id := range []string{"a", "b", "c", "d"} {
		tr.has(id)
	}
	tr.sync()
	tr.rig.Must(cluster.AssignEntry([]string{"a@x.test", "b@x.test", "c@x.test", "d@x.test"}, 1))
	servers := []string{"N1", "192.0.2.2", "else"}
	at := map[string]string{"a": "N1", "b": "192.0.2.2", "c": "else"}
	for _, tt := range []struct {
		manual, back bool
		want         string
	}{
		{true, false, "{map[2:[b@x.test]] [] [else] []}"},
		{false, true, "{map[] [[b N1] [c N1] [d N1]] [] []}"},
		{true, true, "{map[2:[b@x.test]] [[d N1]] [else] []}"},
	} {
		if got := fmt.Sprint(compare(tr.rig.M, "", at, servers, tt.manual, tt.back)); got != tt.want {
			t.Errorf("manual %v, back %v: %s, want %s", tt.manual, tt.back, got, tt.want)
		}
	}
	if got := compare(tr.rig.M, "", at, []string{"n2"}, false, true); len(got.missing) != 1 || got.missing[0] != "n1" {
		t.Errorf("the call manager knows no n1: %+v", got)
	}

	tr.rig.Must(cluster.UnassignEntry([]string{"a@x.test"}), cluster.AssignEntry([]string{"b@x.test"}, 0))
	if got := fmt.Sprint(compare(tr.rig.M, "", at, servers, true, false).here); got != "map[1:[a@x.test] 2:[b@x.test]]" {
		t.Errorf("b is on CUCM's node by chance, and must be pinned there: %s", got)
	}
}

func TestPrimaryLineKeepsItsCTIFlag(t *testing.T) {
	got := kept("", []Line{{Device: "SEP01", Number: "2001", Presence: true}, {Device: "SEP01", Number: "2002", Presence: true}, {Number: "2001", Primary: true, CTI: fact.No}})
	if len(got) != 2 || !got[0].Primary || !got[0].NoCTI || got[1].Primary || got[1].NoCTI {
		t.Errorf("lines: %+v", got)
	}
}
