package scenarios_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"muster/feature/identity/phones/state"
	"muster/fsm/config"
	"muster/internal/jid"
)

// asked waits until the cluster subscribes for a line; pings and the ends of subscriptions are answered on the way.
func (p *phone) asked(address string) sipMessage {
	p.o.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		m := p.receive()
		switch {
		case time.Now().After(deadline):
			p.o.t.Fatalf("nobody asked for %s", address)
		case strings.HasPrefix(m.first, "OPTIONS "):
			p.answer(m, "200 OK")
		case strings.HasPrefix(m.first, "SUBSCRIBE ") && m.headers["Expires"] == "0":
			p.answer(m, "200 OK\r\nExpires: 0")
		case strings.HasPrefix(m.first, "SUBSCRIBE "+address+" ") && m.headers["Event"] == "presence":
			return m
		default:
			p.answer(m, "404 Not Found")
		}
	}
}

// says notifies the cluster within a subscription, and returns the status of the answer.
func (p *phone) says(asked sipMessage, state, activity string) string {
	p.o.t.Helper()
	headers := []string{"From: " + asked.headers["To"] + ";tag=cm", "To: " + asked.headers["From"], "Call-ID: " + asked.headers["Call-ID"],
		"Contact: <sip:8001@" + p.conn.LocalAddr().String() + ">", "Event: presence", "Subscription-State: " + state, "Content-Type: application/pidf+xml"}
	p.to = strings.Trim(strings.Split(strings.TrimPrefix(asked.headers["Contact"], "<sip:presence@"), ";")[0], "<>")
	p.send("NOTIFY sip:presence@"+p.to, headers, strings.Replace(offHook, "on-the-phone", activity, 1))
	for {
		m := p.receive()
		if strings.HasPrefix(m.first, "SIP/2.0 ") {
			return m.status()
		}
		p.answer(m, "200 OK") // a ping
	}
}

// TestGateway: the home of a user asks the call manager for the user's line, and another node does when that one is gone.
func TestGateway(t *testing.T) {
	o := newOffice(t, 3)
	o.befriend("alice", "bob")
	alice := jid.MustParse("alice@example.com")
	home, _ := o.nodes[1].router.HomeOf(alice)
	bob := o.loginAt(home.Node%3+1, "bob/pad") // a node that stays
	bob.send("<presence/>")
	manager := o.phone(1)
	o.must(config.SetEntry("sip.gateways", manager.conn.LocalAddr().String()+"/udp", 0))
	o.must(state.LineEntry(alice, "8001"))
	const line = "sip:8001@127.0.0.1"

	m := manager.asked(line)
	manager.answer(m, "423 Interval Too Brief\r\nMin-Expires: 9000")
	if m = manager.asked(line); m.headers["Expires"] != "9000" {
		t.Errorf("after 423: %+v", m)
	}
	if got := manager.says(m, "active;expires=9000", "on-the-phone"); got != "200 OK" { // it overtakes the answer
		t.Errorf("the notification got %s", got)
	}
	m.headers["To"] += ";tag=cm"
	manager.answer(m, "200 OK\r\nExpires: 9000\r\nContact: <sip:8001@"+manager.conn.LocalAddr().String()+">")
	bob.eventually("On the phone")
	stranger := m
	stranger.headers = map[string]string{"To": "<sip:8001@127.0.0.1>", "From": m.headers["From"], "Call-ID": "guessed", "Contact": m.headers["Contact"]}
	if got := manager.says(stranger, "active", "away"); !strings.HasPrefix(got, "481") {
		t.Errorf("a notification that nobody asked for got %s", got)
	}

	_ = o.services[home.Node].Stop(context.Background())
	o.die(home.Node)
	o.down(home.Node)
	m = manager.asked(line)
	m.headers["To"] += ";tag=cm"
	manager.answer(m, "200 OK\r\nExpires: 3600")
	m.headers["To"] = strings.TrimSuffix(m.headers["To"], ";tag=cm")
	if got := manager.says(m, "terminated;reason=deactivated", "away"); got != "200 OK" {
		t.Errorf("the notification got %s", got)
	}
	bob.eventually("Away")
	if again := manager.asked(line); again.headers["Call-ID"] == m.headers["Call-ID"] || strings.Contains(again.headers["To"], "tag=") {
		t.Errorf("after the end: %+v", again)
	}
}
