package scenarios_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"muster/feature/records/e2ee"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/log"
	"muster/router/stanza"
)

const omemoContent = "<encrypted xmlns='eu.siacs.conversations.axolotl'><header sid='1'/><payload>AA==</payload></encrypted>"

func xmlOfAll(all []*stanza.Packet) string {
	var b []byte
	for _, p := range all {
		b = p.AppendTo(b)
	}
	return string(b)
}

func TestRecordingRefusesEncryption(t *testing.T) {
	withPartner(t, func(w *world, partner *partner) {
		w.addUser("bob", false)
		room := roomAt(t, w, 3)
		alice, bob := w.loginAt(2, "alice/x"), w.login("bob/x")
		bob.send("<presence/>")
		enter(w, room, "alice/x", "bob/x")
		w.do("room.federation", []string{"room=" + room.String(), "access=open"})
		w.fromPartner("<presence from='pat@partner.example/x' to='" + room.String() + "/pat'><x xmlns='http://jabber.org/protocol/muc'/></presence>")

		const toBob = "type='chat' to='bob@example.com'>"
		messages := []string{
			toBob + omemoContent,
			toBob + omemoContent + noStoreHint,
			toBob + "<encrypted xmlns='urn:xmpp:omemo:1'><payload>AA==</payload></encrypted>",
			toBob + "<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted>",
			toBob + "<openpgp xmlns='urn:xmpp:openpgp:0'>AA==</openpgp>",
			toBob + "<body>PGP</body><x xmlns='jabber:x:encrypted'>AA==</x>",
			toBob + "<body>AA==</body><encryption xmlns='urn:xmpp:eme:0' namespace='urn:test'/>",
			toBob + "<body>?OTR:AAMD.</body>",
			"type='groupchat' to='" + room.String() + "'>" + omemoContent,
			"type='chat' to='" + room.String() + "/bob'>" + omemoContent,
		}
		check := func(when string, refused bool) {
			t.Helper()
			w.settle()
			for _, m := range messages {
				alice.take()
				bob.take()
				partner.take()
				alice.send("<message id='m' " + m + "</message>")
				w.fromPartner("<message id='m' from='pat@partner.example/x' " + m + "</message>")

				told := strings.Contains(xmlOfAll(alice.take()), e2ee.RefusalText)
				partnerTold := len(partner.take()) > 0 && strings.Contains(string(partner.last.Inner), e2ee.RefusalText)
				if got := len(bob.take()); told != refused || partnerTold != refused || refused && got != 0 || !refused && got != 2 {
					t.Errorf("%s: %s: bob got %d; the senders got the reason: %v, %v", when, m, got, told, partnerTold)
				}
			}
		}

		w.startRecording(false)
		w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{"alice"}}, nil)
		check("under a hold", false)

		w.startRecording(true)
		w.wantRecorded(func() { check("while recording", true) })
		for _, m := range []string{
			"to='pat@partner.example'>",
			"to='example.com'><addresses xmlns='http://jabber.org/protocol/address'><address type='to' jid='bob@example.com'/></addresses>",
		} {
			alice.send("<message type='chat' " + m + omemoContent + "</message>")
			wantIn(t, xmlOfAll(alice.take()), "<policy-violation", "<body>"+e2ee.RefusalText)
			wantSaid(t, partner)
		}
		chatTo(alice, "bob@example.com", "?OTRv3? is readable")
		w.fromPartner("<message type='error' from='pat@partner.example' to='bob@example.com/x'>" + omemoContent + "<error type='cancel'/></message>")
		if got := bob.take(); len(got) != 2 {
			t.Errorf("of a plain message and a bounce, bob got %s", xmlOfAll(got))
		}

		w.must(config.SetEntry("compliance.allow_encryption", "true", 0))
		check("where it is allowed", false)
	})

	withProgram(t, "", "", func(w *world, p *program) {
		w.startRecording(true)
		p.says("<message type='chat' from='bot@" + ticketDomain + "' to='bob@example.com'>" + omemoContent + "</message>")
		wantIn(t, p.hears(), e2ee.RefusalText)
	})

	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.startRecording(true)
	o.wantRecorded(func() {
		o.phone(1).ask("MESSAGE sip:bob@example.com", []string{"Content-Type: text/plain"}, "?OTR:AAMD.").status()
	})
}

func TestEncryptedMessageOfFederatedRoomLeavesANotice(t *testing.T) {
	withPartner(t, func(w *world, partner *partner) {
		w.startRecording(true)
		alice := w.login("alice/x")
		alice.send("<presence/>")
		post := func(content string) string {
			w.settle()
			alice.take()
			partner.take()
			w.fromPartner("<message type='groupchat' id='m' from='team@partner.example/pat' to='alice@example.com/x'>" + content + "</message>")
			wantSaid(t, partner)
			return xmlOfAll(alice.take())
		}

		w.wantRecorded(func() {
			got := post(omemoContent + "<body>fallback</body><delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:00Z'/>")
			wantIn(t, got, "team@partner.example/pat", "groupchat", "2020-01-01", "<body>"+e2ee.PlaceholderText)
			if strings.Contains(got, "payload") || strings.Contains(got, "fallback") {
				t.Errorf("the notice has content of the message: %s", got)
			}

			if got := post("<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted>"); got != "" {
				t.Errorf("a key exchange has no text to miss, but alice received %s", got)
			}
		})
	})
}

func TestEncryptionPassesUntilItCanBeAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newClusterAt(t, log.EncryptionPolicy-1, 1)
		defer w.close()
		w.addUser("alice", false)
		w.must(config.SetEntry("compliance.enabled", "true", 0))
		w.settle()
		if e2ee.Refused(w.router) {
			t.Error("encryption is refused at a version that has no setting to allow it")
		}
	})
}

func TestRecordingWithholdsKeys(t *testing.T) {
	withPartner(t, func(w *world, partner *partner) {
		w.addUser("bob", false)
		alice, bob := w.loginAt(2, "alice/x"), w.login("bob/x")
		bob.send("<presence/>")
		request := func(typ, to, inner string) string {
			return "<iq type='" + typ + "' id='k' to='" + to + "'><pubsub xmlns='http://jabber.org/protocol/pubsub'>" + inner + "</pubsub></iq>"
		}
		check := func(when string, served bool) {
			t.Helper()
			w.settle()
			for _, node := range []string{"eu.siacs.conversations.axolotl.devicelist", "eu.siacs.conversations.axolotl.bundles:1", "urn:xmpp:omemo:2:bundles", "urn:xmpp:openpgp:0:public-keys"} {
				const key = "<item id='current'><k xmlns='urn:test'>KEY</k></item>"
				items := "<items node='" + node + "'/>"
				want := func(how string, got, served bool) {
					t.Helper()
					if got != served {
						t.Errorf("%s: %s: %s: %v", when, node, how, got)
					}
				}
				gotKey := func(c *client) bool { w.settle(); return strings.Contains(xmlOfAll(c.take()), "KEY") }

				bob.send(request("get", "alice@example.com", items))
				want("retrieved", gotKey(bob), served && when != "at first")
				alice.send(request("set", "alice@example.com", "<publish node='"+node+"'>"+key+"</publish><publish-options><x xmlns='jabber:x:data' type='submit'>"+
					"<field var='pubsub#access_model'><value>open</value></field></x></publish-options>"))
				bob.send(request("set", "alice@example.com", "<subscribe node='"+node+"' jid='bob@example.com/x'/>"))
				want("notified", gotKey(bob), served)
				alice.send(request("get", "alice@example.com", items))
				want("retrieved by the owner", gotKey(alice), true)

				partner.take()
				bob.send(request("get", "pat@partner.example", items))
				w.settle()
				want("requested from a partner", len(partner.take()) == 1, served)
				w.fromPartner(strings.Replace(request("get", "alice@example.com", items), "<iq ", "<iq from='pat@partner.example/x' ", 1))
				want("retrieved by a partner", len(partner.take()) == 1 && bytes.Contains(partner.last.Inner, []byte("KEY")), served)
				w.fromPartner("<message type='headline' from='pat@partner.example' to='bob@example.com/x'><event xmlns='" + stanza.NSPubSubEvent + "'><items node='" + node + "'>" + key + "</items></event></message>")
				want("notified by a partner", gotKey(bob), served)
			}
		}

		check("at first", true)
		w.startRecording(true)
		check("while recording", false)
		w.must(config.SetEntry("compliance.allow_encryption", "true", 0))
		check("where it is allowed", true)
	})
}

func TestEncryptedRecordsAreCounted(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.addUser("carol", false)
		w.must(config.SetEntry("compliance.allow_encryption", "true", 0))
		w.startRecording(true)
		alice := w.login("alice/x")
		for _, to := range []string{"bob", "bob", "carol"} {
			alice.send("<message type='chat' to='" + to + "@example.com'>" + omemoContent + "</message>")
		}
		chatTo(alice, "bob@example.com", "price")

		for text, records := range map[string]int{"discount": 0, "price": 1, "": 3} {
			criteria := map[string]any{"participant": "bob", "text": text}
			var found complianceapi.Found
			w.mustOfficer("search", criteria, &found)
			if len(found.Records) != records || found.Unreadable != (complianceapi.Unreadable{Encrypted: 2}) || !strings.HasSuffix(found.Warning, ": 2.") {
				t.Errorf("the search for %q: %+v", text, found)
			}

			criteria["format"] = "json"
			var x struct{ ID json.Number }
			w.mustOfficer("export", criteria, &x)
			var archive bytes.Buffer
			in := &complianceapi.Download{ID: x.ID.String(), To: &archive}
			download, _ := w.router.Executor().Lookup("compliance.download")
			if _, err := w.router.Executor().Do(asOfficer("olga@"+domain), download, in); err != nil {
				t.Fatal(err)
			}
			z, _ := zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len()))
			file, _ := z.Open("manifest.json")
			manifest, _ := io.ReadAll(file)
			wantIn(t, string(manifest), `"encrypted": 2`, found.Warning)
		}
	})
}
