package scenarios_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	groups "muster/feature/identity/groups/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

const (
	nsGroups = "urn:muster:groups:0"
	nsAck    = "urn:muster:acknowledge:0"
	newsRoom = "news@conference." + domain
)

// hospital is a cluster of three nodes in which bob and carol are in the visible group Ward 3.
type hospital struct{ *world }

func inHospital(t *testing.T, test func(hospital)) {
	synctest.Test(t, func(t *testing.T) {
		h := hospital{newCluster(t, 3)}
		defer h.close()
		h.settle()
		h.steps("users alice bob carol dave", "home bob 2", "home carol 3", "set presence.auto_approve true", "group Ward3 bob carol")
		h.steps("online alice/pad", "online bob/pad 2", "online carol/pad 3", "online dave/pad", "forget")
		test(h)
	})
}

func (h hospital) steps(all ...string) {
	h.t.Helper()
	for _, line := range all {
		h.step(line)
	}
}

// got returns what a user has received since the last call.
func (h hospital) got(name string) string {
	h.settle()
	var all []byte
	for _, p := range h.client(name + "/pad").take() {
		all = append(p.AppendTo(all), '\n')
	}
	return strings.ReplaceAll(string(all), `"`, "'")
}

func (h hospital) send(name, format string, args ...any) string {
	h.client(name + "/pad").send(fmt.Sprintf(format, args...))
	time.Sleep(100 * time.Millisecond)
	return h.got(name)
}

// want checks a text against regular expressions. One that begins with ! must not match.
func (h hospital) want(text string, patterns ...string) {
	h.t.Helper()
	for _, pattern := range patterns {
		expression, absent := strings.CutPrefix(pattern, "!")
		if regexp.MustCompile(expression).MatchString(text) == absent {
			h.t.Errorf("want %s in:\n%s", pattern, text)
		}
	}
}

func (h hospital) capture(text, pattern string) string {
	h.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		h.t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return found[1]
}

func (h hospital) search(name, words string) string {
	return h.send(name, "<iq type='set' id='s' to='search.%s'><query xmlns='jabber:iq:search'><nick>%s</nick><groups xmlns='%s'/></query></iq>", domain, words, nsGroups)
}

func (h hospital) roster(name string) string {
	return h.send(name, "<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>")
}

func (h hospital) groupID() string {
	return h.capture(h.search("alice", "ward3"), `<group id='([^']+)'`)
}

func (h hospital) follow(verb, id string) string {
	return h.send("alice", "<iq type='set' id='f'><%s xmlns='%s' id='%s'/></iq>", verb, nsGroups, id)
}

func TestFindDepartment(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("name dave Dave Cardio", "do user.details user=bob@example.com title=Cardiologist department=Heart phone=4711")
		h.want(h.search("alice", "cardio"), `dave@.*bob@`)
		h.want(h.search("alice", "heart 4711"), `bob@`, `!dave@`)

		card := fmt.Sprintf("<iq type='get' id='g' to='search.%s'><group xmlns='%s' id='%s'/></iq>", domain, nsGroups, h.groupID())
		h.send("bob", "<presence><show>away</show></presence>")
		h.want(h.send("alice", "%s", card), `carol@.*bob@`)

		h.steps("do wall.set name=lab side_a=ldap:Ward3 side_b=domain:example.com")
		h.want(h.search("bob", "ward3"), `!<group `)
		h.want(h.send("bob", "%s", card), `item-not-found`)
		h.steps("set search.groups Ward*")
		h.want(h.search("bob", "ward3"), `!<group `)
		h.steps("set search.groups Ward3")
		h.want(h.search("bob", "ward3"), `<group `)
		h.want(h.search("alice", "ward3"), `!<group `)
	})
}

func TestLocalRosterGroupIsHiddenByDefault(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("do usergroup.add group=Council users=bob@example.com", "do usergroup.set group=Council rosters=true")
		h.want(h.search("alice", "council"), `!<group `)
		h.steps("set search.groups @contacts, Coun*")
		h.want(h.search("alice", "council"), `<group `)
	})
}

func TestHoldDoesNotShowInRosterGroup(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("do usergroup.add group=Case17 users=bob@example.com", "set search.groups *")
		h.want(h.search("alice", "case17"), `<group `)

		h.must(compliance.PlaceEntry("case", "", "test", []string{at("bob")}, "Ward3", groups.LocalID("Case17")))
		h.want(h.search("bob", "ward3"), `<group `)
		h.want(h.search("alice", "case17"), `!<group `)
	})
}

func TestFollowGroup(t *testing.T) {
	inHospital(t, func(h hospital) {
		id := h.groupID()
		for _, name := range []string{"alice", "bob"} {
			h.roster(name)
		}
		h.want(h.follow("follow", id)+h.got("alice"), `<item [^>]*jid='bob@example.com'[^>]*subscription='to'`, `<group>Ward3`, `<presence [^>]*from='carol@example.com/pad'`)
		h.send("alice", "<presence><show>dnd</show></presence>")
		h.want(h.got("bob")+h.roster("bob"), `!alice`)

		h.send("bob", "<presence><show>away</show></presence>")
		h.want(h.got("alice"), `from='bob@example.com/pad'.*away`)

		h.steps("group Ward3 bob dave", "wait 5s")
		h.want(h.got("alice"), `jid='carol@example.com' subscription='remove'`, `jid='dave@example.com'`, `<presence [^>]*from='dave@example.com/pad'`)
		h.send("carol", "<presence><show>xa</show></presence>")
		h.want(h.got("alice"), `!carol`)

		h.steps("do wall.add-members group=a users=alice@example.com", "do wall.add-members group=b users=dave@example.com", "do wall.set name=w side_a=group:a side_b=group:b", "wait 5s", "forget")
		h.send("dave", "<presence><show>xa</show></presence>")
		h.want(h.got("alice")+h.roster("alice"), `!dave`, `bob@`)

		h.want(h.follow("unfollow", id), `jid='bob@example.com' subscription='remove'`)
		h.send("bob", "<presence><show>xa</show></presence>")
		h.want(h.got("alice"), `!bob`)
	})
}

func TestFollowingGrantsNoPresence(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("set presence.auto_approve false")
		h.roster("alice")
		h.want(h.follow("follow", h.groupID()), `jid='bob@example.com'[^>]*subscription='none'`, `!<presence`)
		h.send("bob", "<presence><show>away</show></presence>")
		h.want(h.send("alice", "<presence type='probe' to='bob@example.com'/>"), `!away`)
	})
}

// Somebody who is in two followed groups stays when one loses him. Disabled, deleted and re-created users go.
func TestFollowedMembersChange(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("group Ward5 bob dave")
		h.roster("alice")
		h.follow("follow", h.groupID())
		h.follow("follow", groups.PublicID("Ward5"))
		h.steps("forget", "group Ward3 carol", "wait 1s")
		h.want(h.got("alice"), `jid='bob@example.com'[^>]*subscription='to'><group>Ward5</group></item>`, `!remove|unavailable`)

		h.steps("disable dave", "wait 1s")
		h.want(h.got("alice"), `jid='dave@example.com' subscription='remove'`)
		h.want(h.roster("alice"), `!dave`)
		h.must(user.UpdateEntry(at("dave"), user.Update{IM: new(true)}))
		h.steps("wait 1s")
		h.want(h.got("alice"), `jid='dave@example.com'[^>]*subscription='to'`)

		h.steps("delete carol", "wait 1s")
		h.want(h.got("alice"), `jid='carol@example.com' subscription='remove'`)
		h.want(h.roster("alice"), `!carol`, `bob@`)
	})
}

func TestFollowLargeGroup(t *testing.T) {
	slow.Test(t)
	inHospital(t, func(h hospital) {
		var crowd []string
		resize := func(members int) {
			for len(crowd) < members-1 { // besides bob
				name := at(fmt.Sprint("n", len(crowd)))
				h.must(user.CreateEntry(user.User{Name: name, IM: true}))
				crowd = append(crowd, name)
			}

			h.must(groups.Update{ID: "Ward3", Put: groups.Plain(crowd[:members-1]...), Remove: append([]string{at("carol")}, crowd[members-1:]...)}.Entry())
			h.steps("wait 1s")
		}
		id := h.groupID()
		card := fmt.Sprintf("<iq type='get' id='g' to='search.%s'><group xmlns='%s' id='%s'/></iq>", domain, nsGroups, id)
		h.roster("alice")

		resize(groups.MaxRosterMembers + 1)
		h.want(h.send("alice", "%s", card), `oversized='true'`, `!too-large`)
		h.want(h.follow("follow", id), `jid='n999@example.com'`, `jid='bob@example.com'[^>]*subscription='none'`, `!<presence`)
		h.send("bob", "<presence><show>away</show></presence>")
		h.want(h.got("alice"), `!away`)

		resize(groups.MaxRosterMembers)
		h.want(h.got("alice"), `jid='bob@example.com'[^>]*subscription='to'`, `from='bob@example.com/pad'.*away`)
		resize(groups.MaxRosterMembers + 2)
		h.want(h.got("alice"), `jid='n1000@example.com'`, `<presence [^>]*type='unavailable'`)
		h.send("bob", "<presence><show>xa</show></presence>")
		h.want(h.got("alice"), `!xa<`)

		resize(groups.MaxFollowedMembers + 1)
		h.want(h.send("alice", "%s", card), `too-large='true'`)
		h.want(h.send("dave", "<iq type='set' id='f'><follow xmlns='%s' id='%s'/></iq>", nsGroups, id), `more than 5000 members`)
	})
}

func TestFollowingCountsAsContacts(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("set roster.max_contacts 1")
		h.want(h.follow("follow", h.groupID()), `type='error'`)
		h.want(h.roster("alice"), `!bob`)
	})
}

// openRoom creates a room that alice owns, and has everybody join.
func (h hospital) openRoom(options string) {
	h.steps("do room.create room=" + newsRoom + " owner=alice@example.com " + options)
	for _, name := range []string{"alice", "bob", "carol", "dave"} {
		h.send(name, "<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>", newsRoom, name)
	}
	h.steps("wait 2s", "forget")
}

func (h hospital) post(name, id, text, extra string) string {
	return h.send(name, "<message type='groupchat' id='%s' to='%s'><body>%s</body>%s</message>", id, newsRoom, text, extra)
}

func TestRoomForAnnouncements(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.openRoom("announcements=true")
		h.want(h.send("bob", "<iq type='get' id='i' to='%s'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>", newsRoom), `muc_moderated`)
		h.want(h.post("bob", "1", "hello", ""), `forbidden`)

		h.steps("do room.add-poster room="+newsRoom+" group=Ward3", "wait 2s", "forget")
		h.want(h.post("bob", "2", "fire drill", ""), `!type='error'`)
		h.want(h.got("dave"), `fire drill.*mentions='urn:xmpp:mentions:0#channel'`)
		h.want(h.post("dave", "3", "hello", ""), `forbidden`)

		h.steps("group Ward3 carol", "wait 2s", "forget")
		h.want(h.post("bob", "4", "hello", ""), `type='error'`)
	})
}

// An owner who names a group by mistake can take back its access, and learns nothing of the members behind a wall.
func TestOwnerNamesPosterGroup(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("do wall.add-members group=a users=alice@example.com", "do wall.add-members group=b users=carol@example.com", "do wall.set name=w side_a=group:a side_b=group:b")
		h.steps("do room.create room=" + newsRoom + " owner=alice@example.com announcements=true members_only=true")
		name := func(values string) {
			h.want(h.send("alice", "<iq type='set' id='o' to='%s'><query xmlns='%s'><x xmlns='jabber:x:data' type='submit'><field var='{urn:muster:rooms}poster-groups'>%s</field></x></query></iq>",
				newsRoom, stanza.NSMUCOwner, values), `type='result'`)
		}
		members := func() string {
			return h.send("alice", "<iq type='get' id='m' to='%s'><query xmlns='%s'><item affiliation='member'/></query></iq>", newsRoom, stanza.NSMUCAdmin)
		}
		ward := "<value>" + h.groupID() + "</value>"

		name(ward)
		h.want(members(), `bob@`, `!carol@`)
		name("")
		h.want(members(), `!bob@`)

		name(ward)
		h.steps("do room.add-group room=" + newsRoom + " group=Ward3")
		name("")
		h.want(members(), `bob@`)
	})
}

func TestMentionOfNamesakesAndWalledGroups(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.steps("users erin", "group Lab erin", "set search.groups *")
		h.must(groups.Update{ID: groups.LocalID("WARD3"), Name: "WARD3", Put: groups.Plain(at("dave"))}.Entry())
		h.steps("do wall.add-members group=a users=bob@example.com", "do wall.add-members group=b users=erin@example.com", "do wall.set name=w side_a=group:a side_b=group:b")
		h.openRoom("")
		h.want(h.post("bob", "1", "@ward3 rounds", ""), "#"+groups.PublicID("Ward3"), "#"+groups.PublicID(groups.LocalID("WARD3")))

		h.steps("do room.add-group room=" + newsRoom + " group=Lab")
		suggest := fmt.Sprintf("<iq type='get' id='s' to='%s'><groups xmlns='%s' name='la'/></iq>", newsRoom, nsGroups)
		h.want(h.send("alice", "%s", suggest), `name='Lab'`)
		h.want(h.send("bob", "%s", suggest), `<groups `, `!Lab`)
	})
}

func TestAcknowledgementAheadOfTheLog(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.startRecording(true)
		h.openRoom("")
		reader, node := "bob", uint32(2)
		if home, _ := h.router.HomeOf(jid.MustParse(newsRoom)); home.Node == node {
			reader, node = "carol", 3
		}

		h.delayMessageLog(node, true)
		id := h.capture(h.post("alice", "1", "Wash your hands", "<request xmlns='"+nsAck+"'/>"), `<request [^>]*id='([^']+)'`)
		h.commit.Store(int64(3 * time.Second)) // the node catches up meanwhile, as a real one does for its own commit
		const acknowledge = "<iq type='set' id='a'><acknowledge xmlns='%s' room='%s' id='%s'/></iq>"
		h.want(h.send(reader, acknowledge, nsAck, newsRoom, id), `!<iq `)
		h.want(h.send(reader, "<iq type='get' id='p'><query xmlns='jabber:iq:roster'/></iq>"), `id='p'`, `!id='a'`) // nothing waits behind it

		h.delayMessageLog(node, false)
		h.steps("wait 7s")
		h.want(h.got(reader), `<iq [^>]*type='result'`)
		h.commit.Store(0)
		h.want(h.send(reader, acknowledge, nsAck, newsRoom, "unknown"), `item-not-found`)
	})
}

func TestGroupMention(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.openRoom("anonymous=false")
		mention := `mentions='` + nsGroups + `#`
		h.want(h.post("dave", "1", "@ward3 rounds", ""), mention+h.groupID())
		h.want(h.post("dave", "2", "&gt; @ward3", "<mention xmlns='urn:xmpp:mentions:0' "+mention+"x'/>"), "!"+mention)

		var nurses []string
		for i := range 101 {
			nurses = append(nurses, fmt.Sprint("n", i))
		}
		list := strings.Join(nurses, " ")
		h.steps("users "+list, "group Nurses "+list, "do room.add-group room="+newsRoom+" group=Nurses", "wait 2s", "forget")

		confirmed := "<confirmed xmlns='" + nsGroups + "'/>"
		h.want(h.post("dave", "3", "@Nurses", confirmed), "@Nurses", "!"+mention)
		h.want(h.post("alice", "4", "@Nurses", ""), "!"+mention)
		h.want(h.post("alice", "5", "@Nurses", confirmed), mention)
	})
}

func TestAcknowledgements(t *testing.T) {
	inHospital(t, func(h hospital) {
		h.startRecording(true)
		h.openRoom("announcements=true")
		acknowledge := func(name, id string) string {
			return h.send(name, "<iq type='set' id='a'><acknowledge xmlns='%s' room='%s' id='%s'/></iq>", nsAck, newsRoom, id)
		}
		ask := func(name, typ, element, id string) string {
			return h.send(name, "<iq type='%s' id='q' to='%s'><%s xmlns='%s' id='%s'/></iq>", typ, newsRoom, element, nsAck, id)
		}

		const request = `<request [^>]*id='([^']+)'`
		id := h.capture(h.post("alice", "1", "Wash your hands", "<request xmlns='"+nsAck+"'/>"), request)
		h.steps("wait 2s", "forget")
		h.want(ask("bob", "get", "requests", ""), `state='pending'`, `!asked=`)
		for range 2 {
			h.want(acknowledge("bob", id), `type='result'`, `<acknowledged `)
		}
		h.steps("wait 2s")
		h.want(h.got("alice"), `<progress [^>]*asked='3' acknowledged='1'`)
		h.want(h.got("carol"), `^$`)
		h.want(ask("alice", "get", "missing", id), `carol@`, `dave@`, `!bob@`)
		h.want(ask("carol", "get", "missing", id), `forbidden`)

		h.want(ask("alice", "set", "remind", id), `count='2'`)
		h.want(h.got("carol"), `<reminder `)
		h.want(h.got("bob"), `!<reminder `)
		h.want(ask("alice", "set", "remind", id), `count='0'`)

		h.want(strings.Join(h.recorded(0), "\n"), `acknowledgement bob>`, `!(?s)acknowledgement .*acknowledgement `)

		again := h.capture(h.post("alice", "2", "Wash them twice", "<replace xmlns='urn:xmpp:message-correct:0' id='1'/>"), request)
		h.steps("wait 2s", "forget")
		h.want(ask("bob", "get", "requests", ""), `id='`+again+`'[^>]*state='pending'`, "!"+id)
		h.want(acknowledge("carol", id), `type='error'`)
		h.want(acknowledge("alice", again), `type='error'`)
	})
}
