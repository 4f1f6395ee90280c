package scenarios_test

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	"muster/feature/federation/sipfederation"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/federationapi"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
	"muster/router"
)

const (
	sipAlice = "alice@" + domain
	sipPat   = "pat@" + sipPartner
	sipOpen  = "<basic>open</basic>"
	sipShut  = "<basic>closed</basic>"
)

// federatedWith returns a rig whose partner is up, and alice online.
func federatedWith(t *testing.T, nodes uint32, profile string) (*sipRig, *client) {
	t.Parallel()
	g := newSIPRig(t, nodes)
	g.listen(sipPartner)
	g.federate(profile)
	alice := g.login("alice/desk")
	alice.send("<presence/>")
	g.sees(alice, "<presence", sipAlice)
	return g, alice
}

// befriend subscribes alice and a SIP contact to each other, and returns the two dialogs.
func (g *sipRig) befriend(alice *client, link *sipLink, contact string) (inbound, outbound sipMessage) {
	g.tb.Helper()
	inbound = link.want("200", "SUBSCRIBE", contact, sipAlice, "")
	g.gets("NOTIFY", contact, "pending")
	g.sees(alice, `type="subscribe"`, contact)
	alice.send("<presence type='subscribed' to='" + contact + "'/>")
	g.gets("NOTIFY", contact, "active", sipOpen)
	alice.send("<presence type='subscribe' to='" + contact + "'/>")
	outbound = g.gets("SUBSCRIBE sip:" + contact)
	link.notify("200", outbound, "active;expires=3600", "open", "")
	g.sees(alice, `type="subscribed"`, contact)
	g.sees(alice, "<presence", contact+"/sip")
	return inbound, outbound
}

func TestSIPFederationPresence(t *testing.T) {
	g, alice := federatedWith(t, 2, "simple")
	one, two := g.partner(1), g.partner(2) // one of them is not the owner
	inbound, outbound := g.befriend(alice, one, sipPat)

	alice.send("<presence><show>away</show><status>a &lt;b></status></presence>")
	g.gets("NOTIFY", "<rpid:away/>", ">away</show>", "a &lt;b&gt;")
	two.notify("200", outbound, "active", "open", "<r:busy/>")
	g.sees(alice, sipPat, "<show>dnd</show>")
	phone := g.login("alice/phone")
	phone.send("<presence><show>away</show></presence>")
	g.sees(phone, sipPat, "<show>dnd</show>")

	alice.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='" + sipPat + "'/></block></iq>")
	g.gets("NOTIFY", "active", sipShut)
	g.until("the block is in force", func() bool { return blocking.Any(g.nodes[2].machine, jid.MustParse(sipAlice)) })
	two.want("480", "MESSAGE", sipPat, sipAlice, "blocked")
	two.notify("200", outbound, "active", "closed", "")
	alice.send("<iq type='set' id='u'><unblock xmlns='urn:xmpp:blocking'/></iq>")
	g.sees(alice, sipPat, `type="unavailable"`) // the change during the block
	g.gets("NOTIFY", sipOpen)

	alice.send("<presence type='unsubscribed' to='" + sipPat + "'/>")
	g.gets("NOTIFY", "active", sipShut)
	two.want("200", "SUBSCRIBE", sipPat, sipAlice, "", inDialog(inbound)...)
	g.gets("NOTIFY", "active", sipShut)
	two.want("200", "SUBSCRIBE", sipPat, sipAlice, "", inDialog(inbound, "Expires: 0")...)
	g.gets("NOTIFY", "terminated;reason=timeout")
	one.want("481", "SUBSCRIBE", sipPat, sipAlice, "", inDialog(inbound)...)
	one.want("200", "SUBSCRIBE", sipPat, sipAlice, "", "Expires: 0")
	g.gets("NOTIFY", "terminated", sipShut)

	one.notify("200", outbound, "terminated;reason=rejected", "closed", "")
	g.sees(alice, sipPat, `type="unsubscribed"`)
	g.answerWith(func(sipMessage) string { return "603 Decline" })
	alice.send("<presence type='subscribe' to='shy@" + sipPartner + "'/>")
	g.sees(alice, "shy@", `type="unsubscribed"`)
	g.answerWith(func(sipMessage) string { return "404 Not Found" })
	alice.send("<presence type='subscribe' to='nobody@" + sipPartner + "'/>")
	g.sees(alice, "nobody@", "item-not-found")
}

func TestSIPFederationMessages(t *testing.T) {
	g, alice := federatedWith(t, 2, "simple")
	for node := range g.nodes {
		link := g.partner(node)
		link.want("200", "MESSAGE", "O'Neil@"+sipPartner, sipAlice, "1 < 2", "Subject: sums", "Content-Language: de")
		g.sees(alice, `o\27neil@`, "1 &lt; 2", "<subject>sums", `"de"`)
	}
	g.partner(1).want("200", "MESSAGE", sipPat, sipAlice, `<isComposing xmlns="urn:ietf:params:xml:ns:im-iscomposing"><state>active</state></isComposing>`,
		"Content-Type: application/im-iscomposing+xml")
	g.sees(alice, "<composing")
	alice.send("<message type='chat' to='" + sipPat + "'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>")
	g.gets("MESSAGE", "<state>active")
	alice.send(`<message type='chat' to='o\27neil@` + sipPartner + "/sip'><subject>a&#10;Evil: b</subject><body>hello</body></message>")
	g.gets("MESSAGE sip:o'neil@", "subject:a Evil: b", "hello")
	alice.send("<iq type='get' id='v' to='" + sipPat + "/sip'><query xmlns='jabber:iq:version'/></iq>")
	g.sees(alice, `id="v"`, "service-unavailable")
	for status, condition := range map[string]string{"404": "item-not-found", "403": "forbidden", "480": "recipient-unavailable", "499": "bad-request"} {
		g.answerWith(func(sipMessage) string { return status + " No" })
		alice.send("<message type='chat' id='" + status + "' to='" + sipPat + "'><body>hello</body></message>")
		g.sees(alice, `id="`+status, "<"+condition)
	}

	g.answerWith(nil)
	mail := "a.smith@mail.example"
	g.must(user.UpdateEntry(sipAlice, user.Update{Email: &mail}))
	g.must(config.SetEntry("federation.email_domains", "mail.example", 0))
	g.applied()
	g.partner(1).want("200", "MESSAGE", sipPat, mail, "by mail")
	g.sees(alice, "by mail")
	alice.send("<message type='chat' to='" + sipPat + "'><body>reply</body></message>")
	g.gets("from:<sip:"+mail, "reply")
}

func TestSIPFederationSessions(t *testing.T) {
	g, alice := federatedWith(t, 2, "microsoft")
	one, two := g.partner(1), g.partner(2)
	session := one.want("200", "INVITE", sipPat, sipAlice, "v=0\r\nm=message 5060 sip null\r\n", "Content-Type: application/sdp",
		"ms-text-format: text/plain; charset=UTF-8;msgr=WAAtAE0/AA==;ms-body=Zmlyc3Q=")
	wantIn(t, session.headers["supported"]+session.body, "ms-text-format", "m=message")
	g.sees(alice, "<body>first")
	two.want("200", "INFO", sipPat, sipAlice, `<KeyboardActivity><status status="type"/></KeyboardActivity>`, inDialog(session, "Content-Type: application/xml")...)
	g.sees(alice, "<composing")
	two.want("200", "MESSAGE", sipPat, sipAlice, "--b\r\nContent-Type: text/rtf\r\n\r\nx\r\n--b\r\nContent-Type: text/plain\r\n\r\nsecond\r\n--b--",
		inDialog(session, "Content-Type: multipart/alternative; boundary=b")...)
	g.sees(alice, "<body>second")
	alice.send("<message type='chat' to='" + sipPat + "'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>")
	g.gets("INFO", "KeyboardActivity", session.headers["call-id"])
	alice.send("<message type='chat' to='" + sipPat + "'><body>third</body></message>")
	g.gets("MESSAGE sip:ua@", "third", session.headers["call-id"])
	two.want("200", "BYE", sipPat, sipAlice, "", inDialog(session)...)
	alice.send("<message type='chat' to='" + sipPat + "'><body>fourth</body></message>")
	id := g.gets("INVITE", "m=message").headers["call-id"]
	g.gets("ACK sip:ua@", id)
	g.gets("MESSAGE", "fourth", id)
	g.set("domains", "")
	g.gets("BYE", id)
}

func TestSIPFederationRefusals(t *testing.T) {
	g, _ := federatedWith(t, 1, "simple")
	g.set("peer_names", sipPartner+"="+sipPartner+" other.example=other.example")
	g.set("routes", sipPartner+"="+g.peerAt+" other.example="+g.peerAt)
	g.set("domains", sipPartner+" other.example")
	link := g.partner(1)
	for _, c := range []struct{ status, method, from, to, body, header string }{
		{"403", "MESSAGE", "eve@other.example", sipAlice, "x", ""},
		{"403", "MESSAGE", "eve@unlisted.example", sipAlice, "x", ""},
		{"403", "MESSAGE", sipAlice, sipAlice, "x", ""},
		{"404", "MESSAGE", sipPat, "nobody@" + domain, "x", ""},
		{"404", "MESSAGE", sipPat, "eve@other.example", "x", ""},
		{"405", "REGISTER", sipPat, sipAlice, "", ""},
		{"400", "MESSAGE", sipPat, sipAlice, "x", "Call-ID:"},
		{"400", "MESSAGE", sipPat, sipAlice, "x", "CSeq: one"},
		{"400", "SUBSCRIBE", sipPat, sipAlice, "", "Contact:"},
		{"400", "SUBSCRIBE", sipPat, sipAlice, "", "Expires: soon"},
		{"406", "SUBSCRIBE", sipPat, sipAlice, "", "Accept: text/html"},
		{"413", "MESSAGE", sipPat, sipAlice, strings.Repeat("x", 70_000), ""},
		{"415", "MESSAGE", sipPat, sipAlice, "x", "Content-Type: image/png"},
		{"420", "SUBSCRIBE", sipPat, sipAlice, "", "Require: adhoclist"},
		{"423", "SUBSCRIBE", sipPat, sipAlice, "", "Expires: 1"},
		{"481", "MESSAGE", sipPat, sipAlice, "x", "To: <sip:" + sipAlice + ">;tag=unknown"},
		{"481", "NOTIFY", sipPat, sipAlice, "", ""},
		{"483", "MESSAGE", sipPat, sipAlice, "x", "Max-Forwards: 0"},
		{"488", "INVITE", sipPat, sipAlice, "v=0\r\nm=audio 1 RTP/AVP 0\r\n", "Content-Type: application/sdp"},
		{"489", "SUBSCRIBE", sipPat, sipAlice, "", "Event: dialog"},
		{"400", "MESSAGE", sipPat, sipAlice, "", "Content-Length: -1"},
	} {
		link.want(c.status, c.method, c.from, c.to, c.body, c.header)
	}
	g.dial(1, g.certificate(time.Now(), "stranger.example")).want("closed", "OPTIONS", sipPat, sipAlice, "")
	g.dial(1, g.certificate(time.Now().AddDate(-3, 0, 0), sipPartner)).want("closed", "OPTIONS", sipPat, sipAlice, "")
	g.dial(1, nil).want("closed", "OPTIONS", sipPat, sipAlice, "")
	if report := operate[sipfederation.TestReport](g.world, "sipfederation.test", &sipfederation.TestInput{Domain: sipPartner}); report.Failed {
		t.Errorf("the test fails: %+v", report)
	}
	wantIn(t, fmt.Sprint(operate[sipfederation.TestReport](g.world, "sipfederation.test", &sipfederation.TestInput{})), "true", "not for other.example")
	link = g.partner(1)
	link.want("200", "OPTIONS", sipPat, sipAlice, "")
	g.set("peer_networks", sipPartner+"=192.0.2.0/24")
	if status := link.ask("MESSAGE", sipPat, sipAlice, "x").status(); status != "closed" && !strings.HasPrefix(status, "403") {
		t.Errorf("an address outside the ACL gets %s", status)
	}

	g.must(config.SetEntry("federation.partners", "xmpp.example", 0))
	for _, e := range []*log.Entry{config.SetEntry("federation.partners", "Partner.example", 0), config.SetEntry("sipfederation.domains", "xmpp.example=aol", 0),
		config.SetEntry("sipfederation.intradomain", sipPartner+"=basic", 0)} {
		if res, _ := g.Propose(t.Context(), e); res[0].Err == nil {
			t.Errorf("%v is accepted", e)
		}
	}
}

// TestSIPFederationRevocation: dialogs follow the account and the list of domains.
func TestSIPFederationRevocation(t *testing.T) {
	g, alice := federatedWith(t, 1, "simple")
	link := g.partner(1)
	g.befriend(alice, link, sipPat)
	g.set("domains", "")
	g.gets("NOTIFY", "terminated", sipShut)
	g.gets("SUBSCRIBE", "expires:0")
	g.sees(alice, sipPat, "unavailable")
	link.want("closed", "MESSAGE", sipPat, sipAlice, "x")

	g.federate("simple")
	g.gets("SUBSCRIBE sip:" + sipPat)
	link = g.partner(1)
	inbound := link.want("200", "SUBSCRIBE", sipPat, sipAlice, "")
	g.gets("NOTIFY", sipOpen)
	off := false
	g.must(user.UpdateEntry(sipAlice, user.Update{IM: &off}))
	g.gets("NOTIFY", "active", sipShut)
	g.gets("SUBSCRIBE", "expires:0")
	g.must(user.EraseEntry(sipAlice))
	g.gets("NOTIFY", "terminated;reason=noresource")
	g.addUser("alice", false)
	g.applied()
	link.want("481", "SUBSCRIBE", sipPat, sipAlice, "", inDialog(inbound)...)
	link.want("200", "SUBSCRIBE", sipPat, sipAlice, "")
	g.gets("NOTIFY", "pending")
}

// TestSIPFederationFailover: the next owner continues the watcher's dialog and subscribes again.
func TestSIPFederationFailover(t *testing.T) {
	g, alice := federatedWith(t, 2, "simple")
	contact := sipPat
	for i := 0; ; i++ {
		if owner, _ := g.router.ServiceHome(jid.MustParse(contact)); owner == 2 {
			break
		}
		contact = fmt.Sprint("pat", i, "@", sipPartner)
	}
	link := g.partner(1)
	inbound, old := g.befriend(alice, link, contact)
	for _, fail := range []func(){
		func() { _ = g.services[2].Stop(context.Background()); g.die(2); g.down(2) },
		func() { _ = g.services[1].Stop(context.Background()); g.start(1); link = g.partner(1) }, // the last node restarts
	} {
		g.lock.Lock()
		g.requests = nil
		g.lock.Unlock()
		fail()
		g.gets("NOTIFY", inbound.headers["call-id"], g.tlsAt[1], sipOpen)
		renewed := g.gets("SUBSCRIBE sip:"+contact, g.tlsAt[1])
		link.notify("481", old, "active", "open", "")
		link.notify("200", renewed, "active", "open", "<r:away/>")
		g.sees(alice, contact, "<show>away")
		old = renewed
	}
}

func TestSIPIntradomain(t *testing.T) {
	for _, mode := range []string{"basic", "advanced"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			const remy, other, peered = "remy@" + domain, "other@" + domain, "peered@" + domain
			g := newSIPRig(t, 2)
			g.listen("")
			g.must(user.RemoteEntry(peered, router.PeerTransport))
			g.set("routes", domain+"=tcp://"+g.peerAt)
			g.set("peer_networks", domain+"=127.0.0.1")
			g.set("intradomain", domain+"="+mode)
			if mode == "advanced" {
				out := operate[sipfederation.Changed](g.world, "sipfederation.add-users", &sipfederation.UserList{Addresses: []string{"sip:Remy@" + domain, sipAlice, peered, sipPat, "@"}})
				if list := operate[sipfederation.Users](g.world, "sipfederation.users", &sipfederation.UsersInput{}); len(out.Skipped) != 4 || !out.Failed || fmt.Sprint(list.Users) != "["+remy+"]" {
					t.Fatalf("adding gives %+v and %+v", out, list)
				}
				g.applied()
			}
			for address, want := range map[string]bool{remy: true, other: mode == "basic", sipAlice: false, peered: false, domain: false} {
				j := jid.MustParse(address)
				if to := g.router.Resolve(j); (to.Transport == user.SIPTransport) != want || user.IsLocal(g.machine, j) != (to.Class == router.LocalJID) {
					t.Errorf("%s resolves to %+v", address, to)
				}
			}
			alice, link := g.login("alice/desk"), g.dial(1, nil)
			alice.send("<presence/>")
			g.sees(alice, "<presence", sipAlice)
			_, outbound := g.befriend(alice, link, remy)
			link.want("404", "MESSAGE", remy, other, "not sent back")
			link.want("403", "MESSAGE", sipAlice, sipAlice, "forged")
			link.want("403", "MESSAGE", peered, sipAlice, "forged")
			link.want("482", "SUBSCRIBE", sipAlice, remy, "", "Via: "+outbound.headers["via"])
			g.addUser("bob", false)
			g.must(config.SetEntry("presence.auto_approve", "true", 0))
			g.applied()
			if mode == "basic" { // a fetch is approved automatically too
				link.want("200", "SUBSCRIBE", other, sipAlice, "", "Expires: 0")
				g.gets("NOTIFY", other, "terminated", sipOpen)
			}
			link.want("200", "SUBSCRIBE", remy, "bob@"+domain, "")
			g.gets("NOTIFY", "bob@", "active")
			g.must(config.SetEntry("presence.auto_approve", "false", 0))

			g.addUser("remy", false)       // the user moves to this cluster
			early := g.login("remy/early") // before the roster is mirrored
			early.send("<presence/>")
			g.sees(early, "<presence", sipAlice+"/desk")
			g.gets("NOTIFY", "alice@", "terminated")
			g.gets("SUBSCRIBE", "expires:0")
			g.sees(alice, remy+"/sip", "unavailable")
			g.until("the roster is mirrored", func() bool {
				both, _ := roster.Own(g.machine, jid.MustParse(remy), jid.MustParse(sipAlice))
				to, _ := roster.Own(g.machine, jid.MustParse(remy), jid.MustParse("bob@"+domain))
				return both.Sub == roster.Both && to.Sub == roster.To
			})
			g.applied()
			moved := g.login("remy/pc")
			moved.send("<presence><show>chat</show></presence>")
			g.sees(alice, remy+"/pc", "<show>chat")
			g.sees(moved, "<presence", sipAlice+"/desk")
		})
	}
}

// TestSIPAdvancedRouting: the dialogs of online users follow the list of Microsoft users.
func TestSIPAdvancedRouting(t *testing.T) {
	t.Parallel()
	const remy = "remy@" + domain
	g := newSIPRig(t, 2)
	g.listen("")
	g.set("routes", domain+"=tcp://"+g.peerAt)
	g.set("peer_networks", domain+"=127.0.0.1")
	g.set("intradomain", domain+"=advanced")
	change := func(verb string) {
		operate[sipfederation.Changed](g.world, "sipfederation."+verb, &sipfederation.UserList{Addresses: []string{remy}})
		g.applied()
	}
	change("add-users")
	alice, link := g.login("alice/desk"), g.dial(1, nil)
	alice.send("<presence/>")
	g.sees(alice, "<presence", sipAlice)
	g.befriend(alice, link, remy)

	change("remove-users")
	g.gets("NOTIFY", "terminated")
	g.gets("SUBSCRIBE", "expires:0")
	g.sees(alice, remy+"/sip", "unavailable")

	change("add-users")
	link.notify("200", g.gets("SUBSCRIBE sip:"+remy), "active", "open", "<r:away/>")
	g.sees(alice, remy+"/sip", "<show>away")
}

// TestSIPFederationPolicy: messages are recorded in both directions, and neither they nor presence cross a wall.
func TestSIPFederationPolicy(t *testing.T) {
	g, alice := federatedWith(t, 1, "simple")
	g.startRecording(true)
	g.applied()
	link := g.partner(1)
	g.befriend(alice, link, sipPat)
	exchange := func(text string) {
		link.want("200", "MESSAGE", sipPat, sipAlice, text)
		g.sees(alice, "<body>"+text)
		chatTo(alice, sipPat, text)
		g.gets("MESSAGE", text)
	}
	exchange("before")

	g.do("wall.add-members", []string{"group=research", "users=" + sipAlice})
	g.do("wall.set", []string{"name=deal", "side_a=group:research", "side_b=domain:" + sipPartner})
	g.gets("NOTIFY", "active", sipShut)
	g.gets("SUBSCRIBE", "expires:0")
	g.sees(alice, sipPat, "unavailable")
	awaitRecord := func(record string) { // a refusal does not wait for its record
		g.until("the attempt is recorded", func() bool { return slices.Contains(g.recorded(1), record) })
	}
	link.want("403", "MESSAGE", sipPat, sipAlice, "secret")
	awaitRecord("stopped-wall pat>alice secret")
	link.want("403", "INVITE", sipPat, sipAlice, "v=0\r\nm=message 5060 sip null\r\n", "Content-Type: application/sdp")
	chatTo(alice, sipPat, "secret")
	g.sees(alice, "<message", "policy-violation")
	awaitRecord("stopped-wall alice>pat secret")

	g.do("wall.delete", []string{"name=deal"})
	g.gets("NOTIFY", sipOpen)
	g.gets("SUBSCRIBE sip:" + sipPat)
	exchange("after")
	want := []string{"chat pat>alice before", "chat alice>pat before", "stopped-wall pat>alice secret", "stopped-wall alice>pat secret", "chat pat>alice after", "chat alice>pat after"}
	if got := slices.DeleteFunc(g.recorded(1), func(r string) bool { return !strings.HasPrefix(r, "chat ") && !strings.HasPrefix(r, "stopped") }); !slices.Equal(got, want) {
		t.Errorf("recorded %q, want %q", got, want)
	}
}

// TestWallBouncesQueuedMessage: the sender learns that a new wall has stopped a message in the outbound queue.
func TestWallBouncesQueuedMessage(t *testing.T) {
	g, alice := federatedWith(t, 2, "simple")
	var tried atomic.Bool
	g.answerWith(func(sipMessage) string { tried.Store(true); return "503 Service Unavailable" })
	alice.send("<message type='chat' id='queued' to='" + sipPat + "'><body>hello</body></message>")
	g.until("the message is queued", tried.Load)
	g.do("wall.add-members", []string{"group=research", "users=" + sipAlice})
	g.do("wall.set", []string{"name=deal", "side_a=group:research", "side_b=domain:" + sipPartner})
	g.sees(alice, `id="queued"`, "policy-violation")
}

// TestSIPFederationDNS: the suggested zone has the SRV record for IM and email domains, once a partner is listed.
func TestSIPFederationDNS(t *testing.T) {
	t.Parallel()
	g := newSIPRig(t, 1)
	n, _ := cluster.NodeByID(g.machine, 1)
	g.must(cluster.UpdateEntry(1, n.ClusterAddr, map[string]string{"sip_federation": "imp1.example.com:5061"}))
	g.must(config.SetEntry("federation.email_domains", "mail.example", 0))
	zone := func() string {
		return fmt.Sprint(operate[federationapi.Records](g.world, "federation.dns", &operation.None{}))
	}
	if got := zone(); strings.Contains(got, "_sipfederationtls") {
		t.Errorf("without a partner: %s", got)
	}
	g.federate("simple")
	const target = ". 3600 IN SRV 10 10 5061 imp1.example.com."
	got := zone()
	if wantIn(t, got, "_sipfederationtls._tcp."+domain+target, "_sipfederationtls._tcp.mail.example"+target); strings.Contains(got, "_sipfederationtls._tcp.conference") {
		t.Errorf("the MUC service has a record: %s", got)
	}
}

var sipSubscriptions = flag.Int("sip-subscriptions", 0, "how many subscriptions BenchmarkSIPFederation makes")

// BenchmarkSIPFederation reports the heap per subscription on one node, half in each direction, and the time to take all over.
func BenchmarkSIPFederation(b *testing.B) {
	const contacts = 50
	users := *sipSubscriptions / 2 / contacts
	if users == 0 {
		b.Skip("run make bench NAME=sip-federation")
	}
	g := newSIPRig(b, 1)
	g.listen(sipPartner)
	var notified atomic.Int64
	subscribed := make(chan sipMessage, users*contacts)
	g.answerWith(func(m sipMessage) string {
		if strings.HasPrefix(m.first, "NOTIFY") {
			notified.Add(1)
		} else if strings.HasPrefix(m.first, "SUBSCRIBE") {
			subscribed <- m
		}
		return "200 OK"
	})
	pair := func(i int) (string, string) {
		return fmt.Sprint("user", i/contacts, "@", domain), fmt.Sprint("contact", i%5000, "@", sipPartner)
	}
	for i := range users * contacts {
		local, remote := pair(i)
		if i%contacts == 0 {
			g.addUser("user"+strconv.Itoa(i/contacts), false)
		}
		u, r := jid.MustParse(local), jid.MustParse(remote)
		for _, q := range []roster.Request{{From: u, To: r, Type: roster.Subscribe}, {From: r, To: u, Type: roster.Subscribed}, {From: r, To: u, Type: roster.Subscribe, Approve: true}} {
			g.must(roster.SubscriptionEntry(q))
		}
	}
	g.applied()
	var clients []*client
	for i := range users {
		clients = append(clients, g.login(fmt.Sprint("user", i, "/desk")))
		clients[i].send("<presence/>")
		g.sees(clients[i], "<presence")
	}
	heap := func() float64 {
		for _, c := range clients {
			c.mu.Lock()
			c.got, c.seen = nil, nil
			c.mu.Unlock()
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse)
	}
	before := heap()
	b.ResetTimer()
	g.federate("simple")
	link := g.partner(1)
	for i := range users * contacts {
		local, remote := pair(i)
		link.want("200", "SUBSCRIBE", remote, local, "", "Record-Route: <sip:edge.partner.example:5061;transport=tls;lr>")
		link.notify("200", <-subscribed, "active;expires=3600", "open", "")
	}
	g.until("all watchers are notified", func() bool { return int(notified.Load()) >= users*contacts })
	b.StopTimer()
	each := (heap() - before) / float64(2*users*contacts)
	if b.ReportMetric(each, "B/subscription"); each > 3000 {
		b.Errorf("a subscription takes %.0f bytes", each)
	}
	_ = g.services[1].Stop(context.Background())
	notified.Store(0)
	start := time.Now()
	g.start(1)
	g.until("all dialogs are taken over", func() bool { return int(notified.Load()) >= users*contacts && len(subscribed) == users*contacts })
	b.ReportMetric(time.Since(start).Seconds(), "s/takeover")
}
