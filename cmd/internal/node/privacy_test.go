package node

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	acks "muster/feature/messaging/acknowledgements/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/internal/storage/fileid"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/replication"
	"muster/replication/backup"
)

// TestPersonalData applies each event to a cluster in which one user has used every kind of log entry that stores
// personal data.
func TestPersonalData(t *testing.T) {
	slow.Test(t)
	for name, event := range map[string]func(*markedLab){
		"declarations":     (*markedLab).checkDeclarations,
		"purge":            (*markedLab).checkPurge,
		"erasure":          (*markedLab).checkErasure,
		"hold on the user": (*markedLab).checkHoldOnUser,
		"hold on the duty": (*markedLab).checkHoldOnDuty,
		"recording":        (*markedLab).checkRecording,
		"retention":        (*markedLab).checkRetention,
		"rename and reuse": (*markedLab).checkRenameAndReuse,
		"wall and block":   (*markedLab).checkWallAndBlock,
		"destruction":      (*markedLab).checkDestruction,
		"restore":          (*markedLab).checkRestore,
	} {
		nodetest.Subtest(t, name, func(t *testing.T) { event(newMarkedLab(t)) })
	}
}

// unmarkedKinds are the kinds of entry that the scenario does not use for lea, although their module has personal data.
var unmarkedKinds = map[string]string{
	"acknowledgement.put message.taken report.keep": "used, but the entry has an occupant ID, a session or compressed rows",

	`user.delete user.purged user.rename user.renamed user.restore message.fence message.purge message.rename message.trim past.remove room.destroy
	compliance.export compliance.hold compliance.record`: "the events apply them",

	`acknowledgement.delete announcement.remove api.revoke audit.progress blocking.remove bot.revoke compliance.drop compliance.expire duty.delete duty.done
	file.forget file.remove message.move profile.delete pubsub.lapse pubsub.remove pubsub.retract pws.expire pws.logout report.drop roster.remove roster.sent
	session.forget setting.reset sipfederation.delete sso.end user.revoke`: "they only remove data",

	`announcement.put assign.balance assign.mode assign.rebalance bot.create bot.usage change.if cluster.init cluster.version compliance.cursor compliance.fact compliance.gap
	compliance.journal compliance.limits compliance.rule console.end directory.losses domain.add domain.remove duty.put file.copied file.hold file.judge follow.access
	gate.override group.put group.remove ha.failover ha.fallback jabber.logout message.end-hold message.time-repair message.version node.down node.join node.remove
	node.site node.start node.token node.update notify.note notify.told peer.add peer.invite peer.remove peer.update profile.set publisher.move pws.application
	pws.endpoint roster.index secret.put service.set sso.configure sync.config sync.confirm sync.dnd sync.manager sync.status time.confirm time.repair
	usergroup.source variable.set wall.put`: "they configure or operate the cluster",

	`compliance.adopt-hold compliance.adopt-record compliance.members scheme.skip scheme.start session.claim sipfederation.adopt user.directory
	wall.group activity.record`: "they write tables that other kinds fill here, or only a JID, which goldentest follows",

	`message.transfers move.confirm move.roster move.start move.update peer.directory user.admit user.depart user.remote user.remote-renames
	wall.peer`: "they concern a peer cluster's users, and store JIDs and names that the peer removes; the simulation's leak checks follow those",

	"audit.batch": "events wait there only until the SIEM has them",
}

// checkDeclarations fails for a kind that the scenario leaves out, and for a table that denies its personal data.
func (l *markedLab) checkDeclarations() {
	personal := func(b []byte) bool { return markerPattern.Match(b) || bytes.Contains(b, []byte(labUser.String())) }
	used := map[log.Kind]bool{}
	for _, g := range []*replication.Group{l.Group(), l.Messages()} {
		l.check(g.ReadCommitted(2, g.Applied(), func(r replication.Record) bool {
			entries, _ := log.Decode(r.Data) // none without data
			for _, e := range entries {
				used[e.Kind] = used[e.Kind] || personal(e.Body)
			}
			return true
		}))
	}
	excused := strings.Fields(strings.Join(slices.Collect(maps.Keys(unmarkedKinds)), " "))
	rows := l.rows()
	var missing []string
	for _, m := range slices.Concat(modules.Control(), modules.Message()) {
		isPersonal := func(t fsm.AnyTable) bool { return t.Personal().Ends != "" }
		for kind := range m.Handlers {
			needed := len(m.Tables) == 0 || slices.ContainsFunc(m.Tables, isPersonal)
			if needed && !used[kind] && !slices.Contains(excused, kind.String()) {
				missing = append(missing, kind.String())
			}
		}
		for _, t := range m.Tables {
			for key, value := range rows[t.Name()] {
				if !isPersonal(t) && personal([]byte(key+value)) {
					l.t.Errorf("%s is declared impersonal, but has %q: %q", t.Name(), key, value)
				}
			}
		}
	}
	if slices.Sort(missing); len(missing) > 0 {
		l.t.Errorf("let lea use these kinds of entry in newMarkedLab, or give the reason in unmarkedKinds: %v", missing)
	}

	l.wantNone("new audit entries", found{}.add("audit.notes", fmt.Sprint(rows["audit.notes"])).among(profileMarkers))

	answer := l.accessAnswer(labUser.String())
	l.wantAll("the answer to her request for access", found{}.add("export", answer), accessMarkers)
	l.contains("that answer", answer, "acknowledged=", "+15550100", "8001")
	if strings.Contains(answer, "scram-credentials") || strings.Contains(answer, "Wash your hands") {
		l.t.Errorf("that answer has her credentials or another user's room message: %s", answer)
	}
	l.wantNone("carol's request for access", found{}.add("export", l.accessAnswer("carol@x.test")))
	l.contains("the trace of her messages", l.admin("POST", "/messages/trace", `{"user":"lea@x.test","limit":100}`), l.conversation)
	shown, _ := l.callAs("room.show", operation.Reader, map[string]string{"room": l.conversation})
	l.wantNone("a reader's answers", found{}.add("room.show", shown))
	logged, err := l.callAs("file.log", operation.Auditor, struct{}{})
	l.check(err)
	l.contains("an auditor's file log", logged, "zq~roomfile")
	l.wantNone("an auditor's answers", found{}.add("file.log", logged).among([]string{"zq~name", "zq~dutyfile"}))
}

// leftByPurge maps the markers that a purge leaves to the words with which docs/operator/retention.md lists them.
var leftByPurge = map[string]string{
	"zq~sent zq~received zq~whisper zq~chatfile": "the other party's copy of a message",
	"zq~posted zq~nick zq~roomfile":              "room messages",
	"zq~service":                                 "items on the pubsub service",
}

func (l *markedLab) checkPurge() {
	manual, err := os.ReadFile("../../../docs/operator/retention.md")
	l.check(err)
	var left []string
	for markers, words := range leftByPurge {
		l.contains("retention.md", string(manual), words)
		left = append(left, strings.Fields(markers)...)
	}
	ended := slices.DeleteFunc(slices.Concat(accessMarkers, hiddenMarkers), func(marker string) bool { return slices.Contains(left, marker) })

	l.purge()
	l.awaitEnd("after the purge, the stores", func() found {
		f := l.stored()
		for _, marker := range left {
			allowed := "message.messages"
			if marker == "zq~service" {
				allowed = "pubsub.items"
			}
			if f[marker] = slices.DeleteFunc(f[marker], func(place string) bool { return place == allowed }); len(f[marker]) == 0 {
				delete(f, marker)
			}
		}
		return f
	})
	l.wantAll("after the purge, the others' messages", l.stored(), left)
	l.wantNone("after the purge, the downloads", l.downloads())
	l.wantNone("after the purge, the holder's answers", l.clientAnswers("bob").among(ended))
	l.contains("retention.md", string(manual), "saved reports")
	l.operate("report.delete", `{"id":"`+l.report+`"}`)
	l.wantNone("after the purge, the administrator's answers", l.adminAnswers().among(ended))
	rows := l.rows()
	for _, t := range slices.Concat(l.machine.Tables(), l.messageMachine.Tables()) {
		p := t.Personal()
		for key, value := range rows[t.Name()] {
			if p.KeyPart > 0 {
				value = "" // another user's row
			}
			if (p.Ends == fsm.WithAccount || p.Ends == fsm.WithPurge) && strings.Contains(key+value, labUser.String()) {
				l.t.Errorf("%s ends %s, but has %q", t.Name(), p.Ends, key)
			}
		}
	}
	l.createUser("lea")
	l.wantNone("the next holder's request for access", found{}.add("export", l.accessAnswer(labUser.String())))
}

// checkErasure erases the account as the end of account.deleted_retention does, which leaves her files to their recipients.
func (l *markedLab) checkErasure() {
	l.https("GET", l.files["zq~dutyfile"], "")
	time.Sleep(10 * time.Second) // the transfer log gathers its events
	l.commit(user.EraseEntry(labUser.String()))
	time.Sleep(5 * time.Minute) // a limit: the erasure must not wait for a periodic run
	l.wantNone("after the erasure, the stores", l.stored().among(conversationMarkers))
	l.wantAll("after the erasure, the downloads", l.downloads(), []string{"zq~chatfile", "zq~roomfile"})
	id := fileid.Public(strings.Split(l.files["zq~dutyfile"], "/")[2])
	if logged := l.admin("POST", "/operations/file.log", `{"file":"`+id+`"}`); !strings.Contains(logged, id) || strings.Contains(logged, "@") {
		l.t.Errorf("the file log names the users of the conversation's file: %s", logged)
	}
}

func (l *markedLab) purge() { l.operate("user.purge", `{"user":"lea@x.test","delete":true}`) }

// passFirstHour lets the hourly jobs run once.
func (l *markedLab) passFirstHour() { time.Sleep(time.Until(l.began.Add(62 * time.Minute))) }

// expireMessages makes all messages older than archive.max_age, and waits until they are deleted.
func (l *markedLab) expireMessages() {
	l.set("retention.grace", "0")
	l.set("archive.max_age", "1h")
	l.passFirstHour()
	l.awaitEnd("after their retention period, the messages", func() found {
		f := found{}
		for _, table := range []string{"message.messages", "message.past"} {
			for _, value := range l.rows()[table] {
				f.add(table, value)
			}
		}
		return f
	})
}

// checkHoldOnUser places the hold late, with recording off, and then deletes in every way.
func (l *markedLab) checkHoldOnUser() {
	l.hold(labUser.String())
	l.operate("room.destroy", `{"room":"`+labRoom+`"}`)
	l.admin("DELETE", "/users/lea@x.test", "")
	if _, err := l.callAs("user.purge", operation.Administrator, map[string]string{"user": labUser.String()}); err == nil || !strings.Contains(err.Error(), "legal hold") {
		l.t.Errorf("the purge of a held user: %v", err)
	}
	l.expireMessages()
	export := l.complianceExport(labUser.String())
	l.wantAll("the held user's records", found{}.add("export", export), slices.Concat(messageMarkers, fileMarkers))
	l.contains("the held user's export", export, `"acknowledgement"`, "file zq~chatfile", "file zq~roomfile", "file zq~dutyfile", "file zq~unsentfile")
}

func (l *markedLab) checkHoldOnDuty() {
	l.hold(labDuty)
	l.purge()
	l.expireMessages()
	export := l.complianceExport(labDuty)
	l.wantAll("the held duty's records", found{}.add("export", export), conversationMarkers)
	l.contains("the held duty's export", export, "file zq~dutyfile")
	l.wantNone("the held duty's records", found{}.add("export", export).among(slices.Concat(ownMarkers, chatMarkers, roomMarkers)))
	l.wantNone("after the purge, the holder's answers", l.clientAnswers("bob").among(append(conversationMarkers, "zq~name")))
}

func (l *markedLab) checkRecording() {
	l.set("compliance.enabled", "true")
	lea := l.session("pc")
	defer lea.Close()
	lea.Exchange("<message type='chat' to='bob@x.test'><encrypted xmlns='eu.siacs.conversations.axolotl'><payload>zq~cipher</payload></encrypted></message>"+
		"<message type='chat' to='"+labDuty+"'><body>zq~again</body></message>", "<error")
	lea.pings()
	l.wantNone("the stores", l.stored().among([]string{"zq~cipher"}))
	for _, criteria := range []string{`"participant":"` + labDuty + `"`, `"participant":"lea@x.test","with":"` + labDuty + `"`} {
		l.contains("a search with "+criteria, l.admin("POST", "/operations/compliance.search", "{"+criteria+"}"), "zq~again")
	}
}

func (l *markedLab) checkRetention() {
	l.passFirstHour()
	l.contains("her acknowledgement of a corrected message", l.accessAnswer(labUser.String()), "acknowledged=")
	l.expireMessages()
	l.awaitEnd("after their retention period, the downloads", l.downloads)
	l.awaitEnd("after their retention period, the acknowledgements", l.acknowledgements)
	l.wantAll("the answer to her request for access", found{}.add("export", l.accessAnswer(labUser.String())), profileMarkers)
}

// acknowledgements reports the room's requests as a marker.
func (l *markedLab) acknowledgements() found {
	return found{}.add("labRoom", strings.Repeat("zq~request ", acks.Count(l.messageMachine, labRoom)))
}

func (l *markedLab) checkRenameAndReuse() {
	reuse := func(name string) {
		l.t.Helper()
		time.Sleep(time.Minute)
		l.createUser(name)
		time.Sleep(time.Minute)
		l.wantNone("the next holder's request for access", found{}.add("export", l.accessAnswer(name+"@x.test")))
		l.wantNone("the next holder's answers", l.clientAnswers(name).among(slices.Concat(ownMarkers, chatMarkers, conversationMarkers)))
	}
	l.commit(user.RenameEntry(labUser.String(), "leah@x.test"))
	reuse("lea")
	l.wantAll("the renamed user's request for access", found{}.add("export", l.accessAnswer("leah@x.test")), accessMarkers)

	l.admin("DELETE", "/users/leah@x.test", "")
	reuse("leah")
	l.operate("user.restore", `{"user":"leah@x.test","as":"lena@x.test"}`)
	time.Sleep(time.Minute)
	resynchronized := func(marker string) bool { return marker == "zq~device" || marker == "zq~cucm" } // CUCM sends these again
	l.wantAll("the restored user's request for access", found{}.add("export", l.accessAnswer("lena@x.test")), slices.DeleteFunc(slices.Clone(accessMarkers), resynchronized))
}

func (l *markedLab) checkWallAndBlock() {
	l.wantAll("without a wall, carol's answers", l.clientAnswers("carol"), []string{"zq~name", "zq~posted", "zq~card"})
	l.operate("usergroup.add", `{"group":"Deals","users":["lea@x.test"]}`)
	l.operate("usergroup.add", `{"group":"Trading","users":["carol@x.test"]}`)
	l.operate("wall.set", `{"name":"deal","side_a":["group:Deals"],"side_b":["group:Trading"]}`)
	time.Sleep(time.Minute)
	lea := l.session("pc")
	defer lea.Close()
	lea.Exchange("<presence/>"+fmt.Sprintf(joinRoom, labRoom, "zq~nick"), "<subject")
	lea.Exchange("<message type='groupchat' to='"+labRoom+"'><body>zq~price</body></message>", "zq~price")
	lea.Exchange("<presence type='unavailable' to='"+labRoom+"/zq~nick'/>", "unavailable")
	l.wantNone("behind the wall, carol's answers", l.clientAnswers("carol"))
	l.operate("usergroup.remove", `{"group":"Deals","users":["lea@x.test"]}`)
	time.Sleep(time.Minute)
	l.wantNone("after lea has left her side, carol's answers", l.clientAnswers("carol").among([]string{"zq~price"}))

	l.operate("duty.take", `{"duty":"`+labDuty+`","users":["lea@x.test"]}`)
	duty := func() found { // the presence and the list of duties
		f := l.clientAnswers("carol").among([]string{"zq~name"})
		f["zq~name"] = slices.DeleteFunc(f["zq~name"], func(place string) bool { return strings.Contains(place, "vCard") || strings.Contains(place, "search") })
		return f
	}
	if places := duty()["zq~name"]; len(places) < 2 {
		l.t.Errorf("without a block, carol sees the holder only in %v", places)
	}
	lea.ask("type='set'", "<block xmlns='urn:xmpp:blocking'><item jid='carol@x.test'/></block>")
	if places := duty()["zq~name"]; len(places) > 0 {
		l.t.Errorf("carol is blocked, and sees the holder in %v", places)
	}

	lea.ask("type='set'", "<query xmlns='jabber:iq:privacy'><active name='zq~list'/></query>")
	listed, err := l.callAs("presence.list", operation.Reader, map[string]any{"users": []string{labUser.String()}})
	if l.check(err); !strings.Contains(listed, "offline") {
		l.t.Errorf("a reader sees an invisible user: %s", listed)
	}
}

func (l *markedLab) checkDestruction() {
	published := l.upload("plan.txt", "plan")
	lea := l.session("pc")
	defer lea.Close()
	lea.Exchange(fmt.Sprintf(joinRoom, labRoom, "zq~nick"), "<subject")
	lea.Exchange("<message type='groupchat' to='"+labRoom+"'><body>https://x.test"+published+"</body></message>", "plan.txt")
	lea.ask("type='set'", "<vCard xmlns='vcard-temp'><URL>https://x.test"+published+"</URL></vCard>")
	l.operate("room.destroy", `{"room":"`+labRoom+`"}`)
	l.awaitEnd("after the room's destruction, the downloads", func() found { return l.downloads().among(roomMarkers) })
	l.awaitEnd("after the room's destruction, the acknowledgements", l.acknowledgements)
	l.wantNone("after the room's destruction, the stores", l.stored().among([]string{"zq~posted"}))
	l.wantAll("the other files' downloads", l.downloads(), []string{"zq~chatfile", "zq~dutyfile", "zq~unsentfile"})
	if !l.serves(published, "plan")() {
		l.t.Error("a file has ended although a vCard links to it")
	}
}

func (l *markedLab) checkRestore() {
	file, conf := l.download(adminapi.BackupRequest{Passphrase: labPassphrase}), l.o.Config
	l.Kill()
	l.check(os.RemoveAll(conf.Data))
	l.restore(conf, backup.Input{Path: file})
	l.operate("backup.confirm-restore", "{}")
	l.wantAll("after the restore, the answer to her request for access", found{}.add("export", l.accessAnswer(labUser.String())), accessMarkers)
	l.checkPurge()
}
