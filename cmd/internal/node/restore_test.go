package node

import (
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	nethttp "net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	blocking "muster/feature/contacts/blocking/state"
	directory "muster/feature/identity/groups/state"
	phones "muster/feature/identity/phones/state"
	roles "muster/feature/identity/roles/state"
	ssostate "muster/feature/identity/sso/state"
	announcements "muster/feature/messaging/announcements/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	push "muster/feature/messaging/push/state"
	rooms "muster/feature/messaging/rooms/state"
	activity "muster/feature/operations/activity/state"
	transfer "muster/feature/operations/migration/state"
	notify "muster/feature/operations/notify/state"
	record "muster/feature/records/state"
	callcontrol "muster/feature/telephony/callcontrol/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/usage"
	"muster/internal/network/sockets"
	"muster/internal/operation"
	"muster/internal/storage/fileserver/fileservertest"
	"muster/internal/testutil/slow"
	"muster/internal/testutil/xmpptest"
	"muster/monitor"
	"muster/replication/backup"
	"muster/replication/pki"
)

const labPassphrase = "open sesame"

// A restoredView reads part of the service through a public interface. Its answer must contain want, and be the same
// after a restore. tables are those behind it: the test fails unless they have rows, and keep them.
type restoredView struct {
	tables string
	read   func(l *lab) string
	want   string
}

// await reads the view until its answer is ok or a timeout passes, and returns the last answer.
func (v restoredView) await(l *lab, ok func(string) bool) (got string) {
	end := time.Now().Add(viewTimeout)
	for got = v.read(l); !ok(got) && time.Now().Before(end); got = v.read(l) {
		time.Sleep(100 * time.Millisecond)
	}
	return got
}

const viewTimeout = 30 * time.Second

func viaAPI(method, path, body string) func(*lab) string {
	return func(l *lab) string { return l.admin(method, path, body) }
}

func viaOperation(name, body string) func(*lab) string {
	return viaAPI("POST", "/operations/"+name, body)
}

func viaIQ(name, attributes, payload string) func(*lab) string {
	return func(l *lab) string {
		c := l.sessionOf(name, "reader")
		defer c.Close()
		return c.iq(attributes, payload)
	}
}

// only keeps the matches of a pattern, for answers that also contain the time or the node.
func only(pattern string, read func(*lab) string) func(*lab) string {
	return func(l *lab) string { return strings.Join(regexp.MustCompile(pattern).FindAllString(read(l), -1), " ") }
}

// firstMatch is only for a log that may gain entries between the first reading and the backup.
func firstMatch(pattern string, read func(*lab) string) func(*lab) string {
	return func(l *lab) string { return regexp.MustCompile(pattern).FindString(read(l)) }
}

const (
	labGroupChat = "group-chat-0123456789abcdef01234567@conference.x.test"
	labRoom      = "team@conference.x.test"
	pubsubGet    = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:test:notes'/></pubsub>"
)

var restoredViews = map[string]restoredView{
	"users":          {"user.users user.counts", only(`"(jid|display_name|admin|created)": ?[^,]*`, viaAPI("GET", "/users", "")), "lea@x.test"},
	"renamed user":   {"user.names user.names-in-messages roster.mentions blocking.mentions blocking.privacy-mentions archive.mentions rooms.mentions reports.mentions", only(`"jid": ?[^,]*`, viaAPI("GET", "/users", "")), "dana@x.test"},
	"deleted user":   {"user.deleted user.kept groups.former", viaOperation("user.deleted", "{}"), "del@x.test"},
	"last logins":    {"activity.users", only(`"last_login": ?"[^"]*"`, viaAPI("GET", "/users/carol@x.test", "")), "1999-05-04T08:30:00Z"},
	"single sign-on": {"sso.config sso.bindings sso.sessions sso.subjects sso.replays sso.expiries", only(`"(saml_enabled|sp_entity_id|idp_entity_id)": ?[^,]*`, viaOperation("sso.status", "{}")), "urn:muster:sp:"},
	"CUCM profiles":  {"sync.config sync.profiles", viaOperation("sync.config", "{}"), "Standard"},
	"domains":        {"config.domains", viaAPI("GET", "/domains", ""), "x.test"},
	"settings":       {"config.settings config.history config.origin", viaAPI("GET", "/settings/sip.trunks", ""), "127.0.0.2"},
	"roster":         {"roster.items roster.rosters roster.removed roster.approvals", only(`<item.*</query>`, viaIQ("lea", "type='get'", "<query xmlns='jabber:iq:roster'/>")), "Robert"},
	"blocking":       {"blocking.lists blocking.counts", viaIQ("lea", "type='get'", "<blocklist xmlns='urn:xmpp:blocking'/>"), "spam@peer.test"},
	"privacy lists":  {"blocking.privacy", viaIQ("lea", "type='get'", "<query xmlns='jabber:iq:privacy'><list name='invisible'/></query>"), "presence-out"},
	"ethical walls": {"blocking.walls blocking.wall-times groups.periods", func(l *lab) string {
		return viaOperation("wall.list", "{}")(l) + viaOperation("wall.status", "{}")(l)
	}, "in force: 1"},
	"private storage": {"private.elements private.counts", viaIQ("lea", "type='get'", "<query xmlns='jabber:iq:private'><note xmlns='urn:test'/></query>"), "private note"},
	"vCard":           {"vcard.cards", viaIQ("lea", "type='get'", "<vCard xmlns='vcard-temp'/>"), "Lele"},
	"PEP":             {"pubsub.nodes pubsub.items pubsub.order pubsub.accounts pubsub.contributed pubsub.retracted", viaIQ("lea", "type='get'", pubsubGet), "guest note"},
	"pubsub service":  {"pubsub.served pubsub.owners pubsub.created pubsub.quotas", viaIQ("lea", "type='get' to='pubsub.x.test'", pubsubGet), "service note"},
	"PEP subscribers": {"pubsub.people pubsub.guests pubsub.leases", viaIQ("lea", "type='get'", "<pubsub xmlns='http://jabber.org/protocol/pubsub#owner'><subscriptions node='urn:test:notes'/></pubsub>"), "bob@x.test"},
	"archive":         {"message.messages message.archives message.origins message.past message.past-ids message.past-times message.imports", viaIQ("lea", "type='set'", "<query xmlns='urn:xmpp:mam:2'/>"), "imported line"},
	"archive by peer": {"message.with message.past-with", viaIQ("lea", "type='set'", "<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field>"+
		"<field var='with'><value>bob@x.test</value></field></x></query>"), "while you were away"},
	"archive settings": {"archive.prefs", viaIQ("lea", "type='get'", "<prefs xmlns='urn:xmpp:mam:2'/>"), "nobody@x.test"},
	"offline messages": {"message.inboxes", viaIQ("bob", "type='get'", "<offline xmlns='http://jabber.org/protocol/offline'><fetch/></offline>"), "while you were away"},
	"rooms":            {"rooms.rooms rooms.counts rooms.affiliations rooms.users rooms.nicks", viaOperation("room.show", `{"room":"`+labRoom+`"}`), "bob@x.test"},
	"node room names":  {"", (*lab).nodeRoomService, "conference"},
	"file list":        {"files.owned files.usages", only(`"(id|name|size|bytes|owner)": ?[^,]*`, viaOperation("file.list", `{"user":"lea@x.test"}`)), "contract.txt"},
	"service profiles": {"jabber.profiles jabber.assignments", (*lab).jabberProfile, "cucm1.x.test"},
	"Jabber contacts":  {"jabber.contacts jabber.logouts", func(l *lab) string { return l.epas(l.jabberKey("lea", ""), "<get-non-presence-aware-contacts/>") }, "Taxi"},
	"Jabber settings":  {"jabber.user-config", func(l *lab) string { return l.epas(l.jabberKey("lea", ""), "<get-user-config/>") }, "deskphone"},
	"PWS":              {"pws.applications pws.sessions pws.endpoints pws.subscriptions", viaOperation("pws.subscriptions", "{}"), "lea@x.test"},
	"file log":         {"files.trail", firstMatch(`contract.txt`, viaOperation("file.log", "{}")), "contract.txt"},
	"roles":            {"roles.roles", viaOperation("role.list", "{}"), "carol@x.test"},
	"user groups":      {"groups.groups groups.members groups.memberships roles.derived rooms.groups rooms.group-rooms", only(`"used_by": ?"[^"]*"`, viaOperation("usergroup.list", "{}")), "role reader"},
	"second factors":   {"roles.totp", viaOperation("totp.list", "{}"), "true"},
	"API tokens":       {"roles.tokens", only(`"(name|owner|role|expires)": ?[^,]*`, viaOperation("token.list", "{}")), "plain"},
	"bots":             {"bots.accounts bots.credentials bots.jids message.keys message.key-order", viaOperation("webhook.list", "{}"), "ci-bot@x.test"},
	"announcements":    {"announcements.items announcements.received announcements.counters", viaOperation("announcement.list", "{}"), "Maintenance"},
	"group chats": {"rooms.group-chats rooms.group-chats-by-user rooms.inviters rooms.inviters-by-user membership.records membership.users",
		only(`group-chat-[^'"]*`, viaIQ("bob", "type='get'", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>")), labGroupChat},
	"abuse reports":    {"reports.reports", viaOperation("report.list", "{}"), "spam@peer.test"},
	"saved reports":    {"reports.kept reports.contents", viaOperation("report.saved", "{}"), "overview"},
	"LDAP groups":      {"directory.groups directory.people directory.head", only(`(?s)"groups".*`, viaOperation("directory.groups", "{}")), "Sales"},
	"SIP password":     {"", viaOperation("phone.password", `{"user":"lea@x.test"}`), "password"},
	"CUCM":             {"sync.people sync.lines sync.reach sync.managers", only(`berlin|"enabled": ?\d+`, viaOperation("sync.status", "{}")), "berlin"},
	"alarm history":    {"notify.events", firstMatch(`test-alarm`, viaOperation("alarm.history", "{}")), "test-alarm"},
	"audit log":        {"audit.notes audit.count", only(`room\.\w+`, viaOperation("audit.list", `{"text":"room."}`)), "room.create"},
	"SFTP client key":  {"", viaOperation("file.key", "{}"), "ssh-ed25519"},
	"component secret": {"", only(`"secret": ?"\w+"`, viaOperation("component.list", "{}")), "secret"},
	"SNMPv3 engine":    {"cluster.variables", only(`engine 0x\w+`, viaOperation("alarm.test", `{"channel":"snmp"}`)), "engine 0x"},
	"SCRAM decoy salt": {"", only(`,s=[^,]*`, (*lab).scramChallenge), ",s="},

	"followed groups":  {"groups.followed groups.followers groups.follow-links", viaIQ("lea", "type='get'", "<groups xmlns='urn:muster:groups:0'/>"), "<followed"},
	"user details":     {"details.details", viaOperation("user.search", `{"search":"cardiologist"}`), "carol@x.test"},
	"acknowledgements": {"acknowledgements.requests acknowledgements.readers acknowledgements.counts", viaIQ("lea", "type='get' to='"+labRoom+"'", "<requests xmlns='urn:muster:acknowledge:0'/>"), "acknowledged"},
	"duties":           {"user.duty-jids duties.duties duties.ids rooms.duty-conversations", viaIQ("lea", "type='get' to='x.test'", "<duties xmlns='urn:muster:duty:0'/>"), "carol@x.test"},

	"compliance record":  {"compliance.records compliance.index compliance.once", only(`"body": ?"while[^"]*"`, viaOperation("compliance.search", `{"participant":"lea@x.test","text":"away"}`)), "while you were away"},
	"compliance gaps":    {"compliance.gaps", only(`"kind": ?"accepted-loss"[^}]*`, viaOperation("compliance.search", `{"participant":"lea@x.test"}`)), "2020-01-02"},
	"legal holds":        {"compliance.holds compliance.renames", only(`"(jids": ?\[[^\]]*|secured": ?true)`, viaOperation("compliance.holds", "{}")), "true"},
	"retention rules":    {"compliance.rules compliance.members", viaOperation("compliance.rules", "{}"), "Sales"},
	"compliance exports": {"compliance.exports", viaOperation("compliance.exports", "{}"), "participant=lea"},
}

// otherTables are the tables that no view reads, with what covers them or why a restore does not carry them.
var otherTables = map[string]string{
	"files.files":   "the downloads",
	"push.services": "the push notification",
	"token.clients": "the FAST token",
	"token.users":   "the FAST token",
	"blocking.wall-groups blocking.wall-members": "empty from cluster version 7",
	"compliance.group-holds":                     "an index of compliance.holds",
	"compliance.adoptions":                       "names the search index, which a restore discards",
	"groups.sources":                             "written again by the next synchronization",
	"sso.cutoffs":                                "written only by a revocation, which TestSSO covers",
	"roles.ended":                                "the console session that was logged out",
	"restore.info":                               "written by the restore; TestTrialRestore",
	"restore.deferred":                           "written after the restore; TestTrialRestore",
	"files.ended":                                "written only by an upgrade; TestDownloadsThatRelease19Ended",
	"cluster.secrets":                            "restoredSecrets",

	"compliance.limits compliance.facts compliance.released": "rewritten or consulted after the restore; TestHarmlessRetentionChanges and the tests of feature/compliance/postgres",

	"blocking.peer-walls blocking.peer-wall-members": "copies that are pulled from the peers again",

	"user.remote peering.peers peering.local peering.invitations peering.users peering.names peering.buckets peering.duplicates peering.counts": "they need a second cluster; TestPeeringSurvivesRestore",

	"user.moves user.departed user.shelved user.former user.handovers user.arriving user.federated-contacts roster.holders roster.shelved roster.shelved-contacts peering.removed peering.own-identities peering.identities peering.identity-buckets peering.grantees message.ended-holds peering.unconfirmed user.rename-cursors move.active move.finished move.rosters move.renames move.successors move.releases move.acquisitions message.transfers message.transfers-to": "progress of exchanges with a second cluster",

	"user.releases user.closing message.fences": "they order messages that are in flight; TestFenceExpires",

	"user.erased rooms.ended message.erased-links": "written by an erasure, whose jobs continue; TestPersonalData",

	"roster.outbox": "empty except while a stanza is being sent; TestSubscriptionOutlivesItsProposer",

	"scheme.user-ids": "written by a scheme change; TestConflictingNames",
	"scheme.progress scheme.planned scheme.skipped sipfederation.arrivals": "progress of background work, which continues",

	"archive.reused-jids":    "written only at cluster version 6; TestNextHolderAmendsOnlyItsOwnMessages",
	"archive.occupant-seeds": "written by a rename or move; TestOccupantIDFollowsTheAccount",

	"sipfederation.dialogs": "the partner subscribes again when a dialog expires",

	"calls.calls calls.by-user calls.ended": "calls end with their sessions; TestJingleCallEndedByServer",

	"audit.refusals audit.ended audit.retained": "indexes of audit.notes",
	"audit.running": "the backup's own operation, which the restored cluster ends as interrupted; package audittrail",

	"audit.queue audit.queue-status audit.batches": "events for the SIEM; TestSIEMAfterRestore",

	"compliance.cursor": "progress of the export to an external store, which continues",

	"message.boundary message.edits": "they serve PostgreSQL (TestDatabase in feature/compliance/postgres); a restored cluster does not use the time of the oldest deleted message",

	"backups.attachments backups.progress": "written by stored backups; TestRestoresShareTheRepository",

	"integrations.suspensions": "ends within outbound.credentials_pause",

	"cluster.info cluster.nodes cluster.tokens cluster.groups cluster.assignments cluster.counts cluster.holders cluster.stopped cluster.overrides cluster.history cluster.former-nodes": "the nodes are new",
	"message.sessions message.inputs message.ended message.forgotten message.refusals":                                                                                                   "client sessions end",
	"user.tombstones user.renames message.renames sync.about sync.dnd notify.open notify.cursors":                                                                                        "progress of background work, which continues",
}

// unlistedTables can be read only with Exchange, a SIP trunk or a repeated import, so only their rows are compared.
var unlistedTables = strings.Fields("calendar.people callcontrol.forwarding callcontrol.dnd phones.lines phones.owners transfer.imported transfer.vacated")

// growingTables gain or change rows when the restored cluster runs, so only their views are compared.
var growingTables = strings.Fields("activity.users audit.count files.trail notify.events message.inboxes")

// restoredSecrets has, for each stored secret, the operation that sets it.
var restoredSecrets = map[string]string{
	"backup.passphrase": "backup.passphrase", "backup.destination": "backup.secret", "calendar.password": "calendar.password", "calls.turn": "calls.secret", "calls.meeting": "calls.meeting-secret",
	"outbound.proxy": "integration.proxy-password", "sso.key": "", "postgresql.password": "postgresql.password", "journal.password": "journal.password",
	"acme.eab": "acme.secret", "ldap.bind": "directory.password", "files.bucket": "file.secret bucket", "files.copies": "file.secret copies",
	"notify.webhook": "alarm.secret webhook", "notify.mail": "alarm.secret mail", "notify.snmp": "alarm.secret snmp", "notify.snmp-privacy": "alarm.secret snmp-privacy",
	"callmanager.password": "sync.password", "callmanager.password.berlin": "", "certificate": "", "csr.keys": "", pki.SecretFakeSalt: "",
}

// transientSecrets are operations whose secret input is not stored as a cluster secret, or only through another operation.
var transientSecrets = strings.Fields("backup.check backup.write calendar.test cisco.import cisco.import-check cisco.import-file directory.connect directory.test peer.add room.configure room.create room.migrate room.migrate-check user.import user.import-check")

// keyUsers are the source files that store a secret or derive something from the cluster key. A new one needs a view,
// a probe or an entry of restoredSecrets in this test before it is added here.
var keyUsers = strings.Fields(`
	edges/http/webservices/keys.go feature/peering/ca_rotation.go feature/telephony/turn/builtin.go feature/telephony/turn/credentials.go feature/telephony/meeting/secret.go
	feature/operations/acme/operations.go feature/operations/acme/record.go
	feature/compliance/journal/operations.go feature/compliance/postgres/operations.go cmd/internal/node/peering.go edges/sip/federation/request.go
	cmd/internal/node/backup.go cmd/internal/node/console.go cmd/internal/node/diagnose.go cmd/internal/node/ldap.go cmd/internal/node/edges.go
	cmd/internal/node/files.go cmd/internal/node/operate/certificates.go cmd/internal/node/operate/certificate_request.go cmd/internal/node/secrets.go
	cmd/internal/node/env.go feature/operations/integrations/operations.go internal/outside/suspension.go
	edges/http/console/session.go edges/s2s/component.go edges/s2s/dialback.go edges/sip/auth.go edges/xmpp/sasl2.go edges/xmpp/tokens.go
	feature/operations/backups/destination.go feature/operations/backups/operations.go feature/presence/calendar/operations.go feature/telephony/turn/turn.go feature/identity/directory/directory.go
	feature/filetransfer/files/storage_operations.go feature/filetransfer/files/slot.go feature/operations/notify/notify.go feature/identity/sso/operations.go feature/identity/sso/sp.go feature/telephony/cucm/operations.go`)

// seedBot creates a bot with a token, a webhook and an idempotency key.
func (l *lab) seedBot() {
	for _, step := range [][2]string{{"bot.create"}, {"bot.token"}, {"webhook.create", `,"name":"CI","to":"lea@x.test"`}} {
		l.admin("POST", "/operations/"+step[0], `{"bot":"ci-bot@x.test"`+step[1]+"}")
	}
	l.await("the bot cannot send", func() bool {
		ctx := operation.As(l.t.Context(), operation.Caller{Name: "test", Role: operation.Administrator})
		return l.router.Executor().Call(ctx, "message.send", map[string]string{"bot": "ci-bot@x.test", "to": "lea@x.test", "text": "built", "key": "1"}, nil) == nil
	})
}

// seedAnnouncement stores an announcement that every user has confirmed, so that no later login changes its counter.
func (l *lab) seedAnnouncement() {
	l.admin("POST", "/operations/announcement.send", `{"body":"Maintenance","expires":"7d"}`)
	var receipts []announcements.Receipt
	user.Scan(l.router.State(), "", "", func(u user.User) bool {
		recipient, _ := announcements.RecipientOf(l.router.State(), u.Name)
		receipts = append(receipts, announcements.Receipt{Recipient: recipient, ID: 1})
		return true
	})
	l.check(l.router.Propose(l.t.Context(), announcements.DeliveredEntry(receipts...)))
}

// seedGroupChat has alice add bob to a group chat, which gives him a bookmark.
func (l *lab) seedGroupChat() {
	const creator = "alice@x.test"
	l.commit(rooms.SetEntry(rooms.Change{Room: jid.MustParse(labGroupChat), Create: true, By: creator, GroupChatCreator: creator, GroupChatLimit: 1,
		Config: &rooms.Config{Persistent: true, MembersOnly: true, Hidden: true, OpenInvites: true},
		People: []rooms.Person{{JID: creator, Affiliation: rooms.Owner}, {JID: "bob@x.test", Affiliation: rooms.Member}}}))
}

// TestRestoreGivesBackTheService fills every feature, backs up, destroys the cluster, restores it and compares.
func TestRestoreGivesBackTheService(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testRestoreGivesBackTheService)
}

func testRestoreGivesBackTheService(t *testing.T) {
	l := newLab(t, "cucm")
	probes := l.fill()
	l.seedBot()
	l.seedAnnouncement()
	l.seedGroupChat()
	l.seedDepartment()
	l.seedAcknowledgement()
	l.seedDuty()
	before := map[string]string{}
	for name, view := range restoredViews {
		if before[name] = view.await(l, func(got string) bool { return strings.Contains(got, view.want) }); !strings.Contains(before[name], view.want) {
			t.Errorf("%s is not filled: %s", name, before[name])
		}
	}
	for name, works := range probes {
		l.await(name+" never works", works)
	}
	rows, secrets := l.rows(), l.secretValues()
	if got, want := slices.Sorted(maps.Keys(secrets)), slices.Sorted(maps.Keys(restoredSecrets)); !slices.Equal(got, want) {
		t.Errorf("the cluster stores the secrets %v, the test covers %v", got, want)
	}

	file := l.download(adminapi.BackupRequest{Passphrase: labPassphrase})
	conf := l.o.Config
	l.Kill()
	l.check(os.RemoveAll(conf.Data))
	report := l.restore(conf, backup.Input{Path: file})
	if u := report.UploadReport; u.Listed != 3 || u.Present != 3 {
		t.Errorf("uploaded files: %+v", u)
	}
	if len(report.NotRestored) != 1 || !strings.Contains(report.NotRestored[0], "backup.keep") {
		t.Errorf("not restored: %q", report.NotRestored)
	}

	after := l.rows()
	for name, view := range restoredViews {
		if got := view.await(l, func(got string) bool { return got == before[name] }); got != before[name] {
			t.Errorf("%s after the restore:\n%s\nbefore:\n%s", name, got, before[name])
		}
	}
	for _, table := range filledTables() {
		if len(rows[table]) == 0 {
			t.Errorf("the test leaves %s empty", table)
		}
		for key, value := range rows[table] {
			if got, ok := after[table][key]; !slices.Contains(growingTables, table) && (!ok || got != value) {
				t.Errorf("row %q of %s changed", key, table)
			}
		}
	}
	l.admin("POST", "/operations/backup.confirm-restore", "{}") // no push notification is sent before
	for name, works := range probes {
		l.await(name+" does not survive the restore", works)
	}
	if got := l.secretValues(); !maps.Equal(got, secrets) {
		t.Errorf("secrets after the restore: %q", got)
	}
	if audit := l.admin("POST", "/operations/audit.list", `{"text":"backup.restore"}`); !strings.Contains(audit, "local:7") {
		t.Errorf("the restore is not audited: %s", audit)
	}
}

func filledTables() []string {
	tables := slices.Clone(unlistedTables)
	for _, view := range restoredViews {
		tables = append(tables, strings.Fields(view.tables)...)
	}
	return tables
}

// TestRestoreTestIsComplete fails for a table, secret or derived credential that TestRestoreGivesBackTheService does not cover.
func TestRestoreTestIsComplete(t *testing.T) {
	slow.Test(t)
	covered := append(filledTables(), strings.Fields(strings.Join(slices.Collect(maps.Keys(otherTables)), " "))...)
	for _, m := range slices.Concat(modules.Control(), modules.Message()) {
		for _, table := range m.Tables {
			if !slices.Contains(covered, table.Name()) {
				t.Errorf("table %s: fill it in lab.fill and read it in restoredViews", table.Name())
			}
		}
	}
	setters := slices.Collect(maps.Values(restoredSecrets))
	for _, o := range modules.Operations(modules.Features("test")) {
		names, secret := []string{o.Name}, false
		for _, f := range o.Fields() {
			if secret = secret || f.Secret; f.Name == "of" {
				names = nil
				for _, v := range f.Values {
					names = append(names, o.Name+" "+v)
				}
			}
		}
		for _, name := range names {
			if secret && !slices.Contains(setters, name) && !slices.Contains(transientSecrets, name) {
				t.Errorf("%s takes a secret: add it to restoredSecrets", name)
			}
		}
	}
	uses := regexp.MustCompile(`SecretEntry\(|StoreSecret\(|\.ClusterKey\b|(hmac\.New|sha256\.Sum256|hkdf\.Key)\(.*\.Key\b`)
	root := os.DirFS("../../..")
	for _, dir := range []string{"cmd/internal/node", "auth", "store", "edges", "feature", "internal", "monitor"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(root, path)
			if uses.Match(source) && !slices.Contains(keyUsers, path) {
				t.Errorf("%s stores a secret or uses the cluster key: see keyUsers", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// fill puts data into every feature, and returns probes of the credentials that clients and other systems then hold.
func (l *lab) fill() map[string]func() bool {
	l.set("ldap.servers", "ldaps://"+l.listenClosed())
	l.set("ldap.groups", "(cn=*)")
	l.commit(user.CreateEntry(user.User{Name: "carol@x.test", IM: true, Presence: true}), directory.RosterEntry("g1", "Sales", []string{"lea@x.test", "carol@x.test"}, nil))
	l.commit(activity.RecordEntry(activity.Sighting{User: "carol@x.test", Tick: user.Tick(l.State()), Activity: usage.LoginAt(time.Date(1999, 5, 4, 8, 30, 0, 0, time.UTC))}))
	l.set("compliance.enabled", "true")
	l.commit(record.GapEntry(record.Gap{Kind: record.AcceptedLoss, Start: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), End: time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)}))
	l.fillSecrets()
	l.fillClientData()
	l.commit(ssostate.BindEntry("carol@x.test", "", ssostate.NewBinding("4711", "urn:test:idp")))
	l.commit(blocking.PutListEntry(labUser, "invisible", []blocking.Item{{Deny: true, Traffic: blocking.PresenceOut}}))
	l.commit(user.CreateEntry(user.User{Name: "del@x.test"}), phones.LineEntry(jid.MustParse("del@x.test"), "4711"), user.DeleteEntry(l.State(), "del@x.test"))
	l.commit(user.CreateEntry(user.User{Name: "dan@x.test", IM: true}), transfer.RecordEntry(jid.MustParse("dan@x.test"), []uint64{1}), user.RenameEntry("dan@x.test", "dana@x.test"), transfer.RecordEntry(labUser, []uint64{1}))
	for _, call := range [][2]string{
		{"room.create", `{"room":"` + labRoom + `","owner":"bob@x.test"}`},
		{"role.set", `{"user":"carol@x.test","role":"reader"}`},
		{"wall.add-members", `{"group":"research","users":["carol@x.test"]}`},
		{"wall.set", `{"name":"deal","side_a":["group:research"],"side_b":["domain:bank.test"]}`},
		{"compliance.hold", `{"name":"case","jids":["dana@x.test"]}`},
		{"compliance.retain", `{"scope":"group","name":"Sales","period":"7y"}`},
		{"compliance.export", `{"format":"csv","participant":"lea@x.test"}`},
		{"report.make", `{"kind":"overview","keep":true}`},
		{"calendar.person", `{"user":"carol@x.test","calendar":"on","mailbox":"c.jones@corp.test"}`},
		{"profile.create", `{"profile":"Sales","cti":["cucm1.x.test"]}`},
		{"profile.assign", `{"profile":"Sales","users":["lea@x.test"]}`},
		{"phone.line", `{"user":"lea@x.test","number":"8001"}`},
	} {
		l.admin("POST", "/operations/"+call[0], call[1])
	}
	l.commit(callcontrol.ForwardingEntry(labUser, "8001", "+15550100"), callcontrol.DoNotDisturbEntry(labUser, "8001", true))
	l.commit(roles.EnrollEntry("carol@x.test", make([]byte, roles.SeedSize), 1))
	l.set("rooms.node_names", "true")
	l.commit(rooms.SetEntry(rooms.Change{Room: jid.MustParse(labRoom), Limit: 10, People: []rooms.Person{{JID: labUser.String(), Affiliation: rooms.Member, Nick: "Lea"}}}))
	l.commit(directory.Update{ID: directory.LocalID("desk"), Name: "desk", Role: new(operation.Reader), Put: directory.Plain("carol@x.test")}.Entry(),
		rooms.SetEntry(rooms.Change{Room: jid.MustParse(labRoom), AddGroup: directory.LocalID("desk")}))
	l.commit(config.SetEntry("backup.keep", "3", l.Identity().NodeID),
		notify.NoteEntry([]notify.Alarm{{Name: "test-alarm", Severity: "warning", Reason: "a test", Since: time.Now(), Nodes: []string{"n1"}, Stage: 1}}, nil))

	probes := map[string]func() bool{}
	for _, kind := range grantKinds {
		if slices.Contains([]string{"FAST token", "Jabber session key", "PWS subscription", "console session", "API token", "API token created with a token"}, kind.name) {
			probes[kind.name] = kind.obtain(l)
		}
	}
	for name, content := range map[string]string{"contract.txt": "signed", "empty.txt": "", "large.bin": strings.Repeat("0123456789", 20_000)} {
		probes["the download URL of "+name] = l.serves(l.upload(name, content), content)
	}
	key := l.jabberKey("lea", `force="true"`)
	l.epas(key, "<add-non-presence-aware-contact><contact><display-name>Taxi</display-name></contact></add-non-presence-aware-contact>")
	l.epas(key, `<set-user-config><property name="Phone.Mode">deskphone</property></set-user-config>`)
	l.epas(key, "<logout/>")
	probes["the Jabber logout"] = func() bool { return strings.Contains(l.epas(key, "<get-user-config/>"), "not valid") }
	ended := l.cookie()
	l.https("POST", "/console/logout", "", "Cookie", ended)
	probes["the logout"] = func() bool { return !l.gets("/console/users", "Cookie", ended)() }
	phone := l.phone()
	probes["the SIP password"] = func() bool {
		phone.labConn = l.dial(l.o.Config.Addresses("sip")["listen"], 1, false)
		return strings.HasPrefix(phone.request("OPTIONS", "", ""), "200")
	}
	probes["the CUCM password"] = func() bool { return strings.Contains(l.admin("POST", "/operations/sync.status", "{}"), "up to date") }
	probes["the SFTP client key"] = l.acceptsClientKey()
	idp := l.newIdP().enable()
	probes["the SAML session's chat token"] = l.bearerWorks(idp.logIn("chat", "lea", "").chatToken())
	probes["the dialback key"] = l.confirmsDialback()
	probes["the component secret and push registration"] = l.pushes()
	return probes
}

func (l *lab) fillSecrets() {
	l.admin("POST", "/certificates/request", `{"key_type":"p256"}`)
	for _, setter := range restoredSecrets {
		if name, of, _ := strings.Cut(setter, " "); name != "" && name != "sync.password" {
			o, err := l.router.Executor().Lookup(name)
			l.check(err)
			in := map[string]string{}
			for _, f := range o.Fields() {
				if f.Secret {
					in[f.Name] = "secret of " + setter
				} else if f.Name == "of" {
					in["of"] = of
				}
			}
			l.admin("POST", "/operations/"+name, toJSON(in))
		}
	}
	l.admin("POST", "/operations/sync.connect", toJSON(map[string]string{"name": "berlin", "servers": l.listenClosed(), "user": "axl"}))
	l.admin("POST", "/operations/sync.password", `{"callmanager":"berlin","password":"secret of berlin"}`)
	cert, err := os.ReadFile(l.o.Config.Cert)
	l.check(err)
	key, err := os.ReadFile(l.o.Config.Key)
	l.check(err)
	l.admin("POST", "/certificates", toJSON(map[string]any{"file": "cert.pem", "certificate": cert, "key": key}))
	traps, err := sockets.ListenUDP("127.0.0.1:0")
	l.check(err)
	l.t.Cleanup(func() { traps.Close() })
	l.set("notify.snmp_version", "3")
	l.set("notify.snmp_user", "muster")
	l.set("notify.snmp", traps.LocalAddr().String())
}

// listenClosed returns the address of a server that closes every connection.
func (l *lab) listenClosed() string {
	ln := nodetest.Listen(l.t)
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			c.Close()
		}
	}()
	return ln.Addr().String()
}

func (l *lab) fillClientData() {
	c := l.session("filler")
	defer c.Close()
	c.Exchange("<presence type='subscribed' to='bob@x.test'/><message type='chat' to='bob@x.test'><body>while you were away</body><origin-id xmlns='urn:xmpp:sid:0' id='o1'/></message>", "")
	for _, payload := range []string{
		"<query xmlns='jabber:iq:roster'><item jid='bob@x.test' name='Robert'><group>Team</group></item></query>",
		"<query xmlns='jabber:iq:roster'><item jid='old@x.test'/></query>",
		"<query xmlns='jabber:iq:roster'><item jid='old@x.test' subscription='remove'/></query>",
		"<block xmlns='urn:xmpp:blocking'><item jid='spam@peer.test'><report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'/></item></block>",
		"<query xmlns='jabber:iq:private'><note xmlns='urn:test'>private note</note></query>",
		"<vCard xmlns='vcard-temp'><NICKNAME>Lele</NICKNAME></vCard>",
		"<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>nobody@x.test</jid></never></prefs>",
	} {
		if answer := c.iq("type='set'", payload); strings.Contains(answer, "<error") {
			l.t.Fatal(payload, answer)
		}
	}
	const node = "urn:test:notes"
	bob, open := jid.MustParse("bob@x.test"), []pubsub.Given{{Name: pubsub.PublishModel, Values: []string{"open"}}, {Name: pubsub.AccessModel, Values: []string{"open"}}, {Name: pubsub.MaxItems, Values: []string{"max"}}}
	l.commit(pubsub.PublishEntry(labUser, node, open, pubsub.Item{ID: "own", XML: []byte("<x xmlns='urn:test'/>")}, pubsub.Item{ID: "old", XML: []byte("<x xmlns='urn:test'/>")}),
		pubsub.ContributeEntry(labUser, node, bob, nil, []pubsub.Item{{ID: "guest", XML: []byte("<x xmlns='urn:test'>guest note</x>")}}, true),
		pubsub.SubscribeWithEntry(labUser, node, bob, "subscribed", []pubsub.Given{{Name: pubsub.Expire, Values: []string{time.Now().Add(time.Hour).UTC().Format(time.RFC3339)}}}),
		pubsub.RetractEntry(labUser, node, true, "old"))
	service := jid.MustParse("pubsub.x.test")
	l.commit(pubsub.CreateServiceEntry(service, node, labUser, nil),
		pubsub.ContributeEntry(service, node, labUser, nil, []pubsub.Item{{ID: "a", XML: []byte("<x xmlns='urn:test'>service note</x>")}}, false))
	_, err := l.router.MessageLog().Propose(l.t.Context(), message.PastEntry(message.Past{Owner: labUser.String(), Other: "bob@x.test", Sent: true, ID: "1600000000000000", Time: time.Now().Add(-time.Hour),
		XML: []byte("<message xmlns='jabber:client' from='lea@x.test/old' to='bob@x.test'><body>imported line</body></message>")}))
	l.check(err)
}

// acceptsClientKey probes an SFTP server that knows the cluster's present public key.
func (l *lab) acceptsClientKey() func() bool {
	l.set("backup.destination", l.sftpServer("backup.sftp_host_key", l.t.TempDir()))
	return func() bool { return strings.Contains(l.admin("POST", "/operations/backup.test", "{}"), "can list") }
}

// sftpServer starts a server that accepts the cluster's key, stores its host key in a setting, and returns the URL of dir.
func (l *lab) sftpServer(setting, dir string) string {
	server := fileservertest.New(l.t, submatch(`"key": ?"(.*?)"`, strings.ReplaceAll(l.admin("POST", "/operations/file.key", "{}"), `\u002b`, "+")))
	l.set(setting, server.Key)
	return "sftp://muster@" + server.Address + dir
}

// confirmsDialback probes whether the cluster confirms a dialback key that it sent earlier.
func (l *lab) confirmsDialback() func() bool {
	c := l.sessionOf("bob", "federating")
	defer c.Close()
	c.Exchange("<iq type='get' id='v' to='peer.test'><ping xmlns='urn:xmpp:ping'/></iq>", "")
	raw := l.acceptAsPartner()
	defer raw.Close()
	out := l.conn(raw)
	out.Exchange(partnerHeader+"<stream:features><starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/></stream:features>", "<starttls.*?>")
	out.Exchange("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "")
	out.Conn = tls.Server(raw, l.tls)
	key := out.Exchange(partnerHeader+"<stream:features/>", ">([0-9a-f]+)</db:result>")
	return func() bool {
		in := l.dial(l.o.Config.Addresses("server")["tls_listen"], 1, true)
		defer in.Close()
		in.Exchange(partnerHeader, "</stream:features>")
		return in.Exchange("<db:verify from='peer.test' to='x.test' id='1'>"+key+"</db:verify>", `type=['"](\w+)`) == "valid"
	}
}

// pushes probes whether a push gateway logs in with its present secret and receives a notification for a new message.
func (l *lab) pushes() func() bool {
	l.commit(push.EnableEntry(jid.MustParse("carol@x.test"), push.Service{JID: jid.MustParse("bot.x.test"), Node: "device-7"}))
	secret := submatch(`"secret": ?"(.*?)"`, l.admin("POST", "/operations/component.list", "{}"))
	return func() bool {
		gateway, bob := l.dial(l.o.Config.Addresses("component")["listen"], 1, false), l.sessionOf("bob", "sender")
		defer gateway.Close()
		defer bob.Close()
		id := gateway.Exchange(xmpptest.Header("component:accept", "to='bot.x.test'"), ` id="(.*?)"`)
		gateway.Exchange(fmt.Sprintf("<handshake>%x</handshake>", sha1.Sum([]byte(id+secret))), "<handshake/>")
		bob.Exchange("<message type='chat' to='carol@x.test'><body>wake up</body></message>", "")
		_, ok := gateway.Try("", "device-7")
		return ok
	}
}

// nodeRoomService asks for the MUC service that is named after the first node of the original cluster.
func (l *lab) nodeRoomService() string {
	to := "to='conference-1-" + restore.OriginID(l.State())[:8] + ".x.test'"
	return only(`<identity[^>]*>`, viaIQ("lea", "type='get' "+to, "<query xmlns='http://jabber.org/protocol/disco#info'/>"))(l)
}

// scramChallenge returns the server's first SCRAM message for a user who does not exist.
func (l *lab) scramChallenge() string {
	c := l.streamOf("ghost")
	defer c.Close()
	challenge, _ := base64.StdEncoding.DecodeString(c.Exchange(sasl2("SCRAM-SHA-256", "n,,n=ghost,r=0123456789abcdef", ""), ">([^<>]*)</challenge>"))
	return string(challenge)
}

// iq sends a request and returns everything up to the end of its answer.
func (c *labConn) iq(attributes, payload string) string {
	return c.Exchange("<iq id='view' "+attributes+">"+payload+"</iq>", `(.*?<iq[^>]* id=['"]view['"][^>]*(?:/>|[^/]>.*?</iq>|>.*?</iq>))`)
}

func toJSON(v any) string {
	text, _ := json.Marshal(v) // of maps and strings
	return string(text)
}

// admin calls the REST API on the node's socket.
func (l *lab) admin(method, path, body string) string {
	l.t.Helper()
	var in any
	if body != "" {
		in = json.RawMessage(body)
	}
	var out json.RawMessage
	if err := adminapi.NewClient(l.o.Config.Data).Call(l.t.Context(), method, path, in, &out); err != nil {
		l.t.Fatal(path, ": ", err)
	}
	return string(out)
}

// upload stores a file as lea and returns the path of its URL.
func (l *lab) upload(name, content string) string {
	c := l.session("upload")
	defer c.Close()
	put := submatch(`<put url=['"]https://[^/]+(.*?)['"]`, c.iq("type='get' to='upload.x.test'", fmt.Sprintf("<request xmlns='urn:xmpp:http:upload:0' filename='%s' size='%d'/>", name, len(content))))
	if res := l.https("PUT", put, content); res.StatusCode != nethttp.StatusCreated {
		l.t.Fatal("upload: ", res.Status)
	}
	path, _, _ := strings.Cut(put, "?")
	return path
}

func (l *lab) serves(path, content string) func() bool {
	return func() bool {
		res := l.https("GET", path, "")
		got, err := io.ReadAll(res.Body)
		return err == nil && res.StatusCode == nethttp.StatusOK && string(got) == content
	}
}

// download writes a backup to a file.
func (l *lab) download(req adminapi.BackupRequest) string {
	body, size, err := adminapi.NewClient(l.o.Config.Data).Stream(l.t.Context(), "POST", "/backup", req)
	l.check(err)
	defer body.Close()
	content, err := io.ReadAll(body)
	if err != nil || int64(len(content)) != size {
		l.t.Fatalf("%d of %d bytes: %v", len(content), size, err)
	}
	l.await("the backup does not end", func() bool { return !l.backingUp.Load() })
	file := filepath.Join(l.t.TempDir(), "backup.mbk")
	l.check(os.WriteFile(file, content, 0o600))
	return file
}

func restoreOptions(conf bootstrap.Config, in backup.Input) backup.RestoreOptions {
	return backup.RestoreOptions{Input: in, Passphrase: pki.Secret(labPassphrase), Dir: conf.Data, Actor: "local:7", Machines: BackupMachines(),
		Node: nodetest.Member(conf)}
}

// restore makes the lab's node one that is restored from a backup.
func (l *lab) restore(conf bootstrap.Config, in backup.Input) *backup.Report {
	report, _, err := backup.Restore(l.t.Context(), restoreOptions(conf, in))
	l.check(err)
	l.restart(conf)
	return report
}

func (l *lab) restart(conf bootstrap.Config) {
	l.start(Options{Config: conf, Logger: nodetest.Logger(), Edges: modules.Edges()})
	nodetest.AwaitReady(l.t, l)
	l.await("a service never starts", func() bool { // readiness does not wait for the optional ones, such as file transfer
		return !slices.ContainsFunc(l.Runner().Report(), func(s monitor.ServiceStatus) bool { return s.State != monitor.Started && !s.Intended() })
	})
}

// rows returns the content of all tables.
func (l *lab) rows() map[string]map[string]string {
	all := map[string]map[string]string{}
	for r, mods := range map[*fsm.Machine][]fsm.Module{l.machine: modules.Control(), l.messageMachine: modules.Message()} {
		for _, m := range mods {
			for _, table := range m.Tables {
				all[table.Name()] = map[string]string{}
				for k, v := range table.Bytes().All(r) {
					all[table.Name()][string(k)] = string(v)
				}
			}
		}
	}
	return all
}

// secretValues returns the stored secrets in clear, which no interface does. The CA is new after a restore.
func (l *lab) secretValues() map[string]string {
	all := l.rows()[cluster.SecretTable.Name()]
	delete(all, pki.SecretCAKey)
	for name := range all {
		if name != pki.SecretFakeSalt {
			plain, err := vault{l.Node}.Open(name)
			l.check(err)
			all[name] = plain
		}
	}
	return all
}
