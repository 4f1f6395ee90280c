package rooms

import (
	"fmt"
	"testing"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/router"
)

// rowCounter counts the rows that are looked up or scanned.
type rowCounter struct {
	fsm.Reader
	rows int
}

func (c *rowCounter) Get(table *fsm.Storage, key []byte) ([]byte, bool) {
	c.rows++
	return c.Reader.Get(table, key)
}

func (c *rowCounter) Scan(table *fsm.Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	c.Reader.Scan(table, prefix, from, func(key, value []byte) bool {
		c.rows++
		return fn(key, value)
	})
}

func TestLostSessionsReadOnlyChangedRecords(t *testing.T) {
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
	check := func(when string, wantRows, down, claimed int) {
		t.Helper()
		read := &rowCounter{Reader: rig.M}
		l.update(read, up)

		seats := map[bool]int{}
		for _, seat := range l.byRoom[lobby] {
			seats[seat.claimed]++
		}
		if read.rows != wantRows || seats[false] != down || seats[true] != claimed {
			t.Errorf("%s: %d read, %d down, %d claimed", when, read.rows, seats[false], seats[true])
		}
	}
	check("at first", sessions, sessions/2, 0)
	check("without a change", 0, sessions/2, 0)

	record(2, 1, 1, lobby)
	record(4, 2, 0, other)
	rig.Must(message.ForgetEntry(message.Ended{Session: 6}))
	for _, id := range []uint64{2, 4, 6} {
		l.changed.add(id)
	}
	check("after a resumption, a leave and an expiry", 3, sessions/2-3, 1)

	for id := range uint64(maxChangedSessions + 1) {
		l.changed.add(id)
	}
	check("after too many changes", sessions-1, sessions/2-3, 1)

	up = map[uint32]uint64{1: 2}
	check("after a restart", sessions-1, sessions-2, 0)
}
