package state_test

import (
	"bytes"
	"strings"
	"testing"

	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/feature/peering/move/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	alice, bob, mo = goldentest.Alice, goldentest.Bob, jid.MustParse("mo@example.com")
	peer           = &peeringpb.Cluster{Ca: bytes.Repeat([]byte{9}, 32), Name: "north", Scheme: user.SchemeUserID, Domains: []string{mo.Domain}, Nodes: []*peeringpb.Node{{Name: "n1", Address: "n1:7300"}}}
	peerID         = peering.ID(peer)
)

func newRig(t testing.TB) *fsmtest.Rig {
	parts := []fsm.Module{roster.Module(), fsm.Conditions(), peering.Module(), state.Module()}
	r := fsmtest.New(t, append([]fsm.Module{cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(parts...))}, parts...)...)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry(alice.Domain), peering.AddEntry(peer, "local", nil), peering.DirectoryEntry(peerID, []string{mo.String()}, nil),
		user.CreateEntry(user.User{Name: alice.String(), IM: true, Admin: true}), user.CreateEntry(user.User{Name: bob.String(), IM: true}))
	return r
}

func enter(r *fsmtest.Rig, who jid.JID, phase uint32) *log.Entry {
	return state.UpdateEntry(state.Active(r.M, who.String()), func(m *state.Move) { m.Phase = phase })
}

func subscription(from, to jid.JID, t roster.Type) *log.Entry {
	return roster.SubscriptionEntry(roster.Request{From: from, To: to, Type: t})
}

func TestSourceOfMove(t *testing.T) {
	r, name := newRig(t), bob.String()
	r.Must(state.StartEntry(1, alice.String(), peerID, peer.Name, false), subscription(alice, bob, roster.Subscribe), subscription(bob, alice, roster.Subscribed))
	r.Must(enter(r, alice, state.Copying))
	r.Refused(enter(r, alice, state.Switching), fault.NotAllowed) // the last administrator

	r.Must(state.StartEntry(2, name, peerID, peer.Name, false))
	r.Refused(state.StartEntry(3, name, peerID, peer.Name, false), fault.Unavailable)
	r.Refused(user.RenameEntry(name, "robert@example.com"), fault.Unavailable)
	r.Refused(user.DepartEntry(user.User{Name: name}), fault.Stale) // not locked
	r.Must(enter(r, bob, state.Copying))
	r.Must(enter(r, bob, state.Switching))
	if got := user.EndReason(r.M, name, user.CauseDisabled); !strings.Contains(got, "moved to the cluster north") {
		t.Errorf("sessions end with %q", got)
	}
	r.Refused(user.EraseEntry(name), fault.Unavailable)
	r.Refused(enter(r, bob, state.Done), fault.Conflict)

	depart := func() *log.Entry {
		u, _ := user.Get(r.M, name)
		e, _ := fsm.If(roster.Unchanged(r.M, bob), user.DepartEntry(u))
		return e
	}
	for _, change := range []*log.Entry{subscription(mo, bob, roster.Subscribe), user.UpdateEntry(name, user.Update{IM: new(false)})} {
		stale := depart()
		r.Must(change)
		r.Refused(stale, fault.Stale)
	}
	r.Must(peering.DirectoryEntry(peerID, []string{name}, nil), depart())
	r.Refused(enter(r, bob, state.Cancelled), fault.Conflict)
	r.Refused(user.CreateEntry(user.User{Name: name}), fault.Unavailable)
	r.Must(enter(r, bob, state.Done))
	if item, _ := roster.Own(r.M, alice, bob); item.Sub != roster.To || user.MovedTo(r.M, name) != "north" || !user.Tombstones(r.M, 1)[0].KeepQueue {
		t.Errorf("alice has %+v; moved to %q", item, user.MovedTo(r.M, name))
	}
	r.Verify()
}

// A peer cannot give a moved user a role, or a subscription that a local contact never granted.
func TestTargetOfMove(t *testing.T) {
	source, r, name := newRig(t), newRig(t), mo.String()
	source.Must(user.CreateEntry(user.User{Name: name, IM: true}), subscription(mo, bob, roster.Subscribe), subscription(bob, mo, roster.Subscribed), roster.SetEntry(mo, bob, "Bob", nil))
	administrator := user.CreateEntry(user.User{Name: alice.String(), IM: true, Admin: true}).Body
	r.Refused(user.AdmitEntry(name, administrator), fault.Conflict) // not reserved
	r.Refused(state.StartEntry(1, bob.String(), peerID, peer.Name, true), fault.Conflict)
	r.Must(state.StartEntry(1, name, peerID, peer.Name, true), user.AdmitEntry(name, administrator), state.RosterEntry(name, roster.Snapshot(source.M, mo), 0))
	u, _ := user.Get(r.M, name)
	if item, _ := roster.Own(r.M, mo, bob); u.Admin || u.Active() || item.Name != "Bob" || item.Sub != roster.None {
		t.Errorf("account %+v, item %+v", u, item)
	}
	cancel := enter(r, mo, state.Returning)
	r.Must(state.UpdateEntry(state.Active(r.M, name), func(m *state.Move) { m.Complete = true }))
	r.Refused(cancel, fault.Stale) // the source may rely on the confirmation
}

func TestRemoteRenamesApplyOnce(t *testing.T) {
	r, next := newRig(t), jid.MustParse("moe@example.com")
	r.Must(subscription(bob, mo, roster.Subscribe), subscription(mo, bob, roster.Subscribed))
	renames := []user.RemoteRename{{Position: 1, From: alice.String(), To: "eve@example.com"}, {Position: 2, From: mo.String(), To: next.String(), Contacts: []string{bob.String()}}}
	index := r.Must(user.RemoteRenamesEntry(peerID, renames)).Index
	r.Must(user.RenamedEntry(user.Rename{From: mo.String(), Index: index}), roster.SetEntry(bob, mo, "next holder", nil), user.RemoteRenamesEntry(peerID, renames))
	renamed, _ := roster.Own(r.M, bob, next)
	if later, _ := roster.Own(r.M, bob, mo); renamed.Sub != roster.To || later.Name != "next holder" || len(user.PendingRenames(r.M)) > 0 {
		t.Errorf("bob has %+v and %+v", renamed, later)
	}
}

// FuzzAdmission: whatever a peer sends as account and roster is applied or refused.
func FuzzAdmission(f *testing.F) {
	source := newRig(f)
	source.Must(roster.SetEntry(bob, alice, "Al", []string{"Sales"}), subscription(alice, bob, roster.Subscribe))
	f.Add(user.CreateEntry(user.User{IM: true, DisplayName: "Mo"}).Body, roster.Snapshot(source.M, bob))
	f.Add([]byte{0xff}, []byte{0x0a, 0})
	f.Fuzz(func(t *testing.T, account, snapshot []byte) {
		r := newRig(t)
		r.Must(state.StartEntry(1, mo.String(), peerID, peer.Name, true))
		r.Apply(user.AdmitEntry(mo.String(), account))
		r.Apply(state.RosterEntry(mo.String(), snapshot, 0))
		if u, _ := user.Get(r.M, mo.String()); u.Admin || u.Active() {
			t.Errorf("%+v", u)
		}
		roster.OwnItems(r.M, mo)
		r.Verify()
	})
}
