package docs

import (
	"slices"
	"strings"
	"testing"

	"muster/edges/http/console/manual"
)

// questions are what administrators type, with the places that answer them. The list is model-labelled.
var questions = map[string]string{
	"firewall ports":                 "reference/ports.md",
	"file too large":                 "#files.max_size operator/files.md#configure operator/files.md#troubleshooting",
	"remove dead node":               "#remove-a-node #replace-a-lost-node",
	"open ports":                     "reference/ports.md",
	"disk full":                      "#full-disk",
	"renew certificate":              "operator/certificates.md operator/acme.md",
	"certificate expired":            "operator/certificates.md #certificate",
	"reset password":                 "operator/users.md operator/help-desk.md operator/revocation.md",
	"user locked out":                "operator/logins.md operator/help-desk.md",
	"restore backup":                 "operator/restore.md",
	"rolling upgrade":                "operator/upgrade.md",
	"roll back upgrade":              "#roll-back",
	"add node":                       "operator/install.md operator/first-steps.md",
	"active directory login":         "operator/directory.md",
	"delete old messages":            "operator/messages.md operator/retention.md",
	"message not delivered":          "operator/help-desk.md operator/messages.md",
	"legal hold":                     "operator/compliance.md operator/retention.md",
	"block user":                     "operator/privacy.md operator/users.md",
	"email alerts":                   "operator/alarms.md operator/missed-email.md",
	"change ip address of a node":    "#change-ip-addresses",
	"import users from csv":          "operator/users.md #csv-and-excel-files",
	"quorum lost":                    "operator/disaster-recovery.md #majority-lost operator/availability.md",
	"jabber cannot log in":           "operator/jabber.md",
	"virus scan":                     "operator/files.md",
	"ban from room":                  "operator/rooms.md",
	"saml setup":                     "operator/sso.md",
	"how much memory":                "operator/planning.md",
	"wrong time":                     "operator/time.md",
	"forgot admin password":          "operator/console.md operator/roles.md operator/users.md operator/troubleshooting.md",
	"proxy for outgoing connections": "operator/integrations.md",

	"which ports to open":                   "reference/ports.md",
	"delete a user":                         "operator/users.md",
	"node does not start":                   "operator/troubleshooting.md operator/health.md",
	"schedule nightly backup":               "operator/backup.md",
	"ldap groups in contact list":           "operator/groups.md",
	"connect to call manager":               "operator/callmanager.md",
	"export chat history for lawyer":        "operator/compliance.md",
	"prevent two departments from chatting": "operator/walls.md",
	"push notifications iphone":             "operator/clients.md operator/chat.md operator/rollout.md",
	"talk to another company":               "operator/federation.md",
	"rename user":                           "operator/users.md",
	"two factor authentication":             "operator/console.md operator/logins.md",
	"prometheus metrics":                    "reference/metrics.md operator/health.md",
	"out of office":                         "operator/presence.md operator/calendar.md operator/help-desk.md",
	"maximum attachment size":               "#files.max_size operator/files.md",
	"broken server replacement":             "operator/disaster-recovery.md",
	"migrate from ejabberd":                 "operator/migration.md",
	"haproxy configuration":                 "operator/load-balancer.md",
	"send logs to splunk":                   "operator/siem.md",
	"api token":                             "operator/api.md",
}

// TestSearchAnswersQuestions leaves room for edits of the manual: it asks for a mean reciprocal rank, not for each rank.
func TestSearchAnswersQuestions(t *testing.T) {
	const least = 0.74
	m := manual.New(Manual)
	sum := 0.0
	for question, places := range questions {
		results, err := m.Search(question)
		if err != nil {
			t.Fatal(err)
		}

		rank := 1 + slices.IndexFunc(results.Hits, func(h manual.Hit) bool {
			names := []string{h.Page.Path, "#" + h.Section.Anchor, h.Page.Path + "#" + h.Section.Anchor}
			return slices.ContainsFunc(strings.Fields(places), func(place string) bool { return slices.Contains(names, place) })
		})
		if rank > 0 {
			sum += 1 / float64(rank)
		}
		if rank != 1 {
			t.Logf("%q is answered at rank %d (0: not at all)", question, rank)
		}
	}

	if mean := sum / float64(len(questions)); mean < least {
		t.Errorf("the mean reciprocal rank is %.2f, want at least %.2f", mean, least)
	}
}
