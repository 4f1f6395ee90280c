package sip

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/edges/sip/subscriber"
)

// TestGatewayFailures: the status decides when a line is retried, which gateway is next, and what is reported.
func TestGatewayFailures(t *testing.T) {
	for name, c := range map[string]struct {
		status           int
		retryAfter       time.Duration
		gateways         int
		wait             time.Duration // within a quarter
		next             string
		refused, unknown bool
	}{
		"503, second gateway":  {503, 0, 2, 0, "b", false, false},
		"503, only gateway":    {503, 0, 1, time.Minute, "a", false, false},
		"503 with Retry-After": {503, time.Minute, 1, 0, "", false, false},
		"no response":          {0, 0, 2, askTime, "b", false, false},
		"no presence package":  {489, 0, 2, 0, "b", true, false},
		"forbidden":            {403, 0, 2, refusedTime, "a", true, false},
		"no such line":         {404, 0, 2, refusedTime, "a", false, true},
		"unknown error":        {599, 0, 2, troubleTime, "a", false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGateways()
			g.named.All = []stack.Flow{{Source: "a"}, {Source: "b"}}[:c.gateways]
			l, h := &line{s: &service{gateways: g}, at: "a"}, g.host("a")
			wait := time.Until(l.Failed(subscriber.Failure{Response: sip.NewResponse(c.status, name), Status: c.status, RetryAfter: c.retryAfter, Retry: time.Now().Add(refusedTime)}))
			if next, _ := g.choose(g.named.All, time.Now()); (wait-c.wait).Abs() > c.wait/4 || next.Source != c.next || (h.refused != "") != c.refused || l.unknown != c.unknown {
				t.Errorf("%s: due in %v at %q, refused %q, unknown %t", name, wait, next.Source, h.refused, l.unknown)
			}
			alarmed := func() bool { return len(g.alarms()) > 0 }
			atOnce := alarmed()
			time.Sleep(failingTime)
			later := alarmed()
			if l.Accepted(); atOnce != c.refused || later != (c.refused || c.status == 503) || alarmed() {
				t.Errorf("%s: alarm at once %t, later %t, after recovery %t", name, atOnce, later, alarmed())
			}
		})
	}
}

// TestFailoverAmongAddresses: after a 503, requests go to the host's next IP address, and dialogs stay there.
func TestFailoverAmongAddresses(t *testing.T) {
	ip := netip.MustParseAddr
	dns := directory{hosts: map[string][]netip.Addr{"pbx.test": {ip("192.0.2.2"), ip("192.0.2.1")}, "dual.test": {ip("192.0.2.3"), ip("2001:db8::3")}}}
	entries, _ := stack.ParseGateways("pbx.test/udp dual.test")
	g, now := newGateways(), time.Now()
	if g.named.All, _ = stack.ResolveGateways(t.Context(), entries, dns); len(g.named.All) != 3 || g.named.All[2].Source != "dual.test:5060" {
		t.Fatalf("the gateways are %v", g.named.All)
	}
	f, _ := g.choose(g.named.All, now)
	g.unavailable(g.host(f.Source), 0, now)
	f, _ = g.choose(g.named.All, now)
	if host, _ := stack.SplitTarget(f.Source); host != "pbx.test" {
		t.Errorf("the host for URIs and certificates is %q", host)
	}
	for contact, want := range map[string]string{"": "192.0.2.2:5060", "sip:PBX.test": "192.0.2.2:5060", "sip:pbx.test:5060": "192.0.2.2:5060", "sip:192.0.2.9": "192.0.2.9:5060"} {
		f.Contact = contact
		if got, _ := stack.NumericHop(new(run).hop(f)); got.String() != want {
			t.Errorf("Contact %q: the request goes to %v, want %s", contact, got, want)
		}
	}
}
