package router

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/fault"
	"muster/internal/process/launch"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// crowd binds sessions of n users whose home is node 1, at the given node.
func (g *rig) crowd(n int, node uint32) (clients []*client) {
	for i := range n {
		name := fmt.Sprint("user", i)
		g.users(1, name)
		clients = append(clients, g.login(node, name+"/desk"))
	}
	synctest.Wait()
	return clients
}

func TestActorConcurrencyIsBounded(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for class, limit := range map[string]int32{"live": 2 * (workersPerCPU + overflowPerCPU), "background": 1} {
		simulate(t, 1, func(g *rig) {
			post := g.nodes[1].r.Active
			if class == "background" {
				post = g.nodes[1].r.ActiveBackground
			}
			var started atomic.Int32
			release := make(chan struct{})
			for _, c := range g.crowd(150, 1) {
				post(c.s.JID(), func(*Ctx) { started.Add(1); <-release })
			}
			synctest.Wait()
			if got := started.Load(); got != limit {
				g.t.Errorf("%d %s actors run at once, want %d", got, class, limit)
			}
			close(release)
			synctest.Wait()
			if got := started.Load(); got != 150 {
				g.t.Errorf("%d of 150 %s actors ran", got, class)
			}
		})
	}
}

func TestPromotionPreservesEventOrder(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	simulate(t, 1, func(g *rig) {
		r, user := g.nodes[1].r, g.crowd(1, 1)[0].s.JID()
		release := make(chan struct{})
		defer close(release)
		r.Background(func() { <-release })
		var order []string
		r.ActiveBackground(user, func(*Ctx) { order = append(order, "background") })
		synctest.Wait()
		order = append(order, "queued")
		r.Active(user, func(*Ctx) { order = append(order, "live") })
		synctest.Wait()
		if want := []string{"queued", "background", "live"}; !slices.Equal(order, want) {
			g.t.Errorf("order %v, want %v", order, want)
		}
	})
}

// stalledWriter is a client whose connection blocks until release is closed.
type stalledWriter struct {
	*client
	release chan struct{}
}

func (stalledWriter) Buffer(*stanza.Packet) error { return nil }
func (s stalledWriter) Write(v *Fanout)           { v.Wait(); <-s.release }

func TestStalledClientDoesNotBlockBackgroundWork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	simulate(t, 1, func(g *rig) {
		clients, stalled := g.crowd(2, 1), stalledWriter{&client{g: g}, make(chan struct{})}
		defer close(stalled.release)
		var err error
		if clients[0].s, err = g.nodes[1].r.Bind(context.Background(), BindRequest{User: clients[0].s.User(), Resource: clients[0].s.Resource(), Sink: stalled}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for _, c := range clients {
			g.nodes[1].r.ActiveBackground(c.s.JID(), func(c *Ctx) { c.Deliver(c.Sessions()[0], presence("", 0)) })
		}
		if got := clients[1].take(); len(got) != 1 {
			g.t.Errorf("the second client received %v", got)
		}
	})
}

func TestIsolationDoesNotPromoteBackgroundWork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	simulate(t, 1, func(g *rig) {
		r, user := g.nodes[1].r, g.crowd(1, 1)[0].s.JID()
		release := make(chan struct{})
		defer close(release)
		r.Background(func() { <-release })

		var ran atomic.Bool
		r.ActiveBackground(user, func(*Ctx) { ran.Store(true) })
		r.LeaderContact(2 * IsolationAfter)
		synctest.Wait()
		if isolated, _ := r.Isolated(); !isolated || ran.Load() {
			g.t.Errorf("isolated: %v; the background work ran: %v", isolated, ran.Load())
		}
	})
}

func TestBusyWhileWorkIsQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, 1)
		defer g.close()
		r := g.nodes[1].r
		synctest.Wait() // the router's first look at the nodes pauses and resumes the background work too

		resume := r.pauseBackground()
		for range busyTasks + 1 {
			r.Background(func() {})
		}
		queued := r.Busy()

		resume()
		synctest.Wait()
		if !queued || r.Busy() {
			t.Errorf("busy with a backlog: %t; without: %t", queued, r.Busy())
		}
	})
}

func TestBackgroundWorkKeepsItsShare(t *testing.T) {
	for pause, least := range map[time.Duration]int{time.Millisecond: 6000, 120 * time.Millisecond: 1000, time.Second: 180} {
		synctest.Test(t, func(t *testing.T) {
			var worker turn
			tasks, unbroken, longest := 0, 0, 0
			for end := time.Now().Add(10 * time.Second); time.Now().Before(end); tasks++ {
				worker.pace(func() {
					time.Sleep(pause)
					unbroken = 0
				})
				time.Sleep(time.Millisecond) // the task
				unbroken++
				longest = max(longest, unbroken)
			}

			if tasks < least || longest > 20 {
				t.Errorf("with pauses of %v: %d tasks in ten seconds, %d in a row", pause, tasks, longest)
			}
		})
	}
}

// holdOrdinaryStarts keeps live work that is not urgent from starting until release is called.
func holdOrdinaryStarts(r *Router) (release func()) {
	gate := make(chan struct{})
	var q *launch.Queue[runner]
	q = launch.NewQueue(func(work runner) {
		go func() {
			<-gate
			r.assign(launched{work, q})
		}()
	})
	r.starts = q

	for q.Lag() == 0 {
		r.start(&Fanout{r: r})
		time.Sleep(time.Millisecond)
	}
	return func() { close(gate) }
}

func TestChatOvertakesABacklog(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		r, clients := g.nodes[1].r, g.crowd(3, 2)
		release := holdOrdinaryStarts(r)
		var ran [3]atomic.Int32
		for i, c := range clients {
			r.Active(c.s.JID(), func(*Ctx) { ran[i].Add(1) })
		}

		_ = clients[0].s.Receive(context.Background(), stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "m1", clients[0].s.JID(), clients[1].s.JID(), []byte("<body>a</body>")))
		if got := clients[1].take(); len(got) != 1 {
			g.t.Errorf("behind a backlog, the recipient has %v", got)
		}
		if ran[0].Load() != 1 || ran[1].Load() != 1 || ran[2].Load() != 0 {
			g.t.Error("exactly the two parties must have handled their earlier events")
		}

		release()
		synctest.Wait()
		for i := range ran {
			if n := ran[i].Load(); n != 1 {
				g.t.Errorf("the event of user %d ran %d times", i, n)
			}
		}
	})
}

func TestCallThatHoldsInputOvertakesABacklogOnAnotherNode(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		caller := g.crowd(1, 1)[0].s.JID()
		g.users(2, "held", "remote", "aside")
		var ordinary atomic.Bool
		g.nodes[2].r.reg.OnCall(rpc.Actor[[]byte, []byte]("note"), func(c *Ctx, _ []byte, reply func([]byte, error)) {
			if c.User().Local == "aside" {
				ordinary.Store(true)
			}
			reply(nil, nil)
		})
		release := holdOrdinaryStarts(g.nodes[2].r)

		var answers atomic.Int32
		count := func(_ *Ctx, _ []byte, err error) {
			if err == nil {
				answers.Add(1)
			}
		}
		g.nodes[1].r.Active(caller, func(c *Ctx) {
			c.Call(addr("aside"), rpc.Actor[[]byte, []byte]("note"), nil, count)
			c.CallForRemote(addr("remote"), rpc.Actor[[]byte, []byte]("note"), nil, count)
			(&Ctx{Actor: c.Actor, Session: c.Sessions()[0]}).Call(addr("held"), rpc.Actor[[]byte, []byte]("note"), nil, count)
		})
		time.Sleep(time.Second)
		synctest.Wait()
		if ordinary.Load() || answers.Load() != 2 {
			g.t.Errorf("behind a backlog, %d were answered; the ordinary one was handled: %v", answers.Load(), ordinary.Load())
		}

		release()
		time.Sleep(time.Second)
		if answers.Load() != 3 {
			g.t.Errorf("%d of 3 were answered", answers.Load())
		}
	})
}

func TestLateCallIsNotSent(t *testing.T) {
	simulate(t, 1, func(g *rig) {
		r, c := g.nodes[1].r, g.crowd(1, 1)[0]
		release := holdOrdinaryStarts(r)
		var got error
		r.Active(c.s.JID(), func(c *Ctx) {
			c.Call(c.User(), rpc.Actor[[]byte, []byte]("unknown"), nil, func(_ *Ctx, _ []byte, err error) { got = err })
		})
		r.promote(c.s.JID())

		time.Sleep(MaxCallDelay + time.Second)
		release()
		synctest.Wait()
		if !fault.Is(got, fault.Overloaded) {
			g.t.Errorf("the result is %v", got)
		}
	})
}
