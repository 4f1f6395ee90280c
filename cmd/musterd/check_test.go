package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/network/xmppclient"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
)

// loginCheck returns the results of a login check from the first node, by status.
func (r *rig) loginCheck(name, password string) (health.Report, map[health.Status][]health.Result) {
	r.t.Helper()
	var report health.Report
	r.call(0, http.MethodPost, "/check/login/"+name+"@"+domain, adminapi.LoginPassword{Password: password}, &report)
	logins := map[health.Status][]health.Result{}
	for _, one := range report.Results {
		if strings.HasPrefix(one.Name, "login") {
			logins[one.Status] = append(logins[one.Status], one)
		}
	}
	return report, logins
}

func TestCheckCoversEveryNode(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testCheckCoversEveryNode)
}

func testCheckCoversEveryNode(t *testing.T) {
	r := newRig(t, 3)
	r.voters()
	r.users("alice", "bob")
	bob := r.login(0, "bob", false)
	bob.say("alice@"+domain, "offline")
	bob.say(bob.address(), "stored")
	bob.hears("stored")

	eventually(t, "the login check does not pass at both ports of each node", func() string {
		if _, logins := r.loginCheck("alice", "password-alice"); len(logins[health.OK]) != 6 {
			return fmt.Sprint(logins)
		}
		return ""
	})
	_, logins := r.loginCheck("alice", "wrong")
	if failed := logins[health.Critical]; len(failed) != 1 || !strings.HasPrefix(failed[0].Cause, "SASL: ") || len(logins[health.Skipped]) != 5 {
		t.Errorf("a wrong password must be tried once: %+v", logins)
	}

	// Alice's offline queue and her archive each hold Bob's message and nothing else.
	alice := r.login(1, "alice", true)
	alice.available()
	if err := alice.client.SendXML(t.Context(), "<iq type='set' id='mam'><query xmlns='urn:xmpp:mam:2'/></iq>"); err != nil {
		t.Fatal(err)
	}
	offline, archived := 0, 0
	for ended := false; !ended; {
		m := <-alice.messages
		switch ended = m.Body == "end"; {
		case m.Body == "offline":
			offline++
		case m.Type == "" && m.ID == "": // an archive result
			archived++
		case !ended:
			t.Errorf("unexpected message %+v", m)
		}
		if !ended && offline == 1 && archived == 1 {
			_ = alice.client.Send(t.Context(), xmppclient.Stanza{Kind: "message", Type: "headline", To: alice.address(), Body: "end"})
		}
	}
	if offline != 1 || archived != 1 {
		t.Errorf("%d offline and %d archived messages, want one each", offline, archived)
	}

	check := func() (report health.Report) {
		r.call(0, http.MethodGet, "/check", nil, &report)
		return report
	}
	r.nodes[1].Alarms().Raise(health.Alarm{Name: "local-only", Severity: health.Warning, Reason: "not relayed"})
	if report := check(); !report.Status.Bad() || !slices.ContainsFunc(report.Results, func(one health.Result) bool { return one.Title == "local-only (alarm local-only on n2)" }) {
		t.Errorf("another node's alarm is missing: %+v", report)
	}
	r.nodes[2].Kill()
	r.nodes[2] = nil
	if report := check(); !slices.ContainsFunc(report.Results, func(one health.Result) bool {
		return one.Subject == "n3" && (one.Status == health.Critical || one.Status == health.Unknown)
	}) {
		t.Errorf("a dead node passes: %+v", report)
	}
}

// TestExampleBot runs docs/examples/echobot as its comment describes.
func TestExampleBot(t *testing.T) {
	slow.Test(t)
	nodetest.Real(t, "the bot is a child process")
	t.Parallel()
	r := newRig(t, 1)
	r.users("alice", "bot")
	program, ca := filepath.Join(r.dir, "echobot"), filepath.Join(r.dir, "ca.pem")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", program, "../../docs/examples/echobot").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.WriteFile(ca, r.ca.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	bot := exec.CommandContext(t.Context(), program, "-server", r.confs[0].ClientListen, "-ca", ca, "bot@"+domain)
	bot.Env, bot.Stderr = append(os.Environ(), "XMPP_PASSWORD=password-bot"), os.Stderr
	if err := bot.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bot.Wait() }) // killed with the test's context
	alice := r.login(0, "alice", false)
	for _, text := range []string{"hello", "<ö> & more"} {
		alice.say("bot@"+domain, text)
		alice.hears(text)
	}
}
