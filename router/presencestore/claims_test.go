package presencestore

import (
	"testing"

	"muster/internal/jid"
)

// TestLateRowOfAnEarlierClaim: node 1's stream delivers a row and its removal after the session has resumed at node 2.
func TestLateRowOfAnEarlierClaim(t *testing.T) {
	user := jid.MustParse("alice@example.com")
	row := func(claims, version uint64) Row {
		return Row{User: user, Resource: "phone", Session: 7, Claims: claims, Version: version, Presence: []byte("here")}
	}
	receive := func(b *bench, from uint32, kind byte, r Row) {
		t.Helper()
		origin := own{inc: 100}
		if err := b.Apply(from, appendOperation(origin.header(nil), &operation{kind: kind, row: r})); err != nil {
			t.Fatal(err)
		}
	}
	owner, third := open(t, 2), open(t, 3)
	if _, err := owner.Put(row(2, 0)); err != nil {
		t.Fatal(err)
	}
	receive(third, 2, opPut, row(2, 1))
	for _, b := range []*bench{owner, third} {
		receive(b, 1, opPut, row(1, 1))
		receive(b, 1, opDelete, row(0, 2))
		if _, err := b.Put(row(1, 0)); err != nil {
			t.Fatal(err)
		}
		b.want(t, "alice/phone none → 2:here")
		if got, _ := b.Row(user, "phone"); got.Claims != 2 {
			t.Errorf("node %d has %+v", b.self, got)
		}
	}
}
