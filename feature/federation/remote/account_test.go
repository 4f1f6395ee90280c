package remote

import (
	"bytes"
	"testing"

	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	message "muster/feature/messaging/message/state"
	move "muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// A node whose message log lags still has the offline messages that a finished move has copied.
func TestCopiedByMove(t *testing.T) {
	const bob, copied = "bob@example.com", 70
	peer := &peeringpb.Cluster{Ca: bytes.Repeat([]byte{9}, 32), Name: "north", Scheme: user.SchemeUserID, Domains: []string{"example.com"}, Nodes: []*peeringpb.Node{{Name: "n1", Address: "n1:7300"}}}
	parts := []fsm.Module{roster.Module(), peering.Module(), move.Module()}
	r := fsmtest.New(t, append([]fsm.Module{cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(parts...))}, parts...)...)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), peering.AddEntry(peer, "local", nil), user.CreateEntry(user.User{Name: bob, IM: true}),
		move.StartEntry(1, bob, peering.ID(peer), peer.Name, false))
	enter := func(phase uint32) {
		r.Must(move.UpdateEntry(move.Active(r.M, bob), func(m *move.Move) { m.Phase, m.Forwarded = phase, copied }))
	}
	enter(move.Copying)
	enter(move.Switching)
	u, _ := user.Get(r.M, bob)
	r.Must(peering.DirectoryEntry(peering.ID(peer), []string{bob}, nil), user.DepartEntry(u))
	enter(move.Done)

	for _, c := range []struct {
		name string
		m    message.Message
		want bool
	}{
		{"copied", message.Message{To: bob, Number: copied}, true},
		{"stored later", message.Message{To: bob, Number: copied + 1}, false},
		{"queued for the peer", message.Message{To: bob, Number: copied, ForPeer: true}, false},
		{"for another user", message.Message{To: "mo@example.com", Number: copied}, false},
	} {
		if got := New(move.Copied).copiedByMove(r.M, &c.m); got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}
