package state_test

import (
	"testing"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice, goldentest.Bob
	until := fsmtest.Start.Add(time.Hour)
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.PeopleEntry([]string{alice.String()}, map[string]state.Person{alice.String(): {UUID: "0e9a41c2-77d0-4b1f-9c55-3d2e1f00a7b1", UserID: "Alice", Name: "Alice Liddell", Email: "alice@example.org", Gone: "removed"}})),
		goldentest.Record(state.StatusEntry(state.Status{Server: "cucm1:8443", Release: "15.0.1", Schema: "15.0", Read: 5, Enabled: 4, Pairs: []state.Pair{{Address: "ada@example.com", User: "ada", Other: "Ada"}}, AllPairs: 1,
			Refusals: []state.Refusal{{UserID: "x", Why: "no"}}, AllRefusals: 1, Losses: 2, Lost: []string{bob.String()}})),
		goldentest.Record(state.ConfirmEntry("", 2, until)),
		goldentest.Record(state.ManagerEntry(state.Manager{Name: "berlin", Servers: "cucm1.berlin.example.com", User: "muster", Certificate: "PEM"})),
		goldentest.Record(state.LinesEntry([]state.Holder{{Address: alice.String(), Lines: []state.Line{{Device: "SEP001122334455", Description: "Alice's desk", Number: "2001", Presence: true}}}})),
		goldentest.Record(state.ConfigEntry(&state.Config{
			Profiles: []*state.Profile{{Uuid: "p1", Name: "Standard", IsDefault: true, Services: []*state.Service{{Type: "CTI", Name: "cti1", Host: "cucm1", Port: 2748, Protocol: "TCP"}}}},
			Ldap:     &state.LDAP{Enabled: true, Hosts: []*state.LDAPHost{{Host: "dc1", Port: 636, Tls: true}}},
			Groups:   []*state.Group{{Name: "east", Servers: []string{"imp1", "imp2"}, Ha: true}}})),
		goldentest.Record(state.DNDEntry("", []string{"0e9a41c2-77d0-4b1f-9c55-3d2e1f00a7b1"}, true)),
	)
}
