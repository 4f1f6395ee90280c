package scenarios_test

import (
	"fmt"
	"testing"
	"time"

	files "muster/feature/filetransfer/files/state"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/ownerless"
	record "muster/feature/records/state"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/monitor/health"
)

func (m dutyRig) wantConversation(want bool) {
	m.t.Helper()
	m.step("wait 30s")
	n := m.living()
	_, hasRow := rooms.Get(n.machine, m.room)
	if _, _, hasMessages := message.Ends(n.messages, m.room.String()); hasRow != want || hasMessages != want {
		m.t.Errorf("row: %t, messages: %t, want %t", hasRow, hasMessages, want)
	}
	if pending := rooms.EndedRooms(n.machine); !want && len(pending) > 0 {
		m.t.Errorf("still to be erased: %v", pending)
	}
}

func (m dutyRig) roomName() string {
	room, _ := rooms.Get(m.living().machine, m.room)
	return room.Config.GetName()
}

func (w *world) aliasOf(name string) string {
	return user.DeletedWith(w.living().machine, at(name))[0].Alias
}

func TestConversationEndsWithItsAsker(t *testing.T) {
	slow.Test(t)
	withDuty(t, "a purge", func(m dutyRig) {
		m.ask("alice", "first")
		m.ask("erin", "other")
		m.join("bob", "")
		m.must(user.PurgeEntry(at("alice")))
		m.wantOpen(false)
		m.wantConversation(false)
		m.wantBookmark("bob", false)

		m.room = m.conversationOf("erin")
		m.wantConversation(true)
	})

	withDuty(t, "a deletion, a restore and the erasure", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("bob", "")
		m.must(user.DeleteEntry(m.machine, at("alice")))
		m.wantConversation(true)
		m.has(m.post("bob", "1", bodyXML("unread")), "nobody would read this answer")

		m.finishRenames()
		m.must(user.RestoreEntry(m.aliasOf("alice"), ""))
		m.finishRenames()
		m.lacks(m.post("bob", "2", bodyXML("answer")), commandRefused)
		m.step("online alice/pc")
		m.has(m.join("alice", ""), "first", "answer")

		m.must(user.DeleteEntry(m.machine, at("alice")))
		m.must(user.EraseEntry(m.aliasOf("alice")))
		m.wantConversation(false)
	})

	withDuty(t, "under a hold on the duty", func(m dutyRig) {
		m.step("name alice Ann Weber")
		m.ask("alice", "first")
		m.has(m.roomName(), "Ann Weber")
		m.must(record.PlaceEntry("case", "", "", []string{deskJID}))
		m.step("wait 30s")
		m.must(user.PurgeEntry(at("alice")))
		m.wantConversation(true)
		m.lacks(m.roomName(), "Ann Weber")
		m.wantShutOut("bob")

		m.must(record.ReleaseEntry("case"))
		m.wantConversation(false)
	})

	withDuty(t, "a crash between the logs", func(m dutyRig) {
		m.ask("alice", "first")
		home, _ := m.router.ServiceHome(m.room)
		m.crash(home)
		m.must(user.PurgeEntry(at("alice")))
		m.must(rooms.DestroyEntry(m.room))
		m.down(home)
		m.step("wait 1m")
		m.wantConversation(false)
	})
}

func TestHatsEndWithTheirWearer(t *testing.T) {
	withRoom(t, "", "", func(m *mucRig) {
		room, _ := rooms.Get(m.machine, m.room)
		for _, name := range []string{"bob", "carol"} {
			hat := &rooms.Hat{Jid: at(name), Uri: "urn:" + name, Title: "Dr " + name, Generation: user.Generation(m.machine, at(name))}
			room.Config.Hats = append(room.Config.Hats, hat)
		}
		m.must(rooms.SetEntry(rooms.Change{Room: m.room, Config: room.Config}))
		hats := func() string {
			room, _ := rooms.Get(m.machine, m.room)
			return fmt.Sprint(room.Config.Hats)
		}

		m.must(user.DeleteEntry(m.machine, at("bob")))
		m.has(hats(), "Dr bob")
		m.must(user.PurgeEntry(m.aliasOf("bob")))
		m.lacks(hats(), "Dr bob")
		m.has(hats(), "Dr carol")

		m.must(user.DeleteEntry(m.machine, at("carol")))
		m.finishRenames()
		first := m.aliasOf("carol")
		m.step("users carol")
		m.finishRenames()
		room, _ = rooms.Get(m.machine, m.room)
		room.Config.Hats = append(room.Config.Hats, &rooms.Hat{Jid: at("carol"), Uri: "urn:next", Title: "Successor", Generation: user.Generation(m.machine, at("carol"))})
		m.must(rooms.SetEntry(rooms.Change{Room: m.room, Config: room.Config}))
		m.must(user.DeleteEntry(m.machine, at("carol")))
		m.must(user.PurgeEntry(first))
		m.lacks(hats(), "Dr carol")
		m.has(hats(), "Successor")
	})
}

func TestQueuedInvitationNamesNoMember(t *testing.T) {
	withGroupChats(t, "", log.NewestVersion, func(m *mucRig) {
		m.step("name alice Ann Weber")
		m.startGroupChat("alice", 1)
		m.must(rooms.SetEntry(rooms.Change{Room: m.room, People: []rooms.Person{{JID: at("bob"), Affiliation: rooms.Member}}}))
		m.step("close bob/pc")
		m.post("alice", "1", bodyXML("hello"))
		m.step("wait 5s")

		var queued string
		for _, number := range message.Queue(m.messages, at("bob")) {
			one, _ := message.ByNumber(m.messages, number)
			queued += string(one.XML)
		}
		m.has(queued, "<invite")
		m.lacks(queued, "Ann Weber")
	})
}

func (w *world) wantFileEnded(want bool) {
	w.t.Helper()
	w.step("wait 1m")
	if file, exists := files.Get(w.machine, keyOf(plainFile)); (!exists || file.Orphan) != want {
		w.t.Errorf("the file should have ended: %t, %+v", want, file)
	}
}

func (w *world) eraseWithArchive(name string) {
	w.must(user.EraseEntry(at(name)))
	w.finishRenames() // it also purges
}

func TestFileEndsWithItsLastMessage(t *testing.T) {
	slow.Test(t)
	file, link := attachmentXML(plainFile), bodyXML(linkTo(plainFile))
	withFile := func(name string, play func(m *mucRig, destroy func())) {
		withRoom(t, name, "", func(m *mucRig) {
			m.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
			m.addFile()
			play(m, func() { m.step("do room.destroy room=" + m.room.String()) })
		})
	}

	withFile("a destroyed room", func(m *mucRig, destroy func()) {
		m.post("alice", "1", link)
		destroy()
		m.wantFileEnded(true)
		if left := message.ErasedLinksByFile(m.messages); len(left) > 0 {
			m.t.Errorf("still remembered: %v", left)
		}
	})
	withFile("both archives of a chat", func(m *mucRig, _ func()) {
		m.send("alice", "%s", directXML("bob", "1", file))
		m.eraseWithArchive("alice")
		m.wantFileEnded(false)
		m.eraseWithArchive("bob")
		m.wantFileEnded(true)
	})
	withFile("another user's link, after the transfer log has forgotten it", func(m *mucRig, destroy func()) {
		m.step("set files.log 0")
		m.post("alice", "1", file)
		m.send("bob", "%s", directXML("carol", "2", link))
		destroy()
		m.wantFileEnded(false)
		m.eraseWithArchive("bob")
		m.eraseWithArchive("carol")
		m.wantFileEnded(true)
	})
	withFile("a retracted message does not keep it", func(m *mucRig, destroy func()) {
		m.post("alice", "1", file)
		m.send("alice", "%s", directXML("bob", "2", file))
		m.send("alice", "%s", directXML("bob", "r", retractionXML("2")))
		m.wantFileRetracted(false)
		destroy()
		m.wantFileEnded(true)
	})
	withFile("the size limit", func(m *mucRig, _ func()) {
		m.step("set files.log 0")
		m.post("alice", "1", file)
		m.writeMessageLog(message.TrimDeliveredEntry([]uint64{message.NewestIn(m.messages, m.room.String())}))
		m.wantFileEnded(true)
	})

	withFile("not for another user's room", func(m *mucRig, destroy func()) {
		m.join("bob", "")
		m.post("bob", "1", file)
		destroy()
		m.wantFileEnded(false)
	})
	withFile("not if its first message is unknown", func(m *mucRig, destroy func()) {
		m.step("wait 61m")
		m.post("alice", "1", file)
		destroy()
		m.wantFileEnded(false)
	})
	withFile("not with an emptied temporary room", func(m *mucRig, _ func()) {
		m.post("alice", "1", file)
		m.has(m.configure("alice", "persistentroom=0"), iqAccepted)
		m.leave("alice")
		m.wantFileEnded(false)
		if _, _, has := message.Ends(m.messages, m.room.String()); has {
			m.t.Error("the room still has messages")
		}
	})
	withFile("not after a message to a federated room", func(m *mucRig, destroy func()) {
		m.send("alice", "<message type='groupchat' to='room@partner.example'>%s</message>", file)
		m.post("alice", "1", file)
		m.step("wait 5s")
		destroy()
		m.wantFileEnded(false)
	})
	withFile("not by the size limit after a message to a federated user", func(m *mucRig, _ func()) {
		put := message.PutEntry(message.Put{From: at("alice"), To: "pat@partner.example", XML: []byte(directXML("pat", "1", file)), KeepSent: true})
		number, _ := message.PutResult(m.writeMessageLog(put))
		m.writeMessageLog(message.TrimDeliveredEntry([]uint64{number}))
		if _, stored := message.ByNumber(m.messages, number); stored {
			m.t.Fatal("the message is still stored")
		}
		m.wantFileEnded(false)
	})
	withFile("not while a recipient without an archive exists", func(m *mucRig, _ func()) {
		m.writeMessageLog(message.PutEntry(message.Put{From: at("alice"), To: at("bob"), XML: []byte(directXML("bob", "1", file)), KeepSent: true}))
		m.eraseWithArchive("alice")
		m.wantFileEnded(false)
	})

	for name, linked := range map[string]bool{"after a peer has answered": false, "not while a peer has it": true} {
		withSharer(t, name, func(s sharer) {
			s.attach(nearRoom)
			if linked {
				s.peer.writeMessageLog(message.PutEntry(message.Put{From: at("pat"), To: at("holly"), XML: []byte(directXML("holly", "1", link)), KeepSent: true}))
			}
			s.network.Cut(peerHost(1, "a"), peerHost(1, "b"))
			s.run("room.destroy", map[string]any{"room": nearRoom})
			s.wantFileEnded(false)

			s.network.HealAll()
			time.Sleep(3 * time.Minute)
			s.wantFileEnded(!linked)
		})
	}
}

// logValues writes what release 2.0 logged about a user.
func (w *world) logValues(name string) {
	for operation, values := range map[string]string{
		"user.change":  "+administrator, name Dr " + name + ", Jr, e-mail " + name + "@mail.test, new password",
		"user.details": "title=Dr " + name,
	} {
		e := audit.Entry(audit.Event{Operation: operation, Subject: at(name) + " " + values, From: "ip-of-" + name})
		e.Actor = at(name)
		w.must(e)
	}
	w.must(files.TrailEntry(files.Event{Time: time.Now(), What: files.Stored, File: "gone", Name: name + ".pdf", Owner: at(name), Who: at(name), From: "ip-of-" + name}))
	w.must(files.TrailEntry(files.Event{Time: time.Now(), Mark: 1, What: files.Fetched, File: "gone", Name: name + ".pdf", Owner: at(name), From: "ip-of-" + name}))
	time.Sleep(time.Second)
}

func (m *mucRig) wantValues(name string, want bool) {
	m.t.Helper()
	m.step("wait 30s")
	var logs string
	audit.ScanBack(m.machine, 0, func(e audit.Event) bool {
		logs += e.Subject + " " + e.From + "\n"
		return true
	})
	files.Trail(m.machine, func(e files.Event) bool {
		logs += e.Name + " " + e.From + "\n"
		return true
	})

	values := []string{"Dr " + name, name + "@mail.test", name + ".pdf", "ip-of-" + name}
	if want {
		m.has(logs, values...)
		return
	}
	m.lacks(logs, values...)
	m.has(logs, at(name)+" +administrator, …, new password")
}

func TestLoggedValuesEndWithTheirUser(t *testing.T) {
	withGroupChats(t, "", log.NewestVersion, func(m *mucRig) {
		m.logValues("alice")
		m.logValues("bob")
		m.logValues("carol")
		m.must(user.RenameEntry(at("alice"), at("anna")))
		m.finishRenames()
		m.must(user.DeleteEntry(m.machine, at("anna")))
		m.must(user.PurgeEntry(at("bob")))
		m.wantValues("alice", true)
		m.wantValues("bob", false)

		m.step("users bob")
		time.Sleep(time.Second)
		m.logValues("bob")
		m.must(user.PurgeEntry(m.aliasOf("anna")))
		m.wantValues("alice", false)
		m.wantValues("bob", true)
		m.wantValues("carol", true)
	})
}

func TestUpgradeDeletesNothing(t *testing.T) {
	withGroupChats(t, "", log.LastingFiles, func(rig *mucRig) {
		m := dutyRig{rig}
		m.steps("users erin hal", "do usergroup.add group=Team users=bob", "do duty.create duty="+deskJID+" name=Desk group=Team")
		conversations := map[string]jid.JID{}
		for _, name := range []string{"alice", "erin", "hal"} {
			m.step("online " + name + "/pc")
			m.ask(name, "first")
			m.logValues(name)
			conversations[name] = m.conversationOf(name)
		}
		m.must(user.PurgeEntry(at("alice")))
		m.must(user.PurgeEntry(at("hal")))
		m.must(user.DeleteEntry(m.machine, at("erin")))
		m.must(record.PlaceEntry("case", "", "", []string{at("hal")}))
		m.wantRefusal("requires cluster version 11", "retention.erase-ownerless")

		m.must(cluster.VersionEntry(log.NewestVersion))
		m.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		m.must(user.PurgeEntry(at("carol"))) // the jobs run
		m.room = conversations["alice"]
		m.wantConversation(true)
		m.wantValues("alice", true)

		check := func() health.Result {
			results, err := featureOf[*ownerless.Feature](m.node).Checks()[0].Run(m.t.Context())
			if err != nil {
				m.t.Fatal(err)
			}
			return results[0]
		}
		m.has(check().Problem, "conversations: 1.", "values: 2.", "address: 2.")

		for _, want := range []ownerless.Erased{{Conversations: 1, AuditEntries: 2, FileLogEntries: 2}, {}} {
			var got ownerless.Erased
			if err := m.call("retention.erase-ownerless", nil, &got); err != nil || got != want {
				m.t.Errorf("erased %+v, %v; want %+v", got, err, want)
			}
			m.wantConversation(false)
		}
		m.wantValues("alice", false)
		if result := check(); result.Status != health.OK {
			m.t.Errorf("the check still finds content: %+v", result)
		}

		for _, name := range []string{"erin", "hal"} {
			m.room = conversations[name]
			m.wantConversation(true)
			m.wantValues(name, true)
		}
	})
}

const plainConversation, heldConversation = "plain duty conversation", "duty conversation under a hold"

// eraseAskers is a row of deletionPaths.
func eraseAskers(w *deletionWorld) {
	w.run("usergroup.add", map[string]any{"group": "Team", "users": []string{"ben"}})
	w.run("duty.create", map[string]any{"duty": deskJID, "name": "Desk", "group": "Team"})
	for kind, asker := range map[string]string{plainConversation: "paula", heldConversation: "hanna"} {
		w.addUser(asker, false)
		room := w.conversationOf(asker)
		w.must(rooms.AskEntry(room, jid.MustParse(at(asker)), true))
		number, _ := message.PutResult(w.writeMessageLog(message.PutEntry(message.Put{From: at(asker), To: room.String(), XML: []byte(directXML("desk", "1", bodyXML(kind))), KeepReceived: true})))
		w.exists[kind] = func() bool {
			_, ok := message.ByNumber(w.messages, number)
			return ok
		}

		if kind == heldConversation {
			w.must(record.PlaceEntry("conversation", "", "", []string{room.String()}))
		}
		w.must(user.PurgeEntry(at(asker)))
	}
}

// eraseFileMessages is a row of deletionPaths.
func eraseFileMessages(w *deletionWorld) {
	w.run("room.create", map[string]any{"room": nearRoom, "owner": at("ben")})
	for _, kind := range fileKinds {
		file, _ := files.Get(w.machine, keyOf(kind))
		w.writeMessageLog(message.PutEntry(message.Put{From: file.Owner, To: nearRoom, XML: []byte(directXML("ben", "1", attachmentXML(kind))), KeepReceived: true}))
	}

	w.run("room.destroy", map[string]any{"room": nearRoom})
	time.Sleep(time.Minute)
	for _, kind := range fileKinds {
		w.wantDownload(kind, false)
	}
}
