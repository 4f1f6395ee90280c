package scenarios_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/stanza"
)

// managedClient uses stream management and carbons, and counts the bodies and bounces that it reads.
type managedClient struct {
	w    *world
	node uint32
	conn *managedConn
	h    uint32
	read map[string]int
}

// managedConn is one connection of a managedClient, as the edge sees it.
type managedConn struct {
	mu        sync.Mutex
	s         *router.Session
	acked     uint32
	unacked   []*stanza.Packet
	ambiguous bool
	ended     stanza.StreamCondition
}

func (c *managedConn) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unacked = append(c.unacked, p)
	return nil
}

func (c *managedConn) End(cond stanza.StreamCondition, _ string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = cond
}

func (*managedConn) Suspend() {}

func (*managedConn) Detach() bool { return true }

func (c *managedConn) Queue() *router.Queue {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &router.Queue{Acked: c.acked, Stanzas: slices.Clone(c.unacked), Ambiguous: c.ambiguous}
}

func (c *managedConn) Received(handled uint32) {
	c.mu.Lock()
	if c.ambiguous {
		c.mu.Unlock()
		return
	}
	taken := c.unacked[:handled-c.acked]
	c.acked, c.unacked = handled, c.unacked[len(taken):]
	c.mu.Unlock()
	c.s.Acknowledged(taken)
}

func (w *world) managedAt(node uint32, name, resource string) *managedClient {
	w.t.Helper()
	c := &managedClient{w: w, node: node, conn: &managedConn{}, read: map[string]int{}}
	s, err := w.nodes[node].router.Bind(w.t.Context(), router.BindRequest{User: jid.MustParse(name + "@" + domain), Resource: resource, Sink: c.conn,
		Features: []router.FeatureRequest{{Space: stanza.NSCarbons, Local: "enable"}}})
	if err != nil {
		w.t.Fatal(err)
	}
	c.conn.s = s
	s.Record(router.Record{Key: []byte("key"), Timeout: 5 * time.Minute})
	c.send("<presence/>")
	return c
}

func (c *managedClient) send(xml string) { (&client{w: c.w, session: c.conn.s}).send(xml) }

func (c *managedClient) join(room jid.JID) {
	c.send(fmt.Sprintf("<presence to='%s/%s'/>", room, c.conn.s.JID().Resource))
}

var bodyPattern = regexp.MustCompile(`<body>(.*)</body>`)

// receive reads all but the last inFlight stanzas.
func (c *managedClient) receive(inFlight int) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	for ; int(c.h-c.conn.acked) < len(c.conn.unacked)-inFlight; c.h++ {
		if p := c.conn.unacked[c.h-c.conn.acked]; p.IsBounce() {
			c.read["bounce "+p.ID]++
		} else if m := bodyPattern.FindSubmatch(p.Inner); m != nil {
			c.read[string(m[1])]++
		}
	}
}

func (c *managedClient) acknowledge() {
	conn := c.conn
	conn.mu.Lock()
	taken := conn.unacked[:c.h-conn.acked]
	conn.acked, conn.unacked = c.h, conn.unacked[len(taken):]
	conn.mu.Unlock()
	conn.s.Acknowledged(taken)
}

func (c *managedClient) resume(node uint32) {
	c.w.t.Helper()
	conn := &managedConn{acked: c.h}
	s, _, err := c.w.nodes[node].router.Resume(c.w.t.Context(), router.ResumeRequest{User: c.conn.s.User(), ID: c.conn.s.ID(), Key: []byte("key"), Handled: c.h, Sink: conn})
	if err != nil {
		c.w.t.Fatal(err)
	}
	conn.s, c.conn, c.node = s, conn, node
}

// wantOnce checks that the client has read each of these exactly once, and nothing else.
func (c *managedClient) wantOnce(all ...string) {
	c.w.t.Helper()
	c.receive(0)
	for _, text := range all {
		if c.read[text] != 1 {
			c.w.t.Errorf("%s read %q %d times", c.conn.s.JID(), text, c.read[text])
		}
	}
	if len(c.read) > len(all) {
		c.w.t.Errorf("%s read %v, want %v", c.conn.s.JID(), c.read, all)
	}
}

// handOver is the first step of a planned stop.
func (w *world) handOver(id uint32) {
	w.nodes[id].router.Depart()
	w.nodes[id].router.SuspendSessions(w.t.Context())
}

// finishStop is the rest of it.
func (w *world) finishStop(id uint32) {
	w.down(id)
	w.die(id)
}

// TestSessionOfAWithdrawnNodeResumes: a node that is declared down closes its clients but keeps running. They resume
// elsewhere, are still in their rooms, and leave no presence behind.
func TestSessionOfAWithdrawnNodeResumes(t *testing.T) {
	for _, home := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 3)
			defer w.close()
			w.settle()
			room := roomAt(t, w, 1)
			for _, step := range []string{"users alice bob", "home alice 1", fmt.Sprint("home bob ", home)} {
				w.step(step)
			}
			alice, bob := w.managedAt(1, "alice", "pad"), w.managedAt(3, "bob", "desk")
			alice.join(room)
			bob.join(room)
			chat := func(when string) {
				alice.send("<message type='chat' to='bob@example.com'><body>chat " + when + "</body></message>")
				alice.send(fmt.Sprintf("<message type='groupchat' to='%s'><body>room %s</body></message>", room, when))
				time.Sleep(time.Second)
			}
			chat("before")
			bob.receive(0)
			bob.acknowledge() // no link reaches a withdrawn node, so its queue cannot move
			w.down(3)
			chat("during")
			withdrawn := w.nodes[3].router
			withdrawn.SuspendSessions(t.Context())
			time.Sleep(time.Second)
			if s := withdrawn.Status(); s.Sessions != 0 || len(withdrawn.PresenceStore().Rows(bob.conn.s.User())) != 0 {
				t.Errorf("the withdrawn node still has the session or its presence: %+v", s)
			}
			bob.resume(2)
			chat("after")
			bob.wantOnce("chat before", "room before", "chat during", "room during", "chat after", "room after")
		})
	}
}

// TestPlannedStopDeliversOnce: clients of a stopping node get every chat message, room message and carbon copy exactly
// once, wherever the home and the room are, and whether they resume before or after the node is down.
func TestPlannedStopDeliversOnce(t *testing.T) {
	slow.Test(t)
	eachSeed(t, 40, chatThroughStop)
}

func chatThroughStop(t *testing.T, rng *rand.Rand) {
	w := newCluster(t, 3)
	defer w.close()
	w.settle()
	w.commit.Store(int64(time.Duration(rng.IntN(3)) * time.Millisecond))
	room := roomAt(t, w, 1+rng.Uint32N(3))
	w.addUser("alice", false)
	w.addUser("bob", false)
	w.step("home alice 1")
	w.step(fmt.Sprint("home bob ", 1+rng.IntN(3)))
	alice := w.managedAt(1, "alice", "pad")
	desk, phone := w.managedAt(3, "bob", "desk"), w.managedAt(2+rng.Uint32N(2), "bob", "phone")
	bob := []*managedClient{desk, phone}
	for _, c := range []*managedClient{alice, desk, phone} {
		c.join(room)
	}
	want, serial, stopping := map[*managedClient][]string{}, 0, false
	chat := func(messages int) {
		for range messages {
			serial++
			from, typ, to := alice, "chat", "bob@example.com"+[]string{"", "/desk", "/phone"}[rng.IntN(3)]
			switch other := bob[rng.IntN(2)]; rng.IntN(4) {
			case 0:
				typ, to = "groupchat", room.String()
			case 1:
				if !stopping || other.node != 3 {
					from, to = other, "alice@example.com"
				}
			}
			text := fmt.Sprint(serial, " from ", from.conn.s.JID().Resource, " to ", to)
			from.send(fmt.Sprintf("<message type='%s' to='%s'><body>%s</body></message>", typ, to, text))
			for _, c := range bob {
				if c != from {
					want[c] = append(want[c], text)
				}
				if stopping && c.node == 3 {
					continue
				}
				if c.receive(rng.IntN(5)); rng.IntN(6) == 0 {
					c.acknowledge()
				}
			}
		}
	}
	chat(20)
	w.handOver(3)
	stopping = true
	steps := []func(){func() { w.finishStop(3) }}
	for _, c := range bob {
		if c.node == 3 {
			steps = append(steps, func() { c.resume(1 + rng.Uint32N(2)) })
		}
	}
	for _, i := range rng.Perm(len(steps)) {
		chat(rng.IntN(5))
		steps[i]()
	}
	chat(5)
	time.Sleep(5 * time.Second)
	for _, c := range bob {
		c.wantOnce(want[c]...)
	}
}

// chatWorld has alice at node 1, and bob at node 3 with his home at node 2.
func chatWorld(t *testing.T) (w *world, alice, bob *managedClient) {
	w = newCluster(t, 3)
	w.settle()
	for i, name := range []string{"alice", "bob"} {
		w.addUser(name, false)
		w.step(fmt.Sprintf("home %s %d", name, 1+i))
	}
	return w, w.managedAt(1, "alice", "pad"), w.managedAt(3, "bob", "desk")
}

func (c *managedClient) chat(to string, texts ...string) {
	for _, text := range texts {
		c.send(fmt.Sprintf("<message type='chat' to='%s@example.com' id='%s'><body>%[2]s</body></message>", to, text))
	}
}

// TestPlannedStopIgnoresDoubtfulCounts: a count that may refer to another connection confirms nothing.
func TestPlannedStopIgnoresDoubtfulCounts(t *testing.T) {
	tests := map[string]func(bob *managedClient){
		"above what was sent":            func(bob *managedClient) { bob.h++ },
		"below what was acknowledged":    func(bob *managedClient) { bob.h = bob.conn.acked - 1 },
		"nothing acknowledged on a node": func(bob *managedClient) { bob.conn.ambiguous = true },
	}
	for name, doubt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, alice, bob := chatWorld(t)
				defer w.close()
				alice.chat("bob", "one", "two")
				bob.receive(0)
				doubt(bob)
				w.handOver(3)
				clear(bob.read)
				bob.resume(1)
				w.settle()
				bob.wantOnce("one", "two")
			})
		})
	}
}

// TestPlannedStopRepeatsNoBounce: of two unacknowledged bounces, only the one that did not arrive is sent again.
func TestPlannedStopRepeatsNoBounce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, bob := chatWorld(t)
		defer w.close()
		w.addUser("carol", false)
		w.must(config.SetEntry("offline.max_messages", "1", 0))
		bob.chat("carol", "stored", "first", "second")
		bob.receive(1)
		w.handOver(3)
		w.finishStop(3)
		bob.resume(1)
		w.settle()
		bob.wantOnce("bounce first", "bounce second")
	})
}

// TestPlannedStopIsBatched: many sessions share a log record, and a log that does not commit delays the stop only once.
func TestPlannedStopIsBatched(t *testing.T) {
	const users, each = 300, 5
	for _, commit := range []time.Duration{time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			for i := range users {
				w.addUser(fmt.Sprint("u", i), false)
				for j := range each {
					w.managedAt(1, fmt.Sprint("u", i), fmt.Sprint("r", j))
				}
			}
			time.Sleep(time.Second)
			w.commit.Store(int64(commit))
			records, began := w.messages.Index(), time.Now()
			w.handOver(1)
			records = w.messages.Index() - records
			if took := time.Since(began); took > 2*time.Second || commit < time.Second && records != 2 || len(w.router.SessionList(1)) != 0 {
				t.Errorf("commit in %v: the handover took %v and %d records", commit, took, records)
			}
			w.commit.Store(0)
			time.Sleep(2 * time.Minute)
		})
	}
}

// TestOfflineLimitDuringTakeover: messages to a session that is between two nodes do not count as offline messages.
func TestOfflineLimitDuringTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, alice, bob := chatWorld(t)
		defer w.close()
		w.must(config.SetEntry("offline.max_messages", "2", 0))
		w.handOver(3)
		alice.chat("bob", "1", "2", "3")
		w.finishStop(3)
		alice.chat("bob", "4", "5", "6")
		bob.resume(2)
		alice.chat("bob", "7")
		bob.wantOnce("1", "2", "3", "4", "5", "6", "7")
		bob.acknowledge()
		bob.conn.s.End(true, nil)
		w.settle()
		alice.chat("bob", "8", "9", "10")
		alice.wantOnce("bounce 10")
		if queued := state.Queue(w.messages, "bob@example.com"); len(queued) != 2 {
			t.Errorf("%d offline messages, want 2", len(queued))
		}
	})
}

// TestResumingAwayFromARunningNode: as in a drain, the client gets the carbon copies that it missed, and no node sees it go offline.
func TestResumingAwayFromARunningNode(t *testing.T) {
	eachSeed(t, 12, func(t *testing.T, rng *rand.Rand) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.step(fmt.Sprint("home bob ", 1+rng.IntN(3)))
		alice, desk := w.managedAt(1, "alice", "pad"), w.managedAt(3, "bob", "desk")
		w.managedAt(2, "bob", "phone")
		w.settle()
		chat := func(text string) {
			alice.send("<message type='chat' to='bob@example.com/phone'><body>" + text + "</body></message>")
			w.settle()
		}
		chat("read")
		desk.receive(0)
		chat("missed")
		time.Sleep(time.Duration(rng.IntN(30)) * time.Second)
		old := desk.conn.s
		desk.resume(1 + rng.Uint32N(2))
		old.End(false, nil) // the edge's answer to the end of the old stream
		for range 20 {
			for id, n := range w.nodes {
				if rows := n.router.PresenceStore().Rows(old.User()); len(rows) != 2 {
					t.Fatalf("node %d has the rows %+v", id, rows)
				}
			}
			time.Sleep(time.Second)
		}
		chat("after")
		desk.wantOnce("read", "missed", "after")
	})
}
