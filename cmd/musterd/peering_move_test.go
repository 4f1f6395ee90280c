package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/auth"
	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	peers "muster/feature/identity/peers/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering/move"
	moves "muster/feature/peering/move/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/scram"
	"muster/internal/testutil/slow"
	"muster/log"
)

const mover = "alice@sim.test"

func controlOf(c *nodetest.Cluster) fsm.Reader { return c.AnyReady().Node().State() }

func acceptMoves(c *nodetest.Cluster, from string) {
	c.Must(config.SetEntry("peering.accept_moves_from", from, 0))
}

func startMove(from, to *nodetest.Cluster, users ...string) {
	from.MustDo("user.move", move.Request{Users: users, To: to.Name()}, nil)
}

// awaitPhase waits until the latest move of the mover is in a phase.
func awaitPhase(c *nodetest.Cluster, phase string) (p move.Progress) {
	c.Until("the move on "+c.Name()+" is "+phase, trafficWait, func() bool {
		var s move.Status
		if c.Do("move.status", move.Filter{User: mover}, &s) != nil || len(s.Moves) == 0 {
			return false
		}
		p = s.Moves[0]
		return p.Phase == phase
	})
	return p
}

// archiveOf returns the texts of a user's archive.
func archiveOf(c *nodetest.Cluster, owner string) (all []string) {
	page, _ := message.Read(c.AnyReady().Node().Router().Messages(), message.Query{Owner: owner, Max: 10_000})
	for _, m := range page.Messages {
		if found := bodyPattern.FindSubmatch(m.XML); found != nil {
			all = append(all, string(found[1]))
		}
	}
	return all
}

func numbered(prefix string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("%s%03d", prefix, i))
	}
	return all
}

// expectOnce waits for messages and checks that none came twice.
func expectOnce(t *testing.T, cl *nodetest.Client, prefix string, want []string) {
	t.Helper()
	for _, body := range want {
		cl.Expect("<body>" + body + "<")
	}
	time.Sleep(5 * time.Second)
	if got := slices.Sorted(slices.Values(bodiesOf(cl, prefix))); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("%s received %v, want %v", cl.Name(), got, want)
	}
}

func TestMovedUserKeepsEverything(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := m.Add("a", 1), m.Add("b", 1), m.Add("c", 1)
		a.CreateUsers("alice", "anne", "amy")
		b.CreateUsers("bob")
		c.CreateUsers("carol", "cleo")
		m.Peer(a, b, c)
		acceptMoves(b, "a")
		v256, v1, _ := auth.Policy{}.Verifiers("correct horse", scram.MinIterations)
		a.Must(user.PasswordEntry(mover, v256, v1), user.UpdateEntry(mover, user.Update{Admin: new(true)}), user.UpdateEntry("anne@sim.test", user.Update{Admin: new(true)}))
		a.Must(config.SetEntry("compliance.enabled", "true", 0))
		alice := a.Login("alice", "desk", nil)
		contacts := []*nodetest.Client{a.Login("anne", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)}
		amy := a.Login("amy", "desk", nil) // moves too
		for _, contact := range append(contacts, amy) {
			subscribeBoth(alice, contact)
		}
		c.Login("cleo", "desk", nil).Send("<presence type='subscribe' to='" + mover + "'><status>add me</status></presence>")
		alice.Expect("add me")
		const room, roomOnB = "team@conference.sim.test", "team@conference-a.sim.test"
		createRoom(alice, room, "membersonly")
		publish := func(node, id, payload string) string {
			return "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='" + node + "'><item id='" + id + "'>" + payload + "</item></publish></pubsub>"
		}
		for _, payload := range []string{
			"<query xmlns='jabber:iq:roster'><item jid='carol@sim.test' name='Caz'><group>Sales</group></item></query>",
			"<vCard xmlns='vcard-temp'><FN>Alice A.</FN><PHOTO><TYPE>image/png</TYPE><BINVAL>aGVsbG8=</BINVAL></PHOTO></vCard>",
			"<query xmlns='jabber:iq:private'><prefs xmlns='urn:example:prefs'>dark</prefs></query>",
			"<query xmlns='jabber:iq:privacy'><list name='quiet'><item type='group' value='Sales' action='deny' order='1'><message/></item></list></query>",
			"<block xmlns='urn:xmpp:blocking'><item jid='spam@example.org'/></block>",
			"<prefs xmlns='urn:xmpp:mam:2' default='always'><never><jid>bot@example.org</jid></never></prefs>",
			publish("urn:xmpp:omemo:2:devices", "current", "<devices xmlns='urn:xmpp:omemo:2'><device id='4711'/></devices>"),
			publish("urn:xmpp:bookmarks:1", room, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'/>"),
		} {
			mustContain(t, payload, askIQ(alice, "set", "", payload), `type="result"`)
		}
		history := numbered("old", 300) // more than one batch
		for _, body := range history {
			chatTo(alice, "anne", body)
		}
		contacts[0].Expect("old299")
		alice.Send("<presence type='unavailable'/>")
		time.Sleep(time.Second)

		// Contacts on all three clusters write from before the move until after it.
		var during []string
		for i := range 40 {
			if i == 3 {
				startMove(a, b, mover, "amy@sim.test")
			}
			for _, contact := range contacts {
				during = append(during, fmt.Sprintf("new %s %02d", contact.User.Local, i))
				chatTo(contact, "alice", during[len(during)-1])
			}
			time.Sleep(130 * time.Millisecond)
		}
		awaitPhase(a, "done")
		awaitPhase(b, "done")
		if how := alice.Ended(); how != "not-authorized" {
			t.Errorf("the session on the source ended with %q", how)
		}
		if u, _ := user.Get(controlOf(b), mover); !u.Active() || u.Admin || !reflect.DeepEqual(u.SHA256, v256) {
			t.Errorf("on the target: %+v", u)
		}
		alice, amy = b.Login("alice", "desk", nil), b.Login("amy", "desk", nil)
		expectOnce(t, alice, "new", during)
		alice.Expect(`type="subscribe"`, "cleo@sim.test", "add me")
		if got := slices.Sorted(slices.Values(archiveOf(b, mover))); !slices.Equal(got, slices.Sorted(slices.Values(append(history, during...)))) {
			t.Errorf("the archive has %d of %d messages: %v", len(got), len(history)+len(during), got[:min(len(got), len(during))])
		}
		for _, contact := range append(contacts, amy) {
			showAndSee(b, alice, contact, "moved")
			showAndSee(b, contact, alice, "welcome")
			chatTo(alice, contact.User.Local, "hello")
			contact.Expect("<body>hello")
			if bounces := contact.Received("<message", `type="error"`); len(bounces) > 0 {
				t.Errorf("%s got %v", contact.Name(), bounces)
			}
		}
		items := func(node string) string {
			return "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='" + node + "'/></pubsub>"
		}
		for query, want := range map[string]string{
			"<query xmlns='jabber:iq:roster'/>":                                           "<group>Sales</group>",
			"<vCard xmlns='vcard-temp'/>":                                                 "aGVsbG8=",
			"<query xmlns='jabber:iq:private'><prefs xmlns='urn:example:prefs'/></query>": "dark",
			"<query xmlns='jabber:iq:privacy'><list name='quiet'/></query>":               `value="Sales"`,
			"<blocklist xmlns='urn:xmpp:blocking'/>":                                      "spam@example.org",
			"<prefs xmlns='urn:xmpp:mam:2'/>":                                             "bot@example.org",
			items("urn:xmpp:bookmarks:1"):                                                 roomOnB,
		} {
			mustContain(t, query, askIQ(alice, "get", "", query), want)
		}
		mustContain(t, "OMEMO devices", askIQ(contacts[2], "get", mover, items("urn:xmpp:omemo:2:devices")), "4711")
		mustContain(t, "the room", joinRoom(alice, roomOnB), `affiliation="owner"`)
		a.Until("the source has purged the archive", trafficWait, func() bool { return user.MessagesSettled(controlOf(a), mover) })
		if left, theirs := archiveOf(a, mover), archiveOf(a, "anne@sim.test"); len(left) > 0 || len(theirs) < len(history) || user.Exists(controlOf(a), mover) {
			t.Errorf("the source keeps %d messages of alice, and %d of anne", len(left), len(theirs))
		}
		if onSource, onTarget := recordsWith(a, "old000"), recordsWith(b, "old000"); onSource != 1 || onTarget != 0 {
			t.Errorf("compliance records: %d on the source, %d on the target", onSource, onTarget)
		}

		acceptMoves(a, "b")
		startMove(b, a, mover)
		a.Until("alice is back", trafficWait, func() bool { u, _ := user.Get(controlOf(a), mover); return u.Active() })
		alice = a.Login("alice", "desk", nil)
		mustContain(t, "bookmarks", askIQ(alice, "get", "", items("urn:xmpp:bookmarks:1")), room)
		showAndSee(a, alice, contacts[2], "back")
		if got := archiveOf(a, mover); len(got) != len(history)+len(during)+4 {
			t.Errorf("after moving back, the archive has %d messages", len(got))
		}
	})
}

// Several messages arrive in each round trip between the clusters, until the move has ended on both.
func TestMoveEndsWhileMessagesArrive(t *testing.T) {
	slow.Test(t)
	for _, event := range []string{"none", "target crash", "source crash", "cancellation"} {
		t.Run(event, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b := m.Add("a", 1), m.Add("b", 1)
				a.CreateUsers("alice", "anne")
				m.Peer(a, b)
				acceptMoves(b, "a")
				anne, home := a.Login("anne", "desk", nil), b
				a.SetDelay(150*time.Millisecond, time.Millisecond)
				bodies, sent := numbered("busy", 600), 0
				sendUntil := func(what string, reached func() bool) {
					t.Helper()
					for ; !reached(); sent++ {
						if sent == len(bodies) {
							t.Fatalf("timed out waiting until %s: %v", what, moves.Active(controlOf(a), mover))
						}
						chatTo(anne, "alice", bodies[sent])
						time.Sleep(100 * time.Millisecond)
					}
				}
				startMove(a, b, mover)
				sendUntil("a batch is copied", func() bool { return moves.Active(controlOf(a), mover).GetForwarded() > 0 })
				switch event {
				case "target crash":
					b.KillAll()
					b.StartAll()
				case "source crash":
					sendUntil("the account has left", func() bool { return user.Departing(controlOf(a), mover) })
					a.KillAll()
					a.StartAll()
					anne = a.Login("anne", "phone", nil)
				case "cancellation":
					a.MustDo("move.cancel", move.Cancellation{All: true}, nil)
					home = a
				}
				sendUntil("the move has ended", func() bool { return !user.Moving(controlOf(a), mover) && !user.Moving(controlOf(b), mover) })
				alice, want := home.Login("alice", "desk", nil), bodies[:sent]
				expectOnce(t, alice, "busy", want)
				if got, archived := bodiesOf(alice, "busy"), archiveOf(home, mover); !slices.Equal(got, want) || !slices.Equal(archived, want) {
					t.Errorf("of %d messages, received %v, archived %v", sent, got, archived)
				}
			})
		})
	}
}

func TestMoveIsRefused(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		m.Peer(a, b)
		for _, bad := range []move.Request{{Users: []string{mover}, To: "x"}, {Users: []string{mover, "nobody@sim.test"}, To: "b"}} {
			if err := a.Do("user.move", bad, nil); !fault.Is(err, fault.NotFound) || user.Moving(controlOf(a), mover) {
				t.Errorf("%v: %v", bad, err)
			}
		}
		refused := func(why string) {
			t.Helper()
			startMove(a, b, mover)
			mustContain(t, "the reason", awaitPhase(a, "cancelled").Problem, why)
			b.Until("the target has released the JID", trafficWait, func() bool { return user.MessagesSettled(controlOf(b), mover) })
			if u, _ := user.Get(controlOf(a), mover); !u.Active() {
				t.Errorf("after %q: %+v", why, u)
			}
		}
		notStarted := func(why string) {
			t.Helper()
			err := a.Do("user.move", move.Request{Users: []string{mover}, To: "b"}, nil)
			if !fault.Is(err, fault.NotAllowed) || !strings.Contains(fault.Public(err), why) || user.Moving(controlOf(a), mover) {
				t.Errorf("want a refusal with %q: %v", why, err)
			}
		}
		notStarted("peering.accept_moves_from")
		m.Cut(a, b)
		startMove(a, b, mover)
		m.Heal(a, b)
		mustContain(t, "the reason", awaitPhase(a, "cancelled").Problem, "peering.accept_moves_from")
		for _, method := range []string{"move.account", "move.messages", "move.profile", "move.finish"} {
			peer, _ := peeringOf(a.AnyReady()).PeerByName("b")
			if _, err := peeringOf(a.AnyReady()).Call(t.Context(), peer.ID, method, []byte(`{"ID":1,"User":"eve@sim.test"}`)); !fault.Is(err, fault.Gone) {
				t.Errorf("%s without an offer: %v", method, err)
			}
		}

		acceptMoves(b, "a")
		a.Must(config.SetEntry("ldap.accounts_interval", "0s", 0), config.SetEntry("ldap.servers", "ldaps://127.0.0.1:1", 0)) // never contacted
		refused("LDAP")
		a.Must(config.ResetEntry("ldap.servers", 0))
		b.Must(config.SetEntry("blocking.max_blocked", "1", 0))
		askIQ(a.Login("alice", "desk", nil), "set", "", "<block xmlns='urn:xmpp:blocking'><item jid='x@example.org'/><item jid='y@example.org'/></block>")
		refused("y@example.org") // nothing is dropped to fit a quota
		b.CreateUsers("alice")
		refused("already has an account")

		b.Must(user.EraseEntry(mover), config.ResetEntry("blocking.max_blocked", 0))
		a.Must(compliance.PlaceEntry("case", "", "test", []string{mover}))
		notStarted("legal hold")
		a.Must(compliance.ReleaseEntry("case"), blocking.GroupEntry("traders", []jid.JID{nodetest.User("alice")}, nil),
			blocking.WallEntry(blocking.Wall{Name: "w", Sides: [2][]blocking.Party{{{Kind: blocking.LocalGroup, Name: "traders"}}, {{Kind: blocking.Domain, Name: "example.org"}}}}))
		time.Sleep(time.Second) // for the wall to be compiled
		notStarted("ethical wall")
		a.Must(compliance.PlaceEntry("case", "", "test", []string{mover}))
		a.MustDo("user.move", move.Request{Users: []string{mover}, To: "b", Force: true}, nil)
		awaitPhase(a, "done")
	})
}

// stalledMove starts a move that stops for half a minute while both clusters have the account, because c cannot learn of it.
// Then a contact on each cluster has written to the mover.
func stalledMove(m *nodetest.Mesh, nodesA int) (a, b, c *nodetest.Cluster, sent []string) {
	a, b, c = m.Add("a", nodesA), m.Add("b", 1), m.Add("c", 1)
	a.CreateUsers("alice", "anne")
	b.CreateUsers("bob")
	c.CreateUsers("carol")
	m.Peer(a, b, c)
	acceptMoves(b, "a")
	anne, bob, carol := a.Login("anne", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)
	chatTo(anne, "alice", "m before")
	time.Sleep(time.Second)
	m.Cut(b, c)
	startMove(a, b, mover)
	b.Until("the target has the account", trafficWait, func() bool { return user.Exists(controlOf(b), mover) })
	time.Sleep(time.Second)
	for _, contact := range []*nodetest.Client{anne, bob, carol} {
		chatTo(contact, "alice", "m "+contact.User.Local)
	}
	anne.Send("<presence type='subscribe' to='" + mover + "'/>")
	time.Sleep(time.Second)
	return a, b, c, []string{"m before", "m anne", "m bob", "m carol"}
}

func TestAttachedUserDoesNotMove(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c, _ := stalledMove(m, 1)
		password := user.Verifier{Iterations: 4096, Salt: make([]byte, 16), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}
		a.Must(user.ResetEntry(mover, password, user.Verifier{}, user.Retained{}, true))
		m.Heal(b, c)

		mustContain(t, "the reason", awaitPhase(a, "cancelled").Problem, "help desk")
		awaitPhase(b, "cancelled")
		if u, _ := user.Get(controlOf(a), mover); !u.Active() || !u.Directory.Attached || user.Exists(controlOf(b), mover) {
			t.Errorf("the account must stay attached, and only on the source: %+v", u)
		}

		err := a.Do("user.move", move.Request{Users: []string{mover}, To: "b", Force: true}, nil)
		if !fault.Is(err, fault.NotAllowed) || !strings.Contains(fault.Public(err), "help desk") {
			t.Errorf("another move: %v", err)
		}
	})
}

func TestSuspensionCancelsMove(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c, _ := stalledMove(m, 1)
		u, _ := user.Get(controlOf(a), mover)
		a.Must(user.DirectoryEntry(u, user.Directory{Status: user.DirectoryMissing, ID: "entry"}))
		m.Heal(b, c)

		mustContain(t, "the reason", awaitPhase(a, "cancelled").Problem, "suspended")
		awaitPhase(b, "cancelled")
		if u, ok := user.Get(controlOf(a), mover); !ok || u.Active() || user.Exists(controlOf(b), mover) {
			t.Errorf("the account must stay suspended, and only on the source: %+v", u)
		}
	})
}

func TestInterruptedMoveResumes(t *testing.T) {
	slow.Test(t)
	for name, tt := range map[string]struct {
		nodes     int
		interrupt func(t *testing.T, m *nodetest.Mesh, a, b *nodetest.Cluster)
	}{
		"both are killed": {1, func(_ *testing.T, _ *nodetest.Mesh, a, b *nodetest.Cluster) {
			a.KillAll()
			b.KillAll()
			a.StartAll()
			awaitPhase(a, "switching")
			b.StartAll()
			awaitPhase(a, "forwarding")
			a.KillAll()
			a.StartAll()
		}},
		"source nodes fail in turn": {3, func(_ *testing.T, _ *nodetest.Mesh, a, _ *nodetest.Cluster) {
			for _, h := range a.Hosts() {
				h.Kill(100)
				time.Sleep(8 * time.Second)
				a.StartAll()
			}
		}},
		"the link is cut after the handover": {1, func(t *testing.T, m *nodetest.Mesh, a, b *nodetest.Cluster) {
			awaitPhase(a, "forwarding")
			m.Cut(a, b)
			for _, c := range []*nodetest.Cluster{a, b} {
				if err := c.Do("move.cancel", move.Cancellation{Users: []string{mover}}, nil); !fault.Is(err, fault.Conflict) {
					t.Errorf("cancelling on %s: %v", c.Name(), err)
				}
			}
			a.Until("the status names the cause", trafficWait, func() bool { return awaitPhase(a, "forwarding").Problem != "" })
			m.Heal(a, b)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c, sent := stalledMove(m, tt.nodes)
				tt.interrupt(t, m, a, b)
				m.Heal(b, c)
				awaitPhase(a, "done")
				awaitPhase(b, "done")
				alice := b.Login("alice", "desk", nil)
				expectOnce(t, alice, "m ", sent)
				alice.Expect(`type="subscribe"`, "anne@sim.test")
				if got := archiveOf(b, mover); len(got) != len(sent) {
					t.Errorf("archive: %v", got)
				}
			})
		})
	}
}

func TestCancelledMoveReturnsMessages(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, _, sent := stalledMove(m, 1)
		m.Cut(a, b)
		a.MustDo("move.cancel", move.Cancellation{All: true}, nil)
		alice := a.Login("alice", "desk", nil)
		alice.Expect("m before")
		m.Heal(a, b)
		mustContain(t, "the reason", awaitPhase(b, "cancelled").Problem, "administrator")
		expectOnce(t, alice, "m ", sent)
		b.Until("the target has purged its copy", trafficWait, func() bool { return user.MessagesSettled(controlOf(b), mover) })
		if left := archiveOf(b, mover); len(left) > 0 || user.Exists(controlOf(b), mover) {
			t.Errorf("the target keeps the account or %v", left)
		}
	})
}

func TestRemovingThePeerEndsAMove(t *testing.T) {
	slow.Test(t)
	for phase, keeper := range map[string]int{"switching": 0, "forwarding": 1} {
		t.Run(phase, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, _, _ := stalledMove(m, 1)
				awaitPhase(a, phase)
				m.Cut(a, b)
				both := []*nodetest.Cluster{a, b}
				for i, c := range both {
					c.Must(removalOf(c, both[1-i].Name()))
				}
				for i, c := range both {
					c.Until("the move has ended", trafficWait, func() bool { return moves.Active(controlOf(c), mover) == nil })
					if u, exists := user.Get(controlOf(c), mover); exists != (i == keeper) || exists && !u.Active() {
						t.Errorf("on %s: %+v", c.Name(), u)
					}
				}
				both[keeper].Login("alice", "desk", nil).Expect("m before")
			})
		})
	}
}

func removalOf(c *nodetest.Cluster, peer string) *log.Entry {
	p, _ := peeringOf(c.AnyReady()).PeerByName(peer)
	return peers.RemoveEntry(p.ID)
}

func rosterOf(c *nodetest.Cluster, owner string) string {
	var all []string
	for _, i := range roster.OwnItems(controlOf(c), nodetest.User(owner)) {
		all = append(all, i.Contact.String()+" "+i.Sub.String())
	}
	return strings.Join(all, ", ")
}

// The source stores a message, and its acknowledgement never reaches the sending cluster.
func TestMoveRepeatsNoUnacknowledgedMessage(t *testing.T) {
	slow.Test(t)
	for name, readBefore := range map[string]bool{"offline": false, "read before the move": true} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c := meshOfThree(m, 1, 1)
				acceptMoves(b, "a")
				carol := c.Login("carol", "desk", nil)
				want := []string{"m stored", "m unsent"}

				m.Net.Cut(a.AnyReady().Name, c.AnyReady().Name)
				chatTo(carol, "alice", want[0])
				a.Until("the source has the message", trafficWait, func() bool { return len(archiveOf(a, mover)) == 1 })
				m.Cut(a, c)
				chatTo(carol, "alice", want[1])

				unread := want
				if readBefore {
					expectOnce(t, a.Login("alice", "desk", nil), "m ", want[:1])
					unread = want[1:]
				}

				startMove(a, b, mover)
				awaitPhase(a, "done")
				m.Heal(a, c)
				expectOnce(t, b.Login("alice", "desk", nil), "m ", unread)
				if got := archiveOf(b, mover); !slices.Equal(got, want) {
					t.Errorf("the archive has %v", got)
				}
				if got := carol.Received(`type="error"`); got != nil {
					t.Errorf("the sender received %v", got)
				}
			})
		})
	}
}
