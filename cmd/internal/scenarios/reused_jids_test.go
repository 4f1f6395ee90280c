package scenarios_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering/relay"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/simnet"
	"muster/log"
)

const (
	longID    = "0b9f3a52-7c1e-4d68-9a40-5e2f8c6d1b73"
	holderTag = "urn:xmpp:occupant-id:0"
)

func (m *mucRig) history(who string) string {
	return m.send(who, "<iq type='set' id='q'>%s</iq>", mamQuery)
}

// reuseRig passes the JID of erin from one account to another. Its peer cluster is unreachable and reports no identities.
type reuseRig struct {
	*mucRig
	peer string
}

func withReuse(t *testing.T, name string, test func(r *reuseRig)) {
	withRoom(t, name, "", func(m *mucRig) {
		m.store(cluster.MessageVersionEntry(log.NewestVersion))
		peer := &peeringpb.Cluster{Name: "b", Scheme: user.SchemeUserID, Ca: bytes.Repeat([]byte{1}, 32), Domains: []string{domain}, Nodes: []*peeringpb.Node{{Id: 1, Name: "n1", Address: "b.test:1"}}}
		m.must(peers.AddEntry(peer, "a", nil))
		r := &reuseRig{m, peers.ID(peer)}
		m.must(peers.DirectoryEntry(r.peer, []string{at("remy")}, nil))
		test(r)
	})
}

func (r *reuseRig) create() {
	r.addUser("erin", false)
	r.step("online erin/pc")
}

func (r *reuseRig) delete() {
	r.must(user.EraseEntry(at("erin")))
	r.settle()
}

func (r *reuseRig) rename(from, to string) {
	r.finishRenames()
	r.must(user.RenameEntry(at(from), at(to)))
	r.finishRenames()
	r.step("online " + to + "/pc")
}

func (r *reuseRig) list() {
	r.must(peers.DirectoryEntry(r.peer, []string{at("erin")}, nil))
	r.finishRenames()
}

func (r *reuseRig) unlist() { r.must(peers.DirectoryEntry(r.peer, nil, []string{at("erin")})) }

func (r *reuseRig) deleteOnPeer() {
	r.must(user.RemoteRenamesEntry(r.peer, []user.RemoteRename{{Position: 1, From: at("erin")}}))
}

// say sends a stanza from the present holder, and returns what a local one receives.
func (r *reuseRig) say(xml string) string {
	if r.settle(); user.Exists(r.machine, at("erin")) {
		return r.send("erin", "%s", xml)
	}
	r.fromPeer(strings.Replace(xml, " ", " from='"+at("erin")+"/pc' ", 1))
	return ""
}

// write sends a message from the present holder, and returns it as it goes to the recipient.
func (r *reuseRig) write(to, id, inner string) string {
	r.t.Helper()
	before := r.newest().Number
	if reply := r.say(fmt.Sprintf("<message type='chat' to='%s' id='%s'>%s</message>", to, id, inner)); r.newest().Number <= before {
		r.t.Fatalf("the message was refused: %s", reply)
	}
	return string(r.newest().XML)
}

func (r *reuseRig) newest() (m message.Message) {
	number, _, _ := message.Messages.Range(r.messages).Backward().First()
	m, _ = message.ByNumber(r.messages, number)
	return m
}

func TestNextHolderAmendsOnlyItsOwnMessages(t *testing.T) {
	local, onPeer := (*reuseRig).create, (*reuseRig).list
	for name, row := range map[string]struct{ first, next func(*reuseRig) }{
		"re-created":            {local, func(r *reuseRig) { r.delete(); r.create() }},
		"third holder":          {func(r *reuseRig) { r.create(); r.delete(); r.create() }, func(r *reuseRig) { r.delete(); r.finishRenames(); r.create() }},
		"older account renamed": {local, func(r *reuseRig) { r.delete(); r.rename("carol", "erin") }},
		"predecessor renamed":   {local, func(r *reuseRig) { r.rename("erin", "erin2"); r.create() }},
		"deleted on a peer":     {onPeer, func(r *reuseRig) { r.deleteOnPeer(); r.create() }},
		"no longer listed":      {onPeer, func(r *reuseRig) { r.unlist(); r.create() }},
		"duplicate":             {onPeer, local},
		"re-created on a peer":  {onPeer, func(r *reuseRig) { r.deleteOnPeer(); r.list() }},
		"taken by a peer":       {local, func(r *reuseRig) { r.delete(); r.list() }},
	} {
		withReuse(t, name, func(r *reuseRig) {
			bob := at("bob")
			row.first(r)
			r.write(bob, longID, bodyXML("draft")+"<origin-id xmlns='urn:xmpp:sid:0' id='origin'/>")
			r.write(bob, "edit", correctionXML(longID, "agreed"))
			ids := []string{longID, "origin", "edit", r.idOf("stanza-id", r.received("bob"))}

			row.next(r)
			r.write(bob, "own", bodyXML("typo"))
			r.write(bob, "own2", correctionXML("own", "corrected"))
			for _, id := range ids {
				r.write(bob, "x", retractionXML(id))
			}
			r.has(r.history("bob"), "agreed", "corrected")
			r.lacks(r.history("bob"), "typo", "<retracted")
			message.Walk(r.messages, message.Range{Owner: bob, With: at("erin")}, func(m *message.Message) bool {
				r.lacks(string(m.XML), "agreed", "draft")
				return true
			})
		})
	}
}

func TestPeersUserKeepsTheConversation(t *testing.T) {
	identified := func(r *reuseRig) {
		r.must(log.New(log.PeerDirectory, &peeringpb.Directory{Id: r.peer, Add: []string{at("erin")},
			Identities: &peeringpb.Identities{RenameCursor: user.RenameCursor(r.machine, r.peer), Added: []uint64{1<<40 | 1}}}))
	}
	for name, interruption := range map[string]func(*reuseRig){
		"the duplicate is deleted":          func(r *reuseRig) { r.create(); r.write(at("bob"), "2", bodyXML("duplicate")); r.delete() },
		"the peer lists the user again":     func(r *reuseRig) { r.unlist(); identified(r) },
		"the peer's backup has the account": func(r *reuseRig) { r.deleteOnPeer(); identified(r) },
	} {
		withReuse(t, name, func(r *reuseRig) {
			identified(r)
			r.write(at("bob"), "1", bodyXML("agreed"))
			interruption(r)
			r.finishRenames()
			page, _ := message.Read(r.messages, message.Query{Owner: at("bob"), With: at("erin"), Max: 10})
			if len(page.Messages) != 1 || !bytes.Contains(page.Messages[0].XML, []byte("agreed")) {
				r.t.Errorf("the conversation has %d messages: %s", len(page.Messages), r.history("bob"))
			}
		})
	}
}

func TestNextHolderIsAnotherOccupant(t *testing.T) {
	withReuse(t, "local room", func(r *reuseRig) {
		var occupant string
		for _, inner := range []string{bodyXML("minutes"), retractionXML("1")} {
			r.create()
			r.join("erin", "")
			r.post("erin", "1", inner)
			occupant = r.idOf("occupant-id", string(r.newest().XML))
			r.send("erin", "<message type='chat' id='1' to='%s/alice'>%s</message>", r.room, inner)
			r.leave("erin")
			r.delete()
		}
		for _, got := range []string{r.iq("alice", "set", mamQuery), r.history("alice")} {
			r.has(got, "minutes", "<retract ", occupant)
		}
	})
}

func TestReusedJIDBetweenClusters(t *testing.T) {
	network := simnet.New(1)
	a, b := newPeerWorld(t, network, "a", 1), newPeerWorld(t, network, "b", 1)
	a.addUser("alice", false)
	a.addUser("erin", false)
	b.addUser("bob", false)
	for _, w := range []*world{a, b} {
		w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
	}
	pairWorlds(t, a, b, "bob")
	bob := b.login("bob/pc")
	bob.send("<presence/>")
	await := func(c *client, part string) (got string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !strings.Contains(got, part); time.Sleep(5 * time.Millisecond) {
			for _, p := range c.take() {
				got += string(p.AppendTo(nil))
			}
			if time.Now().After(end) {
				t.Fatalf("no %s in %s", part, got)
			}
		}
		return got
	}
	erin := a.login("erin/pc")
	write := func(id, inner string) {
		erin.send(fmt.Sprintf("<message type='chat' to='%s' id='%s'>%s</message>", at("bob"), id, inner))
	}
	const room = "lobby@conference." + domain
	bob.send("<presence to='" + room + "/bob'><x xmlns='" + nsMUC + "'/></presence>")
	await(bob, "<subject")
	bob.send("<iq type='set' id='unlock' to='" + room + "'><query xmlns='" + nsMUC + "#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>")
	await(bob, "unlock")
	post := func(nick, inner string) {
		alias := "lobby@" + relay.Alias("conference."+domain, "b")
		erin.send("<presence to='" + alias + "/" + nick + "'><x xmlns='" + nsMUC + "'/></presence>")
		await(erin, "<subject")
		erin.send("<message type='groupchat' id='post' to='" + alias + "'>" + inner + "</message>")
	}
	write(longID, bodyXML("agreed"))
	await(bob, "agreed")
	post("first", bodyXML("minutes"))
	await(bob, "minutes")
	a.must(user.EraseEntry(at("erin")))
	for end := time.Now().Add(time.Minute); b.router.IsPeer(jid.MustParse(at("erin"))); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the deletion did not reach the peer")
		}
	}
	a.addUser("erin", false)
	for end := time.Now().Add(time.Minute); !b.router.IsPeer(jid.MustParse(at("erin"))); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the new account did not reach the peer")
		}
	}
	b.finishRenames()
	erin = a.login("erin/laptop")
	write("1", retractionXML(longID))
	write(longID, bodyXML("typo")+"<occupant-id xmlns='"+holderTag+"' id='chosen'/>")
	write("2", correctionXML(longID, "corrected"))
	if got := await(bob, "<replace"); strings.Contains(got, "chosen") {
		t.Errorf("a client has chosen its tag: %s", got)
	}
	bob.send("<iq type='set' id='q'>" + mamQuery + "</iq>")
	if got := await(bob, "<fin"); !strings.Contains(got, "agreed") || strings.Contains(got, "typo") {
		t.Errorf("the archive returns %s", got)
	}
	post("next", retractionXML("post"))
	await(bob, "<retract ")
	bob.send("<iq type='set' id='q' to='" + room + "'>" + mamQuery + "</iq>")
	wantIn(t, await(bob, "<fin"), "minutes")
}
