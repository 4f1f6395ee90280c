package scenarios_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	directory "muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	message "muster/feature/messaging/message/state"
	record "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
	"muster/router/stanza"
)

// startRecording raises the message log's version, as its leader would, and sets compliance.enabled.
func (w *world) startRecording(enabled bool) {
	if _, err := (keeper{w}).Propose(context.Background(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
		w.t.Fatal(err)
	}
	w.must(config.SetEntry("compliance.enabled", fmt.Sprint(enabled), 0))
	w.settle()
}

// recorded returns the records from a number on, as "TYPE SENDER>RECIPIENT TEXT" with local parts only.
func (w *world) recorded(from uint64) (all []string) {
	local := func(j string) string { name, _, _ := strings.Cut(j, "@"); return strings.TrimRight(name, "0123456789") }
	record.Each(w.living().messages, from, func(r *record.Record) bool {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s>%s %s", r.Type, local(r.Sender()), local(r.Recipient()), r.Text())))
		return true
	})
	return all
}

func (w *world) wantRecorded(action func(), want ...string) {
	w.t.Helper()
	from := message.Last(w.living().messages) + 1
	action()
	if got := w.recorded(from); !slices.Equal(got, want) {
		w.t.Errorf("recorded %q, want %q", got, want)
	}
}

func asOfficer(name string) context.Context {
	return operation.As(context.Background(), operation.Caller{Name: name, Role: operation.Compliance})
}

// officer runs an operation of the compliance role.
func (w *world) officer(name, op string, in map[string]any, out any) error {
	return w.living().router.Executor().Call(asOfficer(name), "compliance."+op, in, out)
}

func (w *world) mustOfficer(op string, in map[string]any, out any) {
	w.t.Helper()
	if err := w.officer("olga@"+domain, op, in, out); err != nil {
		w.t.Fatalf("%s: %v", op, err)
	}
}

func (w *world) wantFound(in map[string]any, want ...string) complianceapi.Found {
	w.t.Helper()
	var found complianceapi.Found
	w.mustOfficer("search", in, &found)
	if got := bodiesOf(found.Records); !slices.Equal(got, want) {
		w.t.Errorf("search %v: %q, want %q", in, got, want)
	}
	return found
}

func bodiesOf(lines []complianceapi.Line) (all []string) {
	for _, l := range lines {
		all = append(all, l.Body)
	}
	return all
}

func chatTo(c *client, to, text string) {
	c.send("<message type='chat' to='" + to + "'><body>" + text + "</body></message>")
}

const noStoreHint = "<no-store xmlns='urn:xmpp:hints'/>"

func TestComplianceRecordsEveryMessageOnce(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		room := roomAt(t, w, 3)
		alice, bob := w.loginAt(2, "alice/x"), w.login("bob/x")
		bob.send("<presence/>")
		w.wantRecorded(func() { chatTo(alice, "bob@example.com", "off") })
		w.startRecording(true)
		w.must(config.SetEntry("archive.default", "never", 0))
		w.filter.on.Store(true)
		w.wantRecorded(func() { enter(w, room, "alice/x", "bob/x") }, "join alice>room", "join bob>room")
		const body = "<body>darn it</body>"
		for _, c := range [][2]string{
			{"type='chat' to='bob@example.com'>" + body, "chat alice>bob"},
			{"type='chat' to='bob@example.com'>" + body + noStoreHint, "chat alice>bob"},
			{"type='normal' to='bob@example.com/gone'>" + body, "chat alice>bob"},
			{"type='headline' to='bob@example.com'>" + body, "chat alice>bob"},
			{"type='chat' to='bob@example.com'><x xmlns='urn:test'>darn it</x>", "chat alice>bob"},
			{"type='chat' to='bob@example.com'>" + body + "<received xmlns='urn:xmpp:receipts' id='1'/>", "chat alice>bob"},
			{"type='chat' to='bob@example.com'>" + body + "<replace xmlns='urn:xmpp:message-correct:0' id='1'/>", "correction alice>bob"},
			{"type='chat' to='bob@example.com'>" + body + "<retract xmlns='urn:xmpp:message-retract:1' id='1'/>", "retraction alice>bob"},
			{"type='chat' to='example.com'>" + body + noStoreHint + "<addresses xmlns='http://jabber.org/protocol/address'><address type='to' jid='bob@example.com'/></addresses>", "chat alice>bob"},
			{"type='chat' to='pat@partner.example'>" + body, "chat alice>pat"},
			{"type='chat' to='pat@partner.example'>" + body + noStoreHint, "chat alice>pat"},
			{"type='groupchat' to='ROOM'>" + body, "groupchat alice>room"},
			{"type='groupchat' to='ROOM'>" + body + noStoreHint, "groupchat alice>room"},
			{"type='chat' to='ROOM/bob'>" + body, "private alice>bob"},
			{"to='ROOM'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='bob@example.com'><reason>darn it</reason></invite></x>", "private alice>bob"},
			{"to='bob@example.com'><x xmlns='jabber:x:conference' jid='ROOM' reason='**** it'/>", "chat alice>bob"},
			{"type='groupchat' to='bob@example.com/x'>" + body, "chat alice>bob"},
			{"type='error' to='bob@example.com/x'><error type='cancel'><text xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'>**** it</text></error>", "chat alice>bob"},
			{"type='chat' to='bob@example.com'><thread>**** it</thread>", "chat alice>bob"},
			{"type='chat' to='bob@example.com'><active xmlns='http://jabber.org/protocol/chatstates'>**** it</active>", "chat alice>bob"},
		} {
			bob.take()
			w.wantRecorded(func() {
				alice.send("<message id='m' " + strings.ReplaceAll(c[0], "ROOM", room.String()) + "</message>")
			}, c[1]+" **** it")
			if got := bob.take(); len(got) != 1 && !strings.Contains(c[0], "pat@") && !strings.Contains(c[0], "/gone") {
				t.Errorf("%s: bob received %d stanzas", c[0], len(got))
			}
		}
		w.wantRecorded(func() {
			alice.send("<message type='chat' to='bob@example.com'><composing xmlns='http://jabber.org/protocol/chatstates'/><thread>t-1</thread></message>")
		})
		w.addUser("carol", false)
		carol := w.login("carol/x")
		carol.send("<presence/>")
		carol.take()
		const mediated = "<message to='%s'><x xmlns='http://jabber.org/protocol/muc#user'>%s</x></message>"
		w.wantRecorded(func() {
			alice.send(fmt.Sprintf(mediated, room, "<invite to='bob@example.com'><reason>one</reason></invite><invite to='carol@example.com'><reason>two</reason></invite>"))
			carol.send(fmt.Sprintf(mediated, room, "<decline to='alice@example.com'><reason>busy</reason></decline>"))
			alice.send("<presence type='subscribe' to='bob@example.com'/>")
			alice.send("<presence type='subscribe' to='carol@example.com'><status>add me</status></presence>")
			w.fromPartner("<presence type='subscribe' from='pat@partner.example' to='carol@example.com'><status>me too</status></presence>")
		}, "private alice>bob one", "private alice>carol two", "private carol>alice busy", "chat alice>carol add me", "chat pat>carol me too")
		if got := carol.take(); len(got) != 3 {
			t.Errorf("want an invitation and two subscription requests: %v", got)
		}
		const offer = "<iq type='set' id='f' from='%s' to='carol@example.com/x'><jingle xmlns='urn:xmpp:jingle:1' action='session-initiate' sid='1'><content creator='initiator' name='c'>" +
			"<description xmlns='urn:xmpp:jingle:apps:%s'><file><name>deal.pdf</name></file></description></content></jingle></iq>"
		w.wantRecorded(func() {
			alice.send(fmt.Sprintf(offer, "alice@example.com/x", "rtp:1"))
			alice.send(fmt.Sprintf(offer, "alice@example.com/x", "file-transfer:5"))
			w.fromPartner(fmt.Sprintf(offer, "pat@partner.example/x", "file-transfer:5"))
		}, "chat alice>carol deal.pdf", "chat pat>carol deal.pdf")
		if got := carol.take(); len(got) != 3 {
			t.Errorf("want a call and two file offers: %v", got)
		}

		other := w.login("alice/y")
		other.send("<iq type='set' id='c'><enable xmlns='urn:xmpp:carbons:2'/></iq>")
		other.send("<presence/>")
		enter(w, room, "bob/x", "alice/y")
		other.take()
		w.wantRecorded(func() { alice.send("<message type='chat' to='" + room.String() + "/bob'><body>aside</body></message>") }, "private alice>bob aside")
		if got := other.take(); len(got) != 1 || !got[0].Has(stanza.NSCarbons, "sent") {
			t.Errorf("carbons of a recorded private message: %v", got)
		}

		const inbound = "<message type='%s' id='1' from='pat@partner.example/x' to='%s'><body>darn it</body>%s</message>"
		w.wantRecorded(func() {
			w.fromPartner(fmt.Sprintf(inbound, "chat", "bob@example.com", ""))
			transient := fmt.Sprintf(inbound, "headline", "bob@example.com", "")
			w.fromPartner(transient)
			w.fromPartner(transient) // a second message with the same ID
			p, _ := stanza.ParsePacket([]byte(transient))
			if _, err := federationOf(w.nodes[2]).Receive(context.Background(), []*stanza.Packet{p}, true); err != nil { // a retransmission
				t.Fatal(err)
			}
		}, "chat pat>bob **** it", "chat pat>bob **** it", "chat pat>bob **** it")
		w.do("room.federation", []string{"room=" + room.String(), "access=open"})
		w.wantRecorded(func() {
			w.fromPartner("<presence from='pat@partner.example/x' to='" + room.String() + "/pat'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
			w.fromPartner(fmt.Sprintf(inbound, "groupchat", room, ""))
			w.fromPartner(fmt.Sprintf(inbound, "chat", room.String()+"/bob", noStoreHint))
		}, "join pat>room", "history room>pat", "groupchat pat>room **** it", "private pat>bob **** it")

		_, said, _ := message.Ends(w.messages, room.String())
		w.wantRecorded(func() {
			alice.send("<iq type='set' id='m' to='" + room.String() + "'><moderate xmlns='urn:xmpp:message-moderate:1' id='" + said.ID(room.String()) +
				"'><retract xmlns='urn:xmpp:message-retract:1'/><reason>rude</reason></moderate></iq>")
			bob.send("<presence type='unavailable'/>")
			alice.send("<iq type='set' id='k' to='" + room.String() + "'><query xmlns='http://jabber.org/protocol/muc#admin'><item nick='pat' role='none'><reason>out</reason></item></query></iq>")
		}, "moderation alice>room rude", "leave bob>room", "private alice>pat out", "leave pat>room out")
		if r, ok := record.Get(w.messages, said.Number); !ok || r.Archive != said.Number || r.RecipientID != said.ID(room.String()) || r.RealFrom != "pat@partner.example/x" || r.Key == "" {
			t.Errorf("the moderated message is not recorded by the entry that stored it: %+v", r)
		}
	})
}

func TestComplianceRecordPrecedesDeliveryInOrder(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.startRecording(true)
		alice, bob := w.loginAt(2, "alice/x"), w.login("bob/x")
		bob.send("<presence/>")
		bob.take()
		w.commit.Store(int64(time.Second))
		var want []string
		for i, hint := range []string{noStoreHint, noStoreHint, "", "", noStoreHint, ""} {
			want = append(want, fmt.Sprint(i))
			alice.send(fmt.Sprintf("<message type='chat' to='bob@example.com'><body>%d</body>%s</message>", i, hint))
			if i == 0 && len(bob.take()) > 0 {
				t.Error("a message was delivered before its record was committed")
			}
		}
		time.Sleep(time.Minute)
		var got []string
		for _, p := range bob.take() {
			got = append(got, (&record.Record{XML: p.AppendTo(nil)}).Body())
		}
		if w.commit.Store(0); !slices.Equal(got, want) || len(w.recorded(0)) != len(want) {
			t.Errorf("delivered %q, recorded %q", got, w.recorded(0))
		}
	})
}

func TestComplianceRecordsComponentsAndSIP(t *testing.T) {
	withProgram(t, "", "", func(w *world, p *program) {
		w.startRecording(true)
		w.wantRecorded(func() {
			p.says("<message type='headline' from='bot@" + ticketDomain + "' to='bob@example.com'><body>opened</body></message>")
			chatTo(w.login("bob/x"), "bot@"+ticketDomain, "close")
		}, "chat bot>bob opened", "chat bob>bot close")
	})
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.startRecording(true)
	o.wantRecorded(func() {
		o.phone(1).ask("MESSAGE sip:bob@example.com", []string{"Content-Type: text/plain"}, "by SIP").status()
	}, "chat alice>bob by SIP")
}

func TestLegalHoldAndRetention(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		for _, name := range []string{"bob", "carol", "dave"} {
			w.addUser(name, false)
		}
		w.startRecording(false)
		room := roomAt(t, w, 3)
		alice, bob, carol := w.loginAt(2, "alice/x"), w.login("bob/x"), w.login("carol/x")
		chatTo(alice, "bob@example.com", "before the hold")
		chatTo(carol, "bob@example.com", "not held")
		enter(w, room, "alice/x")
		say(w, "alice/x", room, "in a temporary room")
		w.commit.Store(int64(time.Second)) // the room is destroyed before the history is copied
		w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{"Alice"}}, nil)
		alice.send("<presence type='unavailable'/>")
		time.Sleep(10 * time.Second)
		w.commit.Store(0)
		if _, _, left := message.Ends(w.messages, room.String()); left || record.Securing(w.machine) {
			t.Fatal("the room's archive is not purged, or the hold not secured")
		}
		bob.send("<message type='chat' to='alice@example.com'><body>合同 ＦＩＮＡＬ</body>" + noStoreHint + "</message>")
		chatTo(carol, "bob@example.com", "still not held")

		w.must(config.SetEntry("compliance.enabled", "true", 0))
		w.must(directory.RosterEntry("g1", "Traders", []string{"carol@example.com"}, nil))
		w.mustOfficer("retain", map[string]any{"scope": "domain", "name": domain, "period": "1d"}, nil)
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "traders", "period": "forever"}, nil)
		chatTo(carol, "dave@example.com", "by a trader")
		chatTo(bob, "dave@example.com", "expires")
		w.must(user.RenameEntry("alice@example.com", "alicia@example.com"))
		w.settle()
		chatTo(w.login("alicia/x"), "bob@example.com", "renamed")
		w.must(user.EraseEntry("alicia@example.com"))
		w.must(user.EraseEntry("carol@example.com"))
		w.settle()
		w.must(config.SetEntry("retention.grace", "0s", 0))
		// A second stands in for the day: a virtual day costs seconds of CPU.
		w.must(record.RuleEntry(record.Rule{Scope: record.Domain, Name: domain, Period: time.Second}))
		time.Sleep(90 * time.Second)

		w.wantFound(map[string]any{"types": []string{"chat", "groupchat"}}, "renamed", "by a trader", "合同 ＦＩＮＡＬ", "in a temporary room", "before the hold")
		w.wantFound(map[string]any{"participant": "alicia", "with": "bob"}, "renamed", "合同 ＦＩＮＡＬ", "before the hold")
		w.wantFound(map[string]any{"room": room.String(), "text": `"A TEMPORARY"`}, "in a temporary room")
		found := w.wantFound(map[string]any{"text": "final 合同"}, "合同 ＦＩＮＡＬ")
		var around complianceapi.Conversation
		w.mustOfficer("context", map[string]any{"id": found.Records[0].ID}, &around)
		if got := bodiesOf(around.Records); !slices.Equal(got, []string{"before the hold", "合同 ＦＩＮＡＬ"}) {
			t.Errorf("context: %q", got)
		}

		release := map[string]any{"name": "case", "reason": "settled"}
		if err := w.officer("alicia@example.com", "release", release, nil); !fault.Is(err, fault.Forbidden) {
			t.Errorf("a held user releases the hold: %v", err)
		}
		w.mustOfficer("release", release, nil)
		time.Sleep(time.Second)
		w.wantFound(map[string]any{}, "by a trader")
	})
}

func TestExportNeedsSecondApprover(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		const olga, oscar = "olga@" + domain, "oscar@" + domain
		w.addUser("olga", true)
		w.startRecording(true)
		w.must(roles.TokenEntry(roles.Token{Hash: roles.HashToken("x"), Name: "tool", Owner: olga, Role: operation.Compliance, Expires: time.Now().Add(time.Hour)}))
		alice := w.login("alice/x")
		chatTo(alice, olga, "covered")
		w.must(config.SetEntry("compliance.export_approval", "true", 0)) // also advances the time of the control log
		var x complianceapi.Requested
		if err := w.officer("token:tool", "export", map[string]any{"format": "json", "participant": "alice"}, &x); err != nil {
			t.Fatal(err)
		}
		w.settle()
		chatTo(alice, olga, "later than the request")
		var archive bytes.Buffer
		download := func() error {
			in := &complianceapi.Download{ID: fmt.Sprint(x.ID)}
			in.SetOutput(&archive)
			o, _ := w.router.Executor().Lookup("compliance.download")
			_, err := w.router.Executor().Do(asOfficer(olga), o, in)
			return err
		}
		id := map[string]any{"id": x.ID}
		if download() == nil || archive.Len() > 0 || w.officer(olga, "approve", id, nil) == nil || w.officer("token:tool", "approve", id, nil) == nil {
			t.Fatal("the export needs no second approver")
		}
		w.must(user.RenameEntry(olga, "olivia@"+domain))
		if w.officer("olivia@"+domain, "approve", id, nil) == nil {
			t.Fatal("the renamed requester approves")
		}
		if err := w.officer(oscar, "approve", id, nil); err != nil || download() != nil {
			t.Fatal(err, download())
		}
		z, err := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
		if err != nil {
			t.Fatal(err)
		}
		file, _ := z.Open("records.json")
		text, _ := io.ReadAll(file)
		var records []struct{ Text string }
		if err := json.Unmarshal(text, &records); err != nil || len(records) != 1 || records[0].Text != "covered" {
			t.Errorf("%s: %v", text, err)
		}
		if w.officer(oscar, "reject", id, nil) != nil || download() == nil {
			t.Error("a rejected export can be downloaded")
		}
		var audit complianceapi.AuditList
		w.mustOfficer("audit", nil, &audit)
		for _, op := range []string{"export", "approve", "download"} {
			if !slices.ContainsFunc(audit.Entries, func(e complianceapi.AuditLine) bool {
				return e.Operation == "compliance."+op && e.Error == "" && strings.Contains(e.Subject, "participant=alice")
			}) {
				t.Errorf("%s is not audited with its criteria: %+v", op, audit.Entries)
			}
		}
	})
}
