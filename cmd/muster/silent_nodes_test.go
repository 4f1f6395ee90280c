package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/silence"
)

func TestSilentNodeIsNamed(t *testing.T) { nodetest.Run(t, testSilentNodeIsNamed) }

func testSilentNodeIsNamed(t *testing.T) {
	r := newAccessRig(t)
	r.join("n2")
	third := r.join("n3")
	time.Sleep(time.Minute)

	const warning = "no answer from n3"
	commands := []string{"backup list", "job list", "login list", "report make usage", "status tls", "certs list"}
	pages := []string{"backups", "logins", "reports/usage", "certificates"}
	expect := func(silent string) {
		t.Helper()
		for _, command := range commands {
			if _, errs, _ := r.shell().run(strings.Fields(command)...); strings.Contains(errs, "no answer from "+silent) != (silent != "") {
				t.Errorf("%q is silent, and muster %s warns %q", silent, command, errs)
			}
		}
		for _, path := range pages {
			if strings.Contains(r.page(path), "no answer from "+silent) != (silent != "") {
				t.Errorf("%q is silent, and %s disagrees", silent, path)
			}
		}

		req, err := http.NewRequest(http.MethodPost, "https://"+r.node.HTTPS()+"/api/operations/backup.list", strings.NewReader("{}"))
		r.check(err)
		req.Header.Set("Authorization", "Bearer "+r.actors[0].token)
		req.Header.Set("Content-Type", "application/json")
		resp, err := r.https.RoundTrip(req)
		r.check(err)
		resp.Body.Close()
		if got := resp.Header.Get(silence.Header); got != silent {
			t.Errorf("%q is silent, and the REST API names %q in %s", silent, got, resp.Status)
		}
	}
	openItems := func() int { return strings.Count(r.page(""), `/console/checklist/dismiss`) }

	expect("")
	before := openItems()
	nodetest.Stop(t, third.node)
	time.Sleep(time.Minute)
	expect("n3")
	if now := openItems(); before == 0 || now < before {
		t.Errorf("the overview had %d open items, and has %d without n3", before, now)
	}

	_, saved, _ := strings.Cut(r.cli("report", "make", "usage", "--keep"), "saved as ")
	contains(t, r.cli("report", "get", strings.Fields(saved)[0]), warning)
}
