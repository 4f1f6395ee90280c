package rooms

import (
	"fmt"
	"testing"

	message "muster/feature/messaging/message/state"
	"muster/fsm/fsmtest"
	"muster/router"
)

func TestLostSessionsDecodeOnlyChangedRecords(t *testing.T) {
	const sessions, lobby, other = 200, "lobby@conference.x.test", "other@conference.x.test"
	rig := fsmtest.NewMessage(t, message.Module())
	record := func(id uint64, node uint32, claims uint64, room string) {
		key := router.ServiceAttr + room
		rig.Must(message.SessionEntry(message.Session{ID: id, User: "lea@x.test", Resource: fmt.Sprint(id), Key: []byte("k"),
			Node: node, Incarnation: 1, Claims: claims, Marks: map[string]string{key: "seat"}}, []string{key}))
	}
	for id := range uint64(sessions) {
		record(id+1, uint32(id%2+1), 0, lobby)
	}

	var l lostSessions
	up := map[uint32]uint64{1: 1}
	check := func(when string, wantDecoded, down, claimed int) {
		t.Helper()
		before := l.records
		l.scan(rig.M, up)

		decoded := 0
		for sum, seats := range l.records {
			if old, known := before[sum]; !known || len(seats) > 0 && (len(old) == 0 || &old[0] != &seats[0]) {
				decoded++
			}
		}
		if decoded != wantDecoded || len(l.down[lobby]) != down || len(l.claimed[lobby]) != claimed {
			t.Errorf("%s: %d decoded, %d down, %d claimed", when, decoded, len(l.down[lobby]), len(l.claimed[lobby]))
		}
	}
	check("at first", sessions, sessions/2, 0)
	check("without a change", 0, sessions/2, 0)

	record(2, 1, 1, lobby)
	record(4, 2, 0, other)
	rig.Must(message.ForgetEntry(message.Ended{Session: 6}))
	check("after a resumption, a leave and an expiry", 2, sessions/2-3, 1)

	up = map[uint32]uint64{1: 2}
	check("after a restart", sessions-1, sessions-2, 0)
}
