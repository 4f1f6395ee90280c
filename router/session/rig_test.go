package session

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/link"
	"muster/router/presencestore"
	"muster/router/stanza"
)

const remoteDomain = "remote.test"

// rig is a fake Node with ID 1 and one Table. The test simulates the homes on other nodes.
type rig struct {
	up     map[uint32]bool
	t      testing.TB
	table  *Table
	home   atomic.Uint32
	stored atomic.Uint64

	extension time.Duration

	mu           sync.Mutex
	sent         []link.Frame
	visible      map[jid.JID]bool
	returned     int
	acknowledged []uint64
}

func newRig(t testing.TB) *rig {
	rows, err := presencestore.Open(presencestore.Options{Self: 1})
	if err != nil {
		t.Fatal(err)
	}
	rows.Begin(1)
	t.Cleanup(rows.Close)
	g := &rig{t: t, visible: map[jid.JID]bool{}}
	g.home.Store(2)
	g.table = NewTable(t.Context(), 1, g, rows, slog.New(slog.DiscardHandler))
	g.table.Presence = g
	return g
}

func (*rig) WhyGone(jid.JID) string { return "" }

func (g *rig) Locate(jid.JID) (cluster.Home, bool, bool) {
	return cluster.Home{Node: g.home.Load()}, true, true
}
func (g *rig) Member(id uint32) (cluster.Node, bool)   { return cluster.Node{Up: g.up[id]}, g.up[id] }
func (g *rig) Incarnation() uint64                     { return 1 }
func (g *rig) ResumeExtension() time.Duration          { return g.extension }
func (g *rig) IsIsolated() bool                        { return false }
func (g *rig) IsLocal(j jid.JID) bool                  { return j.Domain != remoteDomain }
func (g *rig) LastStored() uint64                      { return g.stored.Load() }
func (g *rig) Attach(*Session, frame.Attach) error     { panic("no home is on this node") }
func (g *rig) Promote(jid.JID)                         {}
func (g *rig) Return(jid.JID, *stanza.Packet)          { g.returned++ }
func (g *rig) Bounce(*stanza.Packet, stanza.Condition) {}
func (g *rig) Acknowledged(a Acknowledged)             { g.acknowledged = append(g.acknowledged, a.Numbers...) }
func (g *rig) Background(fn func())                    { go fn() }
func (g *rig) Guard(_ string, fn func())               { fn() }
func (g *rig) Version(jid.JID) uint32                  { return 0 }
func (g *rig) Members() map[uint32]cluster.Node        { return nil }
func (g *rig) IsPeer(j jid.JID) bool                   { return j == peerUser }
func (g *rig) IsService(jid.JID) bool                  { return false }
func (g *rig) RoutePacket(*stanza.Packet)              {}

func (g *rig) CallNode(context.Context, uint32, string, []byte) ([]byte, error) {
	panic("there is no other member")
}

func (g *rig) Visible(_, resource jid.JID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.visible[resource]
}

func (g *rig) Send(_ uint32, kind byte, payload []byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sent = append(g.sent, link.Frame{Kind: kind, Payload: payload})
	return nil
}

// frames returns the payloads of one kind that were sent since the last call.
func (g *rig) frames(kind byte) (payloads [][]byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sent = slices.DeleteFunc(g.sent, func(f link.Frame) bool {
		if f.Kind == kind {
			payloads = append(payloads, f.Payload)
		}
		return f.Kind == kind
	})
	return payloads
}

// request returns the one attach request that was sent since the last call.
func (g *rig) request() frame.Attach {
	g.t.Helper()
	synctest.Wait()
	sent := g.frames(frame.KindAttach)
	if len(sent) != 1 {
		g.t.Fatalf("%d attach requests", len(sent))
	}
	req, err := frame.ParseAttach(sent[0])
	if err != nil {
		g.t.Fatal(err)
	}
	return req
}

// update sends items to the session under the generation of req.
func (g *rig) update(req frame.Attach, items ...frame.Item) {
	g.t.Helper()
	if _, err := g.table.Frame(2, frame.KindUpdate, frame.Update{Session: req.Session, Generation: req.Generation, Items: items}.Encode()); err != nil {
		g.t.Fatal(err)
	}
}

func (g *rig) accept(req frame.Attach) frame.Attach {
	g.update(req, frame.Item{Op: frame.OpAttached, N: req.Done, Value: req.Resource})
	return req
}

// move gives the user another home, and returns the session's unanswered request.
func (g *rig) move(s *Session, home uint32) frame.Attach {
	g.home.Store(home)
	s.Follow()
	return g.request()
}

// login binds bob/b.
func (g *rig) login() (*Session, *client, frame.Attach) {
	c := &client{}
	go func() {
		if _, err := g.table.Bind(g.t.Context(), Login{User: addr("bob"), Resource: "b", Sink: c}); err != nil {
			g.t.Error(err)
		}
	}()
	req := g.accept(g.request())
	synctest.Wait()
	return g.table.Get(req.Session), c, req
}

type client struct {
	mu      sync.Mutex
	got     []string
	ended   stanza.StreamCondition
	handled uint64
}

func (c *client) Deliver(p *stanza.Packet) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, show(p))
	return nil
}
func (c *client) End(cond stanza.StreamCondition, _ string) { c.ended = cond }
func (c *client) Handled(n, _ uint64)                       { c.handled = n }

// take returns what the client received since the last call.
func (c *client) take() []string {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	got := c.got
	c.got = nil
	return got
}

func (c *client) want(t *testing.T, want ...string) {
	t.Helper()
	if got := c.take(); !slices.Equal(got, want) {
		t.Errorf("the client received %q, want %q", got, want)
	}
}

func show(p *stanza.Packet) string {
	return strings.Join(strings.Fields(p.Kind.String()+" "+p.Type+" "+p.From.Local+" "+p.ID), " ")
}

func addr(s string) jid.JID {
	local, resource, _ := strings.Cut(s, "/")
	return jid.JID{Local: local, Domain: "example.com", Resource: resource}
}

func message(typ, to, id string) *stanza.Packet {
	return stanza.WithInner(stanza.KindMessage, typ, id, addr("ann/x"), addr(to), nil)
}

func presence(from, typ string) *stanza.Packet {
	return stanza.WithInner(stanza.KindPresence, typ, "", addr(from), addr("bob"), nil)
}
