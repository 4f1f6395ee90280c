package scenarios_test

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/federation/remote"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/stanza"
)

func queueOf(n *node) *remote.Feature {
	return featureOf[*remote.Feature](n)
}

// withPeer runs a test in a cluster whose test transport reaches remy@example.com, a remote user of its own domain.
func withPeer(t *testing.T, send func(*stanza.Packet, func(error)), test func(w *world, alice *client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3, func(n *node) { queueOf(n).Register(router.Transport{Name: "test", Send: send}) })
		defer w.close()
		w.addUser("alice", false)
		w.must(user.RemoteEntry("remy@"+domain, "test"))
		w.settle()
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		alice.take()
		test(w, alice)
	})
}

func (w *world) fromPeer(xml string) {
	w.t.Helper()
	p, err := stanza.ParsePacket([]byte(xml))
	if err == nil {
		_, err = queueOf(w.nodes[2]).Receive(w.t.Context(), []*stanza.Packet{p}, false)
	}
	if err != nil {
		w.t.Fatalf("%v for %s", err, xml)
	}
	w.settle()
}

func wantReceived(t *testing.T, c *client, parts ...string) {
	t.Helper()
	var got []byte
	for _, p := range c.take() {
		got = p.AppendTo(got)
	}
	wantIn(t, string(got), parts...)
}

func TestSameDomainRemoteUser(t *testing.T) {
	peer := &partner{}
	withPeer(t, peer.carry, func(w *world, alice *client) {
		for address, want := range map[string]router.Class{"alice@example.com": router.LocalJID, "nobody@example.com": router.LocalJID, "example.com": router.LocalJID,
			"remy@example.com/pc": router.RemoteJID, "lobby@conference.example.com": router.ServiceJID, "bob@other.example": router.UnknownJID} {
			j := jid.MustParse(address)
			if got := w.router.Resolve(j); got.Class != want || (got.Transport == "test") != (want == router.RemoteJID) || user.IsLocal(w.machine, j) != (want == router.LocalJID) {
				t.Errorf("%s resolves to %+v, and is local to log handlers: %v", address, got, user.IsLocal(w.machine, j))
			}
		}
		const fromRemy = " from='remy@example.com/pc' to='alice@example.com'"
		alice.send("<message to='remy@example.com' type='chat'><body>hello</body></message>")
		wantSaid(t, peer, "message alice hello")
		w.fromPeer("<message type='chat'" + fromRemy + "><body>hi</body></message>")
		wantReceived(t, alice, "<body>hi</body>")

		alice.send("<presence to='remy@example.com' type='subscribe'/>")
		wantSaid(t, peer, "presence alice subscribe")
		w.fromPeer("<presence type='subscribed'" + fromRemy + "/>")
		w.fromPeer("<presence" + fromRemy + "><show>dnd</show></presence>")
		wantReceived(t, alice, "<show>dnd</show>")
		w.fromPeer("<presence type='subscribe'" + fromRemy + "/>")
		wantReceived(t, alice, `type="subscribe"`)
		alice.send("<presence to='remy@example.com' type='subscribed'/>")
		wantSaid(t, peer, "presence alice subscribed", "presence alice")
		w.fromPeer("<presence type='subscribe'" + fromRemy + "/>")
		wantSaid(t, peer, "presence alice subscribed", "presence alice")
		alice.send("<presence><show>away</show></presence>")
		wantSaid(t, peer, "presence alice")
		alice.send("<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>")
		wantReceived(t, alice, `jid="remy@example.com"`, `subscription="both"`)
		w.login("alice/phone").send("<presence/>")
		if got := peer.take(); !slices.Contains(got, "presence alice probe") {
			t.Errorf("a new session sends %q, without a probe", got)
		}

		w.addUser("remy", false) // the account moves to this cluster
		w.settle()
		remy := w.login("remy/pc")
		remy.send("<presence/>")
		alice.send("<message to='remy@example.com' type='chat'><body>welcome</body></message>")
		wantReceived(t, remy, "welcome")
		wantSaid(t, peer)
		if res, _ := w.Propose(t.Context(), user.RemoteEntry("remy@"+domain, "test")); res[0].Err == nil {
			t.Error("a local account can be made remote")
		}
	})
}

// TestOutboundWindow: a backlog waits for confirmations, and a transient stanza does not overtake it.
func TestOutboundWindow(t *testing.T) {
	var mu sync.Mutex
	var ids []string
	var unconfirmed []func(error)
	withPeer(t, func(p *stanza.Packet, done func(error)) {
		mu.Lock()
		defer mu.Unlock()
		ids, unconfirmed = append(ids, p.ID), append(unconfirmed, done)
	}, func(w *world, alice *client) {
		var want []string
		for i := range 600 {
			content := "<body>x</body>"
			if i == 400 {
				content = "<composing xmlns='http://jabber.org/protocol/chatstates'/>"
			}
			want = append(want, strconv.Itoa(i))
			alice.send("<message to='remy@example.com' type='chat' id='" + want[i] + "'>" + content + "</message>")
		}
		for range 10 {
			mu.Lock()
			batch := unconfirmed
			unconfirmed = nil
			mu.Unlock()
			if len(batch) > 257 {
				t.Errorf("%d stanzas are in flight", len(batch))
			}
			for _, done := range batch {
				done(nil)
			}
			w.settle()
		}
		if !slices.Equal(ids, want) {
			t.Errorf("the transport got %v", ids)
		}
	})
}

// TestSubscriptionsSurviveOutage: subscription stanzas are queued in order with messages, also across a node failure.
func TestSubscriptionsSurviveOutage(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		w.fromPartner("<presence from='bob@partner.example' to='alice@example.com' type='subscribe'/>")
		p.turn(true)
		alice.send("<presence to='bob@partner.example' type='subscribed'/>")
		alice.send("<message to='bob@partner.example' type='chat'><body>welcome</body></message>")
		alice.send("<presence to='bob@partner.example' type='subscribe'/>")
		w.die(3)
		w.down(3)
		time.Sleep(time.Minute)
		p.turn(false)
		time.Sleep(6 * time.Minute)
		got := p.take()
		if !slices.Contains(got, "presence alice") || got[0] != "presence alice subscribed" {
			t.Errorf("no presence follows the approval: %q", got)
		}
		got = slices.DeleteFunc(got, func(s string) bool { return s == "presence alice" })
		if !slices.Equal(got, []string{"presence alice subscribed", "message alice welcome", "presence alice subscribe"}) {
			t.Errorf("the partner got %q", got)
		}
		p.turn(true)
		alice.send("<iq type='set' id='r'><query xmlns='jabber:iq:roster'><item jid='bob@partner.example' subscription='remove'/></query></iq>")
		p.turn(false)
		time.Sleep(time.Minute)
		wantSaid(t, p, "presence alice unsubscribe", "presence alice unsubscribed")
	})
}

// TestSubscriptionWithoutProposerReachesPartner: no actor learns the entries' results, as after a crash.
func TestSubscriptionWithoutProposerReachesPartner(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice, bob := jid.MustParse("alice@example.com"), jid.MustParse("bob@partner.example")
		w.login("alice/desk").send("<presence/>")
		w.fromPartner("<presence from='bob@partner.example' to='alice@example.com' type='subscribe'/>")

		w.must(roster.SubscriptionEntry(roster.Request{From: alice, To: bob, Type: roster.Subscribed, Send: true}))
		time.Sleep(time.Minute)
		wantSaid(t, p, "presence alice subscribed", "presence alice")

		w.must(roster.SubscriptionEntry(roster.Request{From: bob, To: alice, Type: roster.Unsubscribe, Send: true}))
		time.Sleep(time.Minute)
		wantSaid(t, p, "presence alice unavailable", "presence alice unsubscribed")
	})
}

// TestQueueOfRemovedPartner: messages for a domain that is no longer a partner bounce when they expire.
func TestQueueOfRemovedPartner(t *testing.T) {
	slow.Test(t)
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		p.turn(true)
		alice.send("<message to='bob@partner.example' type='chat' id='1'><body>hello</body></message>")
		w.must(config.SetEntry("federation.policy", "off", 0))
		time.Sleep(2 * time.Hour)
		if got := alice.take(); len(got) != 1 || !strings.Contains(string(got[0].Inner), "remote-server-not-found") {
			t.Errorf("alice got %v", got)
		}
	})
}

// TestDomainAnswersRemoteRequests: disco and ping are public, and every other request gets an error.
func TestDomainAnswersRemoteRequests(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		for _, from := range []string{"bob@partner.example/pc", "partner.example"} {
			for payload, want := range map[string]string{
				"<ping xmlns='urn:xmpp:ping'/>":                                                 `type="result"`,
				"<query xmlns='" + stanza.NSDiscoInfo + "'/>":                                   `category="server"`,
				"<query xmlns='" + stanza.NSDiscoItems + "'/>":                                  `jid="conference.example.com"`,
				"<query xmlns='" + stanza.NSDiscoItems + "' node='" + stanza.NSCommands + "'/>": "item-not-found",
				"<services xmlns='" + stanza.NSExtDisco + "'/>":                                 "service-unavailable",
			} {
				w.fromPartner("<iq type='get' id='q' from='" + from + "' to='example.com'>" + payload + "</iq>")
				if got := p.take(); len(got) != 1 || !strings.Contains(string(p.last.AppendTo(nil)), want) {
					t.Errorf("%s sends %s and gets %q, without %s", from, payload, got, want)
				}
			}
			w.fromPartner("<iq type='get' id='q' from='" + from + "' to='nobody@example.com/pc'><ping xmlns='urn:xmpp:ping'/></iq>")
			wantSaid(t, p, "iq nobody error")
		}
	})
}
