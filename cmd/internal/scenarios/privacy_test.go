package scenarios_test

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/compliance/walls"
	"muster/feature/contacts/blocking/reach"
	"muster/feature/federation"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

func (c *client) privacy(child string) {
	c.send("<iq type='set' id='p'><query xmlns='jabber:iq:privacy'>" + child + "</query></iq>")
}

func (c *client) goInvisible() {
	c.privacy("<list name='invisible'><item action='deny' order='1'><presence-out/></item></list>")
	c.privacy("<active name='invisible'/>")
}

// TestSIPWatcherUnderPolicy: invisibility and walls close the document without ending the subscription.
func TestSIPWatcherUnderPolicy(t *testing.T) {
	o := newOffice(t, 1)
	bob := o.login("bob/pad")
	bob.send("<presence/>")
	o.poll("bob's presence", func() bool { return o.nodes[1].router.PresenceStore().Online(bob.session.JID().Bare()) })
	password := o.phonePassword()
	subscribe := func(want string) *phone {
		t.Helper()
		p := o.phone(1)
		got := p.login("SUBSCRIBE sip:bob@example.com", password, []string{"To: <sip:bob@example.com>", "Event: presence", p.contact()}, "")
		if !strings.HasPrefix(got.status(), want) {
			t.Fatalf("SUBSCRIBE: %s, want %s", got.status(), want)
		}
		return p
	}
	subscribe("403")
	o.must(config.SetEntry("presence.auto_approve", "true", 0))
	o.poll("the setting", func() bool { return o.nodes[1].router.Live().Bool(reach.AutoApprove) })
	p := subscribe("200")
	sees := func(basic string) {
		t.Helper()
		if m := p.notified(); !strings.Contains(m.body, "<basic>"+basic+"</basic>") || !strings.HasPrefix(m.headers["Subscription-State"], "active") {
			t.Fatalf("want %s: %+v", basic, m)
		}
	}
	sees("open")
	bob.goInvisible()
	sees("closed")
	bob.privacy("<active/>")
	sees("open")
	o.do("wall.add-members", []string{"group=research", "users=bob@example.com"})
	o.do("wall.set", []string{"name=deal", "side_a=group:research", "side_b=domain:example.com"})
	sees("closed")
	subscribe("403")
	if got := o.phone(1).login("MESSAGE sip:bob@example.com", password, []string{"To: <sip:bob@example.com>", "Content-Type: text/plain"}, "psst").status(); got != "403 Forbidden" {
		t.Errorf("MESSAGE across the wall: %s", got)
	}
	if got := o.do("wall.check", []string{"from=alice", "to=bob"}).(*walls.Reachability); got.Checks[0].Allowed {
		t.Errorf("wall.check with user names: %+v", got)
	}
	o.do("wall.delete", []string{"name=deal"})
	sees("open")
}

// TestWallCoversRoomAdministration: no reason or description of an absent admin or owner reaches the other side,
// nor the history of a renamed author.
func TestWallCoversRoomAdministration(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.addUser("carol", false)
		room := roomAt(t, w, 3)
		alice, bob, carol := w.login("alice/x"), w.login("bob/x"), w.login("carol/x")
		w.do("wall.add-members", []string{"group=a", "users=bob@example.com"})
		w.do("wall.add-members", []string{"group=b", "users=carol@example.com"})
		w.do("wall.set", []string{"name=deal", "side_a=group:a", "side_b=group:b"})
		enter(w, room, "alice/x", "bob/x")
		affiliate := func(by *client, name, as, reason string) {
			by.send("<iq type='set' id='a' to='" + room.String() + "'><query xmlns='http://jabber.org/protocol/muc#admin'><item jid='" +
				name + "@example.com' affiliation='" + as + "'><reason>" + reason + "</reason></item></query></iq>")
			w.settle()
		}
		got := func(c *client) (all string) {
			for _, p := range c.take() {
				all += string(p.AppendTo(nil))
			}
			return all
		}
		affiliate(alice, "carol", "admin", "")
		bob.take()
		for _, name := range []string{"bob", "dave"} {
			affiliate(carol, name, "member", "buy now")
			if answer, seen := got(carol), got(bob); !strings.Contains(answer, router.WallText) || seen != "" {
				t.Errorf("the admin got %q, the occupant %q", answer, seen)
			}
		}
		affiliate(alice, "carol", "owner", "")
		if seen := got(bob); !strings.Contains(seen, router.WallText) {
			t.Errorf("the occupant stays under an owner from the other side: %q", seen)
		}

		affiliate(alice, "carol", "none", "")
		enter(w, room, "carol/x")
		say(w, "carol/x", room, "by carol")
		say(w, "alice/x", room, "by alice")
		for _, rename := range [][2]string{{"carol", "carla"}, {"carla", "cora"}} {
			w.must(user.RenameEntry(rename[0]+"@example.com", rename[1]+"@example.com"))
			if pending, ok := user.PendingRename(w.machine, rename[0]+"@example.com"); ok {
				w.must(user.RenamedEntry(pending))
			}
			w.settle()
		}
		bob.send("<presence to='" + room.String() + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		w.settle()
		if seen := got(bob); !strings.Contains(seen, "by alice") || strings.Contains(seen, "by carol") {
			t.Errorf("the history after its author was renamed: %q", seen)
		}

		w.must(user.EraseEntry("cora@example.com"))
		part(bob, room, "bob")
		knock(bob, room)
		w.settle()
		if seen := got(bob); !strings.Contains(seen, "by alice") || strings.Contains(seen, "by carol") {
			t.Errorf("the history after its author was deleted: %q", seen)
		}
	})
}

// TestRemoteWatcherUnderPolicy: a remote JID learns nothing of an invisible session, and nothing crosses a wall.
func TestRemoteWatcherUnderPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			mu  sync.Mutex
			got []string
			fed *federation.Feature
		)
		began := time.Now()
		w := newCluster(t, 1, func(n *node) {
			for _, f := range n.features {
				if found, ok := f.(*federation.Feature); ok {
					fed = found
				}
			}
			fed.Connect(router.Components{Since: func(string) time.Time { return began }, Send: func(p *stanza.Packet, _ uint64) (router.Receipt, bool) {
				mu.Lock()
				defer mu.Unlock()
				if strings.Contains(string(p.Inner), "urn:muster") {
					t.Errorf("a tag left the cluster: %s", p.Inner)
				}
				if p.Kind != stanza.KindIQ {
					got = append(got, cmp.Or(p.Type, "available"))
				}
				return router.Receipt{}, true
			}})
		})
		defer w.close()
		from := func(xml string) {
			p, _ := stanza.ParsePacket([]byte(strings.Replace(xml, " ", " from='eve@gw.bank.example' to='alice@example.com' ", 1)))
			if _, err := fed.Receive(t.Context(), []*stanza.Packet{p}, false); err != nil {
				t.Fatal(err)
			}
			w.settle()
		}
		expect := func(when, want string) {
			t.Helper()
			time.Sleep(2 * time.Second)
			mu.Lock()
			defer mu.Unlock()
			if slices.Sort(got); strings.Join(got, " ") != want {
				t.Errorf("%s: the remote side got %q, want %q", when, got, want)
			}
			got = nil
		}
		w.must(config.SetEntry("components.domains", "gw.bank.example", 0))
		w.addUser("alice", false)
		alice := w.login("alice/phone")
		alice.goInvisible()
		alice.send("<presence/>")
		from("<presence type='subscribe'/>")
		alice.send("<presence type='subscribed' to='eve@gw.bank.example'/>")
		from("<presence type='probe'/>")
		expect("invisible", "subscribed")
		alice.privacy("<active/>")
		expect("visible", "available")

		w.do("wall.set", []string{"name=deal", "side_a=domain:bank.example", "side_b=domain:example.com"})
		expect("a new wall", "unavailable")
		alice.take()
		alice.send("<presence><show>away</show></presence>")
		from("<presence type='probe'/>")
		from("<message type='chat'><body>psst</body></message>")
		expect("behind the wall", "error")
		if mine := alice.take(); len(mine) != 1 {
			t.Errorf("alice got %d stanzas, want her own presence only", len(mine))
		}
		w.do("wall.delete", []string{"name=deal"})
		expect("without the wall", "available")

		alice.privacy("<active name='invisible'/>")
		expect("invisible again", "unavailable")
		alice.send("<presence type='unavailable'><status>bye</status></presence>")
		expect("logout", "")
	})
}
