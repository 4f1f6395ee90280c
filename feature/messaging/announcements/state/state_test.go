package state_test

import (
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/announcements/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

var maintenance = state.Announcement{Subject: "Tonight", Body: "Maintenance", Created: time.Unix(1e9, 0), Expires: time.Unix(1e10, 0)}

// withAlice creates Alice in the first record, as goldentest does.
func withAlice(t *testing.T) (*fsmtest.Rig, state.Recipient) {
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: 7, Node: node}), config.AddDomainEntry(goldentest.Alice.Domain),
		user.CreateEntry(user.User{Name: goldentest.Alice.String(), IM: true}))
	alice, _ := state.RecipientOf(r.M, goldentest.Alice.String())
	return r, alice
}

func TestReceipts(t *testing.T) {
	r, alice := withAlice(t)
	r.Must(state.PutEntry(maintenance), state.PutEntry(state.Announcement{Body: "Second"}))
	r.Refused(state.PutEntry(maintenance), fault.Conflict)
	for _, step := range []struct {
		name     string
		from     state.Recipient
		id, want uint64
	}{
		{"unknown user", state.Recipient{Name: "nobody@example.com"}, 1, 0},
		{"previous holder", state.Recipient{Name: alice.Name, Created: 1}, 1, 0},
		{"future ID", alice, 3, 0},
		{"first", alice, 1, 1},
		{"repeated", alice, 1, 1},
		{"second", alice, 2, 2},
		{"late", alice, 1, 2},
	} {
		r.Must(state.DeliveredEntry(state.Receipt{Recipient: step.from, ID: step.id}))
		if got, count := state.Received(r.M, alice.Name), state.Recipients(r.M, 1)+state.Recipients(r.M, 2); got != step.want || count != step.want {
			t.Errorf("%s: received up to %d, %d deliveries", step.name, got, count)
		}
	}
}

func TestLimits(t *testing.T) {
	r, _ := withAlice(t)
	r.Refused(state.PutEntry(state.Announcement{}), fault.BadRequest)
	r.Refused(state.PutEntry(state.Announcement{Body: strings.Repeat("x", 16_001)}), fault.BadRequest)
	r.Must(state.PutEntry(state.Announcement{Body: "expired"}))
	var last uint64
	for i := range state.MaxActive {
		last = state.IDOf(r.Must(state.PutEntry(state.Announcement{Body: strings.Repeat("x", i+1), Expires: maintenance.Expires})))
	}
	r.Refused(state.PutEntry(maintenance), fault.Conflict)
	r.Must(state.RemoveEntry(last))
	r.Refused(state.RemoveEntry(last), fault.NotFound)
	if id := state.IDOf(r.Must(state.PutEntry(maintenance))); id != last+1 {
		t.Errorf("ID %d follows the withdrawn %d", id, last)
	}
}
