package logging

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, tt := range []struct {
		text string
		all  slog.Level
		of   map[string]slog.Level
		bad  bool
	}{
		{text: "", all: slog.LevelWarn},
		{text: "debug", all: slog.LevelDebug},
		{text: "replication=debug", all: slog.LevelWarn, of: map[string]slog.Level{"replication": slog.LevelDebug}},
		{text: "error, xmpp=info,replication=debug", all: slog.LevelError, of: map[string]slog.Level{"xmpp": slog.LevelInfo, "replication": slog.LevelDebug}},
		{text: "loud", bad: true}, {text: "=debug", bad: true}, {text: "xmpp=", bad: true}, {text: "xmpp=info,debug", bad: true}, {text: "edges/xmpp=info", bad: true},
		{text: ",", bad: true}, {text: strings.Repeat("a=info,", 50) + "a=info", bad: true},
	} {
		got, err := Parse(tt.text, slog.LevelWarn)
		if (err != nil) != tt.bad {
			t.Errorf("%q: %v", tt.text, err)
		}
		if tt.bad {
			continue
		}
		if got.All != tt.all || len(got.Of) != len(tt.of) {
			t.Errorf("%q: got %+v", tt.text, got)
		}
		for c, l := range tt.of {
			if got.Of[c] != l {
				t.Errorf("%q: got %+v", tt.text, got)
			}
		}
	}
}

func TestComponent(t *testing.T) {
	for function, want := range map[string]string{
		"muster/router/presencestore.(*Store).Put": "router", "muster/edges/xmpp.(*conn).read.func1": "xmpp", "muster/cmd/internal/node.(*Node).Start": "node",
		"muster/feature/messaging/message.deliver": "message", "muster/cmd/musterd.run": "musterd", "muster/replication.(*slogSink).Accept": "replication",
		"muster/edges/s2s.dial": "s2s", "muster/feature/identity/cucm/state.apply": "cucm", "muster/feature/presence.send": "presence",
		"muster/feature/records/state.apply": "records", "muster/edges/sip/leg.dial": "sip", "muster/feature/compliance/postgres.export": "postgres",
		"muster/internal/security/certs.load": "security", "muster/auth/sasl.step": "auth", "muster/store.Open": "store",
		"main.run": "main", "net/http.(*Server).logf": "http", "": "unknown",
	} {
		if got := component(function); got != want {
			t.Errorf("%s: got %s, want %s", function, got, want)
		}
	}
}

// TestLevelsChangeWhileItRuns writes from this package, which is a component like any other, and from a library's logger.
func TestLevelsChangeWhileItRuns(t *testing.T) {
	var out bytes.Buffer
	levels := new(Levels)
	logger := slog.New(NewHandler(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: levels}), levels)).With("node", "n1")
	said := func(rules string) string {
		r, err := Parse(rules, slog.LevelInfo)
		if err != nil {
			t.Fatal(err)
		}
		levels.Set(r)
		out.Reset()
		logger.Debug("d")
		logger.Info("i")
		logger.Warn("w")
		got := ""
		for line := range strings.Lines(out.String()) {
			if !strings.Contains(line, "node=n1") || !strings.Contains(line, "component=process") {
				t.Errorf("%s names no component", line)
			}
			_, rest, _ := strings.Cut(line, "msg=")
			got += rest[:1]
		}
		return got
	}
	for rules, want := range map[string]string{"": "iw", "debug": "diw", "warn": "w", "error": "", "error,process=debug": "diw", "xmpp=debug": "iw", "debug,process=warn": "w"} {
		if got := said(rules); got != want {
			t.Errorf("%q: wrote %q, want %q", rules, got, want)
		}
	}
	levels.Set(Rules{})
	out.Reset()
	library := slog.NewLogLogger(logger.Handler(), slog.LevelInfo)
	library.Print("hello")
	if !strings.Contains(out.String(), "component=") {
		t.Errorf("a library's line names no component: %s", out.String())
	}
}
