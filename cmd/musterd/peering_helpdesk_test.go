package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/federation"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/tracing"
	"muster/internal/testutil/slow"
)

func TestPeerDisplayNames(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		b.Must(user.CreateEntry(user.User{Name: "bob@sim.test", DisplayName: "Bob <B>", IM: true, Presence: true}))
		m.Peer(a, b)
		alice := a.Login("alice", "desk", nil)
		subscribeBoth(alice, b.Login("bob", "desk", nil))
		roster := askIQ(alice, "get", "", "<query xmlns='jabber:iq:roster' ver=''/>")
		mustContain(t, "roster", roster, `name="Bob &lt;B`)

		// A client with a stored roster gets a changed or cleared name at its next login.
		for i, name := range []string{"Robert", ""} {
			_, version, _ := strings.Cut(roster, ` ver="`)
			version, _, _ = strings.Cut(version, `"`)
			b.Must(user.UpdateEntry("bob@sim.test", user.Update{DisplayName: &name}))
			m.Settle(a, b)
			again := a.Login("alice", fmt.Sprint("again", i), nil)
			askIQ(again, "get", "", "<query xmlns='jabber:iq:roster' ver='"+version+"'/>")
			roster = again.Expect(`type="set"`, `jid="bob@sim.test"`)
			if strings.Contains(roster, " name=") != (name != "") || !strings.Contains(roster, name) {
				t.Errorf("want the name %q: %s", name, roster)
			}
		}
	})
}

func TestOperationsNameThePeer(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, bob := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil)
		chatTo(alice, "bob", "question")
		bob.Expect("question")
		chatTo(bob, "alice", "answer")
		alice.Expect("answer")
		var got tracing.Traces
		traceOf := func(who string) {
			got = tracing.Traces{}
			a.MustDo("message.trace", adminapi.Body[tracing.TraceQuery]{Body: tracing.TraceQuery{User: who, Since: time.Now().Add(-time.Hour), Limit: 10}}, &got)
		}
		traceOf("bob@sim.test")
		if len(got.Messages) != 2 || got.Messages[0].ToPeer != "b" || got.Messages[1].FromPeer != "b" {
			t.Fatalf("trace: %+v", got)
		}
		for _, trace := range got.Messages {
			if trace.Gone || !slices.Contains(trace.Archives, "alice@sim.test") {
				t.Errorf("trace: %+v", trace)
			}
		}

		// The peer accepts two messages and bounces the second.
		c.Must(config.SetEntry("offline.max_messages", "1", 0))
		for _, id := range []string{"fits", "overflows"} {
			alice.Send("<message type='chat' id='" + id + "' to='carol@sim.test'><body>hello</body></message>")
		}
		alice.Expect(`id="overflows"`, `type="error"`)
		if traceOf("carol@sim.test"); len(got.Messages) != 2 {
			t.Fatalf("trace: %+v", got)
		}
		for _, trace := range got.Messages {
			returned := slices.ContainsFunc(trace.Steps, func(s tracing.TraceStep) bool {
				return s.What == tracing.ReturnedByPeer && strings.Contains(s.Reason, "resource-constraint")
			})
			if returned != (trace.ID == "overflows") {
				t.Errorf("trace: %+v", trace)
			}
		}

		err := a.AnyReady().Do("presence.explain", map[string]any{"user": "bob@sim.test"}, nil)
		mustContain(t, "error", fault.Public(err), "on the peer cluster b")
		mustContain(t, "services in a domain that the peers lack", askIQ(c.Login("dave@c.example", "desk", nil), "get", "c.example", "<query xmlns='http://jabber.org/protocol/disco#items'/>"),
			`"conference-a.sim.test"`, `name="Rooms (a)"`)

		m.Cut(a, b)
		chatTo(alice, "bob", "queued")
		a.Until("the queue names the peer", trafficWait, func() bool {
			var status federation.Status
			a.MustDo("federation.status", struct{}{}, &status)
			return slices.Contains(status.Waiting, federation.Waiting{Domain: "sim.test", Messages: 1, Peer: "b"})
		})
	})
}

func TestPeerBounceReachesOfflineSender(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		a.Must(config.SetEntry("federation.patience", "1m", 0))
		m.Cut(a, b)
		m.Cut(a, c)
		alice := a.Login("alice", "desk", nil)
		chatTo(alice, "bob", "expires")
		chatTo(alice, "carol", "loses its route")
		askIQ(alice, "get", "sim.test", "<ping xmlns='urn:xmpp:ping'/>")
		alice.Disconnect(true)
		a.MustDo("peer.remove", map[string]any{"peer": "c"}, nil)
		time.Sleep(3 * time.Minute)
		alice = a.Login("alice", "phone", nil)
		alice.Expect(`from="sim.test"`, "<body>Your message to bob@sim.test", "peer cluster b is unreachable")
		alice.Expect(`from="sim.test"`, "<body>Your message to carol@sim.test")
		if got := alice.Received("Your message"); len(got) != 2 {
			t.Errorf("notices: %q", got)
		}
	})
}

func TestTraceExplainsRefusalOfPeersMessage(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		b.CreateUsers("bob")
		m.Peer(a, b)
		alice, bob := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil)
		askIQ(bob, "set", "", "<block xmlns='urn:xmpp:blocking'><item jid='alice@sim.test'/></block>")

		chatTo(alice, "bob", "blocked")
		alice.Expect(`type="error"`, "service-unavailable")

		var got tracing.Traces
		query := tracing.TraceQuery{User: "bob@sim.test", Since: time.Now().Add(-time.Hour), Limit: 10}
		b.MustDo("message.trace", adminapi.Body[tracing.TraceQuery]{Body: query}, &got)
		if len(got.Messages) != 1 || len(got.Messages[0].Steps) != 1 {
			t.Fatalf("want one message with one step: %+v", got)
		}
		mustContain(t, "reason", got.Messages[0].Steps[0].Reason, "the recipient blocks the sender")
	})
}
