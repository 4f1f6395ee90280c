package state_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"muster/feature/messaging/push/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	alice   = jid.MustParse("alice@example.com")
	service = jid.MustParse("push.example.org")
)

func rig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}))
	return r
}

// TestServices: the newest request counts, the first service goes when there are too many, and all go with their user.
func TestServices(t *testing.T) {
	r := rig(t)
	for i := range state.MaxServices + 1 {
		r.Must(state.EnableEntry(alice, state.Service{JID: service, Node: fmt.Sprint("n", i), Resource: "phone"}))
	}
	all := state.List(r.M, alice)
	if len(all) != state.MaxServices || all[0].Node != "n1" {
		t.Fatalf("%d services, the first is %q", len(all), all[0].Node)
	}
	r.Must(state.EnableEntry(alice, state.Service{JID: service, Node: "n1", Resource: "pad", Options: []byte("<x/>")}))
	if s := state.List(r.M, alice)[0]; s.Resource != "pad" || string(s.Options) != "<x/>" {
		t.Errorf("after the second request: %+v", s)
	}
	r.Must(state.DisableEntry(alice, service, "n1"))
	if n := len(state.List(r.M, alice)); n != state.MaxServices-1 {
		t.Errorf("%d services after one was switched off", n)
	}
	r.Must(state.DisableEntry(alice, service, ""))
	if n := len(state.List(r.M, alice)); n != 0 {
		t.Errorf("%d services after all were switched off", n)
	}
	r.Must(state.EnableEntry(alice, state.Service{JID: service}), user.EraseEntry(alice.String()))
	if n := len(state.List(r.M, alice)); n != 0 {
		t.Errorf("%d services of a deleted user", n)
	}
	r.Verify()
}

func TestRefused(t *testing.T) {
	r := rig(t)
	r.Refused(state.EnableEntry(jid.MustParse("bob@example.com"), state.Service{JID: service}), fault.NotFound)
	r.Refused(state.EnableEntry(alice, state.Service{}), fault.BadRequest)
	r.Refused(state.EnableEntry(alice, state.Service{JID: service, Options: bytes.Repeat([]byte("x"), state.MaxOptions+1)}), fault.TooLarge)
	r.Refused(state.EnableEntry(alice, state.Service{JID: service, Node: strings.Repeat("x", 2000)}), fault.TooLarge)
	r.Verify()
}
