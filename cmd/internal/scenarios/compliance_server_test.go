package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	complianceserver "muster/feature/compliance/server"
	"muster/feature/federation"
	"muster/fsm/config"
	"muster/router"
	"muster/router/stanza"
)

// inspectors are compliance servers, all connected to the last node.
type inspectors struct {
	mu     sync.Mutex
	silent []string // domains
	events []string // "type from"
}

func (in *inspectors) connect(fed *federation.Feature) {
	began := time.Now()
	fed.Connect(router.Components{Since: func(string) time.Time { return began }, Send: func(p *stanza.Packet, _ uint64) (router.Receipt, bool) {
		in.mu.Lock()
		defer in.mu.Unlock()
		event, _ := p.Payload()
		for _, inner := range p.Element(event).Elements() {
			in.events = append(in.events, p.Element(event).Attr("type")+" "+inner.Attr("type"))
		}
		verdict := ""
		switch text := string(p.Inner); {
		case strings.Contains(text, "secret"):
			verdict = "<reject xmlns='urn:muster:policy:0'>no secrets</reject>"
		case strings.Contains(text, "darn"):
			verdict = "<rewrite xmlns='urn:muster:policy:0'><message xmlns='jabber:client' to='eve@example.com'><body>****</body></message></rewrite>"
		case strings.Contains(text, "confusing"):
			verdict = "<rewrite xmlns='urn:muster:policy:0'><iq xmlns='jabber:client' type='result' id='x'/></rewrite>"
		}
		if p.IsRequest() && !slices.Contains(in.silent, p.To.Domain) {
			answer, _ := stanza.ParsePacket(fmt.Appendf(nil, "<iq type='result' id='%s' from='%s' to='%s'>%s</iq>", p.ID, p.To, p.From, verdict))
			go fed.Office(context.Background(), answer)
		}
		return router.Receipt{}, true
	}})
}

func (in *inspectors) silence(domains ...string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.silent = domains
}

func TestComplianceServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inspectors{}
		var filter *complianceserver.Feature
		w := newCluster(t, 2, func(n *node) {
			for _, f := range n.features {
				if fed, ok := f.(*federation.Feature); ok && n.id == 2 {
					in.connect(fed)
				} else if p, ok := f.(*complianceserver.Feature); ok && n.id == 1 {
					filter = p
				}
			}
		})
		defer w.close()
		set := func(name, value string) { w.must(config.SetEntry(name, value, 0)); w.settle() }
		set("components.domains", "a.example.com b.example.com")
		set("policy.servers", "a.example.com b.example.com")
		w.addUser("alice", false)
		w.addUser("bob", false)
		alice, bob := w.loginAt(1, "alice/phone"), w.loginAt(2, "bob/pad")
		bob.send("<presence/>")
		bob.take()
		try := func(xml string, at *client, want string) {
			t.Helper()
			alice.send(xml)
			time.Sleep(router.AdmissionTimeout)
			w.settle()
			got := map[*client]string{}
			for _, c := range []*client{alice, bob} {
				for _, p := range c.take() {
					got[c] += string(p.AppendTo(nil))
				}
			}
			if len(got) != 1 || !strings.Contains(got[at], want) {
				t.Errorf("%s: alice got %q, bob %q; want %q at one of them", xml, got[alice], got[bob], want)
			}
		}
		say := func(body string, at *client, want string) {
			t.Helper()
			try("<message type='chat' to='bob@example.com'><body>"+body+"</body></message>", at, want)
		}
		say("hello", bob, "<body>hello</body>")
		say("darn", bob, "<body>****</body>")
		say("a secret", alice, "no secrets")
		say("confusing", alice, "resource-constraint")
		say("after an invalid answer", bob, "after an invalid answer")

		set("policy.decide", "message room")
		set("policy.notify", "presence")
		try("<presence to='secret@conference.example.com/a'><x xmlns='http://jabber.org/protocol/muc'/></presence>", alice, "policy-violation")
		try("<presence><status>secret</status></presence>", alice, "<status>secret</status>")
		if got := strings.Join(in.events[len(in.events)-2:], ","); got != "room ,presence " {
			t.Errorf("the last events are %q", got)
		}

		alarm := func(want string) {
			t.Helper()
			time.Sleep(time.Minute)
			filter.Alarms() // starts a probe
			time.Sleep(router.AdmissionTimeout)
			if got := fmt.Sprint(filter.Alarms()); !strings.Contains(got, want) {
				t.Errorf("alarms %s, want %q", got, want)
			}
		}
		alarm("[]")
		for _, domain := range []string{"a.example.com", "b.example.com"} {
			in.silence(domain)
			alarm("unavailable: " + domain)
			say("darn", bob, "<body>****</body>")
		}
		in.silence("a.example.com", "b.example.com")
		say("closed", alice, "resource-constraint")
		alarm("is rejected")
		in.silence()
		say("no backoff after recovery", bob, "recovery")
		in.silence("a.example.com", "b.example.com")
		set("policy.on_failure", "open")
		say("a secret", bob, "a secret")
		alarm("delivered without inspection")
	})
}
