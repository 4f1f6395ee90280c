package scenarios_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/presence/pws"
	pwsstate "muster/feature/presence/pws/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/router/stanza"
)

const (
	temporaryNode = "http://webex.com/connect/temp-presence"
	watchBob      = "<iq type='set' id='w'><watch xmlns='urn:muster:chat'><item jid='bob@example.com'/><item jid='@'/></watch></iq>"
)

// wantTemporary checks the status text or type of the last temporary presence event; "" for no event.
func (c *client) wantTemporary(want string) {
	c.w.t.Helper()
	c.w.settle()
	got := ""
	for _, p := range c.take() {
		if ch, ok := p.Child(stanza.NSPubSubEvent, "event"); ok && p.Type == stanza.TypeHeadline {
			presence := p.Element(ch).Find(stanza.NSPubSubEvent, "items").Find(stanza.NSPubSubEvent, "item").Find(stanza.NSClient, "presence")
			got = presence.Attr("type") + presence.Find(stanza.NSClient, "status").Text()
		}
	}
	if got != want {
		c.w.t.Fatalf("the temporary presence is %q, want %q", got, want)
	}
}

func temporaryWorld(t *testing.T, play func(w *world, alice, bob *client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		for _, line := range []string{"users alice bob", "home alice 2", "home bob 3", "set presence.auto_approve true", "online alice/desk 1", "online bob/pad 3"} {
			w.step(line)
		}
		play(w, w.client("alice/desk"), w.client("bob/pad"))
	})
}

func TestTemporaryPresencePolicy(t *testing.T) {
	temporaryWorld(t, func(w *world, alice, bob *client) {
		block := func(c *client, verb, name string) func() {
			return func() {
				c.send("<iq type='set' id='b'><" + verb + " xmlns='urn:xmpp:blocking'><item jid='" + name + "@example.com'/></" + verb + "></iq>")
			}
		}
		step := func(line string) func() { return func() { w.step(line) } }
		right := func(on bool) func() {
			return func() { w.must(user.UpdateEntry("bob@example.com", user.Update{Presence: &on})) }
		}
		w.step("set presence.auto_approve false")
		alice.send(watchBob)
		alice.wantTemporary("")
		w.step("set presence.auto_approve true")
		alice.wantTemporary("Available")
		bob.quiet("bob")
		for _, c := range []struct {
			name       string
			hide, show func()
		}{
			{"blocked", block(bob, "block", "alice"), block(bob, "unblock", "alice")},
			{"blocking", block(alice, "block", "bob"), block(alice, "unblock", "bob")},
			{"invisible", bob.goInvisible, func() { bob.privacy("<active/>") }},
			{"own list", func() {
				alice.privacy("<list name='quiet'><item action='deny' order='1'><presence-in/></item></list>")
				alice.privacy("<active name='quiet'/>")
			}, func() { alice.privacy("<active/>") }},
			{"wall", w.separate, step("do wall.delete name=deal")},
			{"setting", step("set presence.auto_approve false"), step("set presence.auto_approve true")},
			{"right", right(false), right(true)},
		} {
			t.Log(c.name)
			c.hide()
			alice.wantTemporary("unavailable")
			bob.send("<presence><status>" + c.name + "</status></presence>")
			alice.wantTemporary("")
			c.show()
			alice.wantTemporary(c.name)
			w.step("wait 10s")
		}
	})
}

// TestTemporaryPresenceOfJabber subscribes with capabilities, across a failover.
func TestTemporaryPresenceOfJabber(t *testing.T) {
	temporaryWorld(t, func(w *world, alice, bob *client) {
		features := []string{stanza.NSCaps, temporaryNode + "+notify"}
		subscribe := "<presence to='bob@example.com'><c xmlns='" + stanza.NSCaps + "' hash='sha-1' node='urn:test' ver='" + verOf(features) + "'/></presence>"
		alice.send(subscribe)
		alice.explain(alice.take()[0], features)
		alice.wantTemporary("Available")
		w.step("kill 2")
		w.step("wait 10s")
		w.step("phone bob desk on-the-phone")
		alice.wantTemporary("On the phone")
		alice.send("<presence to='bob@example.com'/>")
		w.step("phone bob desk hangs-up")
		alice.wantTemporary("")
		alice.send(watchBob)
		alice.wantTemporary("Available")
		w.step("close bob/pad")
		alice.wantTemporary("unavailable")
	})
}

// TestEndedLookUpsFreeTheirPlaces: Cisco's library ends a temporary subscription with available presence.
func TestEndedLookUpsFreeTheirPlaces(t *testing.T) {
	temporaryWorld(t, func(w *world, alice, bob *client) {
		features := []string{stanza.NSCaps, temporaryNode + "+notify"}
		caps := "<c xmlns='" + stanza.NSCaps + "' hash='sha-1' node='urn:test' ver='" + verOf(features) + "'/>"
		presences := func(c *client) (types []string) {
			w.settle()
			for _, p := range c.take() {
				if p.Kind == stanza.KindPresence {
					types = append(types, p.Type)
				}
			}
			return types
		}
		for _, line := range []string{"set presence.max_directed 10", "users carol dave", "online carol/pad 3", "online dave/pad 3"} {
			w.step(line)
		}
		carol, dave := w.client("carol/pad"), w.client("dave/pad")

		alice.send("<presence to='bob@example.com'>" + caps + "</presence>")
		alice.explain(alice.take()[0], features)
		alice.send("<presence to='bob@example.com'/>")
		alice.send("<presence to='carol@example.com'/>")                      // ordinary directed presence
		alice.send("<presence to='dave@example.com'>" + caps + "</presence>") // a subscription that goes on
		w.step("kill 2")
		w.step("wait 10s")
		for _, c := range []*client{alice, bob, carol, dave} {
			presences(c)
		}

		for i := range 30 {
			name := "colleague" + strconv.Itoa(i)
			w.step("users " + name)
			alice.send("<presence to='" + name + "@example.com'>" + caps + "</presence>")
			alice.send("<presence to='" + name + "@example.com'/>")
		}
		if got := presences(alice); len(got) > 0 {
			t.Errorf("the look-ups drew presence of the types %q", got)
		}
		if got := presences(bob); !slices.Equal(got, []string{stanza.TypeUnavailable}) {
			t.Errorf("the user whose place was freed got %q, want unavailable", got)
		}
		if got := slices.Concat(presences(carol), presences(dave)); len(got) > 0 {
			t.Errorf("directed presence that is in use was withdrawn: %q", got)
		}
	})
}

// TestSubscriptionsEndWithWatchedAccount covers temporary and Presence Web Service subscriptions.
func TestSubscriptionsEndWithWatchedAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		steps := func(lines ...string) {
			for _, line := range lines {
				w.step(line)
			}
		}
		steps("users alice bob", "set presence.auto_approve true", "online alice/desk 1", "online bob/pad 1")
		alice, bob, hash := w.client("alice/desk"), "bob@"+domain, pwsstate.HashPassword("secret")
		app := &pwsstate.Session{Application: "crm", Id: []byte("application1")}
		session := &pwsstate.Session{Application: "crm", User: "alice@" + domain, Id: []byte("user-session")}
		w.must(pwsstate.CreateApplicationEntry("crm", "", hash))
		w.must(pwsstate.LoginEntry(app, hash, false))
		w.must(pwsstate.LoginEntry(session, app.Id, false))
		w.must(pwsstate.EndpointEntry(&pwsstate.EndpointChange{Session: app, Url: "https://crm.invalid", Seconds: 3600}))
		f := featureOf[*pws.Feature](w.node)
		subscribe := func(id uint32, want string, add ...string) {
			t.Helper()
			w.must(pwsstate.SubscriptionEntry(&pwsstate.SubscriptionChange{Session: session, Id: id, Endpoint: 1, Seconds: 3600, Add: add}))
			w.settle()
			got, err := f.Read(t.Context(), pwsapi.Session{Application: "crm", User: jid.MustParse(session.User)}, 1)
			if err != nil || got[len(got)-1].Basic != want {
				t.Fatalf("the subscription shows %v, %v; want bob %s", got, err, want)
			}
		}
		alice.send(watchBob)
		alice.wantTemporary("Available")
		subscribe(0, pwsapi.Available, bob)

		w.must(user.EraseEntry(bob))
		alice.wantTemporary("unavailable")
		steps("wait 10s", "users bob", "online bob/new 1")
		alice.wantTemporary("")
		subscribe(1, pwsapi.Unknown, "ann@"+domain)

		alice.send(watchBob)
		alice.wantTemporary("Available")
		subscribe(1, pwsapi.Available, bob)
	})
}

func TestStatusExpiry(t *testing.T) {
	temporaryWorld(t, func(w *world, alice, bob *client) {
		expiring := func() {
			at := time.Now().Add(time.Minute).UTC().Format(time.RFC3339)
			alice.send("<presence><show>dnd</show><status>lunch</status><expires xmlns='urn:muster:chat' at='" + at + "'/></presence>")
		}
		bob.send(strings.Replace(watchBob, "bob@", "alice@", 1))
		expiring()
		w.step("kill 2")
		w.step("wait 30s")
		bob.wantTemporary("lunch")
		w.step("wait 31s")
		bob.wantTemporary("Available")
		expiring()
		alice.send("<presence><status>for good</status></presence>")
		w.step("wait 61s")
		bob.wantTemporary("for good")
	})
}
