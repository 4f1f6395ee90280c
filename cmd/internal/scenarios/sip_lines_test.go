package scenarios_test

import (
	"strings"
	"testing"

	callmanager "muster/feature/identity/cucm/state"
	"muster/internal/admin/composedapi"
)

// TestCallManagerLines: a phone that is known by the number which the call manager reports speaks for all who have it.
func TestCallManagerLines(t *testing.T) {
	o := newOffice(t, 1)
	desk := []callmanager.Line{{Device: "SEP01", Number: `\+492001`, Presence: true}}
	o.must(callmanager.LinesEntry([]callmanager.Holder{{Address: "alice@" + domain, Lines: desk}, {Address: "bob@" + domain, Lines: desk}}))
	p := o.phone(1)
	o.trust("127.0.0.1")
	for line, want := range map[string]string{"+492001": "200 OK", "+492002": "404 Not Found"} {
		if got := p.ask("PUBLISH sip:"+line+"@"+domain, event("Expires: 600"), offHook); got.status() != want {
			t.Errorf("a publication for %s: %s, want %s", line, got.status(), want)
		}
	}
	o.settle()
	for _, name := range []string{"alice", "bob"} {
		if got := string(o.do("presence.explain", []string{"user=" + name + "@" + domain}).(*composedapi.Explained).State); !strings.Contains(got, "on-the-phone") {
			t.Errorf("%s is %s", name, got)
		}
	}
}
