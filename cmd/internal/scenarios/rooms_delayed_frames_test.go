package scenarios_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

// roomView returns the occupants that a client shows after these stanzas, as nickname:role, and the message bodies in order.
func roomView(room jid.JID, nick string, got []*stanza.Packet) (occupants, bodies []string) {
	roles := map[string]string{}
	for _, p := range got {
		x, _ := p.Child(stanza.NSMUCUser, "x")
		body, isMessage := p.Child(stanza.NSClient, "body")
		delayedBy, _ := p.DelayedBy()
		switch {
		case p.From.Bare() != room || p.IsError():
		case isMessage && delayedBy != room.String(): // not history (XEP-0045 section 7.2.13)
			bodies = append(bodies, p.Element(body).Text())
		case p.Kind != stanza.KindPresence:
		case p.Type == "":
			roles[p.From.Resource] = p.Element(x).Find(stanza.NSMUCUser, "item").Attr("role")
		case p.From.Resource == nick:
			clear(roles)
		default:
			delete(roles, p.From.Resource)
		}
	}
	for _, nick := range slices.Sorted(maps.Keys(roles)) {
		occupants = append(occupants, nick+":"+roles[nick])
	}
	return occupants, bodies
}

// occupantsOf returns the room's own list in the form of roomView.
func occupantsOf(t *testing.T, w *world, room jid.JID) (all []string) {
	t.Helper()
	answer, err := w.router.Call(context.Background(), room, rpc.Actor[[]byte, []byte]("rooms.show"), nil)
	var shown struct {
		Occupants []struct{ Nickname, Role string }
	}
	if err != nil || json.Unmarshal(answer, &shown) != nil {
		t.Fatalf("%s: %v", answer, err)
	}
	for _, o := range shown.Occupants {
		all = append(all, o.Nickname+":"+o.Role)
	}
	slices.Sort(all)
	return all
}

func changeRole(w *world, room jid.JID, nick, role string) {
	w.client("alice/x").send(fmt.Sprintf("<iq type='set' id='r' to='%s'><query xmlns='%s'><item nick='%s' role='%s'/></query></iq>", room, stanza.NSMUCAdmin, nick, role))
}

func part(c *client, room jid.JID, nick string) {
	c.send(fmt.Sprintf("<presence type='unavailable' to='%s/%s'/>", room, nick))
}

// TestRoomFramesAcrossHomeMoves delays each kind of frame on each link of bob's first home, A. His home moves to B, where a
// later update supersedes the frame, and back to A. The room, bob's client and the room's next node must end up agreeing.
func TestRoomFramesAcrossHomeMoves(t *testing.T) {
	slow.Test(t)
	type scene struct {
		w          *world
		room       jid.JID
		bob, carol *client
	}
	join := func(s scene) { knock(s.bob, s.room) }
	leave := func(s scene) { part(s.bob, s.room, "bob") }
	role := func(role string) func(scene) { return func(s scene) { changeRole(s.w, s.room, "bob", role) } }
	post := func(who, text string) func(scene) { return func(s scene) { say(s.w, who, s.room, text) } }
	carolJoins := func(s scene) { s.carol.send("<presence to='" + s.room.String() + "/carol'/>") }
	nothing := func(scene) {}
	const out, in = "[alice:moderator]", "[alice:moderator bob:participant]"
	for _, tc := range []struct {
		name                string
		before, late, later func(scene)
		want, bodies        string
	}{
		{"join", nothing, join, leave, out, "[]"},
		{"join of a session that ends", nothing, join, func(s scene) { s.w.step("close bob/x") }, out, "[]"},
		{"leave", join, leave, join, in, "[]"},
		{"unavailable presence", join, func(s scene) { s.bob.send("<presence type='unavailable'/>") }, join, in, "[]"},
		{"status update", join, func(s scene) { s.bob.send("<presence to='" + s.room.String() + "/bob'><show>dnd</show></presence>") }, leave, out, "[]"},
		{"own message", join, post("bob/x", "1"), post("bob/x", "2"), in, "[1 2]"},
		{"message", join, post("alice/x", "1"), post("alice/x", "2"), in, "[1 2]"},
		{"last message", join, post("alice/x", "1"), nothing, in, "[1]"},
		{"kick", join, role("none"), nothing, out, "[]"},
		{"kick before a join", join, role("none"), join, in, "[]"},
		{"role", join, role("moderator"), role("visitor"), "[alice:moderator bob:visitor]", "[]"},
		{"role before a kick", join, role("moderator"), role("none"), out, "[]"},
		{"occupant joins", join, carolJoins, func(s scene) { part(s.carol, s.room, "carol") }, in, "[]"},
		{"occupant leaves", func(s scene) { join(s); carolJoins(s) }, func(s scene) { part(s.carol, s.room, "carol") }, carolJoins,
			"[alice:moderator bob:participant carol:participant]", "[]"},
	} {
		for link, peer := range map[string]uint32{"to the room": 3, "to the session": 4} {
			t.Run(tc.name+", link "+link, func(t *testing.T) {
				withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
					w.addUser("carol", false)
					w.step("home carol 1")
					s := scene{w, room, bob, w.login("carol/x")}
					tc.before(s)
					w.net.Cut(host(2), host(peer))
					tc.late(s)
					moveBob(w, 1)
					tc.later(s)
					moveBob(w, 2)
					healLinks(w)
					shown, bodies := roomView(room, "bob", bob.take())
					if want := map[bool]string{true: "[]", false: tc.want}[tc.want == out]; fmt.Sprint(shown) != want && tc.name != "join of a session that ends" {
						t.Errorf("the client shows %v, want %s", shown, want)
					}
					if fmt.Sprint(bodies) != tc.bodies {
						t.Errorf("the client received %v, want %s", bodies, tc.bodies)
					}
					if got := fmt.Sprint(occupantsOf(t, w, room)); got != tc.want {
						t.Errorf("the room has %s, want %s", got, tc.want)
					}
					w.step("kill 3")
					time.Sleep(5 * time.Second)
					if got := fmt.Sprint(occupantsOf(t, w, room)); got != tc.want {
						t.Errorf("the room's next node has %s, want %s", got, tc.want)
					}
				})
			})
		}
	}
}

// TestLeaveLostWithTheHome: the home fails before its leave reaches the room. The session's node reports it.
func TestLeaveLostWithTheHome(t *testing.T) {
	for name, leave := range map[string]func(w *world, bob *client){
		"unavailable": func(_ *world, bob *client) { bob.send("<presence type='unavailable'/>") },
		"logout":      func(w *world, _ *client) { w.step("close bob/x") },
	} {
		t.Run(name, func(t *testing.T) {
			withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
				knock(bob, room)
				w.net.Cut(host(2), host(3))
				leave(w, bob)
				w.step("kill 2")
				time.Sleep(3 * time.Second)
				if bobIsIn(t, w, room) {
					t.Error("the user is still in the room")
				}
			})
		})
	}
}

// received returns what reached the device's current connection.
func (d *device) received() []*stanza.Packet {
	d.wire.mu.Lock()
	defer d.wire.mu.Unlock()
	return slices.Clone(d.wire.sent)
}

// TestRoomStateAfterResumption: while erin's connection is down, the room changes and nodes fail. She resumes at another node.
func TestRoomStateAfterResumption(t *testing.T) {
	slow.Test(t)
	kick := func(m *mucRig) {
		m.has(m.iq("alice", "set", "<query xmlns='"+nsMUC+"#admin'><item nick='erin' role='none'/></query>"), iqAccepted)
	}
	destroy := func(m *mucRig) {
		m.has(m.iq("alice", "set", "<query xmlns='"+nsMUC+"#owner'><destroy/></query>"), iqAccepted)
	}
	for _, tc := range []struct {
		name, want, notice string
		change             func(m *mucRig)
	}{
		{"occupants", "[alice:moderator carol:participant erin:participant]", "", func(m *mucRig) { m.leave("bob"); m.join("carol", "") }},
		{"kick", "[]", `code="307"`, kick},
		{"ban", "[]", `code="301"`, func(m *mucRig) { m.affiliate("erin@"+domain, "outcast") }},
		{"destroyed", "[]", "<destroy", destroy},
		{"created again", "[]", "<destroy", func(m *mucRig) {
			destroy(m)
			m.join("alice", "")
			m.configure("alice", "persistentroom=1")
		}},
	} {
		for _, failure := range []string{"no node", "her node", "the room's node", "both nodes"} {
			withRoom(t, tc.name+", "+failure+" fails", "", func(m *mucRig) {
				m.step("users erin")
				for _, name := range []string{"erin", "alice", "bob", "carol"} {
					m.step("home " + name + " 1")
				}
				m.join("bob", "")
				erin := m.deviceAt(2, "erin/pc")
				erin.send("<presence to='" + m.room.String() + "/erin'/>")
				m.post("alice", "1", "<body>before</body>")
				erin.hear(0, true)
				seen := erin.received()
				m.step("wait 1m")
				if failure == "her node" || failure == "both nodes" {
					m.step("kill 2")
				}
				tc.change(m)
				m.step("wait 3m") // tombstones and the loss window expire
				if failure == "the room's node" || failure == "both nodes" {
					m.step("kill 3")
					m.step("wait 5s")
				}
				m.post("alice", "2", "<body>after</body>")
				if err := erin.move(1); err != nil {
					m.t.Fatal(err)
				}
				m.step("wait 5s")
				var xml []byte
				for _, p := range erin.received() {
					xml = p.AppendTo(xml)
				}
				m.has(string(xml), tc.notice)
				shown, bodies := roomView(m.room, "erin", append(seen, erin.received()...))
				if fmt.Sprint(shown) != tc.want || slices.Contains(bodies, "after") != (tc.notice == "") {
					m.t.Errorf("the client shows %v and %v, want %s", shown, bodies, tc.want)
				}
				m.received("alice")
				erin.send("<message type='groupchat' to='" + m.room.String() + "'><body>back</body></message>")
				if _, bodies := roomView(m.room, "alice", m.client("alice/pc").take()); (len(bodies) == 1) != (tc.notice == "") {
					m.t.Errorf("the owner received %v", bodies)
				}
			})
		}
	}
}

// TestConfirmedKickIsNotRepeated: a client that has the notice does not get it again when it resumes, and may join again.
func TestConfirmedKickIsNotRepeated(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, _ *client) {
		bob := w.deviceAt(4, "bob/phone")
		bob.send("<presence to='" + room.String() + "/bob'/>")
		changeRole(w, room, "bob", "none")
		bob.hear(0, true)
		time.Sleep(time.Second)
		if err := bob.move(1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if slices.ContainsFunc(bob.received(), func(p *stanza.Packet) bool { return p.From.Bare() == room }) {
			t.Error("the room's notice was repeated")
		}
		bob.send("<presence to='" + room.String() + "/bob'/>")
		w.step("kill 3")
		time.Sleep(5 * time.Second)
		if !bobIsIn(t, w, room) {
			t.Error("the stored kick voided the later join")
		}
	})
}

// TestRoomGapAheadOfTheLog: a message's predecessor is lost, and the session's node has neither in its log yet.
func TestRoomGapAheadOfTheLog(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		knock(bob, room)
		say(w, "alice/x", room, "1")
		w.delayMessageLog(4, true)
		w.net.Cut(host(2), host(3))
		say(w, "alice/x", room, "2")
		say(w, "alice/x", room, "3")
		moveBob(w, 1) // the room repeats its last message
		w.delayMessageLog(4, false)
		healLinks(w)
		if got := fmt.Sprint(bob.bodies()); got != "[1 2 3]" {
			t.Errorf("the client received %s", got)
		}
	})
}

// TestReplacedSessionWithAMessageInDoubt: the message reaches the room after the session's end, and must not bring it back.
func TestReplacedSessionWithAMessageInDoubt(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, _ *client) {
		phone := w.login("bob/phone")
		knock(phone, room)
		w.net.Cut(host(2), host(3))
		w.net.Cut(host(1), host(2))
		say(w, "bob/phone", room, "in doubt")
		w.router.LeaderContact(time.Minute)
		w.settle()
		w.login("bob/phone")
		w.router.LeaderContact(0)
		healLinks(w)
		if bobIsIn(t, w, room) {
			t.Error("the replaced session is in the room")
		}
	})
}

// TestResumptionAheadOfTheLog: the room learns of bob's resumption before his home has applied its latest messages.
// Nothing is said afterwards, so no later message reveals the gap.
func TestResumptionAheadOfTheLog(t *testing.T) {
	for name, node := range map[string]uint32{"at the home": 2, "at another node": 1} {
		t.Run(name, func(t *testing.T) {
			withLateNews(t, func(t *testing.T, w *world, room jid.JID, _ *client) {
				bob := w.deviceAt(4, "bob/phone")
				bob.send("<presence to='" + room.String() + "/bob'/>")
				say(w, "alice/x", room, "1")
				bob.hear(0, true)
				w.step("wait 5s")
				w.step("kill 4")
				w.step("wait 5s")

				w.net.Cut(host(2), host(3))
				if err := bob.move(node); err != nil {
					t.Fatal(err)
				}
				w.step("wait 1s")
				w.delayMessageLog(2, true)
				say(w, "alice/x", room, "2")
				say(w, "alice/x", room, "3")
				healLinks(w)
				w.delayMessageLog(2, false)
				w.step("wait 5s")

				if _, bodies := roomView(room, "bob", bob.received()); fmt.Sprint(bodies) != "[2 3]" {
					t.Errorf("the client received %v, want [2 3]", bodies)
				}
			})
		})
	}
}

// TestResumptionSkipsWhatTheHistoryOmitted: the first live message reaches a resumed client before the room's response.
func TestResumptionSkipsWhatTheHistoryOmitted(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, _ *client) {
		say(w, "alice/x", room, "1")
		w.client("alice/x").send("<message type='groupchat' id='omitted' to='" + room.String() + "'><displayed xmlns='" + stanza.NSMarkers + "' id='1'/></message>")
		bob := w.deviceAt(4, "bob/phone")
		bob.send("<presence to='" + room.String() + "/bob'/>")
		bob.hear(0, true)
		w.step("wait 5s")

		w.net.Cut(host(2), host(3))
		if err := bob.move(1); err != nil {
			t.Fatal(err)
		}
		say(w, "alice/x", room, "2")
		healLinks(w)

		if _, bodies := roomView(room, "bob", bob.received()); fmt.Sprint(bodies) != "[2]" {
			t.Errorf("the client received %v, want [2]", bodies)
		}
		if slices.ContainsFunc(bob.received(), func(p *stanza.Packet) bool { return p.ID == "omitted" }) {
			t.Error("the client received a message from before its join")
		}
	})
}
