package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
	"muster/internal/security/certs"
	"muster/internal/testutil/slow"
)

// shared is a text that is written and read at the same time.
type shared struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *shared) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *shared) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// setup answers the questions, a line each, and returns what was said. Where the server is needed, started starts it.
func (p *place) setup(started func(), answers ...string) (string, int) {
	return p.setupWith(nil, started, answers...)
}

func (p *place) setupWith(flags []string, started func(), answers ...string) (string, int) {
	p.t.Helper()
	var out shared
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	in, answer := io.Pipe()
	go func() {
		for i, a := range answers {
			if a == "start" {
				for !strings.Contains(out.String(), "musterd --config") && ctx.Err() == nil {
					time.Sleep(10 * time.Millisecond)
				}
				started()
				continue
			}
			if _, err := io.WriteString(answer, a+"\n"); err != nil {
				p.t.Errorf("answer %d is not wanted: %v", i, err)
				return
			}
		}
		answer.Close()
	}()
	status := run(ctx, append([]string{"--config", p.config, "setup"}, flags...), in, &out, &out)
	in.Close()
	return out.String(), status
}

// TestSetup founds a cluster, lets a second node join it, and goes on where it was.
func TestSetup(t *testing.T) { nodetest.Run(t, testSetup) }

func testSetup(t *testing.T) {
	first := newPlace(t, "first")
	start := func() { first.start() }
	out, status := first.setup(start, "", "create", "no domain", "x.test", "Office", "start", "boss")
	if status != 0 {
		t.Fatal(out)
	}
	contains(t, out, "enter create on the first host", "Using the existing configuration file", "enter a domain", "Created the cluster Office for x.test", "musterd --config "+first.config, "boss@x.test created with password", "_xmpps-client._tcp.x.test. 3600 IN SRV")
	if out, status = first.setup(nil); status != 0 || strings.Contains(out, "created") {
		t.Errorf("the second time: %s", out)
	}

	second := newPlace(t, "second")
	token, _, _ := strings.Cut(first.must("node", "token"), "\n")
	conf, err := bootstrap.Load(first.config)
	if err != nil {
		t.Fatal(err)
	}
	out, _ = second.setup(nil, "create", token)
	contains(t, out, "this is a join token, not a domain")

	out, status = second.setup(func() { second.start() }, "join", "nowhere", conf.ClusterAdvertise, "no token", token, "start")
	if status != 0 {
		t.Fatal(out)
	}
	contains(t, out, "enter an address", "second is node 2 of the cluster")
}

// TestSetupWritesTheFile: with nothing there, a few answers give a bootstrap file and a certificate that a server takes.
func TestSetupWritesTheFile(t *testing.T) {
	p := emptyHost(t)
	out, status := p.setup(nil, "create", "two words", "im1.example.com", "", "/no/such/file", "", "")
	if status == 0 || !strings.Contains(out, "run muster setup again") {
		t.Errorf("the input ended: %d %s", status, out)
	}
	conf, err := bootstrap.Load(p.config)
	if err != nil {
		t.Fatal(err, out)
	}
	if conf.Name != "im1" || conf.ClusterAdvertise != "im1.example.com:7400" || openable(conf) != nil {
		t.Errorf("%+v", conf)
	}
	if s, err := os.Stat(conf.Key); err != nil || s.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v %v", s, err)
	}
	contains(t, out, "enter a host name or an IP address", "/no/such/file", "for example.com. Clients will show a warning")
}

// TestSetupConversation answers the cluster's questions in two runs, and repeats them elsewhere from the saved file.
func TestSetupConversation(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testSetupConversation)
}

func testSetupConversation(t *testing.T) {
	first := newPlace(t, "first")
	first.useCertificate(certs.NewTemporary(time.Now(), []string{"x.test"}))
	converse := func(answers ...string) string {
		t.Helper()
		out, status := first.setup(func() { first.start() }, answers...)
		if status != 0 {
			t.Fatal(out)
		}
		return out
	}

	out := converse("create", "x.test", "", "start", "boss",
		"https://chat.x.test", "chat.x.test:8443",
		"dc1", "later", // the directory
		"smtp+plain://127.0.0.1:1", "admins@x.test", "", "later",
		filepath.Join(first.dir, "unmounted"), "later",
		"2 eons", "6m", "2y")
	contains(t, out, "must be a DNS name", "must be LDAP URLs", "refused", "mount the backup storage", "must be a duration", "6m is 6 minutes", "Left for later", "The input has ended")
	if export := first.must("config", "export"); strings.Contains(export, "notify.mail") {
		t.Errorf("a mail server that failed its test was saved:\n%s", export)
	}

	out = converse("", "", "", "no", "yes", "no", "no", "no")
	if strings.Contains(out, "== Public name") || strings.Contains(out, "== Retention") {
		t.Errorf("an answered question was asked again:\n%s", out)
	}
	contains(t, out, "see any user's presence", "compliance (done)", "retention (done)", "employees (done)", "accounts (open)")

	export := first.must("config", "export")
	if out = converse("", "", ""); strings.Contains(out, "Saved the answers") || first.must("config", "export") != export {
		t.Errorf("a repeated setup changed something:\n%s", out)
	}

	other := newPlace(t, "first")
	other.useCertificate(certs.NewTemporary(time.Now(), []string{"x.test"}))
	t.Setenv("MUSTER_PASSWORD", testSecret)
	out, status := other.setupWith([]string{"--file", filepath.Join(first.dir, savedName)}, func() { other.start() }, "start")
	if repeated := other.must("config", "export"); status != 0 || repeated != export {
		t.Errorf("%s\nThe saved file gives\n%s\ninstead of\n%s", out, repeated, export)
	}
}

func TestSetupEndsAtInterrupt(t *testing.T) {
	p := emptyHost(t)
	ctx, interrupt := context.WithCancel(t.Context())
	in, answer := io.Pipe()
	defer in.Close()
	go func() {
		_, _ = io.WriteString(answer, "create\n") // the output shows a failure
		interrupt()
	}()

	var out shared
	if run(ctx, []string{"--config", p.config, "setup"}, in, &out, &out) == 0 {
		t.Error("an interrupted setup has succeeded")
	}
	contains(t, out.String(), "interrupted: run muster setup again")
}

func TestSetupWritesTheGivenDataDirectory(t *testing.T) {
	p := emptyHost(t)
	data := filepath.Join(p.dir, "elsewhere")
	out, _ := p.setupWith([]string{"--data", data}, nil, "create", "im1.example.com", "", "", "")
	if conf, err := bootstrap.Load(p.config); err != nil || conf.Data != data {
		t.Errorf("%s, %v: %s", conf.Data, err, out)
	}
}

// TestSetupTakesBackAnswers drops an SMTP login after a failed test, and an S3 destination of an earlier run.
func TestSetupTakesBackAnswers(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		p := newPlace(t, "first")
		p.useCertificate(certs.NewTemporary(time.Now(), []string{"x.test"}))
		out, _ := p.setup(func() { p.start() }, "create", "x.test", "", "start", "boss", "later", "later",
			"smtp://127.0.0.1:1", "admins@x.test", "", "", "mailer", "secret",
			"", "", "", "", "none")
		contains(t, out, "(none: no login) [mailer]")
		if strings.Count(out, "Its password") != 1 {
			t.Errorf("the login was not dropped:\n%s", out)
		}

		p.must("settings", "set", "backup.destination", "https://127.0.0.1:1/bucket")
		folder := t.TempDir()
		out, _ = p.setup(nil, "later", "later", "later", folder)
		contains(t, out, "delete files in "+folder)
	})
}

func TestPublicName(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		s := newAccessRig(t).shell()
		s.must("settings", "set", "cluster.public_name", "Chat.x.test:443")
		s.must("settings", "set", "chat.address", "https://talk.x.test")
		for name, want := range map[string]string{
			"chat.address":     "https://talk.x.test",
			"files.address":    "https://chat.x.test",
			"sso.urls":         "https://chat.x.test",
			"web.address":      "wss://chat.x.test/xmpp-websocket",
			"web.bosh_address": "https://chat.x.test/http-bind",
		} {
			if got := s.must("settings", "get", name); got != want+"\n" {
				t.Errorf("%s is %s", name, got)
			}
		}

		_, names, _ := s.run("certs", "request", "--key-type", "p256")
		contains(t, names, "chat.x.test", "talk.x.test")
		contains(t, s.must("domain", "list", "--dns"), "chat.x.test. 3600 IN A ", "=wss://chat.x.test/xmpp-websocket")
	})
}
