package console

import (
	"strings"
)

// navEntry is a page of the navigation.
type navEntry struct {
	label     string   // key of its text
	path      string   // below Root
	operation string   // the page is offered to the roles that may run it
	also      []string // other paths that belong to it; "do/room." stands for all generated forms of rooms
}

type navSection struct {
	name, icon string
	entries    []navEntry
}

// navigation lists every page by subject. See menu.go for those that the menu shows.
var navigation = []navSection{
	{"system", "nodes", []navEntry{
		{"nav.nodes", "nodes", "node.list", []string{"invite", "groups"}},
		{"nav.domains", "domains", "domain.list", nil},
		{"peers.title", "peers", "peer.status", []string{"features/peer", "do/peer."}},
		{"nav.backups", "backups", "backup.list", []string{"do/backup."}},
		{"nav.settings", "settings", "settings.list", nil},
	}},
	{"users", "people", []navEntry{
		{"nav.users", "users", "user.list", []string{"do/roster.", "do/role.", "do/user.activity"}},
		{"import.title", "import", "user.create", nil},
		{"importrosters.title", "rosters/import", "roster.import", nil},
		{"feature.usergroup", "features/usergroup", "usergroup.list", []string{"do/usergroup.", "usergroups", "new-usergroup"}},
		{"do.roster.groups", "features/roster", "roster.groups", []string{"do/roster.groups", "do/roster.group-add", "do/roster.group-remove", "do/roster.group-delete"}},
		{"feature.scheme", "features/scheme", "scheme.status", []string{"do/scheme."}},
		{"do.user.move", "do/user.move", "user.move", nil},
		{"feature.move", "features/move", "move.status", []string{"do/move."}},
		{"cisco.title", "cisco", "cisco.import", nil},
		{"feature.user", "migration", "user.import", []string{"features/user", "do/user.", "features/cisco", "do/cisco."}},
		{"feature.profile", "features/profile", "profile.list", []string{"do/profile."}},
		{"feature.pubsub", "features/pubsub", "pubsub.list", []string{"do/pubsub."}},
	}},
	{"messaging", "chat", []navEntry{
		{"feature.room", "rooms", "room.list", []string{"features/room", "do/room."}},
		{"feature.duty", "features/duty", "duty.list", []string{"do/duty."}},
		{"trace.title", "messages/trace", "message.trace", nil},
		{"announce.title", "announcements", opAnnounce, []string{"features/announcement", "do/announcement."}},
		{"feature.webhook", "features/webhook", "webhook.list", []string{"do/webhook."}},
		{"feature.bot", "features/bot", "bot.list", []string{"do/bot.", "do/message.send", "features/message"}},
		{"do.pubsub.service-list", "do/pubsub.service-list", "pubsub.service-list", []string{"do/pubsub.service-show", "do/pubsub.service-affiliation", "do/pubsub.service-delete"}},
		{"feature.file", "features/file", "file.list", []string{"do/file.list", "do/file.show", "do/file.delete", "do/file.release"}},
		{"do.file.log", "do/file.log", "file.log", nil},
		{"feature.wall", "features/wall", "wall.list", []string{"do/wall."}},
		{"feature.report", "features/report", "report.list", []string{"do/report.list", "do/report.close"}},
	}},
	{"presence", "phone", []navEntry{
		{"feature.presence", "presence", "presence.list", []string{"features/presence", "do/presence."}},
		{"do.presence.trace", "presence/trace", "presence.trace", nil},
		{"feature.absence", "features/absence", "absence.set", []string{"do/absence."}},
		{"feature.phone", "features/phone", "phone.password", []string{"do/phone."}},
		{"do.calls.status", "do/calls.status", "calls.status", nil},
		{"feature.endpoint", "features/endpoint", "endpoint.set", []string{"do/endpoint."}},
	}},
	{"compliance", "seal", []navEntry{
		{"compliance.search", "compliance", "compliance.search", []string{"features/compliance", "do/compliance."}},
		{"do.compliance.holds", "compliance/holds", "compliance.holds", nil},
		{"do.compliance.exports", "compliance/exports", "compliance.exports", nil},
		{"do.compliance.rules", "compliance/retention", "compliance.rules", []string{"features/retention", "do/retention."}},
		{"do.compliance.audit", "compliance/audit", "compliance.audit", nil},
	}},
	{"integrations", "part", integrationEntries()},
	{"security", "key", []navEntry{
		{"nav.certificates", "certificates", "certs.list", nil},
		{"do.tls.status", "do/tls.status", "tls.status", []string{"do/tls."}},
		{"feature.token", "tokens", "token.list", []string{"features/token", "do/token."}},
		{"feature.application", "features/application", "application.list", []string{"do/application."}},
		{"feature.totp", "totp", "cluster.status", []string{"do/totp."}}, // every role
		{"nav.logins", "logins", "login.list", nil},
		{"nav.audit", "audit", "audit.list", []string{"do/audit."}},
	}},
	{"diagnostics", "checks", []navEntry{
		{"nav.overview", overviewPath, "cluster.status", nil},
		{"nav.checks", "checks", "system.check", nil},
		{"system.checklist", "checklist", "checklist.list", nil},
		{"nav.hardening", "hardening", "system.check-hardening", nil},
		{"nav.alarms", "alarms", "alarm.list", []string{"do/alarm.history"}},
		{"feature.log", "logs", "log.search", []string{"do/log."}},
		{"do.job.list", "do/job.list", "job.list", nil},
		{"do.time.status", "do/time.status", "time.status", []string{"do/time."}},
		{"nav.reports", "reports", "report.saved", nil},
		{"diagnostics.title", "diagnostics", "cluster.diagnose", nil},
		{"nav.features", "features", "settings.list", []string{"do/"}},
	}},
}

// entryOf returns the entry that a path below Root belongs to: the one with the longest match.
func entryOf(path string) (best navEntry) {
	longest := 0
	for _, section := range navigation {
		for _, e := range section.entries {
			for _, own := range append([]string{e.path}, e.also...) {
				open := strings.HasSuffix(own, ".") || strings.HasSuffix(own, "/")
				if len(own) > longest && (path == own || strings.HasPrefix(path, own+"/") || open && strings.HasPrefix(path, own)) {
					best, longest = e, len(own)
				}
			}
		}
	}
	return best
}

type navLink struct {
	Label, URL string
	Current    bool
}

// mayRun reports whether this node has an operation and the reader may run it.
func (q *request) mayRun(name string) bool {
	o, err := q.c.o.Executor.Lookup(name)
	return err == nil && q.may(o.Role)
}

// parentOf returns the task page that an operation's generated form leads back to.
func (q *request) parentOf(operation string) navLink {
	e := entryOf("do/" + operation)
	if !q.mayRun(e.operation) || e.path == "do/"+operation {
		e = entryOf("features")
	}
	return navLink{Label: q.texts.say(e.label), URL: Root + e.path}
}
