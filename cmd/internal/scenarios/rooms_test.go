package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// roomAt finds a room whose home is a node.
func roomAt(t *testing.T, w *world, node uint32) jid.JID {
	t.Helper()
	for i := range 100 {
		room := jid.JID{Local: fmt.Sprint("room", i), Domain: "conference." + domain}
		if home, ok := w.router.ServiceHome(room); ok && home == node {
			return room
		}
	}
	t.Fatalf("no room is at node %d", node)
	return jid.JID{}
}

// bodies returns what was said in a room, as a client heard it, and forgets all it got.
func (c *client) bodies() (all []string) {
	for _, p := range c.take() {
		if ch, ok := p.Child(stanza.NSClient, "body"); ok && p.MessageType() == stanza.TypeGroupchat {
			all = append(all, p.Element(ch).Text())
		}
	}
	return all
}

func enter(w *world, room jid.JID, names ...string) {
	for i, name := range names {
		local, _, _ := strings.Cut(name, "/")
		w.client(name).send(fmt.Sprintf("<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>", room, local))
		if i == 0 {
			w.client(name).send(fmt.Sprintf("<iq type='set' id='i' to='%s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>", room))
		}
	}
}

func say(w *world, name string, room jid.JID, text string) {
	w.client(name).send(fmt.Sprintf("<message type='groupchat' to='%s'><body>%s</body></message>", room, text))
}

// TestRoomOutlivesItsNode: the occupants of a room whose node dies are in it still, hear of no leave, and miss nothing.
func TestRoomOutlivesItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 3)
		names := []string{"alice/a", "bob/b", "carol/c"}
		for i, name := range names {
			local, _, _ := strings.Cut(name, "/")
			w.addUser(local, false)
			w.step(fmt.Sprintf("home %s %d", local, 1+i)) // the last one at the node that dies
			w.loginAt(uint32(2-i%2), name).send("<presence/>")
		}
		enter(w, room, names...)
		w.client("alice/a").send(fmt.Sprintf("<iq type='set' id='k' to='%s'><query xmlns='http://jabber.org/protocol/muc#admin'><item nick='carol' role='none'/></query></iq>", room))
		w.client("carol/c").send(fmt.Sprintf("<presence to='%s/carol'><x xmlns='http://jabber.org/protocol/muc'/></presence>", room))
		for _, name := range names {
			c := w.client(name)
			c.take()
			c.seen = nil
		}
		say(w, "bob/b", room, "before")
		for _, name := range names {
			if got := w.client(name).bodies(); len(got) != 1 {
				t.Fatalf("%s heard %q before the node died", name, got)
			}
		}

		w.die(3)
		say(w, "alice/a", room, "while nobody knows")
		time.Sleep(3 * time.Second)
		w.down(3)
		time.Sleep(5 * time.Second)
		say(w, "carol/c", room, "after")
		for _, name := range names {
			c := w.client(name)
			for _, p := range c.seen {
				if p.Kind == stanza.KindPresence && p.Type == stanza.TypeUnavailable {
					t.Errorf("%s was told that somebody left: %s", name, p.AppendTo(nil))
				}
			}
			if got := fmt.Sprint(c.bodies()); got != "[while nobody knows after]" {
				t.Errorf("%s heard %s", name, got)
			}
		}
		w.step("close carol/c")
		w.step("alice/a < <presence type='unavailable' from='" + room.String() + "/carol' to='alice@example.com/a'>...</presence>")
	})
}

// TestRoomTellsWhoWentWithItsNode: somebody whose client was at the node that died with the room, and cannot come back, is seen to leave.
func TestRoomTellsWhoWentWithItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 3)
		for i, name := range []string{"alice", "bob", "carol"} {
			w.addUser(name, false)
			w.step(fmt.Sprintf("home %s 1", name))
			w.loginAt(uint32(i+1), name+"/x").send("<presence/>")
		}
		enter(w, room, "alice/x", "bob/x", "carol/x")
		time.Sleep(10 * time.Second) // more recent joins would be repeated
		w.step("forget")
		w.die(3)
		time.Sleep(3 * time.Second)
		w.down(3)
		time.Sleep(5 * time.Second)
		for _, name := range []string{"alice", "bob"} {
			w.step(fmt.Sprintf("%s/x < <presence type='unavailable' from='%s/carol' to='%s@example.com/x'>...</presence>", name, room, name))
		}
		w.step("quiet alice/x")
	})
}

// TestModeratedMessage: a moderator takes back what somebody said, and everybody hears which message it was.
func TestModeratedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		room := jid.JID{Local: "x", Domain: "conference." + domain}
		for _, name := range []string{"alice", "bob"} {
			w.addUser(name, false)
			w.login(name + "/x").send("<presence/>")
		}
		enter(w, room, "alice/x", "bob/x")
		w.step("forget")
		say(w, "bob/x", room, "nonsense")
		said := w.client("alice/x").take()[0]
		ch, ok := said.Child(stanza.NSStanzaID, "stanza-id")
		if !ok {
			t.Fatalf("no id in %s", said.AppendTo(nil))
		}
		w.client("alice/x").send(fmt.Sprintf("<iq type='set' id='1' to='%s'><moderate xmlns='urn:xmpp:message-moderate:1' id='%s'><retract xmlns='urn:xmpp:message-retract:1'/><reason>no</reason></moderate></iq>",
			room, said.Element(ch).Attr("id")))
		w.step("forget") // bob's own
		enter(w, room, "bob/x")
		id := said.Element(ch).Attr("id")
		told := false
		for _, p := range w.client("bob/x").take() {
			r, ok := p.Child("urn:xmpp:message-retract:1", "retract")
			told = told || ok && p.From == room && p.Element(r).Attr("id") == id
			if p.Has(stanza.NSClient, "body") {
				t.Errorf("who enters gets %s", p.AppendTo(nil))
			}
		}
		if !told {
			t.Error("nobody hears that the message was taken back")
		}
	})
}

// suspended is a client whose session outlives its node.
type suspended struct{ *client }

// Suspend implements router.Suspender.
func (suspended) Suspend() {}

// TestResumedInRoom: a client whose node died with the room resumes its session elsewhere. Nobody has seen it leave, and it gets what it lacks, once.
func TestResumedInRoom(t *testing.T) {
	for _, home := range []uint32{2, 3} { // where the room is: at a node that stays, and at the client's
		t.Run(fmt.Sprint("room at node ", home), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 3)
				defer w.close()
				w.settle()
				room := roomAt(t, w, home)
				for i, name := range []string{"alice", "carol"} {
					w.addUser(name, false)
					w.step(fmt.Sprintf("home %s %d", name, 1+2*i))
				}
				w.login("alice/x").send("<presence/>")
				old := &client{w: w}
				var err error
				if old.session, err = w.nodes[3].router.Bind(context.Background(), router.BindRequest{User: jid.MustParse("carol@" + domain), Resource: "x", Sink: suspended{old}}); err != nil {
					t.Fatal(err)
				}
				w.clients["carol/x"] = old
				old.send("<presence/>")
				old.session.Record(router.Record{Key: []byte("key"), Timeout: time.Minute})
				enter(w, room, "alice/x", "carol/x")
				say(w, "alice/x", room, "known")
				old.confirm()
				time.Sleep(time.Second) // a room that stays has been told what the client has
				if home == 3 {
					time.Sleep(9 * time.Second) // a new one only knows when the node was lost
				}
				w.step("forget")
				w.die(3)
				say(w, "alice/x", room, "meanwhile")
				time.Sleep(3 * time.Second)
				w.down(3)
				time.Sleep(time.Second)

				back := &client{w: w}
				s, _, err := w.router.Resume(context.Background(), router.ResumeRequest{User: old.session.JID().Bare(), ID: old.session.ID(), Key: []byte("key"), Sink: suspended{back}})
				if err != nil {
					t.Fatal(err)
				}
				back.session, w.clients["carol/x"] = s, back
				time.Sleep(5 * time.Second)
				say(w, "carol/x", room, "back")
				if got := fmt.Sprint(back.bodies()); got != "[meanwhile back]" {
					t.Errorf("who came back heard %s", got)
				}
				for _, p := range w.client("alice/x").seen {
					if p.Kind == stanza.KindPresence && p.Type == stanza.TypeUnavailable {
						t.Errorf("the other was told %s", p.AppendTo(nil))
					}
				}
				if got := fmt.Sprint(w.client("alice/x").bodies()); got != "[meanwhile back]" {
					t.Errorf("the other heard %s", got)
				}
			})
		})
	}
}

// TestRoomOutOfReach: who is at a node that is cut off hears at once that a room cannot be reached, and may try again.
func TestRoomOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 2)
		w.addUser("alice", false)
		w.step("home alice 1")
		w.login("alice/x").send("<presence/>")
		enter(w, room, "alice/x")
		w.step("forget")
		w.router.LeaderContact(time.Minute)
		w.settle()
		say(w, "alice/x", room, "hello")
		w.client("alice/x").send(fmt.Sprintf("<presence to='other@%s/alice'/>", room.Domain))
		got := w.client("alice/x").take()
		if len(got) != 2 {
			t.Fatalf("%d answers, want 2", len(got))
		}
		for _, p := range got {
			if ch, ok := p.Child(stanza.NSClient, "error"); !ok || p.Element(ch).Attr("type") != "wait" {
				t.Errorf("the answer is %s", p.AppendTo(nil))
			}
		}
	})
}

// TestWhoLeftBeforeTheRoomAnswered is not in the room, though it hears of the end of the session before it hears of the wish to enter.
func TestWhoLeftBeforeTheRoomAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 3)
		for _, name := range []string{"alice", "bob"} {
			w.addUser(name, false)
			w.step("home " + name + " 1")
			w.login(name + "/x").send("<presence/>")
		}
		enter(w, room, "alice/x")
		w.net.Cut(host(1), host(3))
		enter(w, room, "bob/x")
		w.die(3)
		w.down(3)
		time.Sleep(50 * time.Millisecond) // the node puts the wish to the room's next home after 100 ms
		bob := w.login("bob/x")
		bob.send("<presence/>")
		time.Sleep(10 * time.Second)
		bob.take()
		w.step("forget")
		say(w, "alice/x", room, "anybody here?")
		if got := bob.bodies(); got != nil {
			t.Errorf("who is not in the room hears %q", got)
		}
		say(w, "bob/x", room, "no")
		w.step("alice/x < <message type='groupchat' from='" + room.String() + "/alice' to='alice@example.com/x'>...</message>")
		w.step("quiet alice/x")
	})
}
