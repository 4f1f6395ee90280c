package router

import (
	"bytes"
	"testing"

	"muster/router/session"
)

func TestDamageCostsOnlyItsSavedSession(t *testing.T) {
	text, err := encodeSessions([]*session.Transfer{{Session: 1, Offered: 777}, {Session: 2, Remote: "<a&b>"}, {Session: 3}})
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.Replace(text, []byte(`"offered":777`), []byte(`"offered":778`), 1)

	intact, damaged := decodeSessions(text[:len(text)-5])
	if damaged != 2 || len(intact) != 1 || intact[0].Session != 2 {
		t.Errorf("%d are damaged, and %+v intact; want only session 2 intact", damaged, intact)
	}
}
