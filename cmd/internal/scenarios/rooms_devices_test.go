package scenarios_test

import (
	"maps"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/router/stanza"
)

// otherDevice logs in another device of an attendee's user, which will use the same nickname.
func (a *attendee) otherDevice(node uint32, resource string) *attendee {
	return &attendee{managedClient: a.w.managedAt(node, a.nick, resource), nick: a.nick, room: a.room, sees: map[string]string{}}
}

// wantStatuses waits, and checks that each attendee is still logged in and shows these statuses of the others.
func wantStatuses(t *testing.T, statuses map[string]string, all ...*attendee) {
	t.Helper()
	time.Sleep(15 * time.Second)

	for _, a := range all {
		want := maps.Clone(statuses)
		delete(want, a.nick)

		a.look(0)
		if ended := a.endedWith(); ended != "" || !maps.Equal(a.sees, want) {
			t.Fatalf("%s shows %v, want %v (stream error: %q)", a.nick, a.sees, want, ended)
		}
	}
}

func (a *attendee) endedWith() stanza.StreamCondition {
	a.conn.mu.Lock()
	defer a.conn.mu.Unlock()
	return a.conn.ended
}

// TestSharedNicknameShowsLatestRemainingStatus checks an occupant who stays, and one who joins after each change.
func TestSharedNicknameShowsLatestRemainingStatus(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"no fault":         func(*world) {},
		"the room moves":   func(w *world) { w.must(cluster.FailoverEntry(3)) },
		"its node crashes": func(w *world) { w.step("kill 3") },
	} {
		t.Run(name, func(t *testing.T) {
			withAttendees(t, 2, nil, func(t *testing.T, w *world, all []*attendee) {
				watcher, phone := all[0], all[1]
				newcomer := watcher.otherDevice(2, "new")
				tablet, laptop := phone.otherDevice(1, "tablet"), phone.otherDevice(2, "laptop")
				want := func(status string) {
					t.Helper()
					w.settle()
					newcomer.enter()
					wantStatuses(t, map[string]string{"u1": status}, watcher, newcomer)
					newcomer.leave()
				}

				laptop.enter()
				want("")
				tablet.status("Reading")
				want("Reading")
				phone.status("On the road")
				want("On the road")
				laptop.status("Presenting")
				want("Presenting")

				fault(w)
				want("Presenting")

				laptop.presence(stanza.TypeUnavailable, "", "<status>Bye</status>")
				want("On the road")
				phone.leave()
				want("Reading")
			})
		})
	}
}

func TestSharedNicknameLosesADeviceWithTheRoomsNode(t *testing.T) {
	withAttendees(t, 2, nil, func(t *testing.T, w *world, all []*attendee) {
		all[1].status("On the road")
		w.settle()
		w.loginAt(3, "u1/laptop").send("<presence to='" + all[1].room.String() + "/u1'><status>Presenting</status></presence>")
		wantStatuses(t, map[string]string{"u1": "Presenting"}, all[0])

		w.step("kill 3")
		wantStatuses(t, map[string]string{"u1": "On the road"}, all[0])
	})
}
