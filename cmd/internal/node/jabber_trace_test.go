package node

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
)

func TestJabberTrace(t *testing.T) { nodetest.Run(t, testJabberTrace) }

func testJabberTrace(t *testing.T) {
	l := newLab(t, "local")
	l.enable("jabber.enabled")
	page := func(path string) string { return l.text("GET", "/console/"+path, "", "Cookie", l.cookie()) }
	reached := func(step, why string) {
		t.Helper()
		l.contains(step, l.jabberUser("lea"), `"last_login_step":"`+step+`","login_stopped":"`+why)
	}

	l.epas("", epasLogin("lea", "wrong", ""))
	reached("SOAP login", "wrong password")
	key := l.jabberKey("lea", "")
	reached("SOAP login", "the client did not request")
	l.epas(key, "<get-all-config><dial-rules/></get-all-config>")
	reached("configuration", "no request for a one-time password")
	password := submatch(`<password>(.*?)<`, l.epas(key, "<get-onetime-password/>"))
	reached("one-time password", "no XMPP login followed")
	l.contains("user page", page("users/lea@x.test"), "Stopped at: one-time password", "XMPP login followed")

	c := l.stream()
	c.Exchange(sasl2("WEBEX-TOKEN", "private", ""), "</failure>")
	reached("XMPP authentication", "this mechanism is not offered")
	c.Exchange(sasl2("CISCO-VTG-TOKEN", "userid=lea\x00token="+password, ""), "</stream:features>")
	reached("XMPP authentication", "the client did not bind")
	c.Exchange(bindJabber, "</jid>")
	l.epas(key, "<get-system-config/>")
	reached("XMPP session", `"`)

	c.pings()
	c.Exchange("<iq type='get' id='1'><query xmlns='urn:example:missing'>private</query></iq>", "service-unavailable")
	l.sessionOf("bob", "desk").Exchange("<iq type='get' id='1'><query xmlns='urn:example:other-client'/></iq>", "service-unavailable")
	l.epas(key, "<get-licenses>private</get-licenses>")

	status := func() string { return l.admin("POST", "/operations/jabber.status", "{}") }
	for what, got := range map[string]string{"status": status(), "page": page("integrations/jabber"), "bundle": l.bundleFile("jabber-unsupported.json")} {
		l.contains(what, got, "get-licenses", "get-all-config/dial-rules", "WEBEX-TOKEN", "urn:example:missing")
	}
	if got := status(); strings.Count(got, `"kind"`) != 4 || strings.Contains(got, "private") {
		t.Errorf("want only those four names: %s", got)
	}

	for i := range 60 {
		l.epas(key, fmt.Sprintf("<operation-%d/>", i))
	}
	if n := strings.Count(status(), `"kind"`); n != 52 {
		t.Errorf("%d names, want 50 operations, the mechanism and the namespace", n)
	}
}

// bundleFile returns a file of the node's part of the support bundle.
func (l *lab) bundleFile(name string) string {
	bundle, err := l.serveDiagnosis(l.t.Context(), 0, diagnosisQuery{})
	l.check(err)
	archive, err := zip.NewReader(bytes.NewReader(bundle), int64(len(bundle)))
	l.check(err)
	text, err := fs.ReadFile(archive, name)
	l.check(err)
	return string(text)
}
