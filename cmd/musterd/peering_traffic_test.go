package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	"muster/feature/filetransfer/files"
	message "muster/feature/messaging/message/state"
	"muster/feature/presence/composed"
	"muster/feature/presence/pws"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/composedapi"
	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/internal/testutil/slow"
	"muster/log"
)

const trafficWait = 3 * time.Minute // virtual

// meshOfThree peers the clusters a, b and c, with the users alice, bob and carol. c has a second IM domain, with dave.
func meshOfThree(m *nodetest.Mesh, nodesA, nodesB int) (a, b, c *nodetest.Cluster) {
	a, b, c = m.Add("a", nodesA), m.Add("b", nodesB), m.Add("c", 1, "c.example")
	a.CreateUsers("alice")
	b.CreateUsers("bob")
	c.CreateUsers("carol", "dave@c.example")
	m.Peer(a, b, c)
	time.Sleep(2 * time.Second) // the first resynchronization
	return a, b, c
}

func chatTo(from *nodetest.Client, to, body string) {
	from.Send("<message type='chat' to='" + nodetest.User(to).String() + "'><body>" + body + "</body></message>")
}

var bodyPattern = regexp.MustCompile(`<body>([^<]*)</body>`)

// bodiesOf returns the texts that begin with a prefix, as they arrived.
func bodiesOf(cl *nodetest.Client, prefix string) (all []string) {
	for _, xml := range cl.Received("<body>" + prefix) {
		all = append(all, bodyPattern.FindStringSubmatch(xml)[1])
	}
	return all
}

// askIQ sends a request and returns its answer.
func askIQ(cl *nodetest.Client, typ, to, payload string) string {
	id := fmt.Sprint("q", len(cl.Received()))
	if to != "" {
		to = " to='" + to + "'"
	}
	cl.Send("<iq type='" + typ + "' id='" + id + "'" + to + ">" + payload + "</iq>")
	return cl.Expect("<iq", `id="`+id+`"`)
}

func mustContain(t *testing.T, what, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%s lacks %q: %s", what, part, got)
		}
	}
}

// subscribeBoth makes two users mutual contacts by hand.
func subscribeBoth(x, y *nodetest.Client) {
	for _, pair := range [][2]*nodetest.Client{{x, y}, {y, x}} {
		from, to := pair[0], pair[1]
		from.Send("<presence type='subscribe' to='" + to.User.String() + "'/>")
		to.Expect(`type="subscribe"`, from.User.String())
		to.Send("<presence type='subscribed' to='" + from.User.String() + "'/>")
		from.Expect(`type="subscribed"`, `from="`+to.User.String())
	}
}

func showAndSee(c *nodetest.Cluster, subject, watcher *nodetest.Client, status string) {
	subject.Send("<presence><status>" + status + "</status></presence>")
	seesStatus(c, watcher, subject, status)
}

func seesStatus(c *nodetest.Cluster, watcher, subject *nodetest.Client, status string) {
	c.Until(fmt.Sprintf("%s sees %s as %q", watcher.Name(), subject.Name(), status), trafficWait, func() bool { return watcher.Sees(subject) == status })
}

func joinRoom(cl *nodetest.Client, room string) string {
	cl.Forget()
	cl.Send("<presence to='" + room + "/" + cl.User.Local + "'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
	return cl.Expect("<presence", `from="`+room+"/"+cl.User.Local+`"`)
}

// createRoom creates a persistent room with more configuration fields that are on.
func createRoom(owner *nodetest.Client, room string, on ...string) {
	joinRoom(owner, room)
	form := "<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>"
	for _, name := range append(on, "persistentroom", "publicroom") {
		form += "<field var='muc#roomconfig_" + name + "'><value>1</value></field>"
	}
	askIQ(owner, "set", room, "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>"+form+"</x></query>")
}

func sayIn(cl *nodetest.Client, room, body string) {
	cl.Send("<message type='groupchat' to='" + room + "'><body>" + body + "</body></message>")
}

func TestPeerUsersNoticeNothing(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, bob, dave := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("dave@c.example", "desk", nil)

		// Subscriptions and presence, in a shared domain and in one that only the peer has.
		subscribeBoth(alice, bob)
		showAndSee(a, bob, alice, "working")
		showAndSee(a, alice, bob, "reading")
		c.Must(config.SetEntry("presence.auto_approve", "true", 0))
		alice.Send("<presence type='subscribe' to='dave@c.example'/>")
		alice.Expect(`type="subscribed"`, `from="dave@c.example"`)
		showAndSee(a, dave, alice, "travelling")
		phone := a.Login("alice", "phone", nil)
		seesStatus(a, phone, bob, "working")
		mustContain(t, "last activity", askIQ(alice, "get", "bob@sim.test", "<query xmlns='jabber:iq:last'/>"), `seconds="0"`)

		// Composed presence over XMPP, the Presence Web Service and the REST API.
		b.MustDo("presence.override", map[string]any{"user": "bob@sim.test", "state": "in-a-meeting"}, nil)
		alice.Expect(`from="bob@sim.test/Status"`, "meeting")
		var roll composedapi.Roll
		a.MustDo("presence.list", composedapi.People{Users: []string{"bob@sim.test"}}, &roll)
		if roll.People[0].State != composed.InAMeeting {
			t.Errorf("presence.list: %+v", roll)
		}
		service := nodetest.FeatureOf[*pws.Feature](a.AnyReady())
		for watcher, want := range map[string]string{"alice": pwsapi.Busy, "stranger": pwsapi.Unknown} {
			service.Await(t.Context(), nodetest.User(watcher), []jid.JID{bob.User})
			if got := service.Presence(nodetest.User(watcher), bob.User).Basic; got != want {
				t.Errorf("Presence Web Service for %s: %s, want %s", watcher, got, want)
			}
		}

		// Messages, receipts, carbons, offline delivery and both archives.
		askIQ(phone, "set", "", "<enable xmlns='urn:xmpp:carbons:2'/>")
		alice.Send("<message type='chat' id='m1' to='bob@sim.test'><body>hello</body><request xmlns='urn:xmpp:receipts'/></message>")
		bob.Expect("<body>hello</body>", `by="bob@sim.test"`)
		bob.Send("<message type='chat' to='alice@sim.test/desk'><received xmlns='urn:xmpp:receipts' id='m1'/></message>")
		alice.Expect(`<received xmlns="urn:xmpp:receipts" id="m1"`)
		phone.Expect("<sent", "<body>hello</body>")
		phone.Expect(`<received xmlns="urn:xmpp:carbons:2"`, `id="m1"`)
		chatTo(dave, "alice", "from another domain")
		alice.Expect("from another domain")
		chatTo(alice, "carol", "while you were out")
		time.Sleep(time.Second)
		carol := c.Login("carol", "desk", nil)
		carol.Expect("while you were out", "<delay")
		for _, cl := range []*nodetest.Client{alice, bob} {
			askIQ(cl, "set", "", "<query xmlns='urn:xmpp:mam:2'/>")
			cl.Expect("<result", "<body>hello</body>")
		}

		// vCards and PEP with its access models.
		askIQ(bob, "set", "", "<vCard xmlns='vcard-temp'><FN>Bob Builder</FN><PHOTO><TYPE>image/png</TYPE><BINVAL>AAAA</BINVAL></PHOTO></vCard>")
		mustContain(t, "vCard", askIQ(carol, "get", "bob@sim.test", "<vCard xmlns='vcard-temp'/>"), "Bob Builder", "AAAA")
		const devices = "eu.siacs.conversations.axolotl.devicelist"
		alice.Send("<presence><c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='test' ver='v'/></presence>")
		question := regexp.MustCompile(` id="([^"]*)"`).FindStringSubmatch(alice.Expect(`from="bob@sim.test"`, `node="test#v"`))[1]
		alice.Send("<iq type='result' to='bob@sim.test' id='" + question + "'><query xmlns='http://jabber.org/protocol/disco#info'><feature var='" + devices + "+notify'/></query></iq>")
		time.Sleep(time.Second)
		askIQ(bob, "set", "", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='"+devices+"'><item id='current'><list xmlns='eu.siacs.conversations.axolotl'><device id='4711'/></list></item></publish></pubsub>")
		alice.Expect("<event", `<device id="4711"`)
		askIQ(bob, "set", "", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:example:mood'><item><mood xmlns='urn:example:mood'>calm</mood></item></publish></pubsub>")
		items := "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:example:mood'/></pubsub>"
		mustContain(t, "PEP for a contact", askIQ(alice, "get", "bob@sim.test", items), "calm")
		mustContain(t, "PEP for a stranger", askIQ(carol, "get", "bob@sim.test", items), `type="error"`)

		// Search, also while a peer is silent.
		b.CreateUsers("carola")
		m.Settle(a, b)
		search := "<query xmlns='jabber:iq:search'><nick>carol</nick></query>"
		mustContain(t, "search", askIQ(alice, "set", "search.sim.test", search), `jid="carol@sim.test"`, `jid="carola@sim.test"`)
		m.Cut(a, c)
		if got := askIQ(alice, "set", "search.sim.test", search); !strings.Contains(got, "carola@") || strings.Contains(got, "carol@") {
			t.Errorf("search with a silent peer: %s", got)
		}
		m.Heal(a, c)

		// Blocking and walls apply on the side that has them.
		askIQ(bob, "set", "", "<block xmlns='urn:xmpp:blocking'><item jid='alice@sim.test'/></block>")
		seesStatus(a, alice, bob, "")
		alice.Send("<message type='chat' id='blocked' to='bob@sim.test'><body>let me in</body></message>")
		alice.Expect(`id="blocked"`, "service-unavailable")
		askIQ(bob, "set", "", "<unblock xmlns='urn:xmpp:blocking'/>")
		seesStatus(a, alice, bob, "working")
		b.MustDo("wall.set", map[string]any{"name": "w", "side_a": []string{"domain:sim.test"}, "side_b": []string{"domain:c.example"}}, nil)
		dave.Send("<message type='chat' id='walled' to='bob@sim.test'><body>let me in</body></message>")
		dave.Expect(`id="walled"`, `type="error"`)
		if got := bob.Received("let me in"); got != nil {
			t.Errorf("delivered: %q", got)
		}

		// Both clusters record a message.
		for _, cluster := range []*nodetest.Cluster{a, b} {
			cluster.Must(config.SetEntry("compliance.enabled", "true", 0))
		}
		chatTo(alice, "bob", "on the record")
		bob.Expect("on the record")
		for _, cluster := range []*nodetest.Cluster{a, b} {
			if n := recordsWith(cluster, "on the record"); n != 1 {
				t.Errorf("%d compliance records on %s", n, cluster.Name())
			}
		}
		if got := alice.Received("urn:muster:peering"); got != nil {
			t.Errorf("a client saw the link's own stanzas: %q", got)
		}
	})
}

func recordsWith(c *nodetest.Cluster, text string) (n int) {
	for _, r := range compliance.Search(c.AnyReady().Node().Router().Messages(), compliance.Query{Max: 100}, 100).Records {
		if bytes.Contains(r.XML, []byte(text)) {
			n++
		}
	}
	return n
}

func TestPeerRoomsAndFiles(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, bob, carol := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)
		const own, onA = "team@conference.sim.test", "team@conference-a.sim.test"
		createRoom(alice, own, "membersonly")
		createRoom(bob, own)
		sayIn(alice, own, "said on a")
		sayIn(bob, own, "said on b")
		mustContain(t, "services", askIQ(carol, "get", "sim.test", "<query xmlns='http://jabber.org/protocol/disco#items'/>"),
			`"conference.sim.test"`, `"conference-a.sim.test"`, `"conference-b.sim.test"`)
		mustContain(t, "rooms", askIQ(carol, "get", "conference-b.sim.test", "<query xmlns='http://jabber.org/protocol/disco#items'/>"), `jid="team@conference-b.sim.test"`)
		mustContain(t, "members only", joinRoom(bob, onA), "registration-required")

		// Invitations name the room as the recipient knows it, also when a third cluster passes them on.
		alice.Send("<message to='" + own + "'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='bob@sim.test'/></x></message>")
		bob.Expect(`from="`+onA+`"`, "<invite")
		mustContain(t, "join", joinRoom(bob, onA), `code="110"`)
		bob.Expect(`from="`+onA+`/alice"`, "said on a", `by="`+onA+`"`)
		for to, want := range map[*nodetest.Client]string{alice: own, carol: onA} {
			bob.Send("<message to='" + to.User.String() + "'><body>see " + onA + "</body><x xmlns='jabber:x:conference' jid='" + onA + "'/></message>")
			to.Expect(`jid="`+want+`"`, "<body>see "+onA)
		}
		sayIn(bob, onA, "hello from b")
		alice.Expect(`from="`+own+`/bob"`, "hello from b", `by="`+own+`"`)
		bob.Send("<message type='chat' to='" + onA + "/alice'><body>in private</body></message>")
		alice.Expect(`from="`+own+`/bob"`, "in private")
		askIQ(bob, "set", onA, "<query xmlns='urn:xmpp:mam:2'/>")
		bob.Expect("<result", `<message xmlns="jabber:client" from="`+onA+`/alice"`)
		if got := bob.Received(onA, "said on b"); got != nil {
			t.Errorf("two rooms are mixed up: %q", got)
		}

		// A link works on every cluster.
		content := bytes.Repeat([]byte("0123456789"), 150_000)
		store := nodetest.FeatureOf[*files.Feature](a.AnyReady())
		a.Must(config.SetEntry("files.address", "https://files.sim.test", 0))
		if err := store.Begin(); err != nil {
			t.Fatal(err)
		}
		defer store.End()
		slot := askIQ(alice, "get", "upload.sim.test", fmt.Sprintf("<request xmlns='urn:xmpp:http:upload:0' filename='a.txt' size='%d'/>", len(content)))
		put := regexp.MustCompile(`/files/(\w+)/a.txt\?slot=([^"]*)`).FindStringSubmatch(slot)
		if put == nil {
			t.Fatalf("slot: %s", slot)
		}
		if err := store.Receive(t.Context(), put[1], "a.txt", put[2], int64(len(content)), bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		elsewhere := nodetest.FeatureOf[*files.Feature](b.AnyReady())
		file, err := elsewhere.Find(t.Context(), put[1])
		if err != nil {
			t.Fatal(err)
		}
		_, _ = file.Seek(5, io.SeekStart)
		if got, err := io.ReadAll(file); !bytes.Equal(got, content[5:]) || file.Name != "a.txt" {
			t.Errorf("downloaded %d bytes of %q: %v", len(got), file.Name, err)
		}
		if _, err := elsewhere.Find(t.Context(), strings.Repeat("a", 32)); !fault.Is(err, fault.NotFound) {
			t.Errorf("an unknown file: %v", err)
		}
	})
}

func TestPeerLinkIsCut(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, bob, carol := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)
		subscribeBoth(alice, bob)
		showAndSee(a, bob, alice, "before")
		showAndSee(a, alice, bob, "before")
		createRoom(alice, "hall@conference.sim.test")
		joinRoom(bob, "hall@conference-a.sim.test")
		views := nodetest.FeatureOf[*composed.Feature](a.AnyReady())
		viewIs := func(want composed.State) {
			a.Until("the composed presence is "+string(want), trafficWait, func() bool { return composed.StateShown(views.Concealed(bob.User, alice.User)) == want })
		}
		viewIs(composed.Available)

		// More is queued than a window holds, and the other peer does not wait behind it.
		m.Cut(a, b)
		var sent []string
		for i := range 300 {
			sent = append(sent, fmt.Sprint("n", i/2)) // equal messages without an ID are still two
			chatTo(alice, "bob", sent[i])
		}
		chatTo(alice, "carol", "meanwhile")
		if carol.Expect("meanwhile"); alice.Sees(bob) == "" {
			t.Error("the message to another peer waited until the link was down")
		}
		seesStatus(a, alice, bob, "")
		seesStatus(a, bob, alice, "")
		viewIs(composed.Offline)
		alice.Expect(`from="hall@conference.sim.test/bob"`, `type="unavailable"`, `code="333"`)
		bob.Expect(`from="hall@conference-a.sim.test/bob"`, `type="unavailable"`, `code="110"`, `code="333"`)
		bob.Send("<presence><status>during</status></presence>")
		m.Heal(a, b)
		seesStatus(a, alice, bob, "during")
		seesStatus(a, bob, alice, "before")
		viewIs(composed.Available)
		chatTo(alice, "bob", "last")
		if bob.Expect("<body>last"); !slices.Equal(bodiesOf(bob, "n"), sent) {
			t.Errorf("received %q", bodiesOf(bob, "n"))
		}

		// A message bounces at the deadline, and when the peer is removed.
		a.Must(config.SetEntry("federation.patience", "1m", 0))
		m.Cut(a, b)
		alice.Send("<message type='chat' id='late' to='bob@sim.test'><body>late</body></message>")
		alice.Expect(`id="late"`, "remote-server-timeout", "peer cluster b")
		a.Must(config.SetEntry("federation.patience", "48h", 0))
		alice.Send("<message type='chat' id='orphan' to='bob@sim.test'><body>orphan</body></message>")
		time.Sleep(time.Second)
		a.MustDo("peer.remove", peeringapi.Removal{Peer: "b"}, nil)
		alice.Expect(`id="orphan"`, "remote-server-not-found")
	})
}

// Acknowledgements are lost, so everything is sent again after the client has confirmed it and no archive has it.
func TestPeerRepeatsAreDiscarded(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		b.CreateUsers("bob")
		m.Peer(a, b)
		alice, bob := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil)
		createRoom(bob, "hall@conference.sim.test")
		joinRoom(alice, "hall@conference-b.sim.test")
		from, to := b.AnyReady().Name, a.AnyReady().Name
		m.Net.Cut(from, to)
		alice.Send("<message type='chat' to='bob@sim.test'><body>once</body><no-permanent-store xmlns='urn:xmpp:hints'/></message>")
		sayIn(alice, "hall@conference-b.sim.test", "room once")
		bob.Expect("room once")
		time.Sleep(10 * time.Second) // the streams time out
		m.Net.Heal(from, to)
		chatTo(alice, "bob", "last")
		bob.Expect("<body>last")
		alice.Expect("room once")
		if got := append(bodiesOf(bob, "once"), bodiesOf(bob, "room")...); len(got) != 2 {
			t.Errorf("received %q", got)
		}

		// From now on only a can open connections, so it would never learn that bob has left.
		subscribeBoth(alice, bob)
		showAndSee(a, bob, alice, "here")
		m.Net.Reset(to)
		seesStatus(a, alice, bob, "")
	})
}

func TestPeerNodesAreKilled(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 3), m.Add("b", 3)
		a.CreateUsers("alice")
		b.CreateUsers("bob")
		m.Peer(a, b)
		for _, c := range []*nodetest.Cluster{a, b} {
			c.Until("all nodes vote", trafficWait, func() bool { return strings.Count(c.Describe(), "voters [1 2 3]") == 6 })
		}
		const own, onB = "hall@conference.sim.test", "hall@conference-b.sim.test"
		// The nodes that die have the queue and the presence state for bob, and the room.
		hostOf := func(c *nodetest.Cluster, j string) (victim, survivor *nodetest.Host) {
			id, _ := c.AnyReady().Node().Router().ServiceHome(jid.MustParse(j))
			return c.Hosts()[id-1], c.Hosts()[id%3]
		}
		sending, safeA := hostOf(a, "bob@sim.test")
		receiving, _ := hostOf(b, "alice@sim.test")
		hosting, safeB := hostOf(b, own)
		if safeB == receiving {
			safeB = b.Hosts()[receiving.ID%3]
		}
		alice, bob, pad := a.Login("alice", "desk", safeA), b.Login("bob", "desk", safeB), b.Login("bob", "pad", safeB)
		subscribeBoth(alice, bob)
		showAndSee(a, pad, alice, "pad")
		createRoom(bob, own)
		joinRoom(alice, onB)
		time.Sleep(time.Second)
		var sent []string
		for round, victim := range []*nodetest.Host{sending, receiving, hosting} {
			for i := range 40 {
				sent = append(sent, fmt.Sprintf("n%d.%d", round, i))
				chatTo(alice, "bob", sent[len(sent)-1])
			}
			a.Until("the first has arrived", trafficWait, func() bool { return len(bodiesOf(bob, "n")) > len(sent)-40 })
			victim.Kill(100)
			pad.Disconnect(true) // its unavailable presence is lost with the node
			showAndSee(a, bob, alice, fmt.Sprint("round ", round))
			seesStatus(a, alice, pad, "")
			sayIn(alice, onB, fmt.Sprint("room ", round))
			bob.Expect(fmt.Sprint("room ", round))
			alice.Expect(fmt.Sprint("room ", round))
			a.StartAll()
			b.StartAll()
			time.Sleep(time.Second) // a room that has moved copies its remote occupants to its new backup after 200 ms
		}
		chatTo(alice, "bob", "last")
		bob.Expect("<body>last")
		var stored []string
		b.Until("the node has the last message", trafficWait, func() bool {
			stored = nil
			message.Each(safeB.Node().Router().Messages(), "bob@sim.test", 0, 1<<63, false, func(m *message.Message) bool {
				stored = append(stored, string(bodyPattern.FindSubmatch(m.XML)[1]))
				return true
			})
			return slices.Contains(stored, "last")
		})
		if !slices.Equal(stored, append(sent, "last")) {
			t.Errorf("stored %q", stored)
		}
		if got := bodiesOf(alice, "room"); len(got) != 3 {
			t.Errorf("from the room: %q", got)
		}

		// A cluster that restarts quickly has lost its sessions, and the room its occupants.
		b.KillAll()
		b.StartAll()
		seesStatus(a, alice, bob, "")
		alice.Expect(`from="`+onB+`/alice"`, `type="unavailable"`, `code="333"`)
	})
}

// sendAs opens a stream like a node of the cluster, sends one queued stanza and returns the outcome with its reason.
func sendAs(t *testing.T, from *nodetest.Cluster, to, xml string) string {
	t.Helper()
	f := peeringOf(from.AnyReady())
	peer, _ := f.PeerByName(to)
	conn, err := f.Dial(t.Context(), peer.ID, "router")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	body := append(binary.BigEndian.AppendUint64([]byte{0, 0}, uint64(time.Now().UnixNano())), "\x00\x00\x00\x00\x00\x00\x00\x01\x01"+xml...)
	frame := append(binary.AppendUvarint([]byte{'S'}, uint64(len(body))), body...)
	for r := bufio.NewReader(conn); ; frame = []byte{'P', 0} {
		_, _ = conn.Write(frame) // else the read fails
		kind, _ := r.ReadByte()
		size, _ := binary.ReadUvarint(r)
		answer := make([]byte, size)
		if _, err := io.ReadFull(r, answer); err != nil || kind == 0 {
			t.Fatalf("no acknowledgement of %s: %v", xml, err)
		}
		if kind == 'A' {
			return []string{"accepted", "deferred", "refused"}[answer[1]]
		}
	}
}

func TestPeerSpeaksOnlyForItsOwn(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, bob, carol := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)
		for _, row := range []struct{ from, to, want string }{
			{"carol@sim.test/x", "alice@sim.test", "refused"},
			{"alice@sim.test/x", "alice@sim.test", "refused"},
			{"sim.test", "alice@sim.test", "refused"},
			{"room@conference.sim.test", "alice@sim.test", "refused"},
			{"room@conference-a.sim.test", "alice@sim.test", "refused"},
			{"room@conference-c.sim.test", "alice@sim.test", "refused"},
			{"eve@partner.example", "alice@sim.test", "refused"},
			{"nobody@sim.test", "alice@sim.test", "deferred"},
			{"bob@sim.test/x", "carol@sim.test", "deferred"},
			{"bob@sim.test/x", "room@conference-c.sim.test", "refused"},
			{"bob@sim.test/x", "eve@partner.example", "refused"},
			{"bob@sim.test/x", "<", "refused"},
		} {
			if got := sendAs(t, b, "a", "<message type='chat' from='"+row.from+"' to='"+row.to+"'><body>forged</body></message>"); got != row.want {
				t.Errorf("from %s to %s: %s, want %s", row.from, row.to, got, row.want)
			}
		}
		if got := sendAs(t, b, "a", "<iq type='set' id='1' from='bob@sim.test' to='alice@sim.test/desk'><query xmlns='jabber:iq:roster'/></iq>"); got != "refused" {
			t.Errorf("roster push: %s", got)
		}
		sendAs(t, b, "a", "<message type='chat' from='bob@sim.test/x' to='alice@sim.test'><body>genuine</body><stanza-id xmlns='urn:xmpp:sid:0' by='alice@sim.test' id='forged'/></message>")
		alice.Expect("genuine")
		if got := append(alice.Received("forged"), carol.Received("forged")...); got != nil {
			t.Errorf("delivered %q", got)
		}

		// A user writes before the peer's directory has it.
		b.Must(user.CreateEntry(user.User{Name: "new@sim.test", IM: true, Presence: true}))
		chatTo(b.Login("new", "desk", nil), "alice", "I am new")
		alice.Expect("I am new")

		// Presence follows a duplicate when the routing changes from b to c.
		subscribeBoth(alice, bob)
		showAndSee(a, bob, alice, "on b")
		c.CreateUsers("bob")
		c.Must(roster.SubscriptionEntry(roster.Request{From: alice.User, To: bob.User, Type: roster.Subscribe, Approve: true}))
		m.Settle(a, b, c)
		twin := c.Login("bob", "laptop", nil)
		twin.Send("<presence><status>on c</status></presence>")
		twin.Send("<message type='chat' id='twin' to='alice@sim.test'><body>forged</body></message>")
		twin.Expect(`id="twin"`, "duplicate")
		b.Must(user.EraseEntry("bob@sim.test"))
		seesStatus(a, alice, twin, "on c")
		seesStatus(a, alice, bob, "")
	})
}

var peerUsersFlag = flag.Int("peer-users", 60, "users per cluster in TestPeerPresenceAtScale")

// Everybody is online and has contacts on the other cluster when the link fails and returns.
func TestPeerPresenceAtScale(t *testing.T) {
	const contacts = 4
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		n, clusters := *peerUsersFlag, []*nodetest.Cluster{m.Add("a", 1), m.Add("b", 1)}
		name := func(side, i int) string { return fmt.Sprint(clusters[side].Name(), i%n) }
		for side, c := range clusters {
			var names []string
			for i := range n {
				names = append(names, name(side, i))
			}
			c.CreateUsers(names...)
		}
		m.Peer(clusters...)
		var requests []*log.Entry
		for i := range n * contacts { // users of a watch users of b
			watcher, subject := nodetest.User(name(0, i/contacts)), nodetest.User(name(1, i/contacts+i%contacts))
			requests = append(requests, roster.SubscriptionEntry(roster.Request{From: watcher, To: subject, Type: roster.Subscribe}))
		}
		for chunk := range slices.Chunk(requests, 500) {
			clusters[0].Must(chunk...)
		}
		clusters[1].Must(config.SetEntry("presence.auto_approve", "true", 0))
		var clients [2][]*nodetest.Client
		for _, side := range []int{1, 0} { // the pending requests are repeated at login
			for i := range n {
				cl := clusters[side].Login(name(side, i), "desk", nil)
				cl.Send("<presence><status>here</status></presence>")
				clients[side] = append(clients[side], cl)
			}
		}
		allSee := func(status string) {
			done, probes := 0, 0
			var slowest time.Duration
			took := clusters[0].Until("all see "+status, trafficWait, func() bool {
				for done < n*contacts && clients[0][done/contacts].Sees(clients[1][(done/contacts+done%contacts)%n]) == status {
					done++
				}
				probes++
				begun, body := time.Now(), fmt.Sprint("local ", status, probes, ".")
				chatTo(clients[0][0], name(0, 1), body)
				clients[0][1].Expect(body)
				clients[0][1].Forget()
				slowest = max(slowest, time.Since(begun))
				return done == n*contacts
			})
			t.Logf("%d subscriptions show %q after %v; the slowest local message took %v", n*contacts, status, took, slowest)
		}
		allSee("here")
		m.Cut(clusters[0], clusters[1])
		allSee("")
		m.Heal(clusters[0], clusters[1])
		allSee("here")
		for _, cl := range slices.Concat(clients[:]...) {
			if !cl.Online() {
				t.Fatalf("%s was disconnected", cl.Name())
			}
		}
	})
}
