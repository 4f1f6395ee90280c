package scenarios_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/bots"
	"muster/feature/operations/migration"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

func TestBotMessages(t *testing.T) {
	const bob = "bob@" + domain
	withBot(t, "marker", func(b *botRig) {
		b.bookmark("alice")
		if got := b.hook(200, b.ownerHook(), `{"username":"bob","text":"<!channel> \u001b[31m\u0000\u202e</body>down"}`); got != "ok" {
			b.t.Errorf("the response is %q", got)
		}
		got := b.received("bob")
		b.has(got, `/Alerts [bot]"`, botMarker, "<body>@all &lt;/body&gt;down</body>", "#channel")
		b.wantInbox("alice", "room 1/1", "messages='false'")
		b.post("alice", "r", retractionXML(b.idOf("stanza-id", got)))
		b.has(b.join("carol", ""), "down</body>", botMarker)
		b.lacks(b.post("bob", "f", bodyXML("fake")+botMarker), botMarker)
		b.has(b.send("bob", "<presence to='%s/Alerts [BOT]'/>", b.room), "<conflict")
		b.has(b.send("bob", "<message type='chat' to='%s'><body>thanks</body></message>", ciBot), "does not receive messages")
	})
	withBot(t, "input", func(b *botRig) {
		hook := b.ownerHook()
		for channel, status := range map[string]int{"#" + b.room.Local: 200, "#alerts": 200, "#payroll": 404, "@bob": 404, bob: 404} {
			b.hook(status, hook, `{"text":"x","channel":"`+channel+`"}`)
		}
		b.hook(400, hook, `{"text":" \u0000"}`)
		b.hook(200, hook, `{"text":"`+strings.Repeat("&", bots.MaxText)+`"}`)
		b.hook(200, hook, `{"text":"`+strings.Repeat("中", 100_000)+`"}`)
		b.hook(200, hook, "\xff\xfe"+strings.Join(strings.Split("{\"text\":\"J\xfcrgen\"}", ""), "\x00")+"\x00")
		b.has(b.received("bob"), "[Truncated: the message had 300000 bytes", "Jürgen")
		b.asBot(413, bob, strings.Repeat("x", bots.MaxText+1))
		b.hook(413, hook, strings.Repeat(" ", 2<<20))
		b.asBot(400, b.room.String()+"/bob", "x")
		for _, to := range []string{"nobody@" + domain, "none@" + b.room.Domain, "pat@partner.example"} {
			b.asBot(404, to, "x")
		}
	})
	withBot(t, "rate and keys", func(b *botRig) {
		hook := b.botHook(bob)
		for i := range 100 {
			b.request(200, hook, "", fmt.Sprint(i))
		}
		start := time.Now()
		if b.request(200, hook, "", "0"); time.Since(start) >= 100*time.Millisecond {
			b.t.Error("the retry of a committed message waited for a turn")
		}
		b.request(409, hook, `{"text":"other"}`, "0")
		b.request(200, b.ownerHook(), `{"text":"other"}`, "0")
		if b.request(200, hook, "", "late"); time.Since(start) < 100*time.Millisecond {
			b.t.Error("a message above the burst did not wait")
		}
		b.settle()
		if n := strings.Count(b.received("bob"), "disk full"); n != 101 {
			b.t.Errorf("%d messages arrived, want 101", n)
		}
	})
	withBot(t, "credentials", func(b *botRig) {
		hook := b.ownerHook()
		b.hook(404, hook+"X", "")
		b.hook(404, "/hooks/"+b.token, "")
		b.hook(400, "/api/messages", `{"from":"alice@example.com","to":"bob@example.com","text":"x"}`)
		for _, name := range []string{"message.send", "bot.token", "webhook.create"} {
			o, in := b.operation(name, map[string][]string{"bot": {"alice@" + domain}, "to": {bob}, "text": {"x"}, "name": {"x"}})
			if _, err := b.router.Do(b.t.Context(), o, in); !fault.Is(err, fault.NotFound) {
				b.t.Errorf("%s as a user: %v", name, err)
			}
		}
		for verb, fields := range map[string]string{"create": "name=x room=" + b.room.String(), "list": "room=" + b.room.String(), "revoke": "id=" + hook} {
			b.has(b.ownerCommand("bob", verb, fields), "<forbidden")
		}
		b.operate("message.send", "bot="+ciBot, "to="+bob, "text=confidential")
		b.operate("bot.token", "bot="+ciBot)
		b.asBot(401, bob, "x")
		replaced := b.token
		b.token = strings.TrimPrefix(hook, "/hooks/")
		b.asBot(401, bob, "x")
		b.has(b.ownerCommand("alice", "revoke", "id="+hook), "completed")
		b.hook(404, hook, "")
		b.mu.Lock()
		defer b.mu.Unlock()
		controlLog := fmt.Sprintf("%s", b.logs.Control.Records())
		b.has(controlLog, "message.send", "webhook.revoke")
		b.lacks(controlLog, "confidential", b.token, replaced)
	})
	withBot(t, "room rights and blocking", func(b *botRig) {
		room := b.room.String()
		for _, options := range []string{"moderatedroom=1", "moderatedroom=0 passwordprotectedroom=1 roomsecret=x", "passwordprotectedroom=0 membersonly=1"} {
			b.configure("alice", options)
			b.asBot(403, room, "x")
			b.affiliate(ciBot, "member")
			b.asBot(200, room, "@all")
			b.lacks(b.received("alice"), "#channel")
			b.affiliate(ciBot, "none")
		}
		b.affiliate(ciBot, "outcast")
		b.has(b.asBot(403, room, "x"), "banned")
		b.send("bob", "<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='%s'/></block></iq>", ciBot)
		b.asBot(403, bob, "x")
	})
	withBot(t, "walls", func(b *botRig) {
		hook := b.ownerHook()
		b.affiliate(bob, "owner")
		b.leave("alice")
		b.operate("wall.add-members", "group=a", "users=alice@"+domain, "users="+ciBot)
		b.operate("wall.add-members", "group=b", "users="+bob)
		b.operate("wall.set", "name=deal", "side_a=group:a", "side_b=group:b")
		b.has(b.hook(403, hook, ""), "ethical wall")
		b.has(b.asBot(403, bob, "x"), "ethical wall")
		b.has(b.asBot(403, b.room.String(), "x"), "ethical wall")
		b.leave("bob")
		b.hook(200, hook, "")
		b.lacks(b.join("bob", ""), "disk full")
	})
	withBot(t, "admission and legal hold", func(b *botRig) {
		b.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{"alice", "bob"}}, nil)
		b.filter.on.Store(true)
		for _, hook := range []string{b.ownerHook(), b.botHook(bob)} {
			b.hook(403, hook, `{"text":"secret"}`)
			b.hook(200, hook, `{"text":"darn"}`)
			got := b.received("bob")
			b.has(got, "****", botMarker)
			b.lacks(got, "secret")
		}
		b.has(strings.Join(b.recorded(0), "\n"), "alice>room ****", "ci-bot>bob ****", "ci-bot>bob secret")
	})
	withBot(t, "offline queue and push", func(b *botRig) {
		b.addUser("dave", false)
		b.asBot(200, "dave@"+domain, "queued")
		b.login("dave/pc")
		b.has(b.send("dave", "<presence/>"), "queued", botMarker)
		b.send("alice", "<iq type='set' id='p'><enable xmlns='urn:xmpp:push:0' jid='carol@example.com/pc' node='n'/></iq>")
		hook := b.ownerHook()
		b.step("close alice/pc")
		b.hook(200, hook, `{"text":"<!channel> down"}`)
		b.has(b.received("carol"), `id="push-`)
		b.must(config.SetEntry("offline.enabled", "false", 0))
		b.asBot(422, "alice@"+domain, "x")
	})
}

// TestWebhookLifecycle changes an account that is a webhook's creator, its target or its bot.
func TestWebhookLifecycle(t *testing.T) {
	const alice = "alice@" + domain
	for name, c := range map[string]struct {
		change                 func(b *botRig, account string)
		creator, target, token int
	}{
		"disabled and enabled": {func(b *botRig, account string) {
			b.must(user.UpdateEntry(account, user.Update{IM: new(false)}))
			b.must(user.UpdateEntry(account, user.Update{IM: new(true)}))
		}, 410, 200, 401},
		"new password": {func(b *botRig, account string) {
			key := make([]byte, 32)
			b.must(user.PasswordEntry(account, user.Verifier{Iterations: 4096, Salt: key, StoredKey: key, ServerKey: key}, user.Verifier{}))
			if list := b.operate("bot.list").(*bots.BotList); account == ciBot && len(list.Bots) != 0 {
				b.t.Error("an account with a password is still a bot")
			}
		}, 410, 200, 401},
		"deleted and re-created": {func(b *botRig, account string) {
			b.must(user.EraseEntry(account))
			b.addUser(jid.MustParse(account).Local, false)
			b.operate("room.affiliation", "room="+b.room.String(), "jid="+account, "affiliation=owner")
		}, 410, 404, 401},
		"renamed": {func(b *botRig, account string) { b.must(user.RenameEntry(account, "new-"+account)) }, 200, 200, 200},
	} {
		withBot(t, name, func(b *botRig) {
			created, targeting := b.ownerHook(), b.botHook(alice)
			c.change(b, alice)
			b.settle()
			b.hook(c.creator, created, "")
			b.hook(c.target, targeting, "")
			c.change(b, ciBot)
			b.settle()
			b.asBot(c.token, "bob@"+domain, "x")
		})
	}
	withBot(t, "setting, ownership and room", func(b *botRig) {
		hook, room := b.ownerHook(), "room="+b.room.String()
		b.must(config.SetEntry("bots.owner_webhooks", "false", 0))
		b.hook(403, hook, "")
		b.has(b.ownerCommand("alice", "create", "name=x "+room), "<forbidden")
		b.must(config.SetEntry("bots.owner_webhooks", "true", 0))
		b.hook(200, hook, "")
		b.affiliate("bob@"+domain, "owner")
		b.operate("room.affiliation", room, "jid="+alice, "affiliation=admin")
		b.operate("room.affiliation", room, "jid="+alice, "affiliation=owner")
		b.hook(410, hook, "")
		b.has(b.ownerCommand("bob", "list", room), "lost ownership")
		hook = b.ownerHook()
		b.operate("room.destroy", room)
		b.operate("room.create", room, "owner="+alice)
		b.hook(404, hook, "")
	})
}

func TestBotFailuresAreReported(t *testing.T) {
	const bob = "bob@" + domain
	withBot(t, "owner notices", func(b *botRig) {
		defer b.runNodeJobs()()
		wantNotices := func(reason string, want int) {
			b.t.Helper()
			time.Sleep(70 * time.Second)
			b.settle()
			if got := b.received("alice"); strings.Count(got, "are not delivered: "+reason) != want {
				b.t.Errorf("want %d notices with %q, got %s", want, reason, got)
			}
		}
		hook := b.botHook(b.room.String())
		for range 3 {
			b.hook(400, hook, "{}")
		}
		wantNotices("the message has no text", 1)
		b.must(user.UpdateEntry(ciBot, user.Update{IM: new(false)}))
		wantNotices("the webhook has ended", 1)
		b.hook(410, hook, "")
		wantNotices("", 0)
		b.lacks(b.received("bob"), "not delivered")
	})
	withBot(t, "bounce", func(b *botRig) {
		b.asBot(200, bob, "x")
		for want, who := range []string{"carol", "bob"} {
			b.send(who, "<message type='error' id='x' to='%s/bot'><error type='cancel'><gone xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></message>", ciBot)
			b.asBot(200, bob, "a later message does not clear the alarm")
			alarms := 0
			for _, n := range b.nodes {
				alarms += len(featureOf[*bots.Feature](n).Alarms())
			}
			if alarms != want {
				b.t.Errorf("%d alarms after an error from %s, want %d", alarms, who, want)
			}
		}
		defer b.runNodeJobs()()
		time.Sleep(70 * time.Second)
		b.settle()
		b.has(b.operate("bot.list").(*bots.BotList).Bots[0].LastError, bob, "gone")
	})
	withBot(t, "disabled recipient", func(b *botRig) {
		b.must(user.UpdateEntry(bob, user.Update{IM: new(false)}))
		b.settle()
		b.has(b.asBot(403, bob, "x"), "disabled")
	})
}

func TestBotAccountChanges(t *testing.T) {
	withBot(t, "renamed target", func(b *botRig) {
		const payload = `{"text":"x","channel":"@bob"}`
		hook := b.botHook("bob@" + domain)
		b.request(200, hook, payload, "k")
		b.operate("user.rename", "user=bob@"+domain, "to=robert@"+domain)
		b.request(200, hook, payload, "k")
		if pending, ok := user.PendingRename(b.machine, "bob@"+domain); ok {
			b.must(user.RenamedEntry(pending))
		}
		b.addUser("bob", false)
		b.settle()
		b.hook(404, hook, payload)
	})
	withBot(t, "only administrators manage a bot", func(b *botRig) {
		var grantor operation.Grantor = featureOf[*bots.Feature](b.living())
		if !grantor.Privileged(jid.MustParse(ciBot)) || grantor.Privileged(jid.MustParse("bob@"+domain)) {
			b.t.Error("only the bot's account must be privileged")
		}
	})
	withBot(t, "address scheme", func(b *botRig) {
		preview, _ := json.Marshal(b.operate("scheme.preview", "scheme=directory-uri", "local=true"))
		b.has(string(preview), "alice@")
		b.lacks(string(preview), ciBot)
	})
	withBot(t, "export and import", func(b *botRig) {
		account := strings.ReplaceAll(b.operate("user.export", "user="+ciBot).(*migration.Part).XML, "ci-bot", "new-bot")
		file := filepath.Join(b.t.TempDir(), "export.xml")
		export := "<server-data xmlns='urn:xmpp:pie:0'><host jid='" + domain + "'><user name='new-bot'>" + account + "</user></host></server-data>"
		if err := os.WriteFile(file, []byte(export), 0o600); err != nil {
			b.t.Fatal(err)
		}
		b.migrateWith(file, false, false)
		b.operate("message.send", "bot=new-bot@"+domain, "to=bob@"+domain, "text=imported")
		b.has(b.received("bob"), "imported", botMarker)
	})
}
