package scenarios_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/federation"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/stanza"
)

// partner stands for the server of partner.example, as the nodes of a world reach it.
type partner struct {
	mu    sync.Mutex
	down  bool
	since time.Time
	got   []string // kind, sender, and body or type
	seen  int      // how often nodes were told that it is there
	last  *stanza.Packet
	xml   []byte // everything it received
}

func (p *partner) carry(s *stanza.Packet, done func(error)) {
	p.mu.Lock()
	down := p.down
	if !down {
		what := s.Type
		if body, ok := s.Child(stanza.NSClient, "body"); ok {
			what = s.Element(body).Text()
		}
		p.last, p.xml = s, s.AppendTo(p.xml)
		p.got = append(p.got, strings.TrimSpace(s.Kind.String()+" "+s.From.Local+" "+what))
	}
	p.mu.Unlock()
	if down {
		go done(fault.New(fault.Unavailable, "test", "partner.example", "nobody answers"))
		return
	}
	go done(nil)
}

func (p *partner) take() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	got := p.got
	p.got = nil
	return got
}

func (p *partner) turn(down bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.down, p.since = down, time.Now()
}

// withPartner plays a test in a cluster of three that talks to a partner.
func withPartner(t *testing.T, play func(w *world, p *partner)) {
	synctest.Test(t, func(t *testing.T) {
		p := &partner{}
		w := newCluster(t, 3, func(n *node) {
			federationOf(n).Federate(router.S2SEdge{Send: func(s *stanza.Packet, done func(error)) {
				n.w.mu.Lock()
				dead := n.dead
				n.w.mu.Unlock()
				if !dead {
					p.carry(s, done)
				}
			}, Seen: func(string) {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.seen++
			}, Links: func(fn func(domain, direction, state string, since time.Time)) {
				p.mu.Lock()
				defer p.mu.Unlock()
				if p.down {
					fn("partner.example", "to", "failed: nobody answers", p.since)
				}
			}})
		})
		defer w.close()
		for name, value := range map[string]string{"federation.policy": "partners", "federation.partners": "partner.example", "federation.patience": "1h"} {
			w.must(config.SetEntry(name, value, 0))
		}
		w.addUser("alice", false)
		w.settle()
		play(w, p)
	})
}

func federationOf(n *node) *federation.Feature {
	return featureOf[*federation.Feature](n)
}

func (w *world) fromPartner(xml string) {
	w.t.Helper()
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		w.t.Fatal(err)
	}
	if _, err := federationOf(w.nodes[2]).Receive(context.Background(), []*stanza.Packet{p}, false); err != nil {
		w.t.Fatalf("%v for %s", err, xml)
	}
	w.settle()
}

func wantSaid(t *testing.T, p *partner, want ...string) {
	t.Helper()
	if got := p.take(); !slices.Equal(got, want) {
		t.Errorf("the partner got %q, not %q", got, want)
	}
}

// TestPartnersAreToldOfItems: a contact on another server hears of what its client wants, also after the contact's place has moved,
// and of nothing else; who subscribed there is told in any case.
func TestPartnersAreToldOfItems(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/phone")
		alice.send("<presence/>")
		publish := func(node string) {
			alice.send("<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='" + node + "'><item id='a'/></publish></pubsub></iq>")
			w.settle()
		}
		publish("urn:tune")
		alice.send("<presence type='subscribe' to='bob@partner.example'/>")
		w.fromPartner("<presence type='subscribe' from='bob@partner.example' to='alice@example.com'/>")
		alice.send("<presence type='subscribed' to='bob@partner.example'/>")
		w.fromPartner("<presence type='subscribed' from='bob@partner.example' to='alice@example.com'/>")
		w.settle()
		features := []string{stanza.NSCaps, "urn:tune+notify"}
		available := "<presence from='bob@partner.example/pad' to='alice@example.com'><c xmlns='" + stanza.NSCaps + "' hash='sha-1' node='urn:client' ver='" + verOf(features) + "'/></presence>"
		p.take()
		w.fromPartner(available)
		wantSaid(t, p, "iq alice get")
		w.fromPartner("<iq type='result' id='" + p.last.ID + "' from='bob@partner.example/pad' to='alice@example.com'><query xmlns='" + stanza.NSDiscoInfo +
			"'><identity category='client' type='pc' name='Test'/><feature var='" + features[0] + "'/><feature var='" + features[1] + "'/></query></iq>")
		wantSaid(t, p, "message alice headline") // the last item
		w.fromPartner(available)
		wantSaid(t, p)
		publish("urn:tune")
		wantSaid(t, p, "message alice headline")
		if p.last.To.String() != "bob@partner.example/pad" {
			t.Errorf("told was %v", p.last.To)
		}
		publish("urn:mood")
		wantSaid(t, p)
		w.fromPartner("<presence type='unavailable' from='bob@partner.example/pad' to='alice@example.com'/>")
		publish("urn:tune")
		wantSaid(t, p, "presence alice probe") // as after a move: nobody here knows of a client
		publish("urn:tune")
		wantSaid(t, p)
		w.fromPartner(available)
		wantSaid(t, p, "message alice headline")
		// a stranger there may subscribe to what is open
		alice.send("<iq type='set' id='c'><pubsub xmlns='http://jabber.org/protocol/pubsub'><create node='news'/><configure><x xmlns='jabber:x:data' type='submit'>" +
			"<field var='pubsub#access_model'><value>open</value></field></x></configure></pubsub></iq>")
		w.settle()
		w.fromPartner("<iq type='set' id='s' from='carol@partner.example/x' to='alice@example.com'><pubsub xmlns='http://jabber.org/protocol/pubsub'><subscribe node='news' jid='carol@partner.example'/></pubsub></iq>")
		wantSaid(t, p, "iq alice result")
		publish("news")
		wantSaid(t, p, "message alice headline")
		if p.last.To.String() != "carol@partner.example" {
			t.Errorf("told was %v", p.last.To)
		}
	})
}

// TestMessagesWaitForPartners: what was acknowledged reaches a server that was away, once and in order, or comes back.
func TestMessagesWaitForPartners(t *testing.T) {
	slow.Test(t)
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		say := func(text string) {
			alice.send("<message to='bob@partner.example' type='chat' id='" + text + "'><body>" + text + "</body></message>")
		}
		say("one")
		time.Sleep(time.Second)
		wantSaid(t, p, "message alice one")
		p.turn(true)
		say("two")
		say("three")
		time.Sleep(5 * time.Minute)
		if got := alice.take(); len(got) > 0 {
			t.Errorf("alice hears of it before the time is up: %v", got[0])
		}
		p.turn(false)
		time.Sleep(6 * time.Minute)
		wantSaid(t, p, "message alice two", "message alice three")

		p.turn(true)
		say("back")
		time.Sleep(10 * time.Minute)
		if alarms := federationOf(w.nodes[1]).Alarms(); len(alarms) > 0 {
			t.Errorf("a short absence has an alarm: %v", alarms)
		}
		time.Sleep(40 * time.Minute)
		if alarms := federationOf(w.nodes[1]).Alarms(); len(alarms) != 1 || alarms[0].Name != "federation-partner/partner.example" || !strings.HasSuffix(alarms[0].Reason, ": nobody answers") {
			t.Errorf("a long absence has %v", alarms)
		}
		p.turn(false)
		federationOf(w.nodes[1]).Seen("partner.example")
		time.Sleep(time.Second)
		wantSaid(t, p, "message alice back")
		if p.seen != 3 {
			t.Errorf("%d nodes know that the partner is back", p.seen)
		}

		p.turn(true)
		say("four")
		time.Sleep(2 * time.Hour)
		got := alice.take()
		if len(got) != 1 || got[0].ID != "four" || !got[0].IsError() || !strings.Contains(string(got[0].Inner), "remote-server-timeout") {
			t.Errorf("alice got %v for a message that did not arrive", got)
		}
		p.turn(false)
		time.Sleep(time.Hour)
		wantSaid(t, p)
	})
}

// TestPartnersOutliveNodes: a message that waits is sent by another node when the one dies that tried.
func TestPartnersOutliveNodes(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		p.turn(true)
		alice := w.login("alice/desk")
		for _, name := range []string{"bob", "carol", "dan", "eve", "fay", "guy"} { // some of whose places are on each node
			alice.send("<message to='" + name + "@partner.example' type='chat'><body>" + name + "</body></message>")
		}
		time.Sleep(time.Second)
		w.die(3)
		p.turn(false)
		w.down(3)
		time.Sleep(6 * time.Minute)
		got := p.take()
		slices.Sort(got)
		if want := []string{"message alice bob", "message alice carol", "message alice dan", "message alice eve", "message alice fay", "message alice guy"}; !slices.Equal(got, want) {
			t.Errorf("the partner got %q", got)
		}
	})
}

// TestPartnersSubscribe: people of two servers see each other, and no longer than they may.
func TestPartnersSubscribe(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		alice.take()
		w.fromPartner("<presence from='bob@partner.example' to='alice@example.com' type='subscribe'/>")
		if got := alice.take(); len(got) != 1 || got[0].Type != "subscribe" {
			t.Fatalf("alice is asked by %v", got)
		}
		alice.send("<presence to='bob@partner.example' type='subscribed'/>")
		time.Sleep(time.Second)
		got := p.take()
		slices.Sort(got)
		if want := []string{"presence alice", "presence alice subscribed"}; !slices.Equal(got, want) {
			t.Errorf("bob's server got %q", got)
		}
		alice.send("<presence><show>away</show></presence>")
		time.Sleep(time.Second)
		wantSaid(t, p, "presence alice")
		w.fromPartner("<presence from='bob@partner.example/pad' to='alice@example.com' type='probe'/>")
		wantSaid(t, p, "presence alice")
		alice.send("<presence to='bob@partner.example' type='unsubscribed'/>")
		time.Sleep(time.Second)
		p.take()
		alice.send("<presence/>")
		time.Sleep(time.Second)
		wantSaid(t, p)
	})
}

// TestPartnersWrite: what another server was told is here is kept, and comes in order.
func TestPartnersWrite(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		w.fromPartner("<message from='bob@partner.example/pad' to='alice@example.com' type='chat'><body>while you were out</body></message>")
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		found := slices.ContainsFunc(alice.take(), func(p *stanza.Packet) bool {
			return p.Kind == stanza.KindMessage && strings.Contains(string(p.Inner), "while you were out")
		})
		if !found {
			t.Error("alice does not find the message")
		}
		w.fromPartner("<message from='bob@partner.example/pad' to='nobody@example.com' type='chat' id='x'><body>hello</body></message>")
		time.Sleep(time.Second)
		wantSaid(t, p, "message nobody error")
	})
}

// TestStrangersAreRefused: off until somebody is allowed.
func TestStrangersAreRefused(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		alice.send("<message to='bob@stranger.example' type='chat' id='x'><body>hello</body></message>")
		if got := alice.take(); len(got) != 1 || !strings.Contains(string(got[0].Inner), "remote-server-not-found") {
			t.Errorf("alice got %v", got)
		}
		for _, tt := range []struct {
			policy, partners, refused string
			talks                     map[string]bool
		}{
			{"off", "partner.example", "", map[string]bool{"partner.example": false}},
			{"partners", "*.Example", "bad.example", map[string]bool{"partner.example": true, "example": false, "bad.example": false, "a.b.example": true, "example.com": false}},
			{"open", "", "*.bad.example", map[string]bool{"any.example": true, "x.bad.example": false, "example.com": false, "": false}},
		} {
			for name, value := range map[string]string{"federation.policy": tt.policy, "federation.partners": tt.partners, "federation.refused": tt.refused} {
				w.must(config.SetEntry(name, value, 0))
			}
			for domain, want := range tt.talks {
				if got := federationOf(w.node).Talks(domain); got != want {
					t.Errorf("%s: talks to %q: %v", tt.policy, domain, got)
				}
			}
		}
	})
}

// TestPartnersAnswerForThemselves: what a partner offers, only it can say.
func TestPartnersAnswerForThemselves(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		for _, about := range []string{"info", "items"} {
			alice.send("<iq type='get' id='" + about + "' to='partner.example'><query xmlns='http://jabber.org/protocol/disco#" + about + "'/></iq>")
		}
		time.Sleep(time.Second)
		wantSaid(t, p, "iq alice get", "iq alice get")
		if got := alice.take(); len(got) > 0 {
			t.Errorf("alice got %s", got[0].AppendTo(nil))
		}
	})
}

// TestPartnersKnowPeopleByMail: where the administrator wants it, other servers see e-mail addresses, in both directions.
func TestPartnersKnowPeopleByMail(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		w.must(config.SetEntry("federation.email_domains", "corp.example", 0))
		mail := "Alice.Smith@corp.example"
		w.must(user.UpdateEntry("alice@"+domain, user.Update{Email: &mail}))
		w.must(user.CreateEntry(user.User{Name: "alias@" + domain, Email: mail, IM: true}))
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		alice.take()
		f := federationOf(w.node)
		if !f.Ours("corp.example") || f.Talks("corp.example") || f.Ours("partner.example") {
			t.Error("the domain of the addresses is not this cluster's")
		}
		w.fromPartner("<presence from='bob@partner.example' to='alice.smith@corp.example' type='subscribe'/>")
		if got := alice.take(); len(got) != 1 || got[0].Type != "subscribe" || got[0].To.String() != "alice@"+domain {
			t.Fatalf("alice is asked by %v", got)
		}
		alice.send("<presence to='bob@partner.example' type='subscribed'/>")
		time.Sleep(time.Second)
		got := p.take()
		slices.Sort(got)
		if want := []string{"presence alice.smith", "presence alice.smith subscribed"}; !slices.Equal(got, want) {
			t.Errorf("bob's server got %q", got)
		}
		alice.send("<message to='bob@partner.example' type='chat'><body>hello</body></message>")
		time.Sleep(time.Second)
		wantSaid(t, p, "message alice.smith hello")
		w.fromPartner("<message from='bob@partner.example/pad' to='alice.smith@corp.example/desk' type='chat'><body>hi</body></message>")
		if got := alice.take(); len(got) != 1 || got[0].To.String() != "alice@"+domain+"/desk" {
			t.Errorf("alice got %v", got)
		}
		w.fromPartner("<iq from='bob@partner.example/pad' to='nobody@corp.example' type='get' id='1'><ping xmlns='urn:xmpp:ping'/></iq>")
		wantSaid(t, p, "iq nobody error")
		if alarms := f.Alarms(); len(alarms) != 1 || !strings.Contains(alarms[0].Reason, "alice.smith@corp.example") {
			t.Errorf("nobody is told that two have one address: %+v", alarms)
		}

		w.must(user.EraseEntry("alias@" + domain))
		w.settle()
		if len(f.Alarms()) > 0 {
			t.Error("the alarm stays")
		}
		none := ""
		w.must(user.UpdateEntry("alice@"+domain, user.Update{Email: &none}))
		w.settle()
		alice.send("<message to='bob@partner.example' type='chat'><body>bye</body></message>")
		time.Sleep(time.Second)
		wantSaid(t, p, "message alice bye")
	})
}

// TestPartnersWriteQuickly: what one person of another server sends quickly is dealt with together, and comes in order: what is
// only of the moment, too.
func TestPartnersWriteQuickly(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		alice.take()
		var all []*stanza.Packet
		var want []string
		for i := range 20 {
			id, to, hint := strconv.Itoa(i), "alice", ""
			switch i {
			case 19:
				hint = "<no-store xmlns='urn:xmpp:hints'/>"
			case 9:
				to = "nobody"
			}
			p, err := stanza.ParsePacket([]byte("<message from='bob@partner.example/pad' to='" + to + "@example.com' type='chat' id='" + id + "'><body>" + id + "</body>" + hint + "</message>"))
			if err != nil {
				t.Fatal(err)
			}
			if all = append(all, p); to == "alice" {
				want = append(want, id)
			}
		}
		for len(all) > 0 {
			dealt, err := federationOf(w.nodes[2]).Receive(context.Background(), all, false)
			if err != nil || dealt == 0 {
				t.Fatal(dealt, err)
			}
			all = all[dealt:]
		}
		time.Sleep(time.Second)
		var got []string
		for _, m := range alice.take() {
			got = append(got, m.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("alice got %v", got)
		}
		wantSaid(t, p, "message nobody error")
	})
}

// TestPartnersRepeat: a message that another server or a node sends again, not sure that it arrived, comes once.
func TestPartnersRepeat(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/desk")
		alice.send("<presence/>")
		alice.take()
		for _, tt := range []struct {
			what, id, more string
			again, comes   bool
		}{
			{"a message", "one", "", false, true},
			{"it again, after its node died", "one", "", true, false},
			{"it again, as a server sends what it is not sure of", "one", "<delay xmlns='urn:xmpp:delay' from='partner.example' stamp='" + time.Now().UTC().Format(time.RFC3339) + "'/>", false, false},
			{"the same text in another message", "two", "", true, true},
			{"another text under the same id", "two", "<thread>x</thread>", true, true},
			{"a later message that only looks the same", "two", "<delay xmlns='urn:xmpp:delay' from='partner.example' stamp='" + time.Now().Add(time.Hour).UTC().Format(time.RFC3339) + "'/>", false, true},
		} {
			m, err := stanza.ParsePacket([]byte("<message from='bob@partner.example/pad' to='alice@example.com' type='chat' id='" + tt.id + "'><body>hello</body>" + tt.more + "</message>"))
			if err != nil {
				t.Fatal(err)
			}
			if dealt, err := federationOf(w.nodes[2]).Receive(context.Background(), []*stanza.Packet{m}, tt.again); dealt != 1 || err != nil {
				t.Fatal(tt.what, dealt, err)
			}
			time.Sleep(time.Second)
			if got := alice.take(); (len(got) == 1) != tt.comes || len(got) > 1 {
				t.Errorf("%s: alice got %v", tt.what, got)
			}
		}
	})
}
