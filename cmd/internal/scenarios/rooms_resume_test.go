package scenarios_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/stanza"
)

// device is a client with stream management: what it has not confirmed when its
// connection breaks, the server takes back, and it says at its next node how much it has.
type device struct {
	w       *world
	name    string
	at      uint32 // node
	wire    *wire
	session *router.Session
	count   uint32   // stanzas that it has
	read    []string // what it heard in rooms: stanza-id and text
	again   int      // of these, heard before
}

// wire is one connection of a device, as the server's edge sees it.
type wire struct {
	mu      sync.Mutex
	d       *device
	s       *router.Session
	base    uint32 // stanzas that the device had before
	sent    []*stanza.Packet
	acked   int
	arrived int // of sent, those that the device has read
}

// Deliver implements router.Sink.
func (c *wire) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent = append(c.sent, p)
	return nil
}

// End implements router.Sink.
func (c *wire) End(stanza.StreamCondition, string) {
	c.mu.Lock()
	undelivered := slices.Clone(c.sent[c.acked:])
	c.mu.Unlock()
	go c.s.End(false, undelivered)
}

// Suspend implements router.Suspender.
func (c *wire) Suspend() {}

// Detach implements router.Mover.
func (c *wire) Detach() bool { return true }

// Received implements router.Mover.
func (c *wire) Received(handled uint32) {
	c.mu.Lock()
	n := int(handled - c.base)
	taken := slices.Clone(c.sent[c.acked:n])
	c.acked = n
	c.mu.Unlock()
	c.s.Acknowledged(taken)
}

// Queue implements router.Mover.
func (c *wire) Queue() *router.Queue {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &router.Queue{Acked: c.base + uint32(c.acked), Stanzas: slices.Clone(c.sent[c.acked:])}
}

// deviceAt logs a client in whose session outlives its node.
func (w *world) deviceAt(node uint32, name string) *device {
	w.t.Helper()
	d := &device{w: w, name: name, at: node}
	d.wire = &wire{d: d}
	local, resource, _ := strings.Cut(name, "/")
	s, err := w.nodes[node].router.Bind(context.Background(), router.BindRequest{User: jid.MustParse(local + "@" + domain), Resource: resource, Sink: d.wire})
	if err != nil {
		w.t.Fatal(err)
	}
	d.session, d.wire.s = s, s
	s.Record(router.Record{Key: []byte("key"), Timeout: 5 * time.Minute})
	d.send("<presence/>")
	return d
}

func (d *device) send(xml string) { (&client{w: d.w, session: d.session}).send(xml) }

// hear reads what came, but for the last few stanzas, and confirms some of it.
func (d *device) hear(unread int, confirm bool) {
	c := d.wire
	c.mu.Lock()
	for ; c.arrived < len(c.sent)-unread; c.arrived++ {
		p := c.sent[c.arrived]
		d.count++
		if ch, ok := p.Child(stanza.NSClient, "body"); ok && p.MessageType() == stanza.TypeGroupchat {
			id, _ := p.Child(stanza.NSStanzaID, "stanza-id")
			line := p.Element(id).Attr("id") + " " + p.Element(ch).Text()
			if slices.Contains(d.read, line) {
				d.again++
			} else {
				d.read = append(d.read, line)
			}
		}
	}
	c.mu.Unlock()
	if confirm {
		c.Received(d.count)
	}
}

// move lets the connection break, and resumes the session at another node.
func (d *device) move(node uint32) error {
	old := d.wire
	d.wire = &wire{d: d, base: d.count}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for {
		s, _, err := d.w.nodes[node].router.Resume(ctx, router.ResumeRequest{User: old.s.JID().Bare(), ID: old.s.ID(), Key: []byte("key"), Handled: d.count, Sink: d.wire})
		if err == nil {
			d.wire.mu.Lock()
			d.session, d.wire.s, d.at = s, s, node
			d.wire.mu.Unlock()
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// TestEverybodyHearsTheSame: people talk in a room while clients go from node to node and a node dies.
// All hear all of it in the log's order, and once, but for clients of the dead node: only that knew what they had.
func TestEverybodyHearsTheSame(t *testing.T) {
	slow.Test(t)
	eachSeed(t, 30, talkAndMove)
}

func talkAndMove(t *testing.T, rng *rand.Rand) {
	w := newCluster(t, 3)
	defer w.close()
	w.settle()
	w.net.SetDelay(func(_, _ string) (base, jitter time.Duration) { return 0, 5 * time.Millisecond })
	w.commit.Store(int64(time.Duration(rng.IntN(3)) * time.Millisecond))
	room := roomAt(t, w, 1+rng.Uint32N(3))
	var all []*device
	for i := range 5 {
		name := string(rune('a' + i))
		w.addUser(name, false)
		w.step(fmt.Sprintf("home %s %d", name, 1+rng.IntN(3)))
		d := w.deviceAt(1+uint32(i)%3, name+"/x")
		all = append(all, d)
		d.send(fmt.Sprintf("<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'/></presence>", room, name))
		if i == 0 {
			d.send(fmt.Sprintf("<iq type='set' id='i' to='%s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>", room))
		}
	}
	time.Sleep(time.Second)
	dead, said, orphans := uint32(0), 0, map[*device]bool{}
	for step := range 60 {
		time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
		d := all[rng.IntN(len(all))]
		switch {
		case dead == 0 && step > 20 && rng.IntN(20) == 0:
			time.Sleep(3 * time.Second) // who goes elsewhere just before may hear some of it again
			dead = 1 + rng.Uint32N(3)
			home, _ := w.router.ServiceHome(room)
			t.Log("node", dead, "dies; the room is at", home, "said", said)
			w.die(dead)
			var lost sync.WaitGroup
			for _, d := range all {
				if d.at == dead {
					orphans[d] = true
					d.hear(rng.IntN(3), false)
					to := 1 + (dead+rng.Uint32N(2))%3
					lost.Go(func() {
						if err := d.move(to); err != nil {
							t.Error(err)
						}
					})
				}
			}
			time.Sleep(3 * time.Second)
			w.down(dead)
			lost.Wait()
			time.Sleep(3 * time.Second)
		case rng.IntN(5) == 0:
			to := 1 + rng.Uint32N(3)
			if to == d.at || to == dead {
				continue
			}
			d.hear(rng.IntN(4), rng.IntN(2) == 0)
			t.Log(d.name, "goes from", d.at, "to", to, "with", len(d.read), "of", said)
			if err := d.move(to); err != nil {
				t.Error(err)
			}
		default:
			said++
			d.send(fmt.Sprintf("<message type='groupchat' to='%s'><body>%d</body></message>", room, said))
			for _, d := range all {
				if rng.IntN(3) == 0 {
					d.hear(rng.IntN(3), rng.IntN(2) == 0)
				}
			}
		}
	}
	time.Sleep(5 * time.Second)
	for _, d := range all {
		d.hear(0, true)
		if len(d.read) != said {
			t.Errorf("%s heard %d messages, want %d", d.name, len(d.read), said)
		}
		if !slices.Equal(d.read, all[0].read) {
			t.Errorf("%s heard %v, but %s %v", d.name, texts(d.read), all[0].name, texts(all[0].read))
		}
		if d.again > 0 && !orphans[d] {
			t.Errorf("%s heard %d messages again", d.name, d.again)
		}
	}
}

func texts(lines []string) (all []string) {
	for _, l := range lines {
		_, text, _ := strings.Cut(l, " ")
		all = append(all, text)
	}
	return all
}
