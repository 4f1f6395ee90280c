package router

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// bufferedClient is a test client that implements BufferedSink.
type bufferedClient struct {
	mu      sync.Mutex
	waiting []string
	got     []string
	reads   chan struct{} // closed when the client reads; nil: it always does
}

func (c *bufferedClient) Deliver(p *stanza.Packet) error {
	err := c.Buffer(p)
	c.Write(&Fanout{})
	return err
}

func (c *bufferedClient) Buffer(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = append(c.waiting, p.ID)
	return nil
}

func (c *bufferedClient) Write(v *Fanout) {
	if c.reads != nil {
		v.Wait()
		<-c.reads
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, c.waiting...)
	c.waiting = nil
}

func (c *bufferedClient) End(stanza.StreamCondition, string) {}

func (c *bufferedClient) has() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.got, " ")
}

// TestStanzasToMany checks that all recipients get the stanzas in order, and that a stalled client blocks no other.
func TestStanzasToMany(t *testing.T) {
	stanzasToMany(t, 40)
	stanzasToMany(t, 2*bulkRecipients)
}

func stanzasToMany(t *testing.T, recipients int) {
	simulate(t, 1, func(g *rig) {
		r := g.nodes[1].r
		g.users(1, "speaker")
		reads := make(chan struct{})
		var all []*bufferedClient
		var to []jid.JID
		for i := range recipients {
			name := fmt.Sprint("listener", i)
			g.users(1, name)
			c := &bufferedClient{}
			if i%5 == 0 {
				c.reads = reads
			}
			s, err := r.Bind(context.Background(), BindRequest{User: addr(name), Resource: "r", Sink: c})
			if err != nil {
				t.Fatal(err)
			}
			defer s.End(true, nil)
			all, to = append(all, c), append(to, s.JID())
		}
		say := func(id string) {
			if err := r.RunInActor(addr("speaker"), func(c *Ctx) {
				c.RouteMany(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, id, addr("speaker"), jid.JID{}, nil), to)
			}); err != nil {
				t.Fatal(err)
			}
			settleBubble()
		}
		say("one")
		say("two")
		for i, c := range all {
			if got := c.has(); got != "one two" && c.reads == nil {
				t.Errorf("listener %d has %q while others do not read", i, got)
			}
		}
		close(reads)
		settleBubble()
		if err := r.RunInActor(addr("speaker"), func(c *Ctx) {
			var ps []*stanza.Packet
			for i := range 2 * MaxMailbox { // more than the mailbox would accept individually
				ps = append(ps, stanza.WithInner(stanza.KindMessage, stanza.TypeChat, fmt.Sprint(i), addr("speaker"), jid.JID{}, nil))
			}
			c.RouteAll(to[0], ps)
		}); err != nil {
			t.Fatal(err)
		}
		settleBubble()
		if got := strings.Fields(all[0].has()); len(got) != 2+2*MaxMailbox || got[len(got)-1] != fmt.Sprint(2*MaxMailbox-1) {
			t.Errorf("of %d stanzas for one client %d have come", 2*MaxMailbox, len(got)-2)
		}
		all = all[1:]
		for i, c := range all {
			if got := c.has(); got != "one two" {
				t.Errorf("listener %d has %q", i, got)
			}
		}
	})
}

// TestManyStanzasToOneElsewhere checks that a large batch from another node arrives completely, despite the link's
// frame limit.
func TestManyStanzasToOneElsewhere(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "speaker")
		g.users(2, "listener")
		c := &bufferedClient{}
		s, err := g.nodes[2].r.Bind(context.Background(), BindRequest{User: addr("listener"), Resource: "r", Sink: c})
		if err != nil {
			t.Fatal(err)
		}
		defer s.End(true, nil)
		settleBubble()
		const many = 9000
		if err := g.nodes[1].r.RunInActor(addr("speaker"), func(c *Ctx) {
			var ps []*stanza.Packet
			for i := range many {
				ps = append(ps, stanza.WithInner(stanza.KindMessage, stanza.TypeChat, fmt.Sprint(i), addr("speaker"), jid.JID{}, nil))
			}
			c.RouteAll(s.JID(), ps)
			c.Route(addressed(stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "last", addr("speaker"), jid.JID{}, nil), s.JID()))
		}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // simulated time
		got := strings.Fields(c.has())
		if len(got) != many+1 || got[many] != "last" {
			t.Fatalf("%d stanzas have come", len(got))
		}
		for i, id := range got[:many] {
			if id != fmt.Sprint(i) {
				t.Fatalf("stanza %d is %s", i, id)
			}
		}
	})
}

// TestBulkFanout checks that bulk work waits in its own queue, and that queued presence neither fills a mailbox nor is
// overtaken by a live stanza.
func TestBulkFanout(t *testing.T) {
	simulate(t, 1, func(g *rig) {
		r, c := g.nodes[1].r, &bufferedClient{}
		g.users(1, "speaker", "listener")
		s, err := r.Bind(context.Background(), BindRequest{User: addr("listener"), Resource: "r", Sink: c})
		if err != nil {
			t.Fatal(err)
		}
		defer s.End(true, nil)
		settleBubble()
		send := func(kind stanza.Kind, id string, copies int) {
			if err := r.RunInActor(addr("speaker"), func(c *Ctx) {
				c.RouteMany(stanza.WithInner(kind, "", id, addr("speaker"), jid.JID{}, nil), slices.Repeat([]jid.JID{s.JID()}, copies))
			}); err != nil {
				t.Fatal(err)
			}
			settleBubble()
		}
		r.bulk.pause()
		if send(stanza.KindPresence, "p", 2*MaxMailbox); c.has() != "" {
			t.Error("bulk work ran at live priority")
		}
		if send(stanza.KindMessage, "m", 1); c.has() != strings.Repeat("p ", 2*MaxMailbox)+"m" {
			t.Errorf("got %d stanzas", len(strings.Fields(c.has())))
		}
	})
}
