package scenarios_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	archive "muster/feature/messaging/archive/state"
	"muster/feature/messaging/authorship"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering/relay"
	peers "muster/feature/peering/state"
	"muster/feature/peering/state/peeringpb"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/router/stanza"
)

const (
	longID    = "0b9f3a52-7c1e-4d68-9a40-5e2f8c6d1b73"
	holderTag = "urn:xmpp:occupant-id:0"
)

func reactionXML(id, emoji string) string {
	return "<reactions xmlns='urn:xmpp:reactions:0' id='" + id + "'><reaction>" + emoji + "</reaction></reactions>"
}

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
	r.must(user.DeleteEntry(at("erin")))
	r.settle()
}

func (r *reuseRig) purge() {
	r.store(message.PurgeEntry(at("erin"), message.Last(r.messages)+1))
	r.must(user.PurgedEntry(user.Tombstones(r.machine, 1)[0]))
}

func (r *reuseRig) rename(from, to string) {
	r.must(user.RenameEntry(at(from), at(to)))
	r.finishRename()
	r.step("online " + to + "/pc")
}

func (r *reuseRig) finishRename() {
	pending := user.PendingRenames(r.machine)[0]
	tagging := authorship.ForRename(r.machine, pending)
	r.store(tagging.RenameEntry(pending, pending.From), tagging.RenameEntry(pending, at("bob")))
	r.must(user.RenamedEntry(pending))
}

func (r *reuseRig) list() { r.must(peers.DirectoryEntry(r.peer, []string{at("erin")}, nil)) }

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

// write sends a message from the present holder, and returns it as it goes to the recipient, or "" if it is refused.
func (r *reuseRig) write(to, id, inner string) string {
	r.t.Helper()
	before := r.newest().Number
	reply := r.say(fmt.Sprintf("<message type='chat' to='%s' id='%s'>%s</message>", to, id, inner))
	if r.newest().Number <= before {
		r.has(reply, "<forbidden")
		return ""
	}
	return string(r.newest().XML)
}

func (r *reuseRig) newest() (m message.Message) {
	r.messages.ScanBack(message.Messages, nil, nil, func(k, _ []byte) bool {
		m, _ = message.ByNumber(r.messages, binary.BigEndian.Uint64(k))
		return false
	})
	return m
}

func TestNextHolderAmendsOnlyItsOwnMessages(t *testing.T) {
	local, onPeer := (*reuseRig).create, (*reuseRig).list
	for name, row := range map[string]struct{ first, next func(*reuseRig) }{
		"re-created":            {local, func(r *reuseRig) { r.delete(); r.create() }},
		"third holder":          {func(r *reuseRig) { r.create(); r.delete(); r.create() }, func(r *reuseRig) { r.delete(); r.purge(); r.create() }},
		"older account renamed": {local, func(r *reuseRig) { r.delete(); r.purge(); r.rename("carol", "erin") }},
		"predecessor renamed":   {local, func(r *reuseRig) { r.rename("erin", "erin2"); r.create() }},
		"deleted on a peer":     {onPeer, func(r *reuseRig) { r.deleteOnPeer(); r.unlist(); r.create() }},
		"no longer listed":      {onPeer, func(r *reuseRig) { r.unlist(); r.create() }},
		"duplicate":             {onPeer, local},
		"re-created on a peer":  {onPeer, (*reuseRig).deleteOnPeer},
		"taken by a peer":       {local, func(r *reuseRig) { r.delete(); r.list() }},
	} {
		withReuse(t, name, func(r *reuseRig) {
			r.must(archive.SetEntry(jid.MustParse(at("alice")), archive.Prefs{Default: archive.Never}))
			recipients := func() []string {
				if user.Exists(r.machine, at("erin")) {
					return []string{at("bob"), at("alice"), at("remy"), "dan@partner.example"}
				}
				return []string{at("bob"), at("alice")}
			}
			row.first(r)
			for _, to := range recipients() {
				r.write(to, longID, bodyXML("draft")+"<origin-id xmlns='urn:xmpp:sid:0' id='origin'/>")
				r.write(to, "edit", correctionXML(longID, "agreed"))
			}
			ids := []string{longID, "origin", "edit", r.idOf("stanza-id", r.received("bob"))}

			row.next(r)
			for _, to := range recipients() {
				r.write(to, "own", bodyXML("typo"))
				r.has(r.write(to, "own2", correctionXML("own", "corrected")), "<replace")
				for _, id := range ids {
					for _, inner := range []string{correctionXML(id, "forged"), retractionXML(id), retractionXML("own") + "<replace xmlns='urn:xmpp:message-correct:0' id='" + id + "'/>"} {
						r.lacks(r.write(to, "x", inner), "<replace", "<retract")
					}
				}
			}
			for _, id := range ids { // the decoy is not archived, so only the tag separates the accounts
				r.write(at("bob"), id, bodyXML("decoy")+"<no-permanent-store xmlns='urn:xmpp:hints'/>")
				r.write(at("bob"), "y", retractionXML(id)+"<occupant-id xmlns='"+holderTag+"' id=''/>")
			}
			got := r.history("bob")
			r.has(got, "agreed", "corrected")
			r.lacks(got, "typo", "<retracted")
			r.has(r.send("bob", "<iq type='set' id='q'>%s</iq>", mamSearch("agreed")), "agreed")
		})
	}
}

func TestReusedJID(t *testing.T) {
	bob := at("bob")
	reused := func(name string, test func(r *reuseRig)) {
		withReuse(t, name, func(r *reuseRig) {
			r.chat("carol", "bob", "old", bodyXML("same ID"))
			r.create()
			r.lacks(r.write(bob, "old", bodyXML("agreed")+"<occupant-id xmlns='"+holderTag+"' id='forged'/>"), holderTag)
			r.write(bob, "r", reactionXML("question", "yes"))
			r.delete()
			r.purge()
			test(r)
			r.has(r.history("bob"), "agreed")
			r.lacks(r.history("bob"), "typo")
		})
	}
	reused("reactions", func(r *reuseRig) {
		r.create()
		r.lacks(r.write(bob, "1", reactionXML("question", "no")), "<reactions")
		r.write(bob, "2", reactionXML("another", "no"))
		r.has(r.write(bob, "3", reactionXML("another", "yes")), "<reactions")
	})
	reused("multicast", func(r *reuseRig) {
		r.create()
		addresses := "<addresses xmlns='http://jabber.org/protocol/address'><address type='to' jid='" + bob + "'/></addresses>"
		r.lacks(r.write(domain, "1", retractionXML("old")+addresses), "<retract")
		r.write(domain, "2", bodyXML("typo")+addresses)
		r.has(r.write(domain, "3", correctionXML("2", "corrected")+addresses), "<replace")
	})
	reused("later rename", func(r *reuseRig) {
		r.create()
		recipients := []string{bob, at("remy"), "dan@partner.example"}
		for _, to := range recipients {
			r.write(to, "own", bodyXML("typo"))
		}
		r.rename("erin", "erin2") // the new actor has only the archives as proof
		for _, to := range recipients {
			r.has(r.send("erin2", "<message type='chat' to='%s'>%s</message>", to, retractionXML("old")), "<forbidden")
			r.lacks(r.send("erin2", "<message type='chat' to='%s'>%s</message>", to, retractionXML("own")), "<forbidden")
		}
	})
	reused("messages from before the account got the JID", func(r *reuseRig) {
		r.chat("carol", "bob", "own", bodyXML("typo"))
		r.chat("carol", "remy", "own", bodyXML("typo"))
		r.chat("carol", "carol", "own", bodyXML("typo"))
		r.rename("carol", "erin")
		for _, to := range []string{bob, at("remy"), at("erin")} {
			r.has(r.write(to, "1", correctionXML("own", "corrected")), "<replace")
		}
		r.write(bob, "2", retractionXML("old"))
		r.lacks(r.history("bob"), "same ID")
		r.lacks(r.history("erin"), "typo")
	})
	revisions := []string{retractionXML("old"), bodyXML("typo"), correctionXML("1", "corrected"), bodyXML("typo"), retractionXML("3"), bodyXML("typo")}
	reused("revisions from before a rename", func(r *reuseRig) {
		for i, inner := range revisions {
			r.chat("alice", "bob", fmt.Sprint(i), inner)
		}
		r.rename("alice", "erin")
		r.write(bob, "6", retractionXML("5"))
	})
	for _, identity := range []uint64{0, 1<<40 | 1} {
		reused(fmt.Sprint("revisions from before a rename on a peer, identity ", identity), func(r *reuseRig) {
			list := func(name string) {
				r.must(log.New(log.PeerDirectory, &peeringpb.Directory{Id: r.peer, Add: []string{at(name)},
					Identities: &peeringpb.Identities{RenameCursor: user.RenameCursor(r.machine, r.peer), Added: []uint64{identity}}}))
			}
			list("remy")
			for i, inner := range revisions {
				r.fromPeer(fmt.Sprintf("<message type='chat' from='%s/pc' to='%s' id='%d'>%s</message>", at("remy"), bob, i, inner))
			}
			r.must(user.RemoteRenamesEntry(r.peer, []user.RemoteRename{{Position: 1, From: at("remy"), To: at("erin")}}))
			r.finishRename() // before the directory has the new JID
			list("erin")
			r.write(bob, "6", retractionXML("5"))
		})
	}
	reused("rename from another reused JID", func(r *reuseRig) {
		r.chat("carol", "bob", "1", retractionXML("old"))
		r.chat("carol", "bob", "2", bodyXML("minutes"))
		r.must(user.DeleteEntry(at("carol")))
		r.store(message.PurgeEntry(at("carol"), message.Last(r.messages)+1))
		r.must(user.PurgedEntry(user.Tombstones(r.machine, 1)[0]))
		r.rename("alice", "carol")
		r.rename("carol", "erin")
		r.lacks(r.write(bob, "3", retractionXML("2")), "<retract")
		r.has(r.history("bob"), "minutes")
	})
	withReuse(t, "a predecessor's queued message", func(r *reuseRig) {
		r.must(log.New(log.PeerDirectory, &peeringpb.Directory{Id: r.peer, Add: []string{at("remy")}, Identities: &peeringpb.Identities{Added: []uint64{1}}}))
		transmitted := func(m message.Message) string {
			p, err := stanza.ParsePacket(m.XML)
			if err != nil {
				r.t.Fatal(err)
			}
			return string(authorship.ToPeer(r.machine, r.messages, &m, p).AppendTo(nil))
		}
		r.create()
		r.write(at("remy"), "1", bodyXML("agreed"))
		queued := r.newest()
		r.lacks(transmitted(queued), holderTag)
		r.delete()
		r.purge()
		r.create()
		tag := r.idOf("occupant-id", r.write(at("remy"), "2", bodyXML("text")))
		r.has(transmitted(r.newest()), tag)
		r.has(transmitted(queued), holderTag)
		r.lacks(transmitted(queued), tag)
	})
	reused("import", func(r *reuseRig) {
		r.create()
		r.write(bob, "own", bodyXML("typo"))
		m := r.newest()
		r.delete()
		r.purge()
		r.create()
		r.store(message.PastEntry(message.Past{Owner: m.From, Other: bob, Sent: true, ID: "imported", Time: m.Time, XML: m.XML}))
		r.has(r.write(bob, "1", correctionXML("own", "corrected")), "<replace")
	})
	reused("carbons", func(r *reuseRig) {
		r.create()
		phone := r.login("erin/phone")
		phone.send("<iq type='set' id='c'><enable xmlns='urn:xmpp:carbons:2'/></iq>")
		phone.send("<presence/>")
		tag, got := r.idOf("occupant-id", r.write(bob, "1", bodyXML("text"))), ""
		for _, p := range phone.take() {
			got += string(p.AppendTo(nil))
		}
		r.has(got, "<sent", tag)
	})
	reused("local room", func(r *reuseRig) {
		var tag, occupant string
		for _, inner := range []string{bodyXML("minutes"), retractionXML("1")} {
			r.create()
			tag = r.idOf("occupant-id", r.write(bob, "direct", bodyXML("text")))
			r.join("erin", "")
			r.post("erin", "1", inner)
			occupant = r.idOf("occupant-id", string(r.newest().XML))
			r.send("erin", "<message type='chat' id='1' to='%s/alice'>%s</message>", r.room, inner)
			r.leave("erin")
			r.delete()
		}
		for _, got := range []string{r.iq("alice", "set", mamQuery), r.history("alice")} {
			r.has(got, "minutes", "<retract ", occupant)
			r.lacks(got, tag)
		}
	})
	reused("federated room", func(r *reuseRig) {
		r.create()
		const room = "lobby@partner.example"
		post := func(id, inner string) string {
			return r.send("erin", "<message type='groupchat' to='%s' id='%s'>%s</message>", room, id, inner)
		}
		post("own", bodyXML("text"))
		for _, id := range []string{"own", "old"} {
			r.fromPartner(fmt.Sprintf("<message type='groupchat' from='%s/erin' to='%s/pc' id='%s'><body>text</body><stanza-id xmlns='urn:xmpp:sid:0' by='%[1]s' id='s-%[3]s'/></message>", room, at("erin"), id))
		}
		r.has(post("1", retractionXML("s-old")), "<forbidden")
		r.lacks(post("2", retractionXML("s-own")), "<forbidden")
	})
	withReuse(t, "an undone rename is no reuse", func(r *reuseRig) {
		r.create()
		r.rename("erin", "erin2")
		r.rename("erin2", "erin")
		got := r.write(bob, "1", correctionXML("unknown", "text"))
		r.has(got, "<replace")
		r.lacks(got, holderTag)
	})
	withReuse(t, "unrecorded predecessor", func(r *reuseRig) {
		r.store(message.PastEntry(message.Past{Owner: bob, Other: at("erin"), ID: "imported", Time: time.Now().Add(-time.Hour),
			XML: fmt.Appendf(nil, `<message from="%s/pc" to="%s" type="chat" id="%s"><body>agreed</body></message>`, at("erin"), bob, longID)}))
		r.create()
		r.lacks(r.write(bob, "1", retractionXML(longID)), "<retract")
		r.write(bob, longID, bodyXML("decoy"))
		r.write(bob, "2", retractionXML(longID))
		r.has(r.history("bob"), "agreed", "<retracted")
	})
}

func TestReusedJIDBetweenClusters(t *testing.T) {
	network := simnet.New(1)
	a, b := newPeerWorld(t, network, "a", 1), newPeerWorld(t, network, "b", 1)
	a.addUser("alice", false)
	a.addUser("erin", false)
	b.addUser("bob", false)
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
	a.must(user.DeleteEntry(at("erin")))
	for end := time.Now().Add(time.Minute); b.router.IsPeer(jid.MustParse(at("erin"))); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the deletion did not reach the peer")
		}
	}
	a.addUser("erin", false)
	erin = a.login("erin/laptop")
	write("1", retractionXML(longID))
	await(erin, "<forbidden")
	write(longID, bodyXML("typo"))
	write("2", correctionXML(longID, "corrected"))
	wantIn(t, await(bob, "<replace"), holderTag)
	bob.send("<iq type='set' id='q'>" + mamQuery + "</iq>")
	if got := await(bob, "<fin"); !strings.Contains(got, "agreed") || strings.Contains(got, "typo") {
		t.Errorf("the archive returns %s", got)
	}
	post("next", retractionXML("post"))
	await(bob, "<retract ")
	bob.send("<iq type='set' id='q' to='" + room + "'>" + mamQuery + "</iq>")
	wantIn(t, await(bob, "<fin"), "minutes")
}
