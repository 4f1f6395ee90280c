package state_test

import (
	"fmt"
	"strings"
	"testing"

	"muster/feature/records/reports/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// TestReports: one report for each address, the oldest make room, long ones are cut, and all go with their user.
func TestReports(t *testing.T) {
	alice := jid.MustParse("alice@example.com")
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}))
	about := func(i int) jid.JID { return jid.MustParse(fmt.Sprintf("spam%d@example.org", i)) }
	for i := range state.MaxReports + 1 {
		r.Must(state.PutEntry(state.Report{Reporter: alice, Reported: about(i), Reason: "urn:x", Text: strings.Repeat("ä", state.MaxText), Messages: make([]string, 50)}))
	}
	all := state.List(r.M)
	if len(all) != state.MaxReports || all[0].Reported != about(state.MaxReports) || all[len(all)-1].Reported != about(1) || len(all[0].Text) > state.MaxText || len(all[0].Messages) != state.MaxMessages {
		t.Errorf("%d reports, from %s to %s", len(all), all[0].Reported, all[len(all)-1].Reported)
	}
	r.Must(state.PutEntry(state.Report{Reporter: alice, Reported: about(5), Reason: "urn:y"}))
	if n := len(state.List(r.M)); n != state.MaxReports {
		t.Errorf("%d reports after one was replaced", n)
	}
	r.Must(state.CloseEntry(alice, about(5)))
	r.Refused(state.CloseEntry(alice, about(5)), fault.NotFound)
	r.Refused(state.PutEntry(state.Report{Reporter: about(1), Reported: alice, Reason: "urn:x"}), fault.NotFound)
	r.Must(user.EraseEntry(alice.String()))
	if n := len(state.List(r.M)); n != 0 {
		t.Errorf("%d reports of a deleted user", n)
	}
	r.Verify()
}
