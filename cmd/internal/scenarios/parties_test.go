package scenarios_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	messaging "muster/feature/messaging/message"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	record "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/storage/fileid"
	"muster/log"
)

// consult has a user ask the duty, and bob answer. The texts are "Q topic" and "A topic".
func (m dutyRig) consult(asker, topic string) {
	m.ask(asker, "Q "+topic)
	m.room = m.conversationOf(asker)
	m.join("bob", "")
	m.post("bob", "a"+topic, bodyXML("A "+topic))
}

// wantSaid checks the questions and answers that a search finds, given their topics, latest first.
func (m dutyRig) wantSaid(participant, with string, topics ...string) complianceapi.Found {
	m.t.Helper()
	var want []string
	for _, topic := range topics {
		want = append(want, "A "+topic, "Q "+topic)
	}
	return m.wantFound(map[string]any{"participant": participant, "with": with, "types": []string{"groupchat"}}, want...)
}

func (w *world) placeHold(in map[string]any) {
	in["name"] = "case"
	w.mustOfficer("hold", in, nil)
	time.Sleep(5 * time.Second)
	if record.Securing(w.machine) {
		w.t.Fatal("the hold is not secured")
	}
}

func (w *world) exportedFile(name string, in map[string]any) string {
	var x complianceapi.Requested
	w.step("set compliance.export_approval false") // also advances the time of the control log
	w.mustOfficer("export", in, &x)

	var archive bytes.Buffer
	download := &complianceapi.Download{ID: fmt.Sprint(x.ID)}
	download.SetOutput(&archive)
	o, _ := w.router.Executor().Lookup("compliance.download")
	if _, err := w.router.Executor().Do(asOfficer("olga@"+domain), o, download); err != nil {
		w.t.Fatal(err)
	}

	z, err := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
	if err != nil {
		w.t.Fatal(err)
	}
	file, _ := z.Open(name)
	text, _ := io.ReadAll(file)
	return string(text)
}

func TestHoldCoversDutyConversations(t *testing.T) {
	withDuty(t, "on the duty", func(m dutyRig) {
		m.consult("alice", "before")
		m.placeHold(map[string]any{"jids": []string{deskJID}})
		m.consult("alice", "after")
		m.consult("erin", "new")
		m.wantSaid("", "", "new", "after", "before")
	})

	withDuty(t, "on the asker's group, with files", func(m dutyRig) {
		key := strings.Repeat("a", fileid.KeyLength)
		file := "https://example.com/files/" + key + "/scan.pdf"
		m.consult("alice", file)
		m.steps("users fred", "online fred/pc", "do usergroup.add group=Ward users=alice users=fred")
		m.placeHold(map[string]any{"group": "Ward"})
		m.consult("fred", "new")
		m.consult("erin", "not held")
		m.wantSaid("", "", "new", file)

		guard := record.NewGuard(m.machine, m.messages, time.Now())
		if why := guard.Keeps(record.Item{Kind: record.File, File: key, Parties: []string{at("bob")}}, record.Removal); why != record.OnHold {
			m.t.Errorf("the holder's file: %q", why)
		}
	})

	withDuty(t, "on an asker who was renamed and erased", func(m dutyRig) {
		m.startRecording(true)
		m.consult("alice", "old")
		room := m.room.String()
		m.must(user.RenameEntry(at("alice"), at("alicia")))
		m.must(user.PurgeEntry(at("alicia")))
		m.placeHold(map[string]any{"jids": []string{at("alice")}, "allow_unknown": true})
		if held := record.Held(m.machine); !held.Covers(room) || held.Covers(m.conversationOf("erin").String()) {
			m.t.Error("the hold does not cover exactly her conversation")
		}
	})
}

func TestSearchFindsDutyConversations(t *testing.T) {
	withDuty(t, "by each party", func(m dutyRig) {
		m.startRecording(true)
		m.consult("alice", "one")
		m.consult("erin", "two")

		found := m.wantSaid(deskJID, "", "two", "one")
		m.wantSaid("alice", "", "one")
		m.wantSaid("alice", deskJID, "one")
		m.wantSaid(deskJID, "erin", "two")
		m.wantSaid("bob", deskJID, "two", "one")
		m.wantSaid("bob", "alice", "one")
		m.wantSaid("carol", deskJID)
		m.wantSaid("alice", "erin")

		m.has(found.Records[0].Duty, deskJID)

		exported := m.exportedFile("records.json", map[string]any{"format": "json", "participant": "alice", "with": deskJID})
		m.has(exported, "Q one", "A one", `"duty":"`+deskJID+`"`)
		m.lacks(exported, "Q two", "A two")
	})

	withDuty(t, "after the asker and the duty have gone", func(m dutyRig) {
		m.startRecording(true)
		m.consult("alice", "hers")

		m.must(user.RenameEntry(at("alice"), at("alicia")))
		m.steps("wait 5s", "online alicia/pc")
		m.wantSaid(at("alice"), "", "hers")

		m.steps("users alice", "wait 5s", "online alice/pc")
		m.consult("alice", "successor")
		m.consult("alicia", "renamed")
		m.wantSaid("alicia", "", "renamed", "hers")
		m.wantSaid("alice", deskJID, "successor", "hers") // a JID stands for all its holders, while they had it

		for _, asker := range []string{"alice", "alicia"} {
			have, _ := rooms.ConversationOf(m.machine, m.conversationOf(asker))
			m.must(rooms.DoneEntry(m.conversationOf(asker), jid.MustParse(at("bob")), have.Revision, message.Last(m.messages)))
		}
		m.must(user.DeleteEntry(m.machine, at("alicia")))
		m.wantSaid(at("alicia"), "", "renamed", "hers")
		m.must(user.PurgeEntry(user.OwnerName(m.machine, at("alicia"))))
		m.steps("do duty.delete duty="+deskJID, "wait 5s")
		m.wantSaid(at("alicia"), deskJID, "renamed", "hers")
		m.wantSaid(deskJID, "", "renamed", "successor", "hers")

		m.steps("do duty.create duty=" + deskJID + " name=Desk group=Team")
		if _, ok := duties.OfRoom(m.machine, m.room); ok {
			m.t.Error("the new duty has a conversation of the deleted one")
		}
	})
}

func TestAskersRetentionRuleApplies(t *testing.T) {
	withDuty(t, "to questions and answers", func(m dutyRig) {
		m.startRecording(true)
		m.steps("set retention.grace 0s", "do usergroup.add group=Ward users=alice")
		m.mustOfficer("retain", map[string]any{"scope": "group", "name": "Ward", "period": "forever"}, nil)
		m.consult("alice", "kept")
		m.consult("erin", "expires")
		m.must(user.PurgeEntry(at("alice")))
		m.must(record.RuleEntry(record.Rule{Scope: record.Domain, Name: domain, Period: time.Second}))
		time.Sleep(90 * time.Second)
		m.wantSaid("", "", "kept")
	})
}

// A hold that release 2.0 has marked as secured lacks the conversations.
func TestHoldOfRelease20IsSecuredAgain(t *testing.T) {
	for name, upgrade := range map[string]func(w *world){
		"at version 10": func(*world) {},
		"by the raise":  func(w *world) { w.must(cluster.VersionEntry(log.DutyParties)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newClusterAt(t, log.Departments, 1)
				defer w.close()
				w.mustMessage(cluster.MessageVersionEntry(log.Departments))
				w.steps("users alice bob", "set retention.grace 0s")
				w.must(groups.Update{ID: "local:team", Name: "Team", Put: groups.Plain(at("bob"))}.Entry())
				w.must(duties.CreateEntry(duties.Duty{JID: jid.MustParse(deskJID), Name: "Desk", Group: "local:team", AnswerTime: time.Hour}))
				chatTo(w.login("alice/pc"), deskJID, "question")
				w.settle()

				w.must(cluster.StartEntry(1, "2.0.0", log.Departments))
				time.Sleep(61 * time.Second)
				w.logs.Control.Must(record.PlaceEntry("case", "", "olga", []string{deskJID}), record.SecureEntry("case", w.machine.Index()+1))
				w.steps("set archive.max_age 1s")
				time.Sleep(61 * time.Second)
				if holds := record.Holds(w.machine); !holds[0].Secured || len(w.recorded(0)) > 0 {
					t.Fatalf("not the state that 2.0 leaves: %+v, %q", holds, w.recorded(0))
				}
				if !record.Securing(w.machine) {
					t.Error("retention may delete the conversation")
				}

				w.must(cluster.StartEntry(1, "2.1.0", log.NewestVersion))
				upgrade(w)
				if !record.Securing(w.machine) {
					t.Error("retention may delete the conversation before it is copied")
				}
				time.Sleep(70 * time.Second)
				w.wantFound(map[string]any{"participant": deskJID, "with": "alice", "text": "question"}, "question")
				if record.Securing(w.machine) {
					t.Error("retention stays suspended")
				}
			})
		})
	}
}

func TestTraceListsDutyConversations(t *testing.T) {
	withDuty(t, "for the compliance role", func(m dutyRig) {
		m.consult("alice", "one")
		m.consult("erin", "two")
		trace := func(name, with string, allowed bool) (senders []string) {
			q := tracing.TraceQuery{User: name, With: with, Until: time.Now().Add(time.Minute), Limit: 20, Duties: allowed}
			noSteps := func(tracing.TraceQuery) ([]tracing.TraceStep, []string) { return nil, nil }
			for _, way := range featureOf[*messaging.Feature](m.node).Trace(q, noSteps).Messages {
				if way.Duty == deskJID && way.Outcome() == tracing.InConversation {
					senders = append(senders, strings.TrimSuffix(way.From, "@"+domain))
				}
			}
			return senders
		}

		got := fmt.Sprint(trace(at("alice"), "", true), trace(deskJID, at("erin"), true), trace(at("bob"), deskJID, true),
			trace(at("alice"), at("erin"), true), trace(at("alice"), "", false))
		if want := "[alice bob] [erin bob] [bob bob] [] []"; got != want {
			t.Errorf("the senders are %s, want %s", got, want)
		}
	})
}
