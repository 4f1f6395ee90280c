package scenarios_test

import (
	"fmt"
	"strings"
	"testing"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router/stanza"
)

// serviceRig is the pubsub service of a cluster of three, with alice, bob, carol and the administrator root online.
type serviceRig struct{ *mucRig }

const serviceDomain = "pubsub.example.com"

func withService(t *testing.T, name string, play func(s serviceRig)) {
	t.Run(name, func(t *testing.T) {
		withPartner(t, func(w *world, p *partner) {
			w.step("users bob carol")
			w.step("admin root spare")
			for _, name := range []string{"alice", "bob", "carol", "root"} {
				w.step("online " + name + "/pc")
			}
			play(serviceRig{&mucRig{world: w, t: w.t.(*testing.T), partner: p, room: jid.JID{Domain: serviceDomain}}})
		})
	})
}

func (s serviceRig) ask(who, typ, inner string) string {
	return s.iq(who, typ, "<pubsub xmlns='"+stanza.NSPubSub+"'>"+inner+"</pubsub>")
}

func (s serviceRig) asOwner(who, typ, inner string) string {
	return s.iq(who, typ, "<pubsub xmlns='"+stanza.NSPubSubOwner+"'>"+inner+"</pubsub>")
}

// create takes options without their prefix: "access_model=open".
func (s serviceRig) create(who, node, options string) string {
	return s.ask(who, "set", "<create node='"+node+"'/><configure>"+dataForm("pubsub#", options)+"</configure>")
}

func (s serviceRig) publish(who, node, id string) string {
	return s.ask(who, "set", "<publish node='"+node+"'><item id='"+id+"'><x xmlns='urn:test'>text of "+id+"</x></item></publish>")
}

func (s serviceRig) subscribe(who, node string) string {
	return s.ask(who, "set", "<subscribe node='"+node+"' jid='"+bareOf(who)+"'/>")
}

func (s serviceRig) read(who, node string) string {
	return s.ask(who, "get", "<items node='"+node+"'/>")
}

func (s serviceRig) setAffiliation(owner, node, who, affiliation string) string {
	return s.asOwner(owner, "set", "<affiliations node='"+node+"'><affiliation jid='"+bareOf(who)+"' affiliation='"+affiliation+"'/></affiliations>")
}

func bareOf(who string) string {
	if who == remoteUser {
		return "dan@partner.example"
	}
	return who + "@" + domain
}

// notified checks that each user received exactly one stanza with that text since the last call.
func (s serviceRig) notified(text string, users ...string) {
	s.t.Helper()
	for _, who := range users {
		if got := s.received(who); strings.Count(got, text) != 1 {
			s.t.Errorf("%s did not receive %q once: %s", who, text, got)
		}
	}
}

func TestPubSubService(t *testing.T) {
	withService(t, "life of a node", func(s serviceRig) {
		s.has(s.send("bob", "<iq type='get' id='d' to='example.com'>%s</iq>", itemsQuery), `jid="pubsub.example.com"`)
		s.has(s.iq("bob", "get", infoQuery), `category="pubsub" type="service"`, "#instant-nodes")
		s.has(s.asOwner("bob", "get", "<default/>"), "<value>open</value>", "<value>100</value>")
		s.has(s.ask("alice", "set", "<create/>"), iqAccepted, `<create node="`)
		s.has(s.create("alice", "news", "title=News max_items=2"), iqAccepted)
		s.has(s.create("bob", "news", ""), "<conflict")
		s.has(s.create("bob", "tree", "node_type=collection"), `feature="collections"`)
		s.has(s.publish("alice", "news", "1"), `<item id="1"`)
		s.has(s.subscribe("bob", "news"), `subscription="subscribed"`, "text of 1", "<delay")
		s.has(s.subscribe(remoteUser, "news"), "<forbidden")
		s.setAffiliation("alice", "news", remoteUser, "member")
		s.has(s.subscribe(remoteUser, "news"), `subscription="subscribed"`, "text of 1")
		s.has(s.publish("bob", "news", "no"), "<forbidden")
		s.lacks(s.publish("alice", "news", "2"), "<event") // an owner is not subscribed implicitly
		s.notified("text of 2", "bob", remoteUser)
		s.lacks(s.received("carol"), "<event")
		s.publish("alice", "news", "3")
		items := s.read("carol", "news")
		s.has(items, "text of 2", "text of 3", `publisher="alice@example.com"`)
		s.lacks(items, "text of 1")
		s.has(s.iq("carol", "get", itemsQuery), `node="news" name="News"`)
		s.has(s.iq("carol", "get", "<query xmlns='"+stanza.NSDiscoInfo+"' node='news'/>"), `type="leaf"`, "#meta-data")
		s.has(s.iq("carol", "get", "<query xmlns='"+stanza.NSDiscoItems+"' node='news'/>"), `name="3"`)
		s.has(s.ask("bob", "get", "<subscriptions/>"), `node="news" jid="bob@example.com"`)
		s.has(s.ask("alice", "get", "<affiliations/>"), `node="news" affiliation="owner"`)
		s.has(s.ask("alice", "set", "<retract node='news'><item id='3'/></retract>"), iqAccepted)
		s.notified(`<retract id="3"`, "bob", remoteUser)
		for _, inner := range []string{"<purge node='news'/>", "<delete node='news'/>", "<configure node='news'/>", "<affiliations node='news'/>", "<subscriptions node='news'/>"} {
			s.has(s.asOwner("root", "set", inner), "<forbidden")
		}
		s.has(s.asOwner("alice", "set", "<purge node='news'/>"), iqAccepted)
		s.notified(`<purge node="news"`, "bob", remoteUser)
		s.has(s.asOwner("alice", "set", "<delete node='news'/>"), iqAccepted)
		s.notified(`<delete node="news"`, "bob", remoteUser)
		s.has(s.read("alice", "news"), "<item-not-found")
		s.has(s.publish("carol", "news", "4"), iqAccepted) // creates another node of that name
		s.lacks(s.received("bob"), "<event")
	})
	withService(t, "pipelined requests", func(s serviceRig) {
		alice := s.client("alice/pc")
		for i, inner := range []string{"<create node='n'/>", "<publish node='n'><item id='a'><x xmlns='urn:test'/></item></publish>", "<items node='n'/>"} {
			p, err := stanza.ParsePacket(fmt.Appendf(nil, "<iq type='%s' id='%d' to='%s'><pubsub xmlns='%s'>%s</pubsub></iq>", []string{"set", "set", "get"}[i], i, serviceDomain, stanza.NSPubSub, inner))
			if err != nil {
				s.t.Fatal(err)
			}
			if err := alice.session.Receive(s.t.Context(), p); err != nil {
				s.t.Fatal(err)
			}
		}
		got := s.received("alice")
		s.has(got, `<items node="n"><item id="a"`)
		s.lacks(got, "<error")
	})
	withService(t, "event types and publish options", func(s serviceRig) {
		s.create("alice", "bell", "persist_items=0 deliver_payloads=0")
		s.subscribe("bob", "bell")
		s.has(s.publish("alice", "bell", "1"), "<item-forbidden")
		s.has(s.ask("alice", "set", "<publish node='bell'/>"), iqAccepted)
		s.notified(`<items node="bell"/>`, "bob")
		const node = "urn:xmpp:bookmarks:1" // private in PEP only
		publish := func(model string) string {
			return s.ask("alice", "set", "<publish node='"+node+"'><item><x xmlns='urn:test'/></item></publish><publish-options>"+dataForm("pubsub#", "access_model="+model)+"</publish-options>")
		}
		s.has(publish("open"), iqAccepted)
		s.has(publish("whitelist"), "<precondition-not-met")
		s.has(s.read("bob", node), "urn:test")
		s.has(s.ask("alice", "set", "<publish node='"+node+"'/>"), "<item-required")
		s.has(s.ask("alice", "set", "<publish node='"+node+"'><item/></publish>"), "<payload-required")
	})
	withService(t, "affiliations", func(s serviceRig) {
		s.create("alice", "team", "access_model=whitelist")
		s.has(s.subscribe("bob", "team"), "<closed-node")
		s.lacks(s.iq("bob", "get", itemsQuery), "team")
		s.has(s.setAffiliation("alice", "team", "bob", "member"), iqAccepted)
		s.has(s.setAffiliation("alice", "team", "nobody", "member"), "<not-acceptable")
		s.has(s.subscribe("bob", "team"), iqAccepted)
		s.setAffiliation("alice", "team", remoteUser, "publisher")
		s.has(s.publish(remoteUser, "team", "1"), iqAccepted)
		s.notified("text of 1", "bob")
		s.setAffiliation("alice", "team", "bob", "none")
		s.publish("alice", "team", "2")
		s.lacks(s.received("bob"), "<event")
		s.has(s.setAffiliation("alice", "team", "alice", "none"), "<not-acceptable")
		s.has(s.asOwner("alice", "set", "<affiliations node='team'><affiliation jid='alice@example.com' affiliation='none'/>"+
			"<affiliation jid='carol@example.com' affiliation='owner'/></affiliations>"), iqAccepted)
		s.has(s.read("alice", "team"), "<closed-node")
		page := s.asOwner("carol", "get", "<affiliations node='team'/><set xmlns='"+stanza.NSRSM+"'><max>1</max><after>carol@example.com</after></set>")
		s.has(page, `jid="dan@partner.example" affiliation="publisher"`, "<last>dan@partner.example</last>")
		s.lacks(page, `affiliation="owner"`)
	})
	withService(t, "domain as outcast", func(s serviceRig) {
		ban := func(node string) {
			s.has(s.asOwner("alice", "set", "<affiliations node='"+node+"'><affiliation jid='partner.example' affiliation='outcast'/></affiliations>"), iqAccepted)
		}
		s.create("alice", "news", "publish_model=open")
		s.create("alice", "club", "access_model=authorize")
		s.subscribe(remoteUser, "news")
		ban("news")
		ban("club")
		s.publish("alice", "news", "1")
		s.lacks(s.received(remoteUser), "<event")
		s.has(s.read(remoteUser, "news"), "<forbidden")
		s.has(s.publish(remoteUser, "news", "2"), "<forbidden")
		s.has(s.subscribe(remoteUser, "club"), "<forbidden")
		s.lacks(s.iq(remoteUser, "get", itemsQuery), "<item ")
		s.has(s.read("bob", "news"), "text of 1")
		s.setAffiliation("alice", "news", remoteUser, "member")
		s.has(s.read(remoteUser, "news"), "text of 1")
	})
	withService(t, "error conditions", func(s serviceRig) {
		publish := func(size int) string {
			return s.ask("alice", "set", "<publish node='n'><item><x xmlns='urn:test'>"+strings.Repeat("x", size)+"</x></item></publish>")
		}
		s.has(publish(210_000), "<not-acceptable", "<payload-too-big")
		s.step("set pubsub.service_max_bytes 102400")
		s.has(publish(110_000), "<conflict", "<node-full")
		s.has(s.ask("bob", "set", "<unsubscribe node='n' jid='alice@example.com'/>"), "<forbidden")
	})
	withService(t, "planned change of the subscriber's home node", func(s serviceRig) {
		move := func(home int) {
			s.step("wait 11s")
			s.step(fmt.Sprint("home bob ", home))
			s.step("wait 5s")
			s.lacks(s.received("bob"), "<event")
		}
		move(1)
		s.publish("alice", "news", "0")
		s.has(s.subscribe("bob", "news"), "text of 0")
		move(2)
		s.publish("alice", "news", "1")
		s.notified("text of 1", "bob")
		move(1)
		move(3)
	})
	withService(t, "presence access model", func(s serviceRig) {
		s.step("befriend alice bob")
		s.create("alice", "friends", "access_model=presence")
		s.has(s.read("bob", "friends"), iqAccepted)
		s.has(s.read("carol", "friends"), "<presence-subscription-required")
	})
	withService(t, "approval by an owner who was offline", func(s serviceRig) {
		s.create("alice", "club", "access_model=authorize")
		s.publish("alice", "club", "1")
		s.step("close alice/pc")
		s.has(s.subscribe("bob", "club"), `subscription="pending"`)
		s.has(s.subscribe("bob", "club"), "<pending-subscription")
		s.has(s.read("bob", "club"), "<not-subscribed")
		s.step("login alice/pc")
		s.has(s.send("alice", "<presence/>"), "#subscribe_authorization", "bob@example.com")
		form := dataForm("", "FORM_TYPE="+stanza.NSPubSub+"#subscribe_authorization pubsub#node=club pubsub#subscriber_jid=bob@example.com pubsub#allow=true")
		s.has(s.send("bob", "<message to='%s'>%s</message>", serviceDomain, form), "<forbidden")
		s.send("alice", "<message to='%s'>%s</message>", serviceDomain, form)
		s.has(s.received("bob"), `subscription="subscribed"`, "text of 1")
		s.has(s.asOwner("alice", "set", "<subscriptions node='club'><subscription jid='bob@example.com' subscription='none'/></subscriptions>"), iqAccepted)
		s.notified(`subscription="none"`, "bob")
	})
	withService(t, "last item on presence", func(s serviceRig) {
		s.create("alice", "status", "send_last_published_item=on_sub_and_presence")
		s.create("alice", "news", "")
		for _, node := range []string{"status", "news"} {
			s.subscribe("bob", node)
			s.publish("alice", node, node)
		}
		s.step("close bob/pc")
		s.step("login bob/pc")
		got := s.send("bob", "<presence/>")
		s.has(got, "text of status")
		s.lacks(got, "text of news")
	})
	withService(t, "federated users", func(s serviceRig) {
		for _, node := range []string{"news", "secret"} {
			s.create("alice", node, "")
			s.publish("alice", node, node)
		}
		affiliate := func(who, as string) {
			s.step("do pubsub.service-affiliation service=pubsub.example.com node=news jid=" + who + " affiliation=" + as)
		}
		wantNews := func(readable bool) {
			s.t.Helper()
			listed := s.iq(remoteUser, "get", itemsQuery)
			items := s.iq(remoteUser, "get", "<query xmlns='http://jabber.org/protocol/disco#items' node='news'/>")
			info := s.iq(remoteUser, "get", "<query xmlns='http://jabber.org/protocol/disco#info' node='news'/>")
			for sign, got := range map[string]string{`node="news"`: listed, "<item ": items, `"leaf"`: info, "text of news": s.read(remoteUser, "news")} {
				if strings.Contains(got, sign) != readable {
					s.t.Errorf("readable: %t, but got %s", readable, got)
				}
			}
			s.lacks(listed, "secret")
			s.has(s.read(remoteUser, "secret"), "<forbidden")
			s.has(s.read(remoteUser, "missing"), "<forbidden")
		}

		wantNews(false)
		s.has(s.subscribe(remoteUser, "news"), "<forbidden")
		for _, who := range []string{remoteJID, "partner.example"} {
			affiliate(who, "member")
			wantNews(true)
			affiliate(who, "none")
			wantNews(false)
		}

		s.step("set pubsub.service_federated true")
		s.has(s.subscribe(remoteUser, "news"), iqAccepted)
		s.must(config.ResetEntry("pubsub.service_federated", 0))
		wantNews(true)
		s.publish("alice", "news", "later")
		s.has(s.received(remoteUser), "text of later")
	})
	withService(t, "settings", func(s serviceRig) {
		s.step("set pubsub.service_federated true")
		s.has(s.create(remoteUser, "n", ""), "<forbidden")
		s.has(s.publish(remoteUser, "n", "1"), "<item-not-found")
		s.step("set pubsub.service_create administrators")
		s.has(s.create("alice", "n", ""), "<forbidden")
		s.step("set pubsub.service_max_nodes 1")
		s.has(s.create("root", "n", ""), iqAccepted)
		s.has(s.create("root", "m", ""), "<max-nodes-exceeded")
		s.subscribe(remoteUser, "n")
		s.step("set pubsub.service_federated false")
		s.publish("root", "n", "1")
		s.lacks(s.received(remoteUser), "<event")
		s.has(s.read(remoteUser, "n"), "<forbidden")
		s.lacks(s.iq(remoteUser, "get", itemsQuery), "<item ")
		s.step("set pubsub.service_enabled false")
		s.has(s.read("root", "n"), `type="error"`)
		s.step("set pubsub.service_enabled true")
		s.has(s.read("root", "n"), "text of 1")
		s.step("set components.domains " + serviceDomain)
		if s.router.Serves(serviceDomain) {
			s.t.Error("the service hides a component of its domain")
		}
	})
	withService(t, "user deleted and created again", func(s serviceRig) {
		s.create("alice", "shared", "")
		s.create("alice", "own", "")
		s.publish("alice", "shared", "1")
		s.subscribe("bob", "shared")
		s.step("delete alice")
		s.lacks(s.received("bob"), "<event")
		s.step("users alice")
		s.step("online alice/pc")
		s.has(s.read("alice", "own"), "<item-not-found")
		s.has(s.publish("alice", "shared", "2"), "<forbidden")
		items := s.read("bob", "shared")
		s.has(items, "text of 1")
		s.lacks(items, "publisher=")
		s.step("do pubsub.service-affiliation service=pubsub.example.com node=shared jid=carol@example.com affiliation=owner")
		s.has(s.publish("carol", "shared", "3"), iqAccepted)
		s.notified("text of 3", "bob")
		s.step("do pubsub.service-delete service=pubsub.example.com node=shared")
		s.notified(`<delete node="shared"`, "bob")
	})
	withService(t, "loss of the service's cluster node", func(s serviceRig) {
		home, _ := s.router.ServiceHome(s.room)
		other := home%3 + 1
		s.create("alice", "news", "")
		s.publish("alice", "news", "1")
		s.subscribe("bob", "news")
		s.setAffiliation("alice", "news", remoteUser, "member")
		s.subscribe(remoteUser, "news")
		for _, name := range []string{"alice", "bob"} {
			s.step("close " + name + "/pc")
			s.step(fmt.Sprintf("online %s/pc %d", name, other))
		}
		s.step(fmt.Sprint("kill ", home))
		s.step("wait 5s")
		s.has(s.read("bob", "news"), "text of 1")
		s.has(s.publish("alice", "news", "2"), iqAccepted)
		s.notified("text of 2", "bob", remoteUser)
	})
	withService(t, "publication while the subscriber's home node is down", func(s serviceRig) {
		home, _ := s.router.ServiceHome(s.room)
		doomed := home%3 + 1
		s.step(fmt.Sprint("home alice ", home))
		s.step(fmt.Sprint("home bob ", doomed))
		for _, name := range []string{"alice", "bob"} {
			s.step("close " + name + "/pc")
			s.step(fmt.Sprintf("online %s/pc %d", name, home))
		}
		s.create("alice", "news", "")
		s.subscribe("bob", "news")
		s.step(fmt.Sprint("die ", doomed))
		s.has(s.publish("alice", "news", "1"), iqAccepted)
		s.step(fmt.Sprint("down ", doomed))
		s.step("wait 5s")
		s.notified("text of 1", "bob")
	})
}
