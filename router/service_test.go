package router

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// countingService is a service domain whose actors count their messages and report their node. The count is in memory
// only, so it restarts at zero when an actor moves.
type countingService struct {
	jobs  *atomic.Int32
	began *atomic.Int32
	left  *atomic.Int32
}

type countKey struct{}

// Name implements Feature.

// Setup implements Feature.
func (f *countingService) Setup(reg *Registry) error {
	r := reg.Router()
	serves, domains := r.Subdomains(func() string { return "count\tsums" })
	scope := reg.Serve(ServiceDomain{Name: "counting", Serves: serves, Domains: domains,
		Begin: func(*Ctx) { f.began.Add(1) }, Leave: func(*Ctx) { f.left.Add(1) },
		Receive: func(c *Ctx, p *stanza.Packet) {
			n := Value(c.Actor, countKey{}, func() *int { return new(int) })
			if *n++; *n == 1 {
				c.Pin()
			}
			response := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, fmt.Sprintf("%s %d by %d", p.ID, *n, r.Node()), p.To, p.From, nil)
			c.Reply(response)
		}})
	reg.HandleIQ(scope, "urn:count", "query", func(c *Ctx, iq *stanza.Packet) { c.Reply(iq.Result(nil)) })
	reg.OnCall(rpc.Actor[[]byte, []byte]("count"), func(c *Ctx, body []byte, reply func([]byte, error)) {
		if len(body) == 0 {
			reply(nil, fault.New(fault.BadRequest, "count", "", "what?"))
			return
		}
		reply(fmt.Appendf(nil, "%s of %s at %d", body, c.User(), r.Node()), nil)
	})
	reg.Schedule(Job{Name: "only-one", Run: func(ctx context.Context) {
		f.jobs.Add(1)
		<-ctx.Done()
		f.jobs.Add(-1)
	}})
	return nil
}

func TestServiceActors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jobs, began, left atomic.Int32
		g := newRig(t, 3, &countingService{jobs: &jobs, began: &began, left: &left})
		defer g.close()
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		alice, bob := g.login(1, "alice/a"), g.login(2, "bob/b")
		r := g.nodes[1].r
		if items := r.ServiceItems(testDomain); len(items) != 1 || items[0].JID.Domain != "count."+testDomain || r.Resolve(jid.JID{Domain: "sums." + testDomain}).Class != ServiceJID || r.Resolve(jid.JID{Domain: "other." + testDomain}).Class != UnknownJID {
			t.Errorf("shown are %v; of two names both are to be served, and the first one shown", items)
		}
		if n := jobs.Load(); n != 1 {
			t.Errorf("the job runs %d times", n)
		}

		serviceJID := jid.JID{Local: "x", Domain: "count." + testDomain}
		home, where := g.nodes[1].r.locate(serviceJID)
		if where != here && where != elsewhere || home.Backup == 0 {
			t.Fatalf("no home: %v %v", home, where)
		}
		say := func(c *client, id string) {
			c.send(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, id, jid.JID{}, serviceJID, nil))
		}
		say(alice, "one")
		alice.want(fmt.Sprintf("message chat x one 1 by %d", home.Node))
		say(bob, "two")
		bob.want(fmt.Sprintf("message chat x two 2 by %d", home.Node))

		domain := jid.JID{Domain: serviceJID.Domain}
		alice.send(stanza.WithInner(stanza.KindIQ, stanza.TypeGet, "q", jid.JID{}, domain, stanza.NewBuilder("").Leaf("query", "urn:count").Bytes()))
		alice.want("iq result count." + testDomain + " q")
		alice.send(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "far", jid.JID{}, jid.JID{Local: "x", Domain: "count.example.org"}, nil))
		alice.want("message error x far remote-server-not-found")

		for id, n := range g.nodes {
			response, err := n.r.Call(context.Background(), serviceJID, rpc.Actor[[]byte, []byte]("count"), []byte("state"))
			if want := fmt.Sprintf("state of x@count.%s at %d", testDomain, home.Node); err != nil || string(response) != want {
				t.Errorf("node %d was answered %q, %v", id, response, err)
			}
			if _, err = n.r.Call(context.Background(), serviceJID, rpc.Actor[[]byte, []byte]("count"), nil); !fault.Is(err, fault.BadRequest) || fault.Public(err) != "what?" {
				t.Errorf("node %d was refused with %v", id, err)
			}
			if response, err = n.r.Call(context.Background(), addr("bob"), rpc.Actor[[]byte, []byte]("count"), []byte("user")); err != nil || !strings.HasSuffix(string(response), "at 1") {
				t.Errorf("node %d was answered %q, %v about a user", id, response, err)
			}
			if _, err = n.r.Call(context.Background(), addr("nobody"), rpc.Actor[[]byte, []byte]("count"), nil); !fault.Is(err, fault.NotFound) {
				t.Errorf("node %d was told %v about nobody", id, err)
			}
		}
	})
}

// TestServiceActorMoves checks that a service actor restarts on its backup node after a failure, and that RPCs in
// flight reach it.
func TestServiceActorMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jobs, began, left atomic.Int32
		g := newRig(t, 3, &countingService{jobs: &jobs, began: &began, left: &left})
		defer g.close()
		time.Sleep(time.Second)
		var serviceJID jid.JID // with its home on node 3
		var home cluster.Home
		for i := 0; home.Node != 3; i++ {
			serviceJID = jid.JID{Local: fmt.Sprint("p", i), Domain: "count." + testDomain}
			home, _ = g.nodes[1].r.locate(serviceJID)
		}
		g.kill(3)
		answers := make(chan string, 1)
		go func() {
			response, err := g.nodes[1].r.Call(context.Background(), serviceJID, rpc.Actor[[]byte, []byte]("count"), []byte("state"))
			answers <- fmt.Sprint(string(response), err)
		}()
		time.Sleep(SilentAfter)
		g.down(3)
		time.Sleep(time.Second)
		if want := fmt.Sprintf("state of %s at %d<nil>", serviceJID, home.Backup); len(answers) != 1 {
			t.Error("the question found nobody")
		} else if got := <-answers; got != want {
			t.Errorf("answered %q, want %q", got, want)
		}
		if n := jobs.Load(); n != 1 {
			t.Errorf("the job runs %d times", n)
		}
		g.start(3)
		time.Sleep(time.Second)
		if now, _ := g.nodes[1].r.locate(serviceJID); now.Node != home.Backup || left.Load() != 0 {
			t.Errorf("the place went back to node %d before that has its users again", now.Node)
		}
		g.must(cluster.FallbackStepEntry(3, 0, cluster.Automatic))
		time.Sleep(time.Second)
		if now, _ := g.nodes[1].r.locate(serviceJID); now.Node != 3 || left.Load() != 1 {
			t.Errorf("the place is at node %d and was left %d times, want it back", now.Node, left.Load())
		}
	})
}

// TestServiceActorsAreSpread checks that few service actors move when a node fails, and none between the surviving
// nodes.
func TestServiceActorsAreSpread(t *testing.T) {
	node := func(id uint32, up bool) cluster.Node {
		return cluster.Node{ID: id, Up: up, Revision: uint64(id)}
	}
	all := cluster.PlacementOf([]cluster.Node{node(1, true), node(2, true), node(3, true)})
	less := cluster.PlacementOf([]cluster.Node{node(1, true), node(2, false), node(3, true)})
	count := map[uint32]int{}
	for i := range 3000 {
		key := fmt.Sprintf("room%d@conference.example.com", i)
		before, _ := all.Home(key)
		after, _ := less.Home(key)
		count[before.Node]++
		if want := before.Node; before.Node == 2 && after.Node != before.Backup || before.Node != 2 && after.Node != want {
			t.Fatalf("%s was at %+v and is at %+v", key, before, after)
		}
	}
	for id, n := range count {
		if n < 900 || n > 1100 {
			t.Errorf("node %d has %d of 3000 places", id, n)
		}
	}
}

// TestServiceActorRestartsAfterAMissedMove: its node learns of a failover and the fallback at the same time.
func TestServiceActorRestartsAfterAMissedMove(t *testing.T) {
	inOneBatch := func(n *testNode) {
		applied := make(chan struct{})
		n.r.feed.put(feedItem{call: func() { <-applied }})
		n.Control.CatchUp()
		close(applied)
	}
	for name, tc := range map[string]struct {
		failed   uint32
		catchUp  func(*testNode)
		restarts int32
	}{
		"from the log":            {3, inOneBatch, 1},
		"from a snapshot":         {3, (*testNode).catchUpBySnapshot, 1},
		"another node's failover": {2, inOneBatch, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var jobs, began, left atomic.Int32
				g := newRig(t, 3, &countingService{jobs: &jobs, began: &began, left: &left})
				defer g.close()
				g.users(1, "alice")
				time.Sleep(time.Second)

				var serviceJID jid.JID
				for i, node := 0, uint32(0); node != 3; i++ {
					serviceJID = jid.JID{Local: fmt.Sprint("p", i), Domain: "count." + testDomain}
					node, _ = g.nodes[1].r.ServiceHome(serviceJID)
				}
				g.login(1, "alice/a").send(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "pin", jid.JID{}, serviceJID, nil))
				time.Sleep(time.Second)

				g.nodes[3].Control.Lag()
				g.must(cluster.FailoverEntry(tc.failed))
				g.must(cluster.FallbackEntry(tc.failed))
				g.must(cluster.FallbackStepEntry(tc.failed, 0, 0))
				tc.catchUp(g.nodes[3])
				time.Sleep(time.Second)

				if left.Load() != tc.restarts || began.Load() != 1+tc.restarts {
					t.Errorf("the actor began %d times and left %d times, want %d restarts", began.Load(), left.Load(), tc.restarts)
				}
			})
		})
	}
}
