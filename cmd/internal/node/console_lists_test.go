package node_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate/operatetest"
	"muster/edges/http/console"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/presencestore"
)

func TestPartsOfTheUserList(t *testing.T) {
	d := newDesk(t)
	d.world.Rig.Must(user.CreateEntry(user.User{Name: "off@" + operatetest.Domain, DisplayName: "Zoë Müller"}))
	d.world.Rows = []presencestore.Row{{User: jid.MustParse("alice@" + operatetest.Domain), Resource: "desk", Node: 1}}
	session, link := d.logIn("administrator"), regexp.MustCompile(`href="/console/users/(\w+)(?:@|%40)`)

	for query, want := range map[string]string{
		"which=online":               "alice",
		"which=online&search=second": "",
		"which=disabled":             "off",
		"which=roles":                "administrator auditor compliance helpdesk reader second",
		"search=muller+OFF@":         "off",
	} {
		_, list, _ := strings.Cut(text(t, d.ask(console.Root+"users?"+query, session, nil)), "<main")

		var got []string
		for _, m := range link.FindAllStringSubmatch(list, -1) {
			got = append(got, m[1])
		}
		if strings.Join(slices.Compact(got), " ") != want {
			t.Errorf("%s lists %q, want %q", query, got, want)
		}
	}
}

func TestLongReportIsCutOnlyOnItsPage(t *testing.T) {
	const shown, more = 2000, 37
	d := newDesk(t)
	for i := user.Count(d.world.Rig.M); i < shown+more; i++ {
		d.world.Rig.Must(user.CreateEntry(user.User{Name: fmt.Sprint("user", i, "@", operatetest.Domain), DisplayName: "<b>"}))
	}
	session := d.logIn("administrator")

	page := text(t, d.ask(console.Root+"reports/users", session, nil))
	if rows := strings.Count(page, `<th scope="row"`); rows != shown || !strings.Contains(page, fmt.Sprint("see ", more, " more")) {
		t.Errorf("the page has %d rows, or does not count the others", rows)
	}
	if strings.Contains(page, "><b></td>") || !strings.Contains(page, "&lt;b&gt;") {
		t.Error("a name is not escaped")
	}

	file := text(t, d.ask(console.Root+"reports/users?format=csv", session, nil))
	if lines := strings.Count(file, "\n"); lines != 1+shown+more {
		t.Errorf("the file has %d lines", lines)
	}
}
