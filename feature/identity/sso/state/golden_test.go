package state_test

import (
	"fmt"
	"testing"
	"time"

	"muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

var (
	provider = &ssopb.Provider{EntityId: "urn:test:idp", LoginUrl: "https://idp.example.com/login", Certificates: [][]byte{{1}}}
	tested   = []byte("fingerprint")
	alice    = user.User{Name: goldentest.Alice.String(), IM: true, Created: fsmtest.Start.Add(3 * time.Second)} // the third entry creates her
	later    = fsmtest.Start.Add(time.Hour)
)

func login(id string, groups ...string) *log.Entry {
	return state.LoginEntry(alice, id, later, &ssopb.Session{Id: id, Expires: later.Unix(), NameId: "n1", SessionIndex: "i1", Groups: groups})
}

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.ConfigureEntry(&ssopb.Configure{Provider: provider, Tested: tested})),
		goldentest.Setup(state.ConfigureEntry(&ssopb.Configure{Enabled: new(true), Tested: tested})),
		goldentest.Record(login("a1", "staff")),
		goldentest.Record(state.EndEntry(&ssopb.End_Key{User: alice.Name, Id: "a1"})),
		goldentest.Record(state.BindEntry(alice.Name, "", state.NewBinding("n1", "urn:test:idp"))),
	)
}

func TestBounds(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: state.Since, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry(goldentest.Alice.Domain), user.CreateEntry(alice), state.ConfigureEntry(&ssopb.Configure{Provider: provider, Tested: tested}))
	r.Refused(login("a0"), fault.NotAllowed)
	r.Refused(state.ConfigureEntry(&ssopb.Configure{Enabled: new(true), Tested: []byte("another")}), fault.NotAllowed)
	r.Must(state.ConfigureEntry(&ssopb.Configure{Enabled: new(true), Tested: tested}))
	r.Refused(state.ConfigureEntry(&ssopb.Configure{Remove: true}), fault.NotAllowed)

	r.Must(login("a0", "admins", "staff"), login("a1", "staff"))
	if got := state.Session(r.M, alice.Name, "a0", fsmtest.Start).GetGroups(); fmt.Sprint(got) != "[staff]" {
		t.Errorf("an earlier session keeps the groups %v", got)
	}
	r.Refused(login("a0"), fault.Unauthorized)
	for i := 2; i < state.MaxAssertions; i++ {
		r.Must(login(fmt.Sprint("a", i)))
	}
	r.Refused(login("one more"), fault.Overloaded)
	if n, m := len(state.Sessions(r.M, alice.Name)), len(state.SessionsOfSubject(r.M, "n1")); n != state.MaxSessions || m != n {
		t.Errorf("%d sessions, %d by NameID", n, m)
	}

	sweep := state.EndEntry()
	sweep.Time = later
	r.Must(sweep)
	if state.SweepsDue(r.M, later) != 0 || len(state.Sessions(r.M, alice.Name)) != 0 || state.Consumed(r.M, alice.Name, "a0") {
		t.Error("expired rows remain")
	}
	r.Refused(login("a0"), fault.Gone)
}
