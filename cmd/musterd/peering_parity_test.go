package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/peering/relay"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
)

// parity is the setting of a scenario: a host who owns a members-only room, and a guest who is a member.
type parity struct {
	*testing.T
	near, far       *nodetest.Cluster // of the host and the guest; the same in the local run
	host, guest     *nodetest.Client
	room, guestRoom string // as each addresses it
}

func attributeOf(xml, element, name string) string {
	return regexp.MustCompile("<" + element + `[^>]* ` + name + `="([^"]*)"`).FindStringSubmatch(xml)[1]
}

func itemsOf(cl *nodetest.Client, owner, node string) string {
	return askIQ(cl, "get", owner, "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='"+node+"'/></pubsub>")
}

func configureRoom(owner *nodetest.Client, room, field, value string) {
	askIQ(owner, "set", room, "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_"+field+"'><value>"+value+"</value></field></x></query>")
}

const displayedNode = "urn:xmpp:mds:displayed:0"

func markRead(cl *nodetest.Client, room, id string) {
	cl.Send("<message type='groupchat' to='" + room + "'><displayed xmlns='urn:xmpp:chat-markers:0' id='" + id + "'/><displayed xmlns='" + displayedNode + "'><stanza-id xmlns='urn:xmpp:sid:0' by='" + room + "' id='" + id + "'/></displayed></message>")
}

// enablePush registers the guest for push notifications and returns the push service.
func (p parity) enablePush(policy string) *nodetest.Client {
	name := "push-" + p.guest.User.Local
	p.far.CreateUsers(name)
	p.far.Must(config.SetEntry("push.rooms", policy, 0), config.SetEntry("push.tell_text", "true", 0), config.SetEntry("push.tell_sender", "true", 0))
	service := p.far.Login(name, "gateway", nil)
	subscribeBoth(service, p.guest)
	askIQ(p.guest, "set", "", "<enable xmlns='urn:xmpp:push:0' jid='"+service.User.String()+"/gateway' node='phone'/>")
	return service
}

// closeApp is enablePush for a guest who then disconnects.
func (p parity) closeApp(policy string) *nodetest.Client {
	service := p.enablePush(policy)
	p.guest.Disconnect(true)
	time.Sleep(time.Second)
	return service
}

// meet creates the room and lets the guest join it.
func (p parity) meet() {
	createRoom(p.host, p.room, "membersonly")
	askIQ(p.host, "set", p.room, "<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='member' jid='"+p.guest.User.String()+"'/></query>")
	mustContain(p.T, "join", joinRoom(p.guest, p.guestRoom), `code="110"`)
}

var parityScenarios = []struct {
	name string
	run  func(p parity)
}{
	{"chat-markers", func(p parity) {
		chatTo(p.host, p.guest.User.Local, "hello")
		p.guest.Expect("hello")
		p.guest.Send("<message type='chat' to='" + p.host.User.String() + "'><displayed xmlns='urn:xmpp:chat-markers:0' id='m1'/></message>")
		p.host.Expect("<displayed", `id="m1"`, "<stanza-id")
	}},
	{"presence", func(p parity) {
		subscribeBoth(p.host, p.guest)
		showAndSee(p.near, p.guest, p.host, "working")
	}},
	{"room-markers", func(p parity) {
		sayIn(p.host, p.room, "read this")
		id := attributeOf(p.guest.Expect("read this"), "stanza-id", "id")
		p.host.Expect("read this", `id="`+id+`"`)
		markRead(p.guest, p.guestRoom, id)
		p.host.Expect("<displayed", `id="`+id+`"`)
		mustContain(p.T, "read state", itemsOf(p.guest, "", displayedNode), `id="`+p.guestRoom+`"`, `by="`+p.guestRoom+`"`, id)
	}},
	{"room-moderation", func(p parity) {
		sayIn(p.guest, p.guestRoom, "mistake")
		id := attributeOf(p.host.Expect("mistake"), "stanza-id", "id")
		askIQ(p.host, "set", p.room, "<moderate xmlns='urn:xmpp:message-moderate:1' id='"+id+"'><retract xmlns='urn:xmpp:message-retract:1'/></moderate>")
		p.guest.Expect("<moderated", id, `from="`+p.guestRoom+`"`)
	}},
	{"room-private-message", func(p parity) {
		p.guest.Send("<message type='chat' to='" + p.guestRoom + "/" + p.host.User.Local + "'><body>aside</body></message>")
		p.host.Expect("aside", `from="`+p.room+"/")
		time.Sleep(time.Second)
		askIQ(p.guest, "set", "", "<query xmlns='urn:xmpp:mam:2'/>")
		p.guest.Expect("<result", "aside")
	}},
	{"omemo", func(p parity) { // the ciphertext contains the room's JID, so both must see the same one
		const room = "omemo@rooms-a.sim.test"
		mustContain(p.T, "services", askIQ(p.guest, "get", "sim.test", "<query xmlns='http://jabber.org/protocol/disco#items'/>"), `"rooms-a.sim.test"`, `"`+jid.MustParse(p.guestRoom).Domain+`"`)
		p.room, p.guestRoom = room, room
		p.meet()
		p.host.Send("<message to='" + p.guest.User.String() + "'><x xmlns='jabber:x:conference' jid='" + room + "'/></message>")
		p.guest.Expect("jabber:x:conference", `jid="`+room+`"`)
		const devices = "urn:xmpp:omemo:2:devices"
		host := p.host.User.String()
		configureRoom(p.host, p.room, "whois", "anyone")
		askIQ(p.host, "set", "", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='"+devices+"'><item id='current'><devices xmlns='urn:xmpp:omemo:2'><device id='4711'/></devices></item></publish>"+
			"<publish-options><x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>http://jabber.org/protocol/pubsub#publish-options</value></field><field var='pubsub#access_model'><value>open</value></field></x></publish-options></pubsub>")
		mustContain(p.T, "owners", askIQ(p.guest, "get", p.guestRoom, "<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='owner'/></query>"), host)
		mustContain(p.T, "devices", itemsOf(p.guest, host, devices), "4711")
		p.guest.Send("<message type='groupchat' to='" + p.guestRoom + "'><encrypted xmlns='urn:xmpp:omemo:2'><header sid='1'><keys jid='" + host + "'><key rid='4711'>a2V5</key></keys></header><payload>c2VjcmV0</payload></encrypted></message>")
		p.host.Expect(`<keys jid="`+host+`"`, "c2VjcmV0", `from="`+room+"/")
		p.guest.Expect("c2VjcmV0", `from="`+room+"/", `by="`+room+`"`)
		askIQ(p.guest, "set", p.guestRoom, "<query xmlns='urn:xmpp:mam:2'/>")
		p.guest.Expect("<result", "c2VjcmV0", `from="`+room+"/", `jid="`+p.guest.User.String()+`"`)
	}},
	{"push-members-only", func(p parity) {
		service := p.closeApp("groups")
		sayIn(p.host, p.room, "lunch")
		service.Expect("<notification", "lunch", p.guestRoom)
	}},
	{"push-mention", func(p parity) {
		service := p.closeApp("mentions")
		sayIn(p.host, p.room, "lunch")
		sayIn(p.host, p.room, p.guest.User.Local+": call me")
		mustContain(p.T, "first notification", service.Expect("<notification"), "call me")
	}},
	{"push-asleep", func(p parity) {
		service := p.enablePush("groups")
		sayIn(p.host, p.room, "while awake")
		time.Sleep(time.Second)
		p.guest.Asleep.Store(true)
		sayIn(p.guest, p.guestRoom, "own message")
		time.Sleep(time.Second)
		for _, text := range []string{"lunch", p.guest.User.Local + ": call me", "dinner"} {
			sayIn(p.host, p.room, text)
			time.Sleep(time.Minute) // the unanswered notification expires, and a duplicate would follow
			if got := service.Received("<notification"); len(got) != 1 || !strings.Contains(got[0], text) {
				p.Errorf("notifications for %q: %v", text, got)
			}
			service.Forget()
		}
	}},
	{"push-password", func(p parity) {
		service := p.closeApp("groups")
		askIQ(p.host, "set", p.room, "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_passwordprotectedroom'><value>1</value></field><field var='muc#roomconfig_roomsecret'><value>pw</value></field></x></query>")
		sayIn(p.host, p.room, "lunch")
		service.Expect("<notification", "New message")
	}},
	{"push-wall", func(p parity) {
		service := p.closeApp("groups")
		buildWall(p.far, p.host.User.String(), p.guest.User.String())
		sayIn(p.host, p.room, "secret")
		time.Sleep(2 * time.Second)
		p.far.MustDo("wall.delete", map[string]any{"name": "deal"}, nil)
		awaitWall(p.host.User.Local, p.guest.User.Local, false, p.near)
		sayIn(p.host, p.room, "public")
		mustContain(p.T, "first notification", service.Expect("<notification"), "public")
	}},
	{"wall", func(p parity) {
		buildWall(p.far, p.host.User.String(), p.guest.User.String())
		p.guest.Expect(`type="unavailable"`, `code="321"`)
		mustContain(p.T, "join", joinRoom(p.guest, p.guestRoom), "ethical wall")
		chatTo(p.host, p.guest.User.Local, "secret")
		p.host.Expect("<message", "policy-violation")
	}},
}

// TestPeerParity runs the same scenarios between two local users, and with a peer's user.
func TestPeerParity(t *testing.T) {
	slow.Test(t)
	for _, where := range []string{"local", "peer"} {
		t.Run(where, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b := m.Add("a", 1), m.Add("b", 1)
				a.Must(config.SetEntry("rooms.mesh_name", "rooms-a", 0))
				far, service := a, "@conference.sim.test"
				if where == "peer" {
					far, service = b, "@conference-a.sim.test"
				}
				for _, s := range parityScenarios {
					a.CreateUsers("host-" + s.name)
					far.CreateUsers("guest-" + s.name)
				}
				m.Peer(a, b)
				time.Sleep(2 * time.Second) // the first resynchronization
				for _, s := range parityScenarios {
					t.Log(s.name)
					p := parity{t, a, far, a.Login("host-"+s.name, "desk", nil), far.Login("guest-"+s.name, "phone", nil), s.name + "@conference.sim.test", s.name + service}
					p.meet()
					s.run(p)
				}
			})
		})
	}
}

// TestMeshNameKeepsAliases: rooms.mesh_name never takes over an alias, and the health check reports an unusable value.
func TestMeshNameKeepsAliases(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.Must(config.SetEntry("rooms.names", "conference chat-a", 0))
		m.Peer(a, b)
		f := nodetest.FeatureOf[*relay.Feature](a.AnyReady())
		for name, usable := range map[string]bool{"rooms-a": true, "conference-a": false, "rooms-b": false, "rooms-x": false} {
			a.Must(config.SetEntry("rooms.mesh_name", name, 0))
			time.Sleep(time.Second)
			if got, err := f.Checks()[0].Run(t.Context()); err != nil || got[0].Status.Bad() == usable {
				t.Errorf("%s: %v, %v", name, got, err)
			}
			for own, alias := range map[string]string{"x@conference.sim.test": "x@conference-a.sim.test", "x@chat-a.sim.test": "x@chat-a-a.sim.test"} {
				if f.MapJID(own, true) != alias || f.MapJID(alias, false) != own {
					t.Errorf("%s: %s has lost its alias", name, own)
				}
			}
		}
	})
}

func TestRoomReadStateFollowsAMove(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		m.Peer(a, b)
		const own, onA = "team@conference.sim.test", "team@conference-a.sim.test"
		alice := a.Login("alice", "desk", nil)
		createRoom(alice, own)
		markRead(alice, own, "m1")
		mustContain(t, "read state", itemsOf(alice, "", displayedNode), `id="`+own+`"`)
		acceptMoves(b, "a")
		startMove(a, b, mover)
		awaitPhase(a, "done")
		mustContain(t, "read state", itemsOf(b.Login("alice", "desk", nil), "", displayedNode), `id="`+onA+`"`, `by="`+onA+`"`)
	})
}

func TestPeerReportsOnlyItsOwnRooms(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, _ := meshOfThree(m, 1, 1)
		link := peeringOf(a.AnyReady())
		b, _ := link.PeerByName("b")
		for xml, want := range map[string]string{"<message from='x@conference-c.sim.test/n'/>": "does not belong", "<message from='x@conference.sim.test/n'/>": "does not belong", "<": "malformed"} {
			body, _ := json.Marshal([]map[string][]byte{{"XML": []byte(xml)}})
			_, err := link.Call(t.Context(), b.ID, "push.rooms", body)
			wantRefusal(t, err, want)
		}
	})
}

func TestUnreadCountFollowsAMove(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice", "bob")
		m.Peer(a, b)
		alice, bob := a.Login("alice", "desk", nil), a.Login("bob", "desk", nil)
		for _, text := range []string{"first", "second", "third"} {
			bob.Send("<message type='chat' to='alice@sim.test/desk'><body>" + text + "</body></message>")
			if got := alice.Expect("<message", text); text == "first" {
				markRead(alice, "bob@sim.test", regexp.MustCompile(`<stanza-id [^>]* id="([^"]+)"`).FindStringSubmatch(got)[1])
			}
		}
		time.Sleep(10 * time.Second) // the client confirms them
		acceptMoves(b, "a")
		startMove(a, b, mover)
		awaitPhase(a, "done")
		mustContain(t, "conversation list", askIQ(b.Login("alice", "desk", nil), "get", "", "<inbox xmlns='urn:xmpp:inbox:1'/>"), `total="1" unread="1" all-unread="2"`)
	})
}
