package router

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/router/stanza"
)

// bindings records the sessions that node 1's features are notified of.
type bindings struct {
	mu  sync.Mutex
	got []string
}

// Name implements Feature.

// Setup implements Feature.
func (b *bindings) Setup(reg *Registry) error {
	if reg.Router().Node() != 1 {
		return nil
	}
	reg.OnBind(func(c *Ctx) {
		state := " is new"
		if c.Session.Reattached() {
			state = " has moved"
		}
		if c.Session.Available() {
			state += ", available"
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.got = append(b.got, c.Session.JID.Local+state)
	})
	return nil
}

// TestAppearedDuringIsolation covers a session whose attach request is stuck on a cut link, and which binds and becomes
// available on its isolated node meanwhile. The home's features must be notified once it attaches.
func TestAppearedDuringIsolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heard := &bindings{}
		g := newRig(t, 2, heard)
		defer g.close()
		g.users(1, "alice")
		time.Sleep(time.Second)
		g.net.Partition([]string{"n1"}, []string{"n2"})
		alice := &client{g: g, name: "alice/a"}
		bound := make(chan *Session, 1)
		go func() {
			s, err := g.nodes[2].r.Bind(context.Background(), BindRequest{User: addr("alice"), Resource: "a", Sink: alice})
			if err != nil {
				t.Error(err)
			}
			bound <- s
		}()
		time.Sleep(time.Second)
		g.nodes[2].r.LeaderContact(IsolationAfter + time.Millisecond)
		if alice.s = <-bound; alice.s == nil {
			t.Fatal("the isolated node does not bind the session")
		}
		alice.send(presence("", 0))
		synctest.Wait()
		g.net.HealAll()
		time.Sleep(2 * time.Second)
		g.nodes[2].r.LeaderContact(0)
		time.Sleep(2 * time.Second)
		heard.mu.Lock()
		defer heard.mu.Unlock()
		if n := len(heard.got); n == 0 || heard.got[n-1] != "alice has moved, available" {
			t.Errorf("the home's features heard of %q", heard.got)
		}
	})
}

// TestPublishedDuringIsolation checks that a presence change takes effect through input replay, after the session's
// isolated node has discarded the home's update as stale.
func TestPublishedDuringIsolation(t *testing.T) {
	const delay = 10 * time.Millisecond
	for _, tc := range []struct {
		name     string
		change   *stanza.Packet
		row      bool
		priority int8
	}{
		{"available", presence("", 7), true, 7},
		{"unavailable", presence(stanza.TypeUnavailable, 0), false, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			simulate(t, 2, func(g *rig) {
				g.net.SetDelay(func(string, string) (base, jitter time.Duration) { return delay, 0 })
				g.users(1, "alice", "bob")
				time.Sleep(time.Second)
				alice, bob := g.online(1, "alice/a"), g.online(2, "bob/b")
				time.Sleep(time.Second)
				bob.send(tc.change)
				time.Sleep(delay + delay/2)
				n2 := g.nodes[2]
				n2.r.LeaderContact(IsolationAfter + time.Millisecond)
				time.Sleep(time.Second)
				n2.r.LeaderContact(0)
				time.Sleep(time.Second)
				for id, n := range g.nodes {
					if row, ok := n.Presence.Row(addr("bob"), "b"); ok != tc.row || row.Priority != tc.priority {
						t.Errorf("on node %d there is a row: %v, of priority %d", id, ok, row.Priority)
					}
				}
				bob.message("alice", "m") // the session's input has resumed
				time.Sleep(time.Second)
				alice.want("message chat bob/b m")
			})
		})
	}
}

// TestUpdatesDelayedAcrossTwoMoves covers updates that are stuck on a cut link while the user's home moves away and
// back.
func TestUpdatesDelayedAcrossTwoMoves(t *testing.T) {
	simulate(t, 3, func(g *rig) {
		g.users(1, "alice")
		g.users(3, "bob")
		g.befriend("bob", "alice")
		time.Sleep(time.Second)
		alice, bob := g.online(2, "alice/a"), g.online(3, "bob/b")
		alice.take()
		move := func(home uint32) {
			g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, home))
			time.Sleep(200 * time.Millisecond)
		}
		mark := func(home uint32, value string) {
			if err := g.nodes[home].r.actors.get(addr("alice")).SetAttrOf("alice/a", "k", value); err != nil {
				t.Fatal(err)
			}
		}
		g.net.Cut("n1", "n2")
		mark(1, "old")
		bob.send(presence(stanza.TypeUnavailable, 0))
		bob.message("alice/a", "late")
		alice.message("nobody", "bounced")
		alice.send(presence("", 1))
		time.Sleep(200 * time.Millisecond)
		move(3)
		mark(3, "new")
		bob.send(presence("", 0))
		alice.send(presence("", 2))
		time.Sleep(200 * time.Millisecond)
		alice.want("presence unavailable bob/b ", "message error nobody bounced service-unavailable", "presence - bob/b ")
		move(1)
		g.net.HealAll()
		time.Sleep(5 * time.Second)
		got := slices.DeleteFunc(alice.take(), func(s string) bool { return strings.HasPrefix(s, "message error") })
		at := g.nodes[1].r.actors.get(addr("alice")).find("a")
		row, _ := g.nodes[2].Presence.Row(addr("alice"), "a")
		if !slices.Equal(got, []string{"message chat bob/b late"}) || row.Priority != 2 || at.Priority != 2 || at.Attr("k") != "new" || alice.s.Attr("k") != "new" {
			t.Errorf("the client received %q; priority %d, at the home %d; mark %q, at the home %q", got, row.Priority, at.Priority, alice.s.Attr("k"), at.Attr("k"))
		}
	})
}

// TestReplacedWhileItsInputIsHeld checks that a session whose end event is queued behind its input is released even if
// the home moves, and that the IQ request that its client never acknowledged gets a reply.
func TestReplacedWhileItsInputIsHeld(t *testing.T) {
	simulateWith(t, 2, func(reg *Registry) {
		reg.Pipeline.Take.Add(func(c *Ctx, _ *stanza.Packet) bool {
			c.Async(func(context.Context) error { time.Sleep(time.Second); return nil }, func(*Ctx, error) {})
			return true
		})
	}, func(g *rig) {
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		old, bob := g.online(1, "alice/a"), g.online(1, "bob/b")
		old.message("bob", "held")
		unconfirmed := request("get", "alice/a", "q", "urn:x")
		unconfirmed.From = bob.s.JID()
		old.s.End(false, []*stanza.Packet{unconfirmed})
		g.online(1, "alice/a")
		g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, 2))
		time.Sleep(5 * time.Second)
		if g.nodes[1].r.sessions.Get(old.s.ID()) != nil {
			t.Error("the replaced session is still listed")
		}
		bob.want("iq error alice/a q service-unavailable")
	})
}
