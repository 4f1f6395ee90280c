package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"muster/cmd/internal/nodetest"
	files "muster/feature/filetransfer/files/state"
	bots "muster/feature/identity/bots/state"
	roles "muster/feature/identity/roles/state"
	messages "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	pws "muster/feature/presence/pws/state"
	reports "muster/feature/records/reports/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/internal/storage/backupfile"
	"muster/log"
)

// accessCase is one input of an operation. Requests for generic operations and REST routes are
// derived from the declaration; cli, web and xmpp are needed only for hand-written presentations.
type accessCase struct {
	in             object
	cli, web, xmpp string

	prepare  func(*accessCase) // puts the node into a state in which the operation has an effect
	shows    string            // text that the answer contains
	effect   func() bool       // holds after a change that is not in the control log
	noop     bool              // a change that has no observable effect on this node
	fails    string            // the error on a single node without outside systems
	unstable string            // a table that the leader changes in the background afterwards, or whose change depends on the clock
	local    bool              // only the CLI may run it
	repeats  bool              // a page or command runs the operation more than once
	asks     bool              // the request does not confirm its deletion
}

// accessCases seeds the node and returns the cases by operation. An operation that needs no input
// and changes nothing may be left out.
func (r *accessRig) accessCases() map[string][]accessCase {
	const lobby, carol, fileID = "lobby@conference.x.test", "carol@x.test", "abcdefghijklmnopqrstuvwx"
	type prepare = func(*accessCase)
	// Preparations may find their work already done. If one fails, the operation has no effect, which the test reports.
	first := func(name string, in object) prepare { return func(*accessCase) { _, _ = r.try(name, in) } }
	write := func(entry func() *log.Entry) prepare {
		return func(*accessCase) { _ = r.node.Router().Propose(context.Background(), entry()) }
	}
	both := func(a, b prepare) prepare { return func(c *accessCase) { a(c); b(c) } }
	has := func(name string, in object, text string, want bool) func() bool {
		return func() bool { out, _ := r.try(name, in); return strings.Contains(string(out), text) == want }
	}
	idp := object{"metadata": r.idpMetadata("urn:test:idp")}
	idpFile := r.file("idp.xml", r.idpMetadata("urn:test:idp"))
	cucm := nodetest.HTTPServer(r.t, http.NotFoundHandler())
	var alarmed atomic.Bool
	webhook := nodetest.HTTPServer(r.t, http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		var alarm struct{ Name string }
		if json.NewDecoder(req.Body).Decode(&alarm) == nil && alarm.Name == "test" {
			alarmed.Store(true)
		}
	}))
	certPEM, err := os.ReadFile(r.config.Cert)
	r.check(err)
	keyPEM, err := os.ReadFile(r.config.Key)
	r.check(err)

	var (
		ofAlice, ofCarol, ofLobby = object{"user": alice}, object{"user": carol}, object{"room": lobby}
		newCarol                  = object{"body": []object{{"jid": carol, "password": testSecret}}}
		noCarol, withCarol        = first("user.delete", ofCarol), first("user.create", newCarol)
		freshCarol                = both(noCarol, withCarol)
		ofErna                    = object{"user": "erna@x.test"}
		deletedErna               = both(both(both(first("user.purge", ofErna), first("user.purge", object{"user": "erna@x.test", "delete": true})), first("user.create", object{"body": []object{{"jid": "erna@x.test", "password": testSecret}}})), first("user.delete", ofErna))
		names                     = object{"body": []object{{"jid": carol, "display_name": "Carol"}}}
		pair                      = object{"body": []object{{"user": carol, "contact": bob}}}
		off, on                   = object{"user": carol, "body": object{"im": false, "presence": false}}, object{"user": carol, "body": object{"im": true, "presence": true}}
		rate, newRate             = object{"name": "ha.fallback_rate"}, object{"name": "ha.fallback_rate", "body": object{"value": "700"}}
		domain, service           = object{"name": "y.test"}, object{"name": "client-connections", "node": "n1"}
		group                     = r.must("cluster.status", nil)["groups"].([]any)[0].(object)["name"].(string)
		cert                      = object{"body": object{"file": "cert.pem", "certificate": certPEM, "key": keyPEM}}
		certFiles, uploadCert     = r.config.Cert + " " + r.config.Key, "UPLOAD certificates/new?cert=" + r.config.Cert + "&key=" + r.config.Key
		ciscoCSV                  = r.file("jm.csv", "to_jid,from_jid,sent_date,msg_type,direction,body_string,body_text,message_string,message_text\n")
		roomDump                  = r.file("room.dump", "{tables,[{muc_room,[{attributes,[name_host,opts]}]}]}.\n"+`{muc_room,{<<"team">>,<<"conference.x.test">>},[{persistent,true}]}.`)
		team, newTeam             = object{"room": "team@conference.x.test"}, object{"room": "team@conference.x.test", "owner": bob}
		badge, busy               = object{"user": alice, "endpoint": "badge"}, object{"user": alice, "endpoint": "badge", "state": "busy"}
		password, passphrase      = object{"password": testSecret}, object{"passphrase": testSecret}
		berlin                    = object{"name": "berlin", "servers": cucm.Listener.Addr().String(), "user": "axl"}
		usersCSV, namesCSV        = r.file("users.csv", "user,password\n"+carol+","+testSecret+"\n"), r.file("names.csv", "user,name\n"+carol+",Carol\n")
		pairsCSV                  = r.file("pairs.csv", "user,contact\n"+carol+","+bob+"\n")
		backup                    = backupfile.Name("test", time.Now().Add(-time.Hour))
		backupPath                = r.file("data-backups/"+backup, "not a backup")
		victim                    *xmppSession
		headlines                 int64
	)
	withFile := write(func() *log.Entry {
		return files.PutEntry(files.File{ID: fileID, Owner: bob, Name: "plan.txt", Size: 4, Digest: make([]byte, 32), Copy: fileID, Object: fileID})
	})
	withNode := write(func() *log.Entry { return pubsub.CreateEntry(jid.MustParse(alice), "urn:test:notes", nil) })
	withServiceNode := write(func() *log.Entry {
		return pubsub.CreateServiceEntry(jid.MustParse("pubsub.x.test"), "company-news", jid.MustParse(alice), nil)
	})
	serviceNode := object{"service": "pubsub.x.test", "node": "company-news"}
	withReport := write(func() *log.Entry {
		return reports.PutEntry(reports.Report{Reporter: jid.MustParse(alice), Reported: jid.MustParse(bob), Reason: "urn:xmpp:reporting:spam", Text: "sells pills"})
	})
	crm, sales := object{"application": "crm"}, object{"profile": "Sales", "cti": []string{"cucm1.x.test"}}
	ofSales, salesAlice, onlyAlice := object{"profile": "Sales"}, object{"profile": "Sales", "users": []string{alice}}, object{"users": []string{alice}}
	withSales, unassigned := first("profile.create", sales), first("profile.unassign", onlyAlice)
	crmLoggedIn := both(both(first("application.delete", crm), write(func() *log.Entry { return pws.CreateApplicationEntry("crm", "", pws.HashPassword(testSecret)) })), write(func() *log.Entry {
		return pws.LoginEntry(&pws.Session{Application: "crm", Id: make([]byte, pws.SessionIDSize)}, pws.HashPassword(testSecret), true)
	}))
	wall, wallMember := object{"name": "deal", "side_a": []string{"domain:a.test"}, "side_b": []string{"domain:b.test"}}, object{"group": "research", "users": []string{bob}}
	withWall, withWallMember := first("wall.set", wall), first("wall.add-members", wallMember)
	poster := object{"room": lobby, "users": []string{bob}}
	userGroup, roomGroup := object{"group": "desk", "users": []string{bob}}, object{"room": lobby, "group": "empty"}
	const bot = "ci-bot@x.test"
	const duty, relief = "on-call@x.test", "relief@x.test"
	ofDuty, bobOnDuty := object{"duty": duty}, object{"duty": duty, "users": []string{bob}}
	withRelief := first("user.create", object{"body": []object{{"jid": relief, "password": testSecret}}})
	dutyGroup := both(withRelief, first("usergroup.add", object{"group": "on call", "users": []string{relief, bob}}))
	newDuty := object{"duty": duty, "name": "On call", "group": "on call"}
	withDuty := both(dutyGroup, first("duty.create", newDuty))
	heldDuty := both(withDuty, first("duty.take", bobOnDuty))
	ofBot, hookID := object{"bot": bot}, object{"id": "hook"}
	newHook := object{"name": "CI", "to": bob, "bot": bot}
	withBot, botMessages := first("bot.create", ofBot), 0
	noHooks := both(withBot, func(*accessCase) {
		for _, hook := range r.must("webhook.list", nil)["webhooks"].([]any) {
			r.must("webhook.revoke", object{"id": hook.(object)["id"]})
		}
	})
	withHook := both(noHooks, write(func() *log.Entry {
		return bots.GrantEntry(&bots.Credential{Id: "hook", Hash: make([]byte, 32), Name: "CI", Account: bot, Target: bob})
	}))
	notice, noticeID := object{"body": "Restart", "expires": "1h"}, object{"id": 1}
	noNotices := func(*accessCase) {
		for _, a := range r.must("announcement.list", nil)["announcements"].([]any) {
			r.must("announcement.withdraw", object{"id": a.(object)["id"]})
		}
	}
	withNotice := both(noNotices, func(*accessCase) { noticeID["id"] = r.must("announcement.send", notice)["id"] })
	queuedForBob := func() int { return len(messages.Queue(r.node.MessageState(), bob)) }
	saveReport := func() string { return r.must("report.make", object{"kind": "overview", "keep": true})["id"].(string) }
	canCheck := both(first("backup.passphrase", passphrase), func(*accessCase) {
		r.await("the last check to end", has("backup.list", nil, fmt.Sprintf("%q", backupfile.Running), false))
	})

	r.createUser(alice, "")
	r.createUser(bob, "")
	r.createUser("hal@x.test", "")
	r.set("components.domains", "tickets.x.test")
	r.set("federation.refused", "partner.test")
	r.set("rooms.archive_joins", "true")
	r.set("backup.daily", "")
	r.must("roster.import", object{"body": []object{{"user": alice, "contact": bob}}})
	r.must("room.create", object{"room": lobby, "owner": bob})
	online := r.bind(alice)
	r.send(online, "<presence/>")
	r.send(online, "<presence to='"+lobby+"/Ally'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
	r.send(online, "<message type='chat' id='m1' to='"+bob+"'><body>"+privateText+"</body></message>")
	r.await("the join", has("room.attendance", ofLobby, "Ally", true))
	r.await("the message", has("message.trace", object{"body": ofAlice}, bob, true))
	saved := saveReport()
	r.set("compliance.enabled", "true")
	r.send(online, "<message type='headline' to='"+bob+"'><body>on the record</body></message>")
	recorded, hold, release := object{"text": "record"}, object{"name": "case", "jids": []string{"hal@x.test"}}, object{"name": "case", "reason": "settled"}
	r.await("the record", has("compliance.search", recorded, "on the record", true))
	recordID := r.must("compliance.search", recorded)["records"].([]any)[0].(object)["id"].(string)
	r.set("compliance.enabled", "false")
	r.must("compliance.export", object{"format": "csv", "text": "record"})
	rule := object{"scope": "domain", "name": "x.test", "period": "7y"}

	onLeave := object{"user": alice, "message": "On sabbatical"}

	return map[string][]accessCase{
		"alarm.forget": {{in: object{"of": "mail"}, prepare: first("alarm.secret", object{"of": "mail", "secret": testSecret})}},
		"alarm.list":   {{cli: "alarm list", web: "GET alarms"}},
		"alarm.secret": {{in: object{"of": "mail", "secret": testSecret}}},
		"alarm.test": {{prepare: func(*accessCase) {
			r.set("notify.webhook", webhook.URL)
			r.check(r.node.Router().Propose(context.Background(), cluster.PlainVariableEntry("notify.webhook.tested", "")))
			alarmed.Store(false)
		}, effect: alarmed.Load}},

		"application.create":   {{in: crm, prepare: first("application.delete", crm)}},
		"application.delete":   {{in: crm, prepare: first("application.create", crm)}},
		"application.logout":   {{in: crm, prepare: crmLoggedIn}},
		"application.password": {{in: crm, prepare: first("application.create", crm)}},
		"jabber.user":          {{in: ofAlice}},
		"profile.assign":       {{in: salesAlice, prepare: both(withSales, unassigned)}},
		"profile.create":       {{in: sales, prepare: both(unassigned, first("profile.delete", ofSales))}},
		"profile.delete":       {{in: ofSales, prepare: both(withSales, unassigned)}},
		"profile.set":          {{in: sales, prepare: both(withSales, first("profile.set", object{"profile": "Sales", "cti": []string{"none"}}))}},
		"profile.show":         {{in: ofSales, prepare: withSales, shows: "Sales"}},
		"profile.unassign":     {{in: onlyAlice, prepare: both(withSales, first("profile.assign", salesAlice))}},

		"assign.mode":      {{in: object{"mode": "balanced"}, cli: "assign mode balanced", web: "POST groups/mode?mode=balanced", prepare: first("assign.mode", object{"mode": "manual"})}},
		"assign.rebalance": {{cli: "assign rebalance", web: "POST rebalance", noop: true, unstable: "cluster.info"}},
		"assign.stop":      {{cli: "assign rebalance --stop", web: "POST rebalance?stop=1", noop: true, unstable: "cluster.info"}},
		"assign.user": {{in: object{"body": object{"users": []string{carol}, "node": "n1"}}, cli: "assign user --node n1 " + carol,
			prepare: both(withCarol, first("assign.user", object{"body": object{"users": []string{carol}, "unassign": true}}))}},
		"audit.list": {{in: object{"text": "room.create"}, web: "GET audit?search=room.create", shows: "conference.x.test"}},

		"backup.check":           {{in: object{"name": backup}, prepare: canCheck, shows: "not a backup that this release can read"}},
		"backup.confirm-restore": {{web: "POST backups/confirm", noop: true}},
		"backup.create":          {{in: object{"body": passphrase}, cli: "backup create - --passphrase-file " + r.file("passphrase", testSecret), web: "POST backups?passphrase=" + testSecret + "&again=" + testSecret}},
		"backup.delete":          {{in: object{"name": "none.mbk"}, fails: "there is no backup"}},
		"backup.expire":          {{in: object{"dry_run": true}, noop: true}},
		"backup.init":            {{prepare: first("backup.init", nil), noop: true}},
		"backup.forget":          {{prepare: first("backup.passphrase", passphrase)}},
		"backup.list":            {{web: "GET backups", shows: backup}},
		"backup.passphrase":      {{in: passphrase}},
		"backup.secret":          {{in: object{"secret": testSecret}}},
		"backup.forget-secret":   {{prepare: first("backup.secret", object{"secret": testSecret})}},
		"backup.test":            {{shows: "can list, write, read and delete"}},
		"backup.send":            {{web: "GET backups/n1/" + backup + "/file", shows: "not a backup"}},
		"backup.start-check":     {{web: "POST backups/n1/" + backup, prepare: canCheck}},
		"backup.upload":          {{web: "UPLOAD backups/hand?file=" + backupPath, prepare: canCheck}},
		"backup.write":           {{web: "POST backups/write", prepare: first("backup.forget", nil), fails: "no passphrase"}},

		"calendar.password": {{in: password}},
		"calendar.person":   {{in: object{"user": alice, "calendar": "off"}, prepare: first("calendar.person", object{"user": alice, "calendar": "on"})}},
		"calls.secret":      {{in: object{"secret": testSecret}}},

		"calls.meeting-secret": {{in: object{"secret": testSecret}}},

		"sso.check":      {{shows: "SAML signing certificate", prepare: first("sso.import", idp)}},
		"sso.disable":    {{web: "POST sso/disable", noop: true}},
		"sso.enable":     {{web: "POST sso/enable", prepare: first("sso.import", idp), fails: "no test login has passed"}},
		"sso.import":     {{in: idp, cli: "sso import --file " + idpFile, web: "UPLOAD sso/import?metadata=" + idpFile, prepare: first("sso.import", object{"metadata": r.idpMetadata("urn:test:other")})}},
		"sso.metadata":   {{web: "POST sso/metadata", noop: true, shows: "SPSSODescriptor"}},
		"sso.recovery":   {{in: object{"state": "on"}, prepare: first("sso.recovery", object{"state": "off"})}},
		"sso.remove":     {{prepare: first("sso.import", idp)}},
		"sso.unbind":     {{in: ofCarol, prepare: freshCarol, noop: true}},
		"sso.test-login": {{web: "POST sso/test", prepare: first("sso.import", idp), shows: "/sso/login", noop: true}},

		"journal.password": {{in: password}},
		"journal.send":     {{fails: "Journaling is off"}},
		"journal.skip":     {{fails: "Journaling is off"}},

		"siem.accept-loss": {{shows: "Lost events acknowledged", noop: true}},

		"acme.renew":  {{fails: "ACME is off"}},
		"acme.secret": {{in: object{"secret": testSecret}}},

		"postgresql.password":    {{in: password}},
		"postgresql.accept-loss": {{fails: "No external database"}},

		"integration.proxy-password": {{in: password}},
		"integration.resume":         {{in: object{"system": "proxy"}, shows: "not suspended", noop: true}},

		"config.export": {{cli: "config export", shows: "x.test"}},
		"config.diff":   {{in: object{"body": object{"yaml": "domains: [x.test]"}}, cli: "config diff " + r.file("same.yaml", "domains: [x.test]")}},
		"config.apply":  {{in: object{"body": object{"yaml": "domains: [x.test]"}}, cli: "config apply " + r.file("same.yaml", "domains: [x.test]"), noop: true}}, // see TestConfigFile
		"certs.names":   {{web: "GET certificates/request", shows: "conference.x.test"}},
		"certs.request": {{in: object{"body": object{"key_type": "p256"}}, cli: "certs request --key-type p256", web: "POST certificates/request?key_type=p256", shows: "BEGIN CERTIFICATE REQUEST"}},

		"certs.check":  {{in: cert, cli: "certs test " + certFiles, web: uploadCert}},
		"certs.forget": {{cli: "certs forget", web: "POST certificates/forget", prepare: first("certs.install", cert)}},
		"certs.install": {{in: cert, cli: "certs install " + certFiles, prepare: func(c *accessCase) {
			resp, err := r.browse(r.actors[0], uploadCert)
			r.check(err)
			resp.Body.Close()
			c.web = "POST " + strings.TrimPrefix(resp.Header.Get("Location"), "/console/")
		}}},
		"certs.list":   {{cli: "certs list", web: "GET certificates", shows: "x.test"}},
		"certs.reload": {{cli: "certs reload", web: "POST certificates", noop: true}},

		"cluster.diagnose":   {{cli: "diagnose " + r.config.Data + ".zip", web: "POST diagnostics"}},
		"cluster.events":     {{web: "GET live", shows: "event:"}},
		"cluster.statistics": {{xmpp: "get-server-stats", shows: "nodesnum"}},
		"cluster.status":     {{cli: "status", web: "GET ", shows: "n1"}},
		"checklist.list":     {{web: "GET checklist", shows: "Schedule and verify backups"}},
		"checklist.dismiss":  {{in: object{"item": "voters"}, web: "POST checklist/dismiss?item=voters", prepare: first("checklist.restore", object{"item": "voters"})}},
		"checklist.restore":  {{in: object{"item": "voters"}, web: "POST checklist/restore?item=voters", prepare: first("checklist.dismiss", object{"item": "voters"})}},

		"system.check":           {{cli: "check --all", web: "GET checks", shows: "n1 is "}}, // ready or not: other cases stop its services
		"system.check-hardening": {{cli: "check --hardening", web: "GET hardening", shows: "the firewall cannot be tested"}},
		"system.check-login": {{in: object{"user": alice, "body": object{"password": testSecret}}, cli: "check --all --login " + alice,
			web: "POST checks?user=" + alice + "&password=" + testSecret, shows: "n1: the login check failed"}}, // this node advertises port 0
		"cluster.version":  {{cli: "cluster version raise", web: "POST version", fails: "the newest that this release supports"}},
		"cluster.versions": {{cli: "cluster version", shows: "n1"}},
		"component.list":   {{shows: "tickets.x.test"}},

		"compliance.approve":  {{in: object{"id": 999}, web: "POST compliance/exports/999/approve", fails: "no export with this ID"}},
		"compliance.audit":    {{web: "GET compliance/audit", shows: "compliance.approve"}},
		"compliance.context":  {{in: object{"id": recordID}, web: "GET compliance/records/" + recordID, shows: "on the record"}},
		"compliance.download": {{in: object{"id": "1"}, cli: "compliance download 1 -", web: "POST compliance/exports/1/download", shows: "SHA256SUMS", unstable: "compliance.exports"}},
		"compliance.export":   {{in: object{"format": "eml", "text": "record"}, web: "POST compliance/exports?format=eml&text=record"}},
		"compliance.exports":  {{web: "GET compliance/exports", shows: "text=record"}},
		"compliance.hold":     {{in: hold, web: "POST compliance/holds?name=case&jids=hal@x.test", prepare: both(first("compliance.hold", hold), first("compliance.release", release)), effect: has("retention.pending", nil, "hold:case", false)}},
		"compliance.holds":    {{web: "GET compliance/holds", prepare: first("compliance.hold", hold), shows: "hal@x.test"}},
		"compliance.reject":   {{in: object{"id": 999}, web: "POST compliance/exports/999/reject", fails: "no export with this ID"}},
		"compliance.release":  {{in: release, web: "POST compliance/holds/release?hold=case&why=settled", prepare: first("compliance.hold", hold), effect: has("retention.pending", nil, "hold:case", true)}},
		"compliance.retain":   {{in: rule, web: "POST compliance/retention?scope=domain&name=x.test&period=7y", prepare: first("compliance.retain", object{"scope": "domain", "name": "x.test", "period": "default"})}},
		"compliance.rules":    {{web: "GET compliance/retention", prepare: first("compliance.retain", rule), shows: "2557d"}},
		"compliance.search":   {{in: recorded, web: "GET compliance?text=record", shows: "on the record"}},

		"retention.erase-ownerless": {{noop: true}},
		"retention.cancel":          {{in: object{"name": "archive.max_age"}, web: "POST compliance/retention/cancel?limit=archive.max_age", fails: "no deletion with this name is pending"}},
		"retention.pending":         {{shows: "hold:case", prepare: both(first("compliance.hold", hold), first("compliance.release", release))}},
		"retention.preview":         {{in: object{"name": "archive.max_age", "value": "default"}, shows: "deletes no existing data"}},

		"tls.refresh": {{noop: true, shows: "No CRL is configured"}},
		"tls.status":  {{shows: "The TLS profile is compatible"}},

		"time.confirm": {{noop: true}},
		"time.repair":  {{noop: true, shows: "Nothing was changed"}},
		"time.status":  {{shows: "is not ahead"}},

		"directory.accept":     {{in: ofAlice, fails: "was not replaced"}},
		"directory.connect":    {{in: object{"servers": "nowhere"}, fails: "ldaps://dc1.example.com"}},
		"directory.rule":       {{in: object{"rooms": "Ward *"}, fails: "LDAP is not configured"}},
		"user.activity":        {{shows: "users have logged in"}},
		"directory.poll":       {{fails: "requires ldap.servers"}},
		"directory.preview":    {{fails: "ldap.servers"}},
		"directory.sync-users": {{fails: "ldap.servers"}},
		"directory.password":   {{in: password}},
		"directory.sync":       {{fails: "no LDAP groups are configured"}},
		"domain.add":           {{in: domain, cli: "domain add y.test", web: "POST domains?name=y.test", prepare: first("domain.remove", domain)}},
		"domain.list":          {{cli: "domain list", web: "GET domains", shows: "x.test"}},
		"domain.remove":        {{in: domain, cli: "domain remove y.test", web: "POST domains/remove?domain=y.test", prepare: first("domain.add", domain)}},

		"endpoint.end":    {{in: badge, prepare: first("endpoint.set", busy), effect: has("presence.explain", ofAlice, "badge", false)}},
		"endpoint.renew":  {{in: badge, prepare: first("endpoint.set", busy), noop: true}},
		"endpoint.set":    {{in: busy, prepare: first("endpoint.end", badge), effect: has("presence.explain", ofAlice, "badge", true)}},
		"federation.test": {{in: object{"domain": "partner.test"}, shows: "it is listed in"}},

		"sipfederation.add-users":    {{in: object{"addresses": []string{"lync@x.test"}}, shows: "is not listed in", noop: true}},
		"sipfederation.remove-users": {{in: object{"addresses": []string{"lync@x.test"}}, shows: "it is not listed", noop: true}},
		"sipfederation.test":         {{shows: "SIP federation is off"}},

		"file.delete":   {{in: object{"user": bob}, prepare: withFile}},
		"file.forget":   {{in: object{"of": "copies"}, prepare: first("file.secret", object{"of": "copies", "secret": testSecret})}},
		"file.list":     {{prepare: withFile, shows: "plan.txt"}},
		"file.release":  {{in: object{"file": fileID}, prepare: both(withFile, write(func() *log.Entry { return files.JudgeEntry(fileID, files.Refused, "virus") }))}},
		"file.secret":   {{in: object{"of": "copies", "secret": testSecret}}},
		"file.show":     {{in: object{"file": fileID}, prepare: withFile, shows: "plan.txt"}},
		"file.test":     {{fails: "nothing to test"}},
		"file.drains":   {{shows: "No files are being moved"}},
		"file.problems": {{shows: "under-replicated"}},
		"file.status":   {{shows: "n1"}},
		"file.verify":   {{shows: "verification of all files has started", noop: true}},

		"file.test-bucket": {{web: "POST integrations/files?test=1", fails: "no bucket to test"}},

		"group.list": {{cli: "group list", web: "GET groups", shows: group}},
		"group.put": {{in: object{"name": group, "body": object{"nodes": []string{"n1"}, "ha": true}}, cli: "group put " + group + " n1", web: "POST groups?nodes=n1&ha=1&name=" + group,
			prepare: first("group.put", object{"name": group, "body": object{"nodes": []string{"n1"}}})}},
		"group.remove": {{in: object{"name": "spare"}, cli: "group remove spare", web: "POST groups?remove=1&name=spare", prepare: first("group.put", object{"name": "spare"})}},
		"group.show":   {{in: object{"name": group}, shows: "n1"}},
		"ha.failover":  {{in: object{"node": "n1"}, cli: "ha failover n1", web: "POST nodes/n1/failover", fails: "no other node"}},
		"ha.fallback":  {{in: object{"node": "n1"}, cli: "ha fallback n1", web: "POST nodes/n1/fallback", fails: "nothing to do"}},
		"ha.status":    {{cli: "ha status", shows: "n1"}},

		"login.list":   {{cli: "login list", web: "GET logins"}},
		"login.unlock": {{in: object{"subject": alice}, cli: "login unlock " + alice, web: "POST logins?subject=" + alice, noop: true}},
		"message.announce": {{xmpp: "announce?subject=Tonight&announcement=Restart", web: "POST announcements/new?subject=Tonight&body=Restart", prepare: func(*accessCase) { headlines = online.headlines.Load() },
			effect: func() bool { return online.headlines.Load() > headlines }}},
		"message.trace": {{in: object{"body": ofAlice}, cli: "message trace " + alice, web: "GET messages/trace?user=alice", shows: bob}},
		"message.send": {{in: object{"bot": bot, "to": bob, "text": "built"}, prepare: both(withBot, func(*accessCase) { botMessages = queuedForBob() }),
			effect: func() bool { return queuedForBob() > botMessages }}},

		"announcement.send":     {{in: notice, prepare: noNotices}},
		"announcement.list":     {{prepare: withNotice, shows: "Restart"}},
		"announcement.withdraw": {{in: noticeID, prepare: withNotice}},

		"bot.create":     {{in: object{"bot": "new-bot@x.test"}, prepare: first("user.delete", object{"user": "new-bot@x.test"})}},
		"bot.list":       {{prepare: withBot, shows: bot}},
		"bot.token":      {{in: ofBot, prepare: withBot}},
		"bot.revoke":     {{in: ofBot, prepare: both(withBot, first("bot.token", ofBot))}},
		"duty.list":      {{prepare: withDuty, shows: duty}},
		"duty.show":      {{in: ofDuty, prepare: heldDuty, shows: bob}},
		"duty.create":    {{in: newDuty, prepare: both(withDuty, first("duty.delete", ofDuty))}},
		"duty.set":       {{in: object{"duty": duty, "answer_time": "10m"}, prepare: both(withDuty, first("duty.set", object{"duty": duty, "answer_time": "1m"}))}},
		"duty.delete":    {{in: ofDuty, prepare: withDuty}},
		"duty.take":      {{in: bobOnDuty, prepare: both(withDuty, first("duty.release", ofDuty))}},
		"duty.hand-over": {{in: object{"duty": duty, "from": bob, "to": relief}, prepare: heldDuty}},
		"duty.release":   {{in: ofDuty, prepare: heldDuty}},
		"webhook.create": {{in: newHook, prepare: noHooks, shows: "/hooks/"}},
		"webhook.list":   {{prepare: withHook, shows: bot}},
		"webhook.revoke": {{in: hookID, prepare: withHook}},

		"node.list":      {{cli: "node list", web: "GET nodes", shows: "n1"}},
		"node.remove":    {{in: object{"name": "n1"}, cli: "node remove n1", web: "POST nodes/n1/remove?confirm=n1", fails: "cannot be removed"}},
		"node.token":     {{cli: "node token", web: "POST invite"}},
		"operation.list": {{shows: "room.create"}},
		"override.end":   {{cli: "override --end", prepare: first("override.set", object{"reason": "drill", "for": time.Minute})}},
		"override.set":   {{in: object{"node": "n1", "reason": "drill"}, cli: "override --node n1 --reason drill", web: "POST nodes/n1/override?reason=drill", prepare: first("override.end", nil)}},

		"callcontrol.dial":   {{in: object{"user": alice, "number": "8002"}, fails: "remote call control is off"}},
		"callcontrol.hangup": {{in: ofAlice, noop: true}},
		"callcontrol.reset":  {{in: ofCarol, prepare: freshCarol, noop: true}},
		"callcontrol.show":   {{in: ofAlice}},

		"phone.line":     {{in: object{"user": alice, "number": "8001"}, prepare: first("phone.line", ofAlice)}},
		"phone.password": {{in: ofAlice, noop: true, shows: r.must("phone.password", ofAlice)["password"].(string)}},
		"phone.rotate":   {{in: ofCarol, prepare: freshCarol}},
		"presence.trace": {{in: object{"watcher": bob, "contact": alice}, web: "GET presence/trace?watcher=bob&contact=alice", shows: "desk"}},
		"absence.clear":  {{in: ofAlice, prepare: first("absence.set", onLeave), effect: has("absence.show", ofAlice, "sabbatical", false)}},
		"absence.set":    {{in: onLeave, prepare: first("absence.clear", ofAlice), effect: has("absence.show", ofAlice, "sabbatical", true)}},
		"absence.list":   {{prepare: first("absence.set", onLeave), shows: "sabbatical"}},
		"absence.show":   {{in: ofAlice, prepare: first("absence.set", onLeave), shows: "sabbatical"}},

		"presence.explain": {{in: ofAlice, shows: "desk"}},
		"presence.list":    {{shows: alice}},
		"presence.override": {{in: object{"user": alice, "state": "away", "note": "dentist"}, prepare: first("presence.override", object{"user": alice, "state": "automatic"}),
			effect: has("presence.explain", ofAlice, "dentist", true)}},
		"node.drain":        {{in: object{"name": "n1"}, cli: "node drain n1", web: "POST nodes/n1/drain", fails: "no other node"}},
		"node.drain-cancel": {{in: object{"name": "n1"}, cli: "node drain --cancel n1", web: "POST nodes/n1/drain-cancel", noop: true}},
		"upgrade.postpone":  {{cli: "upgrade postpone", web: "POST upgrade/postpone", fails: "no raise to postpone"}},
		"upgrade.status":    {{cli: "upgrade status", web: "GET nodes", shows: "n1"}},
		"node.site": {{in: object{"name": "n1", "body": object{"site": "east"}}, cli: "node site n1 east", web: "POST nodes/n1/site?site=east",
			prepare: first("node.site", object{"name": "n1", "body": object{"site": ""}})}},
		"publisher.move":             {{in: object{"name": "n1"}, cli: "publisher move n1", web: "POST nodes/n1/publisher", noop: true}},
		"pubsub.service-affiliation": {{in: object{"service": "pubsub.x.test", "node": "company-news", "jid": bob, "affiliation": "member"}, prepare: both(first("pubsub.service-delete", serviceNode), withServiceNode)}},
		"pubsub.service-delete":      {{in: serviceNode, prepare: withServiceNode}},
		"pubsub.service-list":        {{in: object{}, prepare: withServiceNode, shows: "company-news"}},
		"pubsub.service-show":        {{in: serviceNode, prepare: withServiceNode, shows: alice}},

		"pubsub.delete": {{in: object{"user": alice, "node": "urn:test:notes"}, prepare: withNode}},
		"pubsub.list":   {{in: ofAlice, prepare: withNode, shows: "urn:test:notes"}},

		"replication.compare": {{cli: "replication status"}},
		"replication.status":  {{cli: "replication runtimestate", shows: "n1"}},
		"report.close":        {{in: object{"by": alice, "reported": bob}, prepare: withReport}},
		"report.compare":      {{in: object{"before": saved}}},
		"report.delete": {{in: object{"id": "old"}, web: "POST reports/saved/old/delete", prepare: write(func() *log.Entry {
			content, _ := reports.Content(r.node.State(), saved)
			return reports.KeepEntry("old", "overview", "test", 1, content)
		})}},
		"report.get":     {{in: object{"id": saved}, web: "GET reports/saved/" + saved, shows: "x.test"}},
		"report.list":    {{prepare: withReport, shows: "sells pills"}},
		"report.make":    {{in: object{"kind": "overview"}, web: "GET reports/overview", shows: "x.test"}},
		"report.saved":   {{web: "GET reports", shows: saved}},
		"move.cancel":    {{in: object{"users": []string{alice}}, fails: "is not being moved"}},
		"move.status":    {{shows: "Moves in progress"}},
		"scheme.bind":    {{in: object{"user": "nobody@nowhere.test", "user_id": "nobody"}, fails: "there is no user"}},
		"scheme.change":  {{in: object{"scheme": "user-id", "domain": "nowhere.test"}, fails: "is not an IM domain"}},
		"scheme.preview": {{in: object{"scheme": "directory-uri", "local": true}, shows: "Users to rename"}},
		"scheme.status":  {{shows: "user-id"}},
		"user.move":      {{in: object{"users": []string{alice}, "to": "nowhere"}, fails: "no peer named"}},

		"role.list": {{shows: "role-reader@x.test"}},
		"role.set":  {{in: object{"user": carol, "role": "reader"}, web: "POST users/" + carol + "/role?role=reader", prepare: freshCarol}},

		"room.affiliation": {{in: object{"room": lobby, "jid": carol, "affiliation": "member"}, prepare: freshCarol}},
		"room.attendance":  {{in: ofLobby, shows: "Ally"}},
		"room.configure":   {{in: object{"room": lobby, "name": "Foyer"}, prepare: first("room.configure", object{"room": lobby, "name": "Lobby"})}},
		"room.create":      {{in: newTeam, prepare: first("room.destroy", team)}},
		"room.destroy":     {{in: team, prepare: first("room.create", newTeam)}},
		"room.import": {{in: object{"rows": []string{`{"room":"team","owners":"bob"}`}, "domain": "x.test"},
			cli: "room import --domain x.test " + r.file("rooms.csv", "room,owner\nteam,bob\n"), prepare: first("room.destroy", team)}},
		"room.federation":     {{in: object{"room": lobby, "access": "open"}, prepare: first("room.federation", object{"room": lobby, "access": "closed"})}},
		"room.list":           {{shows: lobby}},
		"room.occupants":      {{in: ofLobby, shows: "Ally"}},
		"room.show":           {{in: ofLobby, shows: bob}},
		"roster.import":       {{in: pair, cli: "roster import " + pairsCSV, prepare: freshCarol}},
		"roster.import-check": {{in: pair, cli: "roster import --dry-run " + pairsCSV, prepare: freshCarol}},
		"roster.export":       {{cli: "roster export -", web: "POST rosters/export", shows: "bob"}},
		"cisco.import":        {{in: object{"messages": "", "history": "archives"}, cli: "cisco import --history archives " + ciscoCSV, noop: true}},
		"cisco.import-file":   {{in: object{"source": "files1:/a/b", "owner": bob, "name": "a.txt", "size": 1 << 40}, fails: "files.max_size"}},
		"cisco.import-check":  {{in: object{"messages": "", "history": "archives"}, cli: "cisco import --history archives --dry-run " + ciscoCSV}},
		"room.migrate":        {{in: object{"room": team["room"], "definition": "{}"}, cli: "user import " + roomDump, prepare: first("room.destroy", team)}},
		"room.migrate-check":  {{in: object{"room": team["room"], "definition": "{}"}, cli: "user import --dry-run " + roomDump, prepare: first("room.destroy", team)}},
		"user.import-check":   {{in: object{"user": carol, "password": testSecret, "recreate": true}, prepare: noCarol}},
		"usergroup.list":      {{prepare: first("usergroup.add", userGroup), shows: "desk"}},
		"usergroup.members":   {{in: object{"group": "desk"}, prepare: first("usergroup.add", userGroup), shows: bob}},
		"usergroup.of":        {{in: object{"user": bob}, prepare: first("usergroup.add", userGroup), shows: "desk"}},
		"usergroup.add":       {{in: object{"group": "new", "users": []string{bob}}, prepare: first("usergroup.delete", object{"group": "new"})}},
		"usergroup.remove":    {{in: userGroup, prepare: first("usergroup.add", userGroup)}},
		"usergroup.set":       {{in: object{"group": "desk", "create_rooms": "true"}, prepare: both(first("usergroup.add", object{"group": "desk"}), first("usergroup.set", object{"group": "desk", "create_rooms": "false"}))}},
		"usergroup.show":      {{in: object{"group": "desk"}, web: "GET usergroups/desk", prepare: first("usergroup.add", userGroup), shows: "desk"}},
		"usergroup.create":    {{in: object{"name": "new", "users": []string{bob}}, web: "POST new-usergroup?name=new&users=bob", prepare: first("usergroup.delete", object{"group": "new"})}},
		"usergroup.delete":    {{in: object{"group": "new"}, prepare: first("usergroup.add", object{"group": "new", "users": []string{bob}})}},
		"room.add-group": {{in: roomGroup, prepare: func(c *accessCase) {
			first("usergroup.add", object{"group": "empty"})(c)
			first("room.remove-group", roomGroup)(c)
		}}},
		"room.remove-group": {{in: roomGroup, prepare: func(w *accessCase) {
			first("usergroup.add", object{"group": "empty"})(w)
			first("room.add-group", roomGroup)(w)
		}}},
		"room.add-poster":       {{in: poster, prepare: first("room.remove-poster", poster)}},
		"room.remove-poster":    {{in: poster, prepare: first("room.add-poster", poster)}},
		"room.acknowledgements": {{in: ofLobby}},
		"user.details":          {{in: object{"user": bob, "title": "Surgeon"}, prepare: first("user.details", object{"user": bob, "title": "Nurse"})}},
		"user.search":           {{in: object{"search": "nurse"}, prepare: first("user.details", object{"user": bob, "title": "Nurse"}), shows: bob}},
		"roster.group-add":      {{in: wallMember, prepare: first("roster.group-delete", object{"group": "research"})}},
		"roster.group-remove":   {{in: wallMember, prepare: first("roster.group-add", wallMember)}},
		"roster.group-delete":   {{in: object{"group": "research"}, prepare: first("roster.group-add", wallMember)}},
		"roster.groups":         {{in: object{"group": "research"}, prepare: first("roster.group-add", wallMember), shows: bob}},
		"roster.list":           {{in: ofAlice, shows: bob}},

		"services.list":  {{cli: "services list", shows: "router"}},
		"services.start": {{in: service, cli: "services start client-connections --node n1", web: "POST nodes/n1/service?run=yes&service=client-connections", prepare: first("services.stop", service)}},
		"services.stop":  {{in: service, cli: "services stop client-connections --node n1", web: "POST nodes/n1/service?service=client-connections", prepare: first("services.start", service)}},
		"sessions.end": {{in: object{"address": bob}, cli: "sessions end " + bob, web: "POST users/" + bob + "/end", xmpp: "end-user-session?accountjids=" + bob,
			prepare: func(*accessCase) { victim = r.bind(bob) }, effect: func() bool { return victim.ended.Load() }}},
		"sessions.list":  {{cli: "sessions list", shows: alice + "/desk"}},
		"settings.get":   {{in: object{"name": "components.domains"}, cli: "settings get components.domains", shows: "tickets.x.test"}},
		"settings.list":  {{cli: "settings list", web: "GET settings?search=components", shows: "tickets.x.test"}},
		"settings.reset": {{in: rate, cli: "settings reset ha.fallback_rate", web: "POST settings/revert?reset=1&name=ha.fallback_rate", prepare: first("settings.set", newRate)}},
		"settings.set":   {{in: newRate, cli: "settings set ha.fallback_rate 700", web: "POST settings?confirm=1&ha.fallback_rate=700", prepare: first("settings.reset", rate)}},

		"sync.confirm":    {{fails: "await confirmation"}},
		"sync.connect":    {{in: berlin, prepare: first("sync.disconnect", object{"name": "berlin"})}},
		"sync.disconnect": {{in: object{"name": "berlin"}, prepare: first("sync.connect", berlin)}},
		"sync.forget":     {{in: object{"days": 30}, noop: true}},
		"sync.now":        {{cli: "cucm sync --no-wait", fails: "CUCM is not configured"}},
		"sync.password":   {{in: password}},
		"sync.profile":    {{in: ofAlice, fails: "has no service profile"}},
		"sync.resolve":    {{in: object{"decision": "keep", "user": alice}, fails: "no node has read the CUCM users"}},
		"peer.invite":     {{prepare: first("peer.invite", nil), shows: "muster-peer-"}},
		"peer.add":        {{in: object{"address": "127.0.0.1:1", "token": testSecret}, fails: "invalid peering token"}},
		"peer.remove":     {{in: object{"peer": "emea"}, fails: "no such peer"}},
		"peer.sync":       {{in: object{"peer": "emea"}, fails: "no such peer"}},
		"peer.rotate-ca":  {{shows: "The peering CA was replaced"}},
		"totp.reset":      {{in: ofCarol, local: true, prepare: both(withCarol, write(func() *log.Entry { return roles.EnrollEntry(carol, make([]byte, roles.SeedSize), 1) }))}},
		"token.create":    {{in: object{"name": "probe"}, prepare: first("token.revoke", object{"name": "probe"}), shows: "muster_"}},
		"token.list":      {{shows: "role-reader"}},
		"token.revoke":    {{in: object{"name": "probe"}, prepare: first("token.create", object{"name": "probe"})}},

		"user.change": {
			{in: object{"user": carol, "body": password}, cli: "user passwd --stdin " + carol, web: "POST users/" + carol + "/password?end=1&password=" + testSecret,
				xmpp: "change-user-password?accountjid=" + carol + "&password=" + testSecret, prepare: freshCarol},
			{in: off, cli: "user disable " + carol, web: "POST users/" + carol + "/access", xmpp: "disable-user?accountjids=" + carol,
				prepare: freshCarol, effect: has("user.show", ofCarol, `"im":false,"presence":false`, true)},
			{in: on, cli: "user enable " + carol, web: "POST users/" + carol + "/access?allow=yes", xmpp: "reenable-user?accountjids=" + carol,
				prepare: both(withCarol, first("user.change", off)), effect: has("user.show", ofCarol, `"im":true,"presence":true`, true)},
		},
		"user.create": {{in: newCarol, cli: "user create --stdin " + carol, web: "POST users/new?name=" + carol + "&password=" + testSecret,
			xmpp: "add-user?accountjid=" + carol + "&password=" + testSecret + "&password-verify=" + testSecret, prepare: noCarol}},
		"user.create-check": {{in: newCarol, cli: "user import --dry-run " + usersCSV, web: "UPLOAD import?file=" + usersCSV, prepare: noCarol}},
		"user.delete":       {{in: ofCarol, cli: "user delete --yes " + carol, web: "POST users/" + carol + "/delete?confirm=carol", xmpp: "delete-user?accountjids=" + carol, prepare: freshCarol, unstable: "sso.expiries"}},
		"user.export":       {{in: object{"user": "alice@x.test", "no_wait": true, "number": 1, "prefix": "alice"}, cli: "user export --prefix alice -", shows: "scram-credentials", repeats: true}},
		"user.import": {{in: object{"user": carol, "password": testSecret, "recreate": true}, prepare: noCarol,
			cli: "user import --recreate --format xep0227 " + r.file("carol.xml", "<server-data xmlns='urn:xmpp:pie:0'><host jid='x.test'><user name='carol' password='"+testSecret+"'/></host></server-data>")}},
		"user.list":       {{cli: "user list", web: "GET users", shows: bob}},
		"user.deleted":    {{cli: "user deleted", web: "GET deleted-users", shows: "erna@x.test", prepare: deletedErna}},
		"user.restore":    {{in: ofErna, cli: "user restore erna@x.test", web: "POST deleted-users/restore?user=erna@x.test", prepare: deletedErna}},
		"user.purge":      {{in: ofErna, cli: "user purge erna@x.test", prepare: deletedErna}},
		"user.rename":     {{in: object{"user": alice, "to": bob}, web: "POST users/" + alice + "/rename?to=" + bob, fails: "already exists"}},
		"user.name":       {{in: names, cli: "user import --names " + namesCSV, prepare: freshCarol}},
		"user.name-check": {{in: names, cli: "user import --names --dry-run " + namesCSV, prepare: freshCarol}},
		"user.select":     {{xmpp: "get-online-users-list", shows: alice}},
		"user.show":       {{in: ofAlice, cli: "user show " + alice, web: "GET users/" + alice, shows: alice}},
		"user.summary":    {{xmpp: "get-user-roster?accountjids=" + alice, shows: bob}},

		"wall.add-members":    {{in: wallMember, prepare: both(withWallMember, first("wall.remove-members", wallMember))}},
		"wall.check":          {{in: object{"from": "x@a.test", "to": "y@b.test"}, prepare: withWall, shows: "deal"}},
		"wall.delete":         {{in: object{"name": "deal"}, prepare: withWall}},
		"wall.delete-group":   {{in: object{"group": "research"}, prepare: withWallMember}},
		"wall.list":           {{prepare: withWall, shows: "domain:a.test"}},
		"wall.members":        {{in: object{"group": "research"}, prepare: withWallMember, shows: bob}},
		"wall.remove-members": {{in: wallMember, prepare: withWallMember}},
		"wall.set":            {{in: wall, prepare: first("wall.delete", object{"name": "deal"})}},
	}
}

// idpMetadata describes a SAML IdP that signs with the node's certificate.
func (r *accessRig) idpMetadata(entityID string) string {
	text, err := os.ReadFile(r.config.Cert)
	r.check(err)
	cert, _ := pem.Decode(text)
	return `<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="` + entityID + `"><IDPSSODescriptor><KeyDescriptor><KeyInfo><X509Data><X509Certificate>` +
		base64.StdEncoding.EncodeToString(cert.Bytes) + `</X509Certificate></X509Data></KeyInfo></KeyDescriptor>` +
		`<SingleSignOnService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect" Location="https://idp.x.test/login"/></IDPSSODescriptor></EntityDescriptor>`
}
