package console

import (
	"cmp"
	"muster/monitor/health"
	"strings"
)

// helpPages maps a path below Root to the page of the operator guide that explains it.
// A path that is not listed has the page of its navigation entry.
var helpPages = map[string]string{
	"":          "health.md",
	"checklist": "health.md#installation-checklist",

	"nodes":    "availability.md",
	"invite":   "first-steps.md#2-add-two-nodes",
	"groups":   "users.md#home-nodes-and-redundancy-groups",
	"domains":  "users.md#im-domains",
	"peers":    "peering.md",
	"backups":  "backup.md",
	"settings": "settings.md",

	"users":              "users.md",
	"deleted-users":      "users.md#delete-and-restore-a-user",
	"import":             "migration.md#csv-and-excel-files",
	"rosters/import":     "migration.md#cisco-im-and-presence-contact-lists",
	"features/usergroup": "groups.md",
	"features/roster":    "groups.md#shared-roster-groups",
	"features/scheme":    "address-schemes.md",
	"do/user.move":       "moving-users.md",
	"features/move":      "moving-users.md",
	"cisco":              "from-cisco.md#migrate",
	"migration":          "migration.md#other-xmpp-servers",
	"features/profile":   "jabber.md",
	"features/pubsub":    "clients.md#pep-data",

	"rooms":                  "rooms.md",
	"rooms/import":           "rooms.md#import-rooms",
	"messages/trace":         "help-desk.md#my-message-never-arrived",
	"announcements":          "console.md#send-an-announcement",
	"features/webhook":       "bots.md#create-a-webhook",
	"features/bot":           "bots.md#send-as-a-bot",
	"features/duty":          "duties.md",
	"do/pubsub.service-list": "pubsub.md",
	"features/file":          "files.md",
	"do/file.log":            "files.md#access-and-transfer-log",
	"features/wall":          "walls.md",
	"features/report":        "clients.md#abuse-reports",

	"presence":          "presence.md",
	"presence/trace":    "help-desk.md#she-shows-the-wrong-status",
	"features/phone":    "phones.md#sip-phones",
	"do/calls.status":   "calls.md",
	"features/absence":  "presence.md#absence",
	"features/endpoint": "presence.md#presence-api",

	"compliance":           "compliance.md#search-and-export",
	"compliance/holds":     "compliance.md#legal-hold",
	"compliance/exports":   "compliance.md#search-and-export",
	"compliance/retention": "retention.md",
	"compliance/audit":     "compliance.md",

	"integrations/add":            "console.md#configure-an-integration",
	"integrations/ldap":           "directory.md",
	"integrations/sso":            "sso.md",
	"integrations/cucm":           "callmanager.md",
	"integrations/sip":            "phones.md",
	"integrations/callcontrol":    "call-control.md",
	"integrations/softphone":      "softphone.md",
	"integrations/jabber":         "jabber.md",
	"integrations/pws":            "presence-web-service.md",
	"integrations/calendars":      "calendar.md",
	"integrations/federation":     "federation.md",
	"integrations/sip-federation": "sip-federation.md",
	"integrations/components":     "components.md",
	"integrations/policy":         "compliance-server.md",
	"integrations/files":          "files.md",
	"integrations/file-copies":    "files.md#copies-on-an-sftp-server",
	"integrations/postgresql":     "postgresql.md",
	"integrations/journal":        "journaling.md",
	"integrations/missed-email":   "missed-email.md",
	"integrations/public-name":    "first-steps.md#1-create-the-cluster",
	"integrations/employees":      "rollout.md#choices-for-employees",
	"integrations/siem":           "siem.md",
	"integrations/acme":           "acme.md",
	"integrations/backups":        "backup.md#store-backups-in-s3-or-on-an-sftp-server",
	"integrations/push":           "clients.md#push-notifications",
	"integrations/turn":           "calls.md#stun-and-turn",
	"integrations/alarms":         "alarms.md",
	"integrations/outbound":       "integrations.md#configure-the-proxy",

	"hardening":            "hardening.md",
	"certificates":         "certificates.md",
	"do/tls.status":        "security.md#tls-profile",
	"tokens":               "api.md",
	"features/application": "presence-web-service.md",
	"totp":                 "console.md#enroll-a-second-factor-totp",
	"logins":               "logins.md",
	"audit":                "roles.md#audit-log",

	"checks":         "troubleshooting.md",
	"alarms":         "health.md#alarms",
	"logs":           "console.md#search-the-server-log",
	"do/job.list":    "health.md#background-jobs",
	"do/time.status": "time.md",
	"reports":        "console.md#save-and-compare-reports",
	"diagnostics":    "health.md#troubleshooting",
	"overview":       "health.md",
	"suggestions":    "console.md#forms",
	"features":       "console.md#run-any-operation",
}

// pageHelp returns the target in the manual that explains a path below Root, or "" if there is none.
func pageHelp(path string) string {
	page := helpPages[path]
	if entry := entryOf(path); page == "" && entry.path != "" {
		page = helpPages[entry.path]
	}

	if page == "" {
		return ""
	}
	return "operator/" + page
}

// AlarmHelp returns the target in the manual that explains an alarm: its row in the generated reference.
func AlarmHelp(name string) string { return "reference/alarms.md#" + health.Lookup(name).Kind() }

// manualURL returns the URL of a target, or "" if the console has no manual.
func (v *view) manualURL(target string) string {
	if v.q.c.manual == nil {
		return ""
	}
	return manualRoot + target
}

// Manual is the URL of the manual's contents.
func (v *view) Manual() string { return v.manualURL(manualContents) }

// InManual reports whether the page belongs to the manual.
func (v *view) InManual() bool { return strings.HasPrefix(v.Path()+"/", manualRoot) }

// PageHelp is the URL of the page's Help link. For an unknown page, it leads to the contents.
func (v *view) PageHelp() string {
	if v.IsHelpDesk() && v.Path() == Root {
		return v.manualURL("operator/help-desk.md")
	}
	return v.manualURL(cmp.Or(pageHelp(strings.TrimPrefix(v.Path(), Root)), manualContents))
}

// AlarmHelp is the URL of an alarm's Help link.
func (v *view) AlarmHelp(name string) string { return v.manualURL(AlarmHelp(name)) }
