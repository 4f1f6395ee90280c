package notify

import (
	"strings"
	"testing"
)

func TestSubjectNamesWhatIsActiveAndWhatEnded(t *testing.T) {
	for events, want := range map[string]string{
		"raised warning a":                                       "warning: a",
		"raised critical a,raised warning b":                     "critical: a and 1 more",
		"raised critical a,raised warning b,cleared critical c":  "critical: a and 1 more; cleared: c (was critical)",
		"raised critical a,raised critical b,cleared critical b": "critical: a; cleared: b (was critical)",
		"raised critical a,cleared critical a,raised warning b":  "cleared: a (was critical); warning: b",
		"raised critical a,cleared critical a":                   "cleared: a (was critical)",
		"raised critical a,raised warning a,cleared warning a":   "cleared: a (was critical)",
		"raised critical a,cleared critical a,raised critical a": "critical: a",
		"raised warning a,cleared warning b":                     "warning: a; cleared: b",
		"raised warning a,cleared critical b,cleared warning c":  "cleared: b (was critical) and 1 more; warning: a",
		"cleared critical a,cleared warning b":                   "cleared: a (was critical) and 1 more",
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
