package main

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/feature/federation"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/router"
	"muster/router/stanza"
)

// outsider simulates the s2s partners and the external component of the clusters a and b. It sends to a.
type outsider struct {
	t         *testing.T
	a, b      *nodetest.Cluster
	connected atomic.Pointer[federation.Feature] // where the component is

	mu  sync.Mutex
	got []string
}

func federationAt(c *nodetest.Cluster) *federation.Feature {
	return nodetest.FeatureOf[*federation.Feature](c.AnyReady())
}

// withOutsider runs a test in which b has the user alice.
func withOutsider(t *testing.T, test func(t *testing.T, m *nodetest.Mesh, o *outsider)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := &outsider{t: t}
		open := nodetest.With(node.Open, func(options *node.Options) { options.Features, options.Raft = o.features(), simTiming })
		m := nodetest.NewMesh(t, nodetest.ClusterOptions{Open: open, Seed: 1})
		o.a, o.b = m.Add("a", 1), m.Add("b", 1)
		o.b.CreateUsers("alice")
		o.a.Must(config.SetEntry("components.domains", "bot.sim.test", 0))
		o.set("federation.policy", "open")
		o.connected.Store(federationAt(o.a))
		m.Peer(o.a, o.b)
		time.Sleep(2 * time.Second)
		test(t, m, o)
	})
}

func (o *outsider) set(name, value string) {
	o.a.Must(config.SetEntry(name, value, 0))
	o.b.Must(config.SetEntry(name, value, 0))
	time.Sleep(time.Second)
}

func (o *outsider) features() []router.Feature {
	all := features()
	f := all[slices.IndexFunc(all, func(f router.Feature) bool { _, ok := f.(*federation.Feature); return ok })].(*federation.Feature)
	take := func(p *stanza.Packet) bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.got = append(o.got, string(p.AppendTo(nil)))
		return true
	}
	f.UseDialback(func(_, _, _, key string) bool { return key == "issued" })
	f.Federate(router.S2SEdge{Links: func(func(string, string, string, time.Time)) {}, Send: func(p *stanza.Packet, done func(error)) {
		if p.To.Domain == "down.example" {
			done(fault.New(fault.Unavailable, "test", p.To.Domain, "connection refused"))
			return
		}
		take(p)
		done(nil)
	}})
	f.Connect(router.Components{
		Send: func(p *stanza.Packet, _ uint64) (router.Receipt, bool) {
			return router.Receipt{}, o.connected.Load() == f && take(p)
		},
		Since: func(string) time.Time {
			if o.connected.Load() != f {
				return time.Time{}
			}
			return time.Now()
		},
	})
	return all
}

func (o *outsider) send(kind, from, to, attrs, inner string) {
	o.t.Helper()
	p, err := stanza.ParsePacket([]byte("<" + kind + " from='" + from + "' to='" + to + "' " + attrs + ">" + inner + "</" + kind + ">"))
	if err == nil {
		_, err = federationAt(o.a).Receive(o.t.Context(), []*stanza.Packet{p}, false)
	}
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *outsider) chat(from, to, text string) {
	o.send("message", from, to, "type='chat' id='"+text+"'", "<body>"+text+"</body>")
}

func (o *outsider) count(parts ...string) (n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, xml := range o.got {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(xml, part) }) {
			n++
		}
	}
	return n
}

func (o *outsider) expect(parts ...string) {
	o.t.Helper()
	o.a.Until("the partner or component gets "+strings.Join(parts, " "), trafficWait, func() bool { return o.count(parts...) > 0 })
}

func TestSharedDomainContacts(t *testing.T) {
	withOutsider(t, func(t *testing.T, m *nodetest.Mesh, o *outsider) {
		contacts := []string{"pat@partner.example", "desk@bot.sim.test"}
		alice := o.b.Login("alice", "desk", nil)
		converse := func(text string) {
			alice.Send("<presence><status>" + text + "</status></presence>")
			for _, contact := range contacts {
				o.expect(contact, "<status>"+text)
				o.send("presence", contact+"/r", mover, "", "<status>"+text+"</status>")
				alice.Expect(contact, "<status>"+text)
				o.chat(contact, mover, text)
				alice.Expect(contact, "<body>"+text)
				chatTo(alice, contact, text)
				o.expect(contact, "<body>"+text)
				o.send("iq", contact, mover, "type='get' id='"+text+"'", "<query xmlns='http://jabber.org/protocol/disco#info'/>")
				o.expect("<iq", contact, text, `type="result"`)
			}
		}
		for _, contact := range contacts {
			o.send("presence", contact, mover, "type='subscribe'", "")
			alice.Expect(contact, `type="subscribe"`)
			alice.Send("<presence type='subscribed' to='" + contact + "'/>")
			alice.Send("<presence type='subscribe' to='" + contact + "'/>")
			o.expect(contact, `type="subscribe"`)
			o.send("presence", contact, mover, "type='subscribed'", "")
			alice.Expect(contact, `type="subscribed"`)
		}
		converse("first")

		// Queued messages survive a restart of the forwarding cluster, and presence is probed again.
		m.Cut(o.a, o.b)
		queued, probes := numbered("queued", 5), o.count(contacts[0], `type="probe"`)
		for _, text := range queued {
			o.chat(contacts[0], mover, text)
		}
		o.a.KillAll()
		o.a.StartAll()
		o.connected.Store(federationAt(o.a))
		m.Heal(o.a, o.b)
		alice.Expect(queued[4])
		o.send("message", contacts[0], mover, "type='chat' id='"+queued[4]+"'", "<body>"+queued[4]+"</body><delay xmlns='urn:xmpp:delay' stamp='"+time.Now().UTC().Format(time.RFC3339)+"'/>")
		expectOnce(t, alice, "queued", queued)
		o.a.Until("the partner is probed", trafficWait, func() bool { return o.count(contacts[0], `type="probe"`) > probes })

		for _, step := range [][2]*nodetest.Cluster{{o.b, o.a}, {o.a, o.b}} {
			from, to := step[0], step[1]
			acceptMoves(to, from.Name())
			startMove(from, to, mover)
			awaitPhase(from, "done")
			m.Settle(from, to)
			alice = to.Login("alice", "on-"+to.Name(), nil)
			converse("moved-to-" + to.Name())
		}
		if n := o.count(`type="unsubscribe`); n != 0 {
			t.Errorf("the moves ended %d subscriptions", n)
		}

		o.set("components.domains", "bot.sim.test")
		converse("listed-on-both")
	})
}

func TestSharedDomainPolicy(t *testing.T) {
	withOutsider(t, func(t *testing.T, _ *nodetest.Mesh, o *outsider) {
		alice, mail := o.b.Login("alice", "desk", nil), "a.smith@mail.example"
		askIQ(alice, "set", "", "<block xmlns='urn:xmpp:blocking'><item jid='pat@blocked.example'/></block>")
		o.b.MustDo("wall.set", map[string]any{"name": "w", "side_a": []string{"domain:sim.test"}, "side_b": []string{"domain:walled.example"}}, nil)
		o.b.Must(config.SetEntry("federation.refused", "refused.example", 0), config.SetEntry("compliance.enabled", "true", 0))
		time.Sleep(5 * time.Second)
		for _, sender := range []string{"pat@blocked.example", "pat@walled.example", "pat@refused.example"} {
			o.chat(sender, mover, "unwanted")
			o.expect(sender, `id="unwanted"`, `type="error"`)
		}
		o.b.Must(user.UpdateEntry(mover, user.Update{Email: &mail}))
		o.set("federation.email_domains", "mail.example")
		o.chat("pat@partner.example", mail, "by-email")
		alice.Expect("by-email")
		o.chat("pat@partner.example", "nobody@mail.example", "unknown")
		o.expect(`id="unknown"`, "service-unavailable")
		if got, records := alice.Received("unwanted"), recordsWith(o.b, "by-email"); len(got) != 0 || records != 1 {
			t.Errorf("alice got %q; her cluster has %d compliance records, want 1", got, records)
		}
		for in, want := range map[[3]string]bool{
			{"partner.example", "sim.test", "issued"}:            true,
			{"partner.example", "sim.test", "other"}:             false,
			{"refused.example", "sim.test", "issued"}:            false,
			{"partner.example", "conference.sim.test", "issued"}: false,
		} {
			if got := federationAt(o.a).PeerIssued(t.Context(), in[0], in[1], "id", in[2]); got != want {
				t.Errorf("dialback %v: valid is %v", in, got)
			}
		}
	})
}

func TestFederatedBounceReachesOfflineSender(t *testing.T) {
	withOutsider(t, func(t *testing.T, _ *nodetest.Mesh, o *outsider) {
		o.set("federation.patience", "1m")
		alice := o.b.Login("alice", "desk", nil)
		chatTo(alice, "pat@down.example", "expires")
		alice.Send("<message type='chat' id='sent' to='pat@partner.example'><body>returns</body></message>")
		o.expect("returns")
		alice.Disconnect(true)
		time.Sleep(5 * time.Second)
		for _, id := range []string{"sent", "sent", "never-sent"} {
			o.send("message", "pat@partner.example", mover+"/"+alice.Resource, "type='error' id='"+id+"'", "<error type='cancel'><gone xmlns='"+stanza.NSStanzas+"'/></error>")
		}
		time.Sleep(5 * time.Second)
		alice = o.b.Login("alice", "phone", nil)
		alice.Expect("pat@down.example", "was not delivered")
		if got := alice.Received("pat@partner.example", "was not delivered", "(gone)"); len(got) != 1 {
			t.Errorf("want one report of the returned message, got %q", got)
		}
	})
}
