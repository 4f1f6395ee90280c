package sip

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/internal/jid"
)

// TestGatewayAnswers: what a call manager answers decides when a line is asked for again, and whether others are.
func TestGatewayAnswers(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		status   int
		header   string
		from, to time.Duration // when the line is due
		pause    time.Duration // for all lines
		renewed  bool          // the next subscription is a new one
		refused  bool          // an alarm says so
		unknown  bool
	}{
		"granted for an hour":              {200, "Expires: 3600", 30 * time.Minute, 45 * time.Minute, 0, false, false, false},
		"accepted, as older ones say":      {202, "Expires: 3600", 30 * time.Minute, 45 * time.Minute, 0, false, false, false},
		"too short":                        {423, "Min-Expires: 9000", 0, 0, 0, false, false, false},
		"too short, without a time":        {423, "", troubleTime * 3 / 4, troubleTime * 5 / 4, 0, false, false, false},
		"it has forgotten it":              {481, "", 0, 0, 0, true, false, false},
		"overloaded":                       {503, "Retry-After: 120", 0, 0, 2 * time.Minute, false, false, false},
		"overloaded, without a time":       {503, "", 45 * time.Second, 75 * time.Second, 0, false, false, false},
		"overloaded for a week":            {503, "Retry-After: 604800", 0, 0, longestPause, false, false, false},
		"it does not know presence":        {489, "Allow-Events: dialog", 0, 0, troubleTime, true, true, false},
		"forbidden":                        {403, "", refusedTime * 3 / 4, refusedTime * 5 / 4, 0, true, true, false},
		"no such line":                     {404, "", refusedTime * 3 / 4, refusedTime * 5 / 4, 0, true, false, true},
		"the phone is off for two hours":   {480, "Retry-After: 1800 (lunch)", 30 * time.Minute, 30*time.Minute + 2*time.Second, 0, true, false, false},
		"another request is under way":     {491, "", 45 * time.Second, 75 * time.Second, 0, false, false, false},
		"an error that nobody understands": {599, "", troubleTime * 3 / 4, troubleTime * 5 / 4, 0, true, false, false},
	} {
		g := newGateways()
		l := &line{user: jid.MustParse("alice@example.com"), planned: planned{index: -1}, callID: "1", remote: "theirs", at: "192.0.2.7:5060"}
		g.lines[l.user], g.byID[l.callID] = l, l
		h := g.host(l.at)
		res := sip.NewResponse(c.status, name)
		res.AppendHeader(&sip.ToHeader{Address: sip.Uri{Host: "192.0.2.7"}})
		if key, value, ok := strings.Cut(c.header, ": "); ok {
			res.AppendHeader(sip.NewHeader(key, value))
		}
		g.settle(l, h, res, now)
		due, pause := l.next.Sub(now), max(h.pause.Sub(now), 0)
		if due < c.from || due > c.to || pause != c.pause || (l.callID != "1") != c.renewed || (h.refused != "") != c.refused || l.unknown != c.unknown || l.index < 0 {
			t.Errorf("%s: due in %v, pause %v, renewed %t, refused %q, unknown %t, queued %t", name, due, pause, l.callID != "1", h.refused, l.unknown, l.index >= 0)
		}
	}
}

// TestGrantReadAfterTheConnectionEnded: the call manager may have forgotten it, and is asked again at once.
func TestGrantReadAfterTheConnectionEnded(t *testing.T) {
	g := newGateways()
	l := &line{user: jid.MustParse("alice@example.com"), planned: planned{index: -1}, at: "192.0.2.7:5060"}
	g.lines[l.user] = l
	h := g.host(l.at)
	at, _ := numericHop(l.at)
	(&service{gateways: g}).disconnected("TCP", at)
	res := sip.NewResponse(sip.StatusOK, "OK")
	res.AppendHeader(&sip.ToHeader{})
	now := time.Now()
	if g.settle(l, h, res, now); l.index < 0 || l.next.After(now) {
		t.Errorf("queued %t, due in %v", l.index >= 0, l.next.Sub(now))
	}
}

// TestNamesOfCallManagers: a name without a port stands for those that DNS has for it, in their order; without such records it is one itself.
func TestNamesOfCallManagers(t *testing.T) {
	records := map[string][]*net.SRV{
		"cluster.example.com": {{Target: "third.example.com.", Port: 5060, Priority: 20}, {Target: "second.example.com.", Port: 5070, Priority: 10, Weight: 1}, {Target: "first.example.com.", Port: 5060, Priority: 10, Weight: 5}},
		"closed.example.com":  {{Target: "."}},
	}
	lookup := func(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
		switch {
		case service != "sip" || proto != "tcp" && proto != "udp":
			t.Errorf("asked for _%s._%s.%s", service, proto, name)
		case name == "broken.example.com":
			return "", nil, errors.New("no answer")
		case records[name] == nil:
			return "", nil, &net.DNSError{IsNotFound: true}
		}
		return "", records[name], nil
	}
	for text, want := range map[string]string{
		"cluster.example.com":                       "first.example.com:5060 second.example.com:5070 third.example.com:5060",
		"cluster.example.com:5062 192.0.2.7":        "cluster.example.com:5062 192.0.2.7:5060",
		"one.example.com/udp [2001:db8::7]":         "one.example.com:5060 [2001:db8::7]:5060",
		"closed.example.com 192.0.2.7:5070":         "192.0.2.7:5070",
		"192.0.2.9 broken.example.com 2001:db8::10": "192.0.2.9:5060 broken.example.com:5060 [2001:db8::10]:5060",
	} {
		entries, err := parseGateways(text)
		all, answered := served(t.Context(), entries, lookup)
		var got []string
		for _, f := range all {
			got = append(got, f.Source)
		}
		if err != nil || strings.Join(got, " ") != want || answered == strings.Contains(text, "broken") {
			t.Errorf("%s: %v, %v, %v; want %s", text, got, answered, err, want)
		}
	}
}

// TestSecured: over TLS a call manager has another port, and none is found by DNS.
func TestSecured(t *testing.T) {
	entries, err := parseGateways("cluster.example.com 192.0.2.7:5062 192.0.2.8/udp")
	if err != nil {
		t.Fatal(err)
	}
	all, _ := served(t.Context(), secured(entries), nil)
	var got []string
	for _, f := range all {
		got = append(got, f.Transport+" "+f.Source)
	}
	if want := "TLS cluster.example.com:5061, TLS 192.0.2.7:5062, UDP 192.0.2.8:5060"; strings.Join(got, ", ") != want {
		t.Errorf("%v, want %s", got, want)
	}
}
