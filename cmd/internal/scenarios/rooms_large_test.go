package scenarios_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
	"muster/router"
	"muster/router/stanza"
)

// attendee is a resumable client that tracks a room's occupants.
type attendee struct {
	*managedClient
	nick                    string
	room                    jid.JID
	sees                    map[string]string // status by nickname
	others, answers, errors int               // presence about others, self-presence that answers a join, errors
	large                   bool
	last                    *stanza.Packet // message or IQ
}

// attendees logs in the users u0 and up, spread over the nodes, and creates a room that u0 owns.
func (w *world) attendees(room jid.JID, n int) (all []*attendee) {
	for i := range n {
		w.addUser(fmt.Sprint("u", i), false)
	}
	if err := w.call("room.create", map[string]any{"room": room.String(), "owner": "u0@" + domain}, nil); err != nil {
		w.t.Fatal(err)
	}
	w.settle()
	for i := range n {
		nick := fmt.Sprint("u", i)
		c := &managedClient{w: w, node: uint32(1 + i%len(w.nodes)), conn: &managedConn{}}
		s, err := w.nodes[c.node].router.Bind(w.t.Context(), router.BindRequest{User: jid.MustParse(nick + "@" + domain), Resource: nick, Sink: c.conn})
		if err != nil {
			w.t.Fatal(err)
		}
		c.conn.s = s
		s.Record(router.Record{Key: []byte("key"), Timeout: 5 * time.Minute})
		all = append(all, &attendee{managedClient: c, nick: nick, room: room, sees: map[string]string{}})
	}
	return all
}

// presence sends presence to the room without waiting.
func (a *attendee) presence(typ, id, inner string) {
	if err := a.conn.s.Receive(a.w.t.Context(), stanza.WithInner(stanza.KindPresence, typ, id, a.conn.s.JID(), a.room.WithResource(a.nick), []byte(inner))); err != nil {
		a.w.t.Fatal(err)
	}
}

func (a *attendee) enter()          { a.presence("", "join", `<x xmlns="`+stanza.NSMUC+`"/>`) }
func (a *attendee) leave()          { a.presence(stanza.TypeUnavailable, "", "") }
func (a *attendee) status(text any) { a.presence("", "", fmt.Sprintf("<status>%v</status>", text)) }

func (a *attendee) setRole(nick, role string) {
	a.send(fmt.Sprintf("<iq type='set' id='r' to='%s'><query xmlns='%s'><item nick='%s' role='%s'/></query></iq>", a.room, stanza.NSMUCAdmin, nick, role))
}

// look reads all but the last inFlight stanzas.
func (a *attendee) look(inFlight int) {
	a.conn.mu.Lock()
	defer a.conn.mu.Unlock()
	for ; int(a.h-a.conn.acked) < len(a.conn.unacked)-inFlight; a.h++ {
		switch p := a.conn.unacked[a.h-a.conn.acked]; {
		case p.Kind != stanza.KindPresence:
			a.last = p
		case p.From.Bare() != a.room:
		case p.Type == stanza.TypeError:
			a.errors++
		case p.From.Resource == a.nick:
			if a.large = p.Has("urn:muster:rooms", "large"); p.ID == "join" {
				a.answers++
			} else if p.Type != "" {
				clear(a.sees)
			}
		case p.Type == "":
			a.others++
			a.sees[p.From.Resource] = ""
			if status, ok := p.Child(stanza.NSClient, "status"); ok {
				a.sees[p.From.Resource] = p.Element(status).Text()
			}
		default:
			a.others++
			delete(a.sees, p.From.Resource)
		}
	}
}

// wantSeen waits, and checks that each attendee sees exactly these others.
func wantSeen(t *testing.T, all []*attendee, large bool, seen ...*attendee) {
	t.Helper()
	time.Sleep(15 * time.Second)
	for _, a := range all {
		var want []string
		for _, other := range seen {
			if other != a {
				want = append(want, other.nick)
			}
		}
		slices.Sort(want)
		if a.look(0); !slices.Equal(slices.Sorted(maps.Keys(a.sees)), want) || a.large != large {
			t.Fatalf("%s sees %v (large: %v), want %v", a.nick, a.sees, a.large, want)
		}
	}
}

// withAttendees runs a test with a room on the last of three nodes, which all attendees are joining.
func withAttendees(t *testing.T, n int, settings []string, test func(*testing.T, *world, []*attendee)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.startRecording(false)
		for pair := range slices.Chunk(settings, 2) {
			w.must(config.SetEntry(pair[0], pair[1], 0))
		}
		all := w.attendees(roomAt(t, w, 3), n)
		for _, a := range all {
			a.enter()
		}
		test(t, w, all)
	})
}

// stopUnder stops node 3 gracefully, and resumes its clients elsewhere after meanwhile.
func stopUnder(w *world, all []*attendee, meanwhile func()) {
	w.handOver(3)
	meanwhile()
	w.finishStop(3)
	for i, a := range all {
		if a.node == 3 {
			a.resume(uint32(1 + i%2))
		}
	}
}

func TestRepeatedJoinAnnouncesItsStatus(t *testing.T) {
	withAttendees(t, 2, nil, func(t *testing.T, _ *world, all []*attendee) {
		wantSeen(t, all, false, all...)
		all[1].presence("", "join", `<x xmlns="`+stanza.NSMUC+`"/><status>back</status>`)
		if wantSeen(t, all, false, all...); all[0].sees["u1"] != "back" || all[1].answers != 2 {
			t.Errorf("the status is %q after %d answers", all[0].sees["u1"], all[1].answers)
		}
	})
}

func TestPresenceThreshold(t *testing.T) {
	withAttendees(t, 11, []string{"rooms.presence_threshold", "10"}, func(t *testing.T, w *world, all []*attendee) {
		owner := all[0]
		wantSeen(t, all, true, owner)
		owner.setRole("u1", "moderator")
		wantSeen(t, all, true, all[:2]...)
		owner.setRole("u1", "participant")
		all[10].leave()
		all[2].status("hidden")
		wantSeen(t, all[:10], true, owner)
		all[9].leave()
		if wantSeen(t, all[:9], false, all[:9]...); owner.sees["u2"] != "hidden" {
			t.Errorf("the status is %q", owner.sees["u2"])
		}
		all[9].enter()
		wantSeen(t, all[:10], false, all[:10]...)
		w.must(config.SetEntry("rooms.presence_threshold", "5", 0))
		wantSeen(t, all[:10], true, owner)
		w.must(config.SetEntry("rooms.presence_threshold", "0", 0))
		wantSeen(t, all[:10], false, all[:10]...)
	})
}

func TestThresholdChangeSurvivesFailover(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * time.Millisecond, time.Second} {
		withAttendees(t, 6, nil, func(t *testing.T, w *world, all []*attendee) {
			wantSeen(t, all, false, all...)
			w.must(config.SetEntry("rooms.presence_threshold", "5", 0))
			time.Sleep(after)
			stopUnder(w, all, func() {})
			wantSeen(t, all, true, all[0])
		})
	}
}

func TestLargeRoomListsAndAttributes(t *testing.T) {
	withAttendees(t, 5, []string{"rooms.presence_threshold", "2"}, func(t *testing.T, w *world, all []*attendee) {
		wantSeen(t, all, true, all[0])
		a := all[1]
		list := func(set string) (text string) {
			a.send(fmt.Sprintf("<iq type='get' id='l' to='%s'><query xmlns='%s'><set xmlns='%s'>%s</set></query></iq>", a.room, stanza.NSDiscoItems, stanza.NSRSM, set))
			if a.look(0); a.last.Type == stanza.TypeError {
				return "error"
			}
			query := a.last.Element(a.last.Children[0])
			for _, item := range query.All(stanza.NSDiscoItems, "item") {
				text += jid.MustParse(item.Attr("jid")).Resource + " "
			}
			return text + query.Find(stanza.NSRSM, "set").Find(stanza.NSRSM, "count").Text()
		}
		for set, want := range map[string]string{"<max>0</max>": "5", "<max>2</max><after>u1 u1</after>": "u2 u3 5", "<after>u3</after>": "u3 u4 5",
			"<max>1</max><before/>": "u4 5", "<before>u1 u1</before>": "u0 5", "<index>4</index>": "u4 5", "<index>9</index>": "5", "<max>-1</max>": "u0 u1 u2 u3 u4 5"} {
			if got := list(set); got != want {
				t.Errorf("%s: got %q, want %q", set, got, want)
			}
		}
		configure := func(field string) {
			all[0].send(fmt.Sprintf("<iq type='set' id='c' to='%s'><query xmlns='%s'>%s</query></iq>", a.room, stanza.NSMUCOwner, dataForm("", "muc#roomconfig_"+field)))
		}
		for _, field := range []string{"whois=moderators", "whois=anyone", "presencebroadcast=moderator"} {
			configure(field)
			list("")
			listed := strings.Contains(string(a.last.Inner), "u2@")
			all[2].send(fmt.Sprintf("<message type='groupchat' to='%s'><body>hello</body></message>", a.room))
			a.look(0)
			if want := field == "whois=anyone"; listed != want || strings.Contains(string(a.last.Inner), "u2@") != want || a.last.From.Resource != "u2" {
				t.Errorf("%s: the real JID is listed: %v; message: %s", field, listed, a.last.Inner)
			}
		}
	})
}

func TestWallInALargeRoom(t *testing.T) {
	withAttendees(t, 3, []string{"rooms.presence_threshold", "2"}, func(t *testing.T, w *world, all []*attendee) {
		w.step("users alice bob")
		w.separate()
		alice := &attendee{managedClient: w.managedAt(1, "alice", "alice"), nick: "alice", room: all[0].room, sees: map[string]string{}}
		bob := &attendee{managedClient: w.managedAt(2, "bob", "bob"), nick: "bob", room: all[0].room, sees: map[string]string{}}
		for _, step := range []func(){alice.enter, bob.enter, alice.leave, bob.enter, alice.enter} {
			step()
			w.settle()
		}
		for _, a := range []*attendee{alice, bob} {
			if a.look(0); a.answers != 1 || a.errors != 1 {
				t.Errorf("%s joined %d times and was refused %d times", a.nick, a.answers, a.errors)
			}
		}
	})
}

func TestRoomStatusIsRateLimited(t *testing.T) {
	for _, moves := range []bool{false, true} {
		withAttendees(t, 2, nil, func(t *testing.T, w *world, all []*attendee) {
			for i := range 50 {
				all[1].status(i)
			}
			if time.Sleep(2 * time.Second); moves {
				stopUnder(w, all, func() {})
			}
			if wantSeen(t, all, false, all...); all[0].sees["u1"] != "49" || all[0].others > 13 {
				t.Errorf("status %q after %d presences", all[0].sees["u1"], all[0].others)
			}
		})
	}
}

func TestNicknameChangesAreRateLimited(t *testing.T) {
	withAttendees(t, 1, []string{"presence.max_updates", "2"}, func(t *testing.T, w *world, all []*attendee) {
		a := all[0]
		for _, a.nick = range []string{"a", "b", "c"} {
			a.status("")
		}
		time.Sleep(time.Second)
		if a.look(0); a.errors != 1 {
			t.Errorf("%d of three changes were refused", a.errors)
		}
	})
}

// TestCrowdJoinsAtOnce also moves the room, whose copy exceeds a link frame, and checks the attendance records.
func TestCrowdJoinsAtOnce(t *testing.T) {
	slow.Test(t)
	const crowd, seats = 2000, 1900
	settings := []string{"rooms.max_occupants", fmt.Sprint(seats), "rooms.archive_joins", "true", "compliance.enabled", "true"}
	withAttendees(t, crowd, settings, func(t *testing.T, w *world, all []*attendee) {
		time.Sleep(30 * time.Second)
		var in []*attendee
		for _, a := range all {
			if a.look(0); a.answers+a.errors != 1 {
				t.Fatalf("%s got %d confirmations and %d errors", a.nick, a.answers, a.errors)
			} else if a.acknowledge(); a.answers == 1 {
				in = append(in, a)
				a.status(strings.Repeat("x", 500))
			}
		}
		wantSeen(t, in, true, all[0])
		stopUnder(w, all, func() {})
		wantSeen(t, in, true, all[0])
		var list struct{ Occupants []struct{ Away bool } }
		if err := w.call("room.occupants", map[string]any{"room": all[0].room.String()}, &list); err != nil || len(list.Occupants) != len(in) || len(in) < seats {
			t.Errorf("%d occupants, %d confirmed joins: %v", len(list.Occupants), len(in), err)
		}
		w.commit.Store(int64(20 * time.Millisecond))
		for _, a := range in {
			a.leave()
		}
		time.Sleep(30 * time.Second)
		archived := 0
		message.Each(w.messages, all[0].room.String(), 0, message.Last(w.messages)+1, true, func(*message.Message) bool { archived++; return true })
		if recorded := len(w.recorded(0)); recorded != 2*len(in) || archived != 2*len(in) {
			t.Errorf("%d compliance records and %d attendance entries for %d occupants", recorded, archived, len(in))
		}
	})
}

func TestPlannedStopResendsOnlyChanges(t *testing.T) {
	withAttendees(t, 30, nil, func(t *testing.T, w *world, all []*attendee) {
		time.Sleep(2 * time.Second)
		for _, a := range all {
			if a.look(0); a.node != 3 { // the others' positions come from the ledger
				a.acknowledge()
			}
			a.others = 0
		}
		stopUnder(w, all, func() {
			all[0].leave()
			all[1].status("changed")
			time.Sleep(time.Second)
		})
		wantSeen(t, all[1:], false, all[1:]...)
		for _, a := range all[2:] {
			if a.sees["u1"] != "changed" || a.others > 4 { // unacknowledged changes may come twice
				t.Errorf("%s got %d presences, and the status %q", a.nick, a.others, a.sees["u1"])
			}
		}
	})
}

// TestOccupantListsConverge: occupants come, go and change around the threshold while a node stops or crashes.
func TestOccupantListsConverge(t *testing.T) {
	slow.Test(t)
	eachSeed(t, 40, func(t *testing.T, rng *rand.Rand) {
		const threshold = 6
		w := newCluster(t, 3)
		defer w.close()
		w.must(config.SetEntry("rooms.presence_threshold", fmt.Sprint(threshold), 0))
		w.settle()
		all, status := w.attendees(roomAt(t, w, 1+rng.Uint32N(3)), 9)[1:], map[*attendee]string{}
		churn := func(steps int, stopped uint32) {
			for range steps {
				a := all[rng.IntN(len(all))]
				switch _, in := status[a]; {
				case a.node == stopped:
					continue
				case !in:
					a.enter()
					status[a] = ""
				case rng.IntN(3) == 0:
					a.leave()
					delete(status, a)
				default:
					status[a] = fmt.Sprint(rng.Int())
					a.status(status[a])
				}
				time.Sleep(time.Duration(500+rng.IntN(1500)) * time.Millisecond)
				if a.look(0); rng.IntN(2) == 0 {
					a.acknowledge()
				}
			}
		}
		churn(30, 0)
		if rng.IntN(2) == 0 {
			w.handOver(3)
			churn(4, 3)
		}
		w.die(3)
		w.down(3)
		churn(4, 3)
		for _, a := range all {
			if a.node == 3 {
				a.look(rng.IntN(3))
				a.resume(1 + rng.Uint32N(2))
			}
		}
		in := slices.Collect(maps.Keys(status))
		if len(in) > threshold {
			wantSeen(t, in, true)
			return
		}
		wantSeen(t, in, false, in...)
		for _, a := range in {
			for _, other := range in {
				if other != a && a.sees[other.nick] != status[other] {
					t.Errorf("%s has a stale status of %s", a.nick, other.nick)
				}
			}
		}
	})
}

func TestCheckWarnsOfLargeRoomsWithoutThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.must(config.SetEntry("rooms.presence_threshold", "0", 0))
		w.must(config.SetEntry("rooms.max_occupants", "5000", 0))
		for _, want := range []health.Status{health.Warning, health.OK} {
			w.settle()
			got, err := featureOf[*rooms.Feature](w.node).Checks()[0].Run(t.Context())
			if err != nil || got[0].Status != want {
				t.Errorf("got %+v, %v; want %s", got, err, want)
			}
			w.must(config.SetEntry("rooms.presence_threshold", "1000", 0))
		}
	})
}
