package scenarios_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/log"
)

// mucRig is a persistent room on node 3, owned and joined by alice. Bob, carol and the administrator root are online.
// Its methods take a local user's name, or remoteUser, and return the XML that this user received in response.
type mucRig struct {
	*world
	t       *testing.T
	partner *partner
	room    jid.JID
}

const (
	remoteUser = "dan"
	nsMUC      = "http://jabber.org/protocol/muc"
	mamQuery   = "<query xmlns='urn:xmpp:mam:2'/>"
	infoQuery  = "<query xmlns='http://jabber.org/protocol/disco#info'/>"
	itemsQuery = "<query xmlns='http://jabber.org/protocol/disco#items'/>"
	iqAccepted = `type="result"`
	selfCode   = `code="110"`
)

// withRoom runs a subtest. options are muc#roomconfig fields: "membersonly=1 publicroom=0".
func withRoom(t *testing.T, name, options string, play func(m *mucRig)) {
	t.Run(name, func(t *testing.T) {
		withPartner(t, func(w *world, p *partner) {
			m := &mucRig{world: w, t: w.t.(*testing.T), partner: p, room: roomAt(t, w, 3)}
			w.step("users bob carol")
			w.step("admin root spare")
			for _, name := range []string{"alice", "bob", "carol", "root"} {
				w.step("online " + name + "/pc")
			}
			m.join("alice", "")
			m.has(m.configure("alice", "persistentroom=1 "+options), iqAccepted)
			play(m)
		})
	})
}

func dataForm(prefix, fields string) string {
	x := "<x xmlns='jabber:x:data' type='submit'>"
	for f := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(f, "=")
		x += "<field var='" + prefix + name + "'><value>" + value + "</value></field>"
	}
	return x + "</x>"
}

func mamSearch(word string) string {
	return "<query xmlns='urn:xmpp:mam:2'>" + dataForm("", "FORM_TYPE=urn:xmpp:mam:2 {urn:xmpp:fulltext:0}fulltext="+word) + "</query>"
}

func (m *mucRig) received(who string) string {
	m.settle()
	var xml []byte
	if who == remoteUser {
		m.partner.mu.Lock()
		defer m.partner.mu.Unlock()
		xml, m.partner.xml = m.partner.xml, nil
		return string(xml)
	}
	for _, p := range m.client(who + "/pc").take() {
		xml = p.AppendTo(xml)
	}
	return string(xml)
}

func (m *mucRig) send(who, format string, args ...any) string {
	m.received(who)
	if xml := fmt.Sprintf(format, args...); who == remoteUser {
		m.fromPartner(strings.Replace(xml, " ", " from='dan@partner.example/pc' ", 1))
	} else {
		m.client(who + "/pc").send(xml)
	}
	return m.received(who)
}

func (m *mucRig) iq(who, typ, payload string) string {
	return m.send(who, "<iq type='%s' id='q' to='%s'>%s</iq>", typ, m.room, payload)
}

func (m *mucRig) join(who, inner string) string {
	return m.send(who, "<presence to='%s/%s'><x xmlns='%s'>%s</x></presence>", m.room, who, nsMUC, inner)
}

func (m *mucRig) leave(who string) {
	m.send(who, "<presence type='unavailable' to='%s/%s'/>", m.room, who)
}

func (m *mucRig) post(who, id, inner string) string {
	return m.send(who, "<message type='groupchat' id='%s' to='%s'>%s</message>", id, m.room, inner)
}

func (m *mucRig) configure(who, options string) string {
	return m.iq(who, "set", "<query xmlns='"+nsMUC+"#owner'>"+dataForm("muc#roomconfig_", options)+"</query>")
}

func (m *mucRig) register(who string) string {
	return m.iq(who, "set", "<query xmlns='jabber:iq:register'>"+dataForm("muc#register_", "roomnick="+who)+"</query>")
}

// mediate sends an invite or a decline.
func (m *mucRig) mediate(who, what, to string) string {
	return m.send(who, "<message to='%s'><x xmlns='%s#user'><%s to='%s'/></x></message>", m.room, nsMUC, what, to)
}

func (m *mucRig) affiliate(who, as string) {
	m.step("do room.affiliation room=" + m.room.String() + " jid=" + who + " affiliation=" + as)
}

func (m *mucRig) has(xml string, parts ...string) {
	m.t.Helper()
	wantIn(m.t, xml, parts...)
}

func (m *mucRig) lacks(xml string, parts ...string) {
	m.t.Helper()
	for _, part := range parts {
		if strings.Contains(xml, part) {
			m.t.Errorf("unexpected %q in %s", part, xml)
		}
	}
}

// idOf returns the id attribute of the last element of that name.
func (m *mucRig) idOf(element, xml string) string {
	m.t.Helper()
	all := regexp.MustCompile("<"+element+` [^>]* id="([^"]+)"`).FindAllStringSubmatch(xml, -1)
	if all == nil {
		m.t.Fatalf("no %s in %s", element, xml)
	}
	return all[len(all)-1][1]
}

// rights tries every path into the room and names those that worked. Paths of the same right must agree.
func (m *mucRig) rights(who string) string {
	m.t.Helper()
	var got []string
	try := func(name, sign string, answers ...string) {
		m.t.Helper()
		granted := strings.Contains(answers[0], sign)
		if granted {
			got = append(got, name)
		}
		for _, other := range answers[1:] {
			if strings.Contains(other, sign) != granted {
				m.t.Errorf("the paths to %s disagree:\n%s\n%s", name, answers[0], other)
			}
		}
	}
	service := func(typ, payload string) string {
		return m.send(who, "<iq type='%s' id='s' to='%s'>%s</iq>", typ, m.room.Domain, payload)
	}
	try("list", m.room.String(), service("get", itemsQuery), service("set", "<query xmlns='jabber:iq:search'>"+dataForm("", "q=room")+"</query>"),
		service("get", "<search xmlns='urn:xmpp:channel-search:0:search'>"+dataForm("", "all=1")+"</search>"))
	try("read", "/alice", m.iq(who, "get", infoQuery), m.iq(who, "get", itemsQuery))
	try("archive", "figures", m.iq(who, "set", mamQuery), m.iq(who, "set", mamSearch("fig")))
	try("join", "figures", m.join(who, ""))
	try("speak", "stanza-id", m.post(who, "m", "<body>hello</body>"))
	m.leave(who)
	try("register", iqAccepted, m.register(who))
	return strings.Join(got, " ")
}

// TestRoomAccess tries every access path for each kind of room and user (S50).
func TestRoomAccess(t *testing.T) {
	slow.Test(t)
	const all = "list read archive join speak register"
	for _, c := range []struct{ options, who, setup, want string }{
		{"", "bob", "", all},
		{"", "bob", "outcast", "list"},
		{"publicroom=0", "bob", "", "join speak register"},
		{"membersonly=1", "bob", "", "list"},
		{"membersonly=1", "bob", "member", all},
		{"membersonly=1", "root", "", "list read archive join speak"},
		{"roomsecret=x", "bob", "", "list"},
		{"roomsecret=x", "bob", "member", "list register"},
		{"roomsecret=x", "bob", "admin", all},
		{"moderatedroom=1", "bob", "", "list read archive join"},
		{"enablelogging=0", "bob", "", "list read join speak register"},
		{"", remoteUser, "", ""},
		{"", remoteUser, "direct failover", all},
		{"", remoteUser, "direct none", ""},
		{"", remoteUser, "outcast direct", ""},
		{"", remoteUser, "direct-by-stranger", ""},
		{"membersonly=1", remoteUser, "direct", ""},
		{"", remoteUser, "invite failover", all},
		{"", remoteUser, "invite none", ""},
		{"", remoteUser, "member", all},
		{"", remoteUser, "open", all},
		{"", remoteUser, "open closed", ""},
		{"membersonly=1", remoteUser, "open", "list"},
	} {
		withRoom(t, c.options+","+c.who+","+c.setup, c.options, func(m *mucRig) {
			m.post("alice", "1", "<subject>ask /alice</subject>")
			m.post("alice", "2", "<body>figures</body>")
			address := c.who + "@" + domain
			if c.who == remoteUser {
				address = "dan@partner.example"
			}
			for step := range strings.FieldsSeq(c.setup) {
				switch step {
				case "direct":
					m.inviteDirectly("alice", address)
				case "direct-by-stranger":
					m.inviteDirectly("bob", address)
				case "invite":
					m.mediate("alice", "invite", address)
				case "failover":
					m.step("kill 3")
					m.step("wait 10s")
				case "open", "closed":
					m.step("do room.federation room=" + m.room.String() + " access=" + step)
				default:
					m.affiliate(address, step)
				}
			}
			if got := m.rights(c.who); got != c.want {
				m.t.Errorf("rights are %q, want %q", got, c.want)
			}
		})
	}
}

func TestRoomRightsEnd(t *testing.T) {
	no := false
	demote := func(m *mucRig) { m.must(user.UpdateEntry("root@"+domain, user.Update{Admin: &no})) }
	for options, want := range map[string]string{"": `role="participant"`, "membersonly=1": `code="321"`, "roomsecret=x": `code="321"`} {
		withRoom(t, "administrator "+options, options, func(m *mucRig) {
			m.step("set rooms.administrators bob@" + domain)
			m.has(m.join("bob", ""), selfCode)
			m.must(config.SetEntry("rooms.administrators", "carol@"+domain, 0))
			m.has(m.received("bob"), want)
			m.has(m.join("root", ""), selfCode)
			m.register("root")
			demote(m)
			m.has(m.received("root"), want)
			m.has(m.configure("root", "roomname=mine"), "forbidden")
		})
	}
	withRoom(t, "during failover", "membersonly=1", func(m *mucRig) {
		m.step("home root 1")
		m.join("root", "")
		m.die(3)
		demote(m)
		m.down(3)
		time.Sleep(10 * time.Second)
		m.has(m.received("root"), `code="321"`)
	})
	withRoom(t, "federated guest", "", func(m *mucRig) {
		m.has(m.join(remoteUser, ""), "registration-required")
		m.mediate("alice", "invite", "dan@partner.example")
		m.has(m.join(remoteUser, ""), selfCode)
		m.has(m.mediate(remoteUser, "invite", "eve@partner.example"), "forbidden")
		m.affiliate("dan@partner.example", "none")
		m.has(m.received(remoteUser), `code="321"`)
	})
	withRoom(t, "voice", "", func(m *mucRig) {
		m.join("bob", "")
		m.register("bob")
		m.iq("alice", "set", "<query xmlns='"+nsMUC+"#admin'><item nick='bob' role='visitor'/></query>")
		m.has(m.iq("bob", "set", "<query xmlns='jabber:iq:register'><remove/></query>"), iqAccepted)
		m.has(m.register("bob"), "not-allowed")
		m.has(m.post("bob", "1", "<body>x</body>"), "forbidden")
		m.login("bob/other").send("<presence to='" + m.room.String() + "/second'/>")
		m.has(m.received("bob"), `role="visitor"`)
	})
	withRoom(t, "re-created account", "", func(m *mucRig) {
		m.affiliate("bob@"+domain, "admin")
		don := "<command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:hats:commands:don'>" + dataForm("", "accountjid=bob@"+domain+" hat=urn:x:Chair") + "</command>"
		m.iq("alice", "set", don)
		before := m.join("bob", "")
		m.has(before, "Chair")
		m.step("delete bob")
		m.step("users bob")
		m.step("online bob/pc")
		m.lacks(m.join("bob", ""), "Chair", `"admin"`, m.idOf("occupant-id", before))
		m.has(m.iq("alice", "set", don), "Chair")
	})
}

func TestRecreatedRoomIsEmpty(t *testing.T) {
	for _, creator := range []string{"user", "administrator"} {
		withRoom(t, "after a crash, by "+creator, "membersonly=1", func(m *mucRig) {
			m.post("alice", "1", "<body>figures</body>")
			m.leave("alice")
			m.die(3)
			m.must(rooms.DestroyEntry(m.room)) // the node died before it deleted the messages
			m.down(3)
			time.Sleep(10 * time.Second)
			if creator == "administrator" {
				m.step("do room.create room=" + m.room.String() + " owner=bob@" + domain)
			}
			got := m.join("bob", "") + m.iq("bob", "set", mamQuery)
			m.has(got, selfCode, "<fin")
			m.lacks(got, "figures")
		})
	}
	withRoom(t, "with writes in flight", "", func(m *mucRig) {
		m.join("carol", "")
		m.commit.Store(int64(time.Second))
		m.client("carol/pc").send("<message type='groupchat' to='" + m.room.String() + "'><body>figures</body></message>")
		m.client("alice/pc").send("<iq type='set' id='d' to='" + m.room.String() + "'><query xmlns='" + nsMUC + "#owner'><destroy/></query></iq>")
		got := m.join("bob", "")
		time.Sleep(10 * time.Second)
		got += m.received("bob") + m.iq("bob", "set", mamQuery)
		m.has(got, `code="201"`, "<fin")
		m.lacks(got, "figures", "unavailable")
		m.commit.Store(0)
		time.Sleep(2 * time.Second) // no slow write may outlive the cluster
	})
}

func TestRoomHistoryLimit(t *testing.T) {
	for options, want := range map[string]int{"": 3, "maxhistoryfetch=2": 2, "enablelogging=0": 1, "enablelogging=0 maxhistoryfetch=0": 0} {
		withRoom(t, options, options, func(m *mucRig) {
			m.step("set rooms.history 1")
			m.join("bob", "")
			m.post("bob", "0", "<body>first visit</body>")
			m.leave("bob")
			for range 3 {
				m.post("alice", "1", "<body>figures about urn:muster:attendance</body>")
			}
			got := m.join("bob", "<history maxstanzas='100'/>") + m.post("bob", "2", "<body>back</body>")
			if n := strings.Count(got, "figures"); n != want {
				m.t.Errorf("%d history messages, want %d", n, want)
			}
		})
	}
}

func TestRoomHistoryHasOneDelay(t *testing.T) {
	withRoom(t, "sender's delay", "", func(m *mucRig) {
		m.post("alice", "1", "<body>queued</body><delay xmlns='urn:xmpp:delay' stamp='1999-01-01T00:00:00Z'/>")
		for range 2 {
			got := m.join("bob", "")
			m.has(got, "queued")
			m.lacks(got, "1999-")
		}
	})
}

func TestRoomRolesAfterNodeFailure(t *testing.T) {
	setRole := func(m *mucRig, role string) {
		m.has(m.iq("alice", "set", "<query xmlns='"+nsMUC+"#admin'><item nick='erin' role='"+role+"'/></query>"), iqAccepted)
	}
	withRoom(t, "muted while away", "", func(m *mucRig) {
		m.step("users erin")
		m.step("home erin 1")
		m.step("home alice 1")
		erin := m.deviceAt(2, "erin/pc")
		erin.send("<presence to='" + m.room.String() + "/erin'/>")
		m.step("wait 10s")
		erin.hear(0, true)
		m.step("kill 2")
		setRole(m, "visitor")
		if err := erin.move(1); err != nil {
			m.t.Fatal(err)
		}
		m.step("wait 5s")
		m.step("kill 3")
		m.step("wait 10s")
		m.has(m.join("alice", ""), `role="visitor"`)
	})
	for change, want := range map[string]string{"nothing": "stanza-id", "password": "not-acceptable", "kick": "not-acceptable"} {
		withRoom(t, "paused node, then "+change, "roomsecret=x moderatedroom=1", func(m *mucRig) {
			m.step("users erin")
			m.step("home erin 1")
			m.step("online erin/pc 2")
			m.join("erin", "<password>x</password>")
			setRole(m, "participant")
			m.step("down 2")
			m.has(m.received("alice"), "unavailable")
			switch change {
			case "password":
				m.configure("alice", "roomsecret=y")
			case "kick":
				m.login("erin/other").send("<presence to='" + m.room.String() + "/erin'><x xmlns='" + nsMUC + "'><password>x</password></x></presence>")
				setRole(m, "none")
			}
			m.must(cluster.StartEntry(2, "1.2.3", log.NewestVersion))
			m.step("wait 10s")
			m.has(m.post("erin", "1", "<body>back</body>"), want)
		})
	}
	withRoom(t, "the home node reports the failure before the room sees it", "roomsecret=x", func(m *mucRig) {
		m.step("users erin")
		m.step("home erin 1")
		m.step("online erin/pc 2")
		m.join("erin", "<password>x</password>")
		// A slow watcher of the record's first entry delays the room's watcher of the second.
		m.nodes[3].router.Registry().Watch(config.SettingTable, func(fsm.Change) { time.Sleep(time.Second) })
		if _, err := m.Propose(m.t.Context(), config.SetEntry("rooms.history", "7", 0), cluster.DownEntry(2, m.nodes[2].base.Incarnation())); err != nil {
			m.t.Fatal(err)
		}
		m.step("wait 3s")
		m.has(m.received("alice"), "unavailable")
		m.must(cluster.StartEntry(2, "1.2.3", log.NewestVersion))
		m.step("wait 10s")
		m.has(m.post("erin", "1", "<body>back</body>"), "stanza-id")
	})
}

func TestRetractionsApplyOnRead(t *testing.T) {
	retract := func(id string) string { return "<retract xmlns='urn:xmpp:message-retract:1' id='" + id + "'/>" }
	for i, name := range []string{"original", "correction", "chained correction", "last correction"} {
		withRoom(t, "moderated "+name, "", func(m *mucRig) {
			m.join("bob", "")
			ids := []string{m.idOf("stanza-id", m.post("bob", "a", "<body>code 4711</body>")),
				m.idOf("stanza-id", m.post("bob", "b", "<body>code 4711!</body><replace xmlns='urn:xmpp:message-correct:0' id='a'/>")),
				m.idOf("stanza-id", m.post("bob", "b2", "<body>code 4711?</body><replace xmlns='urn:xmpp:message-correct:0' id='b'/>")),
				m.idOf("stanza-id", m.post("bob", "b3", "<body>code 4711.</body><replace xmlns='urn:xmpp:message-correct:0' id='b2'/>"))}
			m.post("bob", "c", retract(m.idOf("stanza-id", m.post("alice", "a", "<body>code of conduct</body>"))))
			m.has(m.iq("carol", "set", mamQuery), "code 4711")
			m.iq("alice", "set", "<moderate xmlns='urn:xmpp:message-moderate:1' id='"+ids[i]+"'><retract xmlns='urn:xmpp:message-retract:1'/><reason>secret</reason></moderate>")
			for range 2 {
				first := m.iq("carol", "set", "<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>1</max></set></query>")
				m.has(first, "<retracted", "<moderated", "<reason>secret", ids[0])
				for _, got := range []string{m.join("carol", ""), m.iq("carol", "set", mamQuery), m.iq("carol", "set", mamSearch("code"))} {
					m.has(got, "code of conduct")
					m.lacks(got, "code 4711")
				}
				m.lacks(m.iq("carol", "set", mamSearch("4711")), "<result")
				if !m.nodes[3].dead {
					m.step("kill 3")
					m.step("wait 10s")
				}
			}
		})
	}
	withRoom(t, "subject", "", func(m *mucRig) {
		moderate := func(posted string) string {
			m.has(m.iq("alice", "set", "<moderate xmlns='urn:xmpp:message-moderate:1' id='"+m.idOf("stanza-id", posted)+"'>"+retract("")+"</moderate>"), iqAccepted)
			return m.join("carol", "") + m.iq("carol", "get", infoQuery)
		}
		earlier, current := m.post("alice", "1", "<subject>agenda</subject>"), m.post("alice", "2", "<subject>code 4711</subject>")
		m.has(moderate(earlier), "code 4711")
		m.lacks(moderate(current), "code 4711")
		m.step("kill 3")
		m.step("wait 10s")
		m.lacks(m.iq("alice", "get", infoQuery), "code 4711")
	})
	withRoom(t, "chat", "", func(m *mucRig) {
		chat := func(from, id, inner string) string {
			m.send(from, "<message type='chat' id='%s' to='bob@%s'>%s<store xmlns='urn:xmpp:hints'/></message>", id, domain, inner)
			return m.send("bob", "<iq type='set' id='s'>%s</iq>", mamSearch("code"))
		}
		chat("alice", "a", "<body>code 4711</body>")
		m.has(chat("carol", "b", retract("a")), "code 4711")
		m.lacks(chat("alice", "b", retract("a")), "code 4711")
		m.has(chat("alice", "a", "<body>code with a reused ID</body>"), "reused")
	})
}

// TestRoomStripsItsOwnElements covers messages, private messages and presence (S51).
func TestRoomStripsItsOwnElements(t *testing.T) {
	withRoom(t, "forged", "", func(m *mucRig) {
		inner := "<kept xmlns='urn:x' code='110'/><entered xmlns='urn:muster:attendance' id='forged'/><hats xmlns='urn:xmpp:hats:0' id='forged'/>" +
			"<retract xmlns='urn:xmpp:message-retract:1' id='forged'><moderated xmlns='urn:xmpp:message-moderate:1'/></retract>" +
			"<apply-to xmlns='urn:xmpp:fasten:0' id='forged'><moderated xmlns='urn:xmpp:message-moderate:0'/></apply-to>" +
			"<retracted xmlns='urn:xmpp:message-retract:1' id='forged'/><delay xmlns='urn:xmpp:delay'/><delay xmlns='urn:xmpp:delay' stamp='forged' from='" + m.room.String() + "'/>"
		m.mediate("alice", "invite", remoteJID)
		for _, who := range []string{"bob", remoteUser} {
			m.join(who, "")
			for _, format := range []string{"<message type='groupchat' to='%s'>%s</message>", "<message type='chat' to='%s/alice'>%s</message>",
				"<presence type='unavailable' to='%s/" + who + "'>%s</presence>"} {
				m.send(who, format, m.room, inner)
				got := m.received("alice")
				m.has(got, "<kept")
				m.lacks(got, "forged")
			}
		}
		m.step("kill 3") // alice's session must not have taken code='110' for its own leave
		m.step("wait 10s")
		m.has(m.post("alice", "1", "<body>x</body>"), "stanza-id")
	})
}

func TestRoomInvitations(t *testing.T) {
	withRoom(t, "decline", "roomsecret=x", func(m *mucRig) {
		decline := func() string {
			m.mediate("bob", "decline", "alice@"+domain)
			return m.received("alice")
		}
		m.lacks(decline(), "decline")
		m.mediate("alice", "invite", "bob@"+domain)
		m.has(decline(), "decline")
		m.lacks(decline(), "decline")
		m.mediate("alice", "invite", "bob@"+domain)
		m.send("alice", "<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='bob@%s'/></block></iq>", domain)
		m.lacks(decline(), "decline")
		m.affiliate("carol@"+domain, "outcast")
		m.has(m.mediate("alice", "invite", "carol@"+domain), "forbidden")
		m.lacks(m.received("carol"), "password")
	})
}

func TestSearchForOwnRooms(t *testing.T) {
	withRoom(t, "unlisted", "membersonly=1 publicroom=0", func(m *mucRig) {
		search := func(who, fields string) string {
			return m.send(who, "<iq type='get' id='s' to='%s'><search xmlns='urn:xmpp:channel-search:0:search'>%s</search></iq>", m.room.Domain, dataForm("", fields))
		}
		const own = "{urn:muster:rooms}affiliated=1"
		room, none := m.room.String(), "<count>0</count>"
		m.has(search("alice", own), room)
		m.has(search("alice", own+" q=other"), none)
		m.has(search("bob", own), none)
		m.affiliate("bob@"+domain, "member")
		m.has(search("bob", own), room)
		m.has(search("bob", "all=1"), none)
		m.has(search("root", own), none)
		m.affiliate("bob@"+domain, "outcast")
		m.has(search("bob", own), none)
	})
}

// TestBookmarksArePrivate covers a new node, and one that an earlier release left open and limited to one item (S52).
func TestBookmarksArePrivate(t *testing.T) {
	const node = "urn:xmpp:bookmarks:1"
	for _, origin := range []string{"new", "earlier release"} {
		withRoom(t, origin, "", func(m *mucRig) {
			alice := jid.MustParse("alice@" + domain)
			request := func(who, typ, inner string) string {
				return m.send(who, "<iq type='%s' id='p' to='%s'><pubsub xmlns='http://jabber.org/protocol/pubsub'>%s</pubsub></iq>", typ, alice, inner)
			}
			read := func(who string) string { return m.received(who) + request(who, "get", "<items node='"+node+"'/>") }
			m.step("befriend alice bob")
			m.step("wants bob/pc " + node)
			if xml := `<conference xmlns="` + node + `"/>`; origin == "new" {
				m.has(request("alice", "set", "<publish node='"+node+"'><item id='a@muc.test'>"+xml+"</item></publish>"), iqAccepted)
			} else {
				m.must(pubsub.PublishEntry(alice, node, nil, pubsub.Item{ID: "a@muc.test", XML: []byte(xml)}))
			}
			m.lacks(read("bob"), "muc.test")
			m.must(pubsub.AffiliateEntry(alice, node, jid.MustParse("bob@"+domain), "member"))
			m.send("alice", "<iq type='set' id='s'><query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>"+
				"<conference jid='b@muc.test'/><conference jid='c@muc.test'/></storage></query></iq>")
			m.has(read("alice"), "b@muc.test", "c@muc.test")
			m.lacks(read("bob"), "muc.test")
		})
	}
}
