package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

func TestSubscriptionFollowsTheAccount(t *testing.T) {
	name, robert, moe := mo.String(), jid.MustParse("robert@example.com"), jid.MustParse("moe@example.com")
	listedBy := func(peerName string) []*log.Entry {
		other := proto.CloneOf(peer)
		other.Ca, other.Name = bytes.Repeat([]byte{7}, 32), peerName
		return []*log.Entry{peering.AddEntry(other, "local", nil), peering.DirectoryEntry(peering.ID(other), []string{name}, nil)}
	}
	unlisted := []*log.Entry{peering.DirectoryEntry(peerID, nil, []string{name})}
	removed := append([]*log.Entry{peering.RemoveEntry(peerID)}, unlisted...)
	duringDuplicate := func(entries ...*log.Entry) []*log.Entry {
		return slices.Concat([]*log.Entry{user.CreateEntry(user.User{Name: name})}, entries, []*log.Entry{user.EraseEntry(name)})
	}
	renamedOnPeer := func(to string) *log.Entry {
		return user.RemoteRenamesEntry(peerID, []user.RemoteRename{{Position: 1, From: name, To: to}})
	}
	for title, tt := range map[string]struct {
		entries        []*log.Entry
		owner, contact jid.JID
		want           roster.Sub
	}{
		"the peer has a new key":         {slices.Concat(removed, listedBy(peer.Name)), bob, mo, roster.From},
		"another peer takes the JID":     {slices.Concat(removed, listedBy("south")), bob, mo, roster.None},
		"a move is learned late":         {slices.Concat(unlisted, listedBy("south")), bob, mo, roster.From},
		"shelved, the owner is renamed":  {duringDuplicate(user.RenameEntry(bob.String(), robert.String())), robert, mo, roster.From},
		"shelved, the owner is replaced": {duringDuplicate(user.EraseEntry(bob.String()), user.CreateEntry(user.User{Name: bob.String()})), bob, mo, roster.None},
		"shelved, renamed on the peer":   {duringDuplicate(renamedOnPeer(moe.String())), bob, moe, roster.From},
		"shelved, deleted on the peer":   {duringDuplicate(renamedOnPeer("")), bob, mo, roster.None},
	} {
		t.Run(title, func(t *testing.T) {
			r := newRig(t)
			r.Must(subscription(mo, bob, roster.Subscribe), subscription(bob, mo, roster.Subscribed))
			r.Must(tt.entries...)
			if item, _ := roster.Own(r.M, tt.owner, tt.contact); item.Sub != tt.want {
				t.Errorf("the subscription is %s, want %s", item.Sub, tt.want)
			}
			r.Verify()
		})
	}
}

func TestIdentityDecidesHandover(t *testing.T) {
	const first, second, inexact = 10<<20 | 1, 30<<20 | 1, 20 << 20
	name, moe := mo.String(), jid.MustParse("moe@example.com")
	south := proto.CloneOf(peer)
	south.Ca, south.Name = bytes.Repeat([]byte{7}, 32), "south"
	listBy := func(id string, who jid.JID, identity, cursor uint64) *log.Entry {
		return peering.UsersEntry(id, []string{who.String()}, nil, peering.Details{Identities: map[string]uint64{who.String(): identity}, RenameCursor: cursor})
	}
	list := func(identity uint64) *log.Entry { return listBy(peerID, mo, identity, 0) }
	rename := func(position uint64, from jid.JID, to string) *log.Entry {
		return user.RemoteRenamesEntry(peerID, []user.RemoteRename{{Position: position, From: from.String(), To: to}})
	}
	create := func(who jid.JID) *log.Entry { return user.CreateEntry(user.User{Name: who.String()}) }
	unlist, unpair := peering.DirectoryEntry(peerID, nil, []string{name}), peering.RemoveEntry(peerID)
	reinstalled := proto.CloneOf(peer)
	reinstalled.Ca = bytes.Repeat([]byte{8}, 32)
	for title, tt := range map[string]struct {
		entries []*log.Entry
		holder  jid.JID // who has the subscription in the end
	}{
		"re-created":            {entries: []*log.Entry{list(second)}},
		"lost, then re-created": {entries: []*log.Entry{unlist, list(second)}},
		"lost, then a known user is renamed to it": {entries: []*log.Entry{listBy(peerID, moe, second, 0), rename(1, moe, name)}},
		"lost, then a new user is renamed to it":   {entries: []*log.Entry{rename(1, moe, name), listBy(peerID, mo, second, 1)}},
		"lost behind a duplicate, then renamed to": {entries: []*log.Entry{create(mo), listBy(peerID, moe, second, 0), rename(1, moe, name), user.EraseEntry(name)}},
		"lost, then an older account is listed":    {entries: []*log.Entry{list(5 << 20)}},
		"renamed again after a restore":            {[]*log.Entry{rename(1, mo, moe.String()), rename(2, mo, moe.String()), listBy(peerID, moe, first, 2)}, moe},
		"lost, a duplicate remains":                {entries: []*log.Entry{listBy(peering.ID(south), mo, second, 0), unlist}},
		"lost, created on another peer":            {entries: []*log.Entry{unlist, listBy(peering.ID(south), mo, second, 0)}},
		"reinstalled":                              {entries: []*log.Entry{unpair, unlist, peering.AddEntry(reinstalled, "local", nil), listBy(peering.ID(reinstalled), mo, second, 0)}},
		"re-created behind a duplicate":            {entries: []*log.Entry{create(mo), list(second), user.EraseEntry(name)}},
		"an older account is re-created":           {entries: []*log.Entry{list(inexact), list(second)}},
		"renamed, then re-created":                 {entries: []*log.Entry{rename(1, mo, moe.String()), listBy(peerID, moe, second, 1)}},
		"listed again":                             {[]*log.Entry{unlist, list(first)}, mo},
		"listed by an earlier release":             {[]*log.Entry{unlist, peering.DirectoryEntry(peerID, []string{name}, nil)}, mo},
		"moved by an earlier release, restored":    {[]*log.Entry{list(inexact), list(first)}, mo},
		"moved while unpaired":                     {[]*log.Entry{unpair, unlist, listBy(peering.ID(south), mo, first, 0)}, mo},
		"renamed onto a freed JID, stale pull": {[]*log.Entry{listBy(peerID, moe, second, 0), rename(1, moe, ""), rename(2, mo, moe.String()),
			listBy(peerID, moe, second, 0), listBy(peerID, moe, first, 2)}, moe},
		"renamed onto a local JID":               {entries: []*log.Entry{create(moe), rename(1, mo, moe.String())}},
		"renamed onto a local JID that is freed": {[]*log.Entry{create(moe), rename(1, mo, moe.String()), user.EraseEntry(moe.String())}, moe},
		"renamed onto a local JID and back":      {[]*log.Entry{create(moe), rename(1, mo, moe.String()), rename(2, moe, name), listBy(peerID, mo, first, 2)}, mo},
		"renamed between local JIDs":             {[]*log.Entry{create(mo), create(moe), rename(1, mo, moe.String()), user.EraseEntry(name), user.EraseEntry(moe.String())}, moe},
	} {
		t.Run(title, func(t *testing.T) {
			r := newRig(t)
			r.Must(peering.AddEntry(south, "local", nil), list(first), roster.IndexEntry(), subscription(mo, bob, roster.Subscribe), subscription(bob, mo, roster.Subscribed))
			r.Must(tt.entries...)
			for _, contact := range []jid.JID{mo, moe} {
				if item, _ := roster.Own(r.M, bob, contact); item.Sub.HasFrom() != (contact == tt.holder) {
					t.Errorf("the subscription with %s is %s", contact, item.Sub)
				}
			}
			r.Verify()
		})
	}
}

func TestDeletionAtEachStepOfTheIndex(t *testing.T) {
	for steps := range 3 {
		r := newRig(t)
		for i := range 1000 { // alice's roster fills the first step
			r.Must(roster.SetEntry(alice, jid.MustParse(fmt.Sprintf("c%d@partner.example", i)), "", nil))
		}
		r.Must(subscription(alice, mo, roster.Subscribe), subscription(bob, mo, roster.Subscribe))
		for range steps {
			r.Must(roster.IndexEntry())
		}
		r.Must(user.RemoteRenamesEntry(peerID, []user.RemoteRename{{Position: 1, From: mo.String()}}))
		if got := roster.Indexed(r.M); got != (steps == 2) {
			t.Errorf("after %d steps, Indexed is %t", steps, got)
		}
		for _, owner := range []jid.JID{alice, bob} {
			if _, ok := roster.Own(r.M, owner, mo); ok {
				t.Errorf("after %d steps, %s keeps the deleted contact", steps, owner)
			}
		}
	}
}

func TestReassigned(t *testing.T) {
	const first, second, inexact = 10<<20 | 1, 30<<20 | 1, 20 << 20
	name := mo.String()
	list := func(identity uint64) *log.Entry {
		return peering.UsersEntry(peerID, []string{name}, nil, peering.Details{Identities: map[string]uint64{name: identity}})
	}
	for title, tt := range map[string]struct {
		entry *log.Entry
		want  bool
	}{
		"listed again":                {list(first), false},
		"unlisted during a move":      {peering.DirectoryEntry(peerID, nil, []string{name}), false},
		"moved by an earlier release": {list(inexact), false},
		"re-created":                  {list(second), true},
		"deleted, still listed":       {user.RemoteRenamesEntry(peerID, []user.RemoteRename{{Position: 1, From: name}}), true},
		"created here":                {user.CreateEntry(user.User{Name: name}), true},
	} {
		r := newRig(t)
		r.Must(list(first), roster.IndexEntry())
		identity := peering.HolderIdentity(r.M, name)
		if r.Must(tt.entry); peering.Reassigned(r.M, name, identity) != tt.want {
			t.Errorf("%s: Reassigned is %t", title, !tt.want)
		}
	}
}
