package scenarios_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

// confirm has the attendees acknowledge what they were sent, and waits until their session records say so.
func confirm(all ...*attendee) {
	time.Sleep(time.Second)
	for _, a := range all {
		a.look(0)
		a.acknowledge()
	}
	time.Sleep(10 * time.Second)
}

// TestOccupantListAfterALongGap: the changes that a session has missed are minutes old when its home changes.
func TestOccupantListAfterALongGap(t *testing.T) {
	for _, acknowledged := range []bool{false, true} {
		withAttendees(t, 4, nil, func(t *testing.T, w *world, all []*attendee) {
			wantSeen(t, all, false, all...)
			for i, home := range []int{2, 1, 1, 1} {
				w.step(fmt.Sprintf("home u%d %d", i, home))
			}
			time.Sleep(time.Second)
			if acknowledged {
				confirm(all...)
			}

			w.net.Cut(host(2), host(3))
			all[2].leave()
			all[3].status("changed")
			time.Sleep(2 * time.Minute)
			w.step("home u0 1")

			wantStatuses(t, map[string]string{"u1": "", "u3": "changed"}, all[0])
		})
	}
}

// TestSubjectLostInACrashIsSent: the client has confirmed its occupant list, but not the subject that completes the join.
func TestSubjectLostInACrashIsSent(t *testing.T) {
	withAttendees(t, 2, nil, func(t *testing.T, w *world, all []*attendee) {
		confirm(all...)
		a := all[1]
		a.enter()
		time.Sleep(time.Second)
		a.look(1)
		a.acknowledge()
		time.Sleep(10 * time.Second)

		a.last = nil
		w.crash(2)
		a.resume(1)
		confirm(a)
		if a.last == nil || !a.last.Has(stanza.NSClient, "subject") {
			t.Error("the client has no subject")
		}
	})
}

// TestTwoCrashesWithOneRecord: the first resumption finds the room unchanged, and leaves the session record as it is.
func TestTwoCrashesWithOneRecord(t *testing.T) {
	for roomNode := uint32(1); roomNode <= 3; roomNode++ {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 4)
			defer w.close()
			w.settle()
			all := w.attendees(roomAt(t, w, roomNode), 2)
			for _, a := range all {
				a.enter()
			}
			confirm(all...)
			other, a := all[0], all[1]
			other.status("before")
			confirm(all...)

			w.crash(2)
			had := a.h
			a.resume(3)
			confirm(all...)
			if a.h != had+1 { // its self-presence
				t.Errorf("room at node %d: %d stanzas from an unchanged room", roomNode, a.h-had)
			}

			w.crash(3)
			other.status("after")
			other.send("<message type='groupchat' to='" + a.room.String() + "'><body>missed</body></message>")
			a.resume(4)
			wantStatuses(t, map[string]string{"u0": "after", "u1": ""}, all...)
			if !a.last.Has(stanza.NSClient, "body") {
				t.Errorf("room at node %d: the missed message was not sent", roomNode)
			}
		})
	}
}

// TestOccupantWhoJoinsJustBeforeACrashLeaves: only the backup's copy can name an occupant without a session record.
func TestOccupantWhoJoinsJustBeforeACrashLeaves(t *testing.T) {
	withAttendees(t, 3, nil, func(t *testing.T, w *world, all []*attendee) {
		w.addUser("late", false)
		w.step("home late 3")
		late := w.loginAt(3, "late/x").session
		confirm(all...)

		join := stanza.WithInner(stanza.KindPresence, "", "", late.JID(), all[0].room.WithResource("late"), nil)
		if err := late.Receive(t.Context(), join); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
		all[2].look(0)
		if _, shown := all[2].sees["late"]; !shown {
			t.Fatal("the join was not broadcast")
		}

		w.step("kill 3")
		all[2].resume(1)
		wantStatuses(t, map[string]string{"u0": "", "u1": "", "u2": ""}, all...)
	})
}

// TestRoomIsCopiedToANodeThatTakesNoRooms: in a rolling restart, the last node stops before the others have their users back.
func TestRoomIsCopiedToANodeThatTakesNoRooms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		defer w.close()
		w.settle()
		all := w.attendees(roomAt(t, w, 2), 2)
		w.must(cluster.FailoverEntry(1))
		for _, a := range all {
			a.enter()
		}
		w.addUser("late", false)
		w.loginAt(2, "late/x").send("<presence to='" + all[0].room.String() + "/late'/>")
		confirm(all...)

		w.step("kill 2")
		all[1].resume(1)
		wantStatuses(t, map[string]string{"u0": "", "u1": ""}, all...)
	})
}

// TestRoomThatLostItsNumberingResetsSessions: the room's node and its backup crash, together or one after the other.
// All occupants are away meanwhile.
func TestRoomThatLostItsNumberingResetsSessions(t *testing.T) {
	for _, together := range []bool{false, true} {
		withAttendees(t, 3, nil, func(t *testing.T, w *world, all []*attendee) {
			sleeper := all[2]
			backup, _ := w.router.ServiceBackup(sleeper.room)
			survivor := 3 - backup
			confirm(all...)

			// A session that arrives at a node has its view copied to its home.
			w.step(fmt.Sprint("home u2 ", survivor))
			first := sleeper.conn.s
			sleeper.resume(backup)
			first.End(false, nil)
			w.settle()
			sleeper.resume(3)
			confirm(all...)
			all[0].leave()
			all[1].leave()
			time.Sleep(5 * time.Second)

			w.die(3)
			if together {
				w.die(backup)
				w.down(3)
			} else {
				w.down(3)
				time.Sleep(5 * time.Second)
				w.die(backup)
			}
			w.down(backup)
			sleeper.resume(survivor)

			if together {
				wantReset(t, sleeper)
				sleeper = sleeper.otherDevice(survivor, sleeper.nick)
				sleeper.enter()
			}
			wantStatuses(t, nil, sleeper)
		})
	}
}

// TestTooManyMissedDeparturesResetTheSession: a client that has kept up is not affected.
func TestTooManyMissedDeparturesResetTheSession(t *testing.T) {
	slow.Test(t)
	withAttendees(t, 3, []string{"presence.max_updates", "0"}, func(t *testing.T, w *world, all []*attendee) {
		awake, sleeper, restless := all[0], all[1], all[2]
		w.step("home u0 3")
		w.step("home u2 3")
		confirm(all...)

		w.step("kill 2")
		for i := range 24_001 {
			restless.nick = fmt.Sprint("n", i)
			restless.status("")
		}
		confirm(awake)

		w.step("home u0 1")
		sleeper.resume(1)
		wantReset(t, sleeper)
		wantStatuses(t, map[string]string{restless.nick: ""}, awake)
	})
}

func wantReset(t *testing.T, a *attendee) {
	t.Helper()
	time.Sleep(15 * time.Second)
	if got := a.endedWith(); got != stanza.StreamReset {
		t.Fatalf("%s has the stream error %q, want reset", a.nick, got)
	}
}

// TestRejoinGetsOneOccupantList: the room's answer to a leave is not that of a late join.
func TestRejoinGetsOneOccupantList(t *testing.T) {
	withAttendees(t, 2, nil, func(t *testing.T, _ *world, all []*attendee) {
		a := all[0]
		a.leave()
		confirm(all...)
		a.enter()
		time.Sleep(5 * time.Second)

		lists := 0
		for _, p := range a.conn.Queue().Stanzas {
			if p.Kind == stanza.KindPresence && p.From.Resource == "u1" {
				lists++
			}
		}
		if lists != 1 {
			t.Errorf("got %d occupant lists", lists)
		}
	})
}
