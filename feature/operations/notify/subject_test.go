package notify

import (
	"strings"
	"testing"
)

func TestSubjectNamesWorstEvent(t *testing.T) {
	for events, want := range map[string]string{
		"raised warning a": "warning: a",
		"raised critical a,raised warning b,cleared critical c":  "critical: a (worst of 3 alarm changes)",
		"raised critical a,raised critical b,cleared critical b": "critical: a (worst of 3 alarm changes)",
		"raised critical a,cleared critical a,raised warning b":  "warning: b (3 alarm changes; a was critical)",
		"raised critical a,cleared critical a":                   "cleared: a (2 alarm changes; a was critical)",
		"raised critical a,cleared critical a,raised critical a": "critical: a (worst of 3 alarm changes)",
		"raised warning a,cleared critical b":                    "warning: a (worst of 2 alarm changes)",
		"cleared critical a,cleared warning b":                   "cleared: a (worst of 2 alarm changes)",
	} {
		var all []Message
		for event := range strings.SplitSeq(events, ",") {
			f := strings.Fields(event)
			all = append(all, Message{Cluster: "acme", State: f[0], Severity: f[1], Name: f[2]})
		}
		if text := string(mailer{}.text(all)); !strings.Contains(text, "Subject: acme: "+want+"\r\n") {
			t.Errorf("%s: want %q in\n%s", events, want, text)
		}
	}
}
