package state_test

import (
	"slices"
	"testing"

	"muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

func TestWalkForAmendmentsSkipsPlainMessages(t *testing.T) {
	r := &rig{fsmtest.NewMessage(t, cluster.MessageModule(), state.Module(), state.PastModule())}
	r.Must(cluster.MessageVersionEntry(log.AmendmentIndex - 1))
	unmarked, _ := r.put(state.Put{})
	r.Must(cluster.MessageVersionEntry(log.AmendmentIndex))

	var amendments []uint64
	for _, child := range []string{
		"<replace xmlns='urn:xmpp:message-correct:0' id='1'/>",
		"<retract xmlns='urn:xmpp:message-retract:1' id='1'/>",
		"<apply-to xmlns='urn:xmpp:fasten:0' id='1'><retract xmlns='urn:xmpp:message-retract:0'/></apply-to>",
	} {
		r.put(state.Put{})
		n, _ := r.put(state.Put{XML: []byte("<message>" + child + "</message>")})
		amendments = append(amendments, n)
		r.put(state.Put{From: bob, To: alice})
	}

	expect := func(owner, other string, want []uint64) {
		t.Helper()
		for _, in := range []state.Range{{}, {With: other}, {Reverse: true}, {With: other, Reverse: true}} {
			in.Owner, in.Amendments = owner, true
			var got []uint64
			state.Walk(r.M, in, func(m *state.Message) bool {
				got = append(got, m.Number)
				return true
			})
			if in.Reverse {
				slices.Reverse(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%+v reads %v, not %v", in, got, want)
			}
		}
		if all := r.with(owner, other); len(all) != 10 {
			t.Errorf("the archive of %s has %v", owner, all)
		}
	}
	expect(alice, bob, append([]uint64{unmarked}, amendments...))
	expect(bob, alice, append([]uint64{unmarked}, amendments...))

	r.Must(state.RenameEntry(user.Rename{From: bob, To: carol, Time: fsmtest.Start}, bob))
	expect(alice, carol, amendments)
	expect(carol, alice, amendments)
}
