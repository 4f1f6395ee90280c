package router

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/session"
	"muster/router/stanza"
)

// fakeRecorder returns the same session record for every claim.
type fakeRecorder struct {
	rec    Recorded
	claims *atomic.Uint64
}

func (s fakeRecorder) Setup(g *Registry) error { g.Parts.Recorder = s; return nil }
func (s fakeRecorder) Record(Recorded)         {}

func (s fakeRecorder) Flush(context.Context) error { return nil }

func (s fakeRecorder) Of(uint32, uint64, uint64) []Recorded { return nil }
func (s fakeRecorder) Lookup(id uint64) (Recorded, bool) {
	return Recorded{Key: []byte("key"), ID: id, Node: 2, User: addr("alice"), Claims: s.claims.Load()}, true
}

func (s fakeRecorder) Confirm(_ Progress, done func()) { go done() }

func (s fakeRecorder) Forget(_, _ uint64)   {}
func (s fakeRecorder) Has(uint64) bool      { return true }
func (s fakeRecorder) Claims(uint64) uint64 { return 0 }

func (s fakeRecorder) Retain(context.Context, jid.JID, Claim, uint64) error { return nil }

func (s fakeRecorder) Claim(_ *Ctx, _ Claim, done func(Recorded, error)) {
	s.rec.Claims = s.claims.Add(1)
	done(s.rec, nil)
}

// TestFailedResumeReportsHandledCount checks that a resumption that fails on a resource conflict reports the count of
// handled stanzas, both at the home node and elsewhere.
func TestFailedResumeReportsHandledCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, 3, fakeRecorder{Recorded{Base: 10, Resource: "desk", Handled: 17}, new(atomic.Uint64)})
		defer g.close()
		g.users(1, "alice")
		time.Sleep(time.Second)
		g.online(1, "alice/desk")
		for _, node := range []uint32{1, 3} {
			s, at, err := g.nodes[node].r.Resume(context.Background(), ResumeRequest{User: addr("alice"), ID: 99, Key: []byte("key"), Sink: &client{g: g}})
			if s != nil || !fault.Is(err, fault.NotFound) || at != (Resumed{Handled: 7, Known: true}) {
				t.Errorf("at node %d: %v, %+v, %v", node, s, at, err)
			}
		}
	})
}

// resume resumes a session of alice at a node, which knows that her client shows nobody.
func (g *rig) resume(node uint32, id uint64) *client {
	g.t.Helper()
	rec, _ := g.nodes[node].r.reg.Parts.Recorder.Lookup(id)
	g.nodes[node].r.sessions.Deposit(&session.Transfer{Session: id, Claims: rec.Claims})

	c := &client{g: g, name: fmt.Sprint("at node ", node)}
	s, _, err := g.nodes[node].r.Resume(context.Background(), ResumeRequest{User: addr("alice"), ID: id, Key: []byte("key"), Sink: c})
	if err != nil {
		g.t.Fatalf("%s: %v", c.name, err)
	}
	c.s = s
	return c
}

// withRecord runs fn on three nodes. alice has a recorded session and her home is node 1; bob is online there.
func withRecord(t *testing.T, fn func(g *rig, bob *client)) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, 3, fakeRecorder{Recorded{Key: []byte("key"), Resource: "phone", Handled: 1, Presence: presence("", 0)}, new(atomic.Uint64)})
		defer g.close()
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		fn(g, g.online(1, "bob/b"))
	})
}

// TestResumedWhileTheLinkWasCut checks that a session that was resumed while its old node was unreachable stays at the
// new node when the link recovers. The old node releases it and can resume it later.
func TestResumedWhileTheLinkWasCut(t *testing.T) {
	withRecord(t, func(g *rig, bob *client) {
		first := g.resume(2, 99)
		g.net.Cut("n1", "n2")
		g.net.Cut("n2", "n1")
		first.message("bob/b", "lost with the connection, sent again")
		second := g.resume(3, 99)
		second.message("bob/b", "1")
		bob.want("message chat alice/phone 1")
		g.net.HealAll()
		time.Sleep(5 * time.Second)
		if first.ended() != stanza.StreamConflict || !first.s.Moved() {
			t.Errorf("the old session ended with %q, moved %v", first.ended(), first.s.Moved())
		}
		second.message("bob/b", "2")
		bob.want("message chat alice/phone 2")
		bob.message("alice/phone", "3")
		second.want("message chat bob/b 3")
		third := g.resume(2, 99)
		third.message("bob/b", "4")
		bob.want("message chat alice/phone 4")
		if second.ended() != stanza.StreamConflict {
			t.Errorf("the second session ended with %q", second.ended())
		}
	})
}

// TestResumedTwice covers a node that retries a resumption because a link reset lost the response.
func TestResumedTwice(t *testing.T) {
	withRecord(t, func(g *rig, bob *client) {
		g.net.Cut("n1", "n2")
		go func() {
			time.Sleep(time.Second)
			if g.nodes[1].r.attached.get(99) == nil {
				t.Error("the home has not heard of it")
			}
			g.nodes[2].r.links.Reset(1)
			g.net.HealAll()
		}()
		alice := g.resume(2, 99)
		time.Sleep(time.Second)
		bob.message("alice/phone", "1")
		alice.want("message chat bob/b 1")
		alice.message("bob/b", "2")
		bob.want("message chat alice/phone 2")
		if alice.ended() != "" {
			t.Errorf("the session ended with %q", alice.ended())
		}
	})
}

// TestResumedUnseen checks that a home node accepts a session from its new node, although the claim was made while
// another node was the home.
func TestResumedUnseen(t *testing.T) {
	withRecord(t, func(g *rig, bob *client) {
		first := g.resume(2, 99)
		n1 := g.nodes[1]
		n1.Control.Lag()
		g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, 3))
		synctest.Wait()
		second := g.resume(3, 99)
		g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, 1))
		synctest.Wait()
		n1.catchUpBySnapshot()
		time.Sleep(time.Second)
		second.message("bob/b", "1")
		bob.want("message chat alice/phone 1")
		if first.ended() != stanza.StreamConflict || second.ended() != "" {
			t.Errorf("the first session ended with %q, the second with %q", first.ended(), second.ended())
		}
	})
}

// TestResumedElsewhere checks that a session ends, and its last input does not count as handled, when the log reports
// that it was resumed elsewhere.
func TestResumedElsewhere(t *testing.T) {
	for _, node := range []uint32{1, 2} {
		t.Run(fmt.Sprint("session on node ", node), func(t *testing.T) {
			simulateWith(t, 2, func(reg *Registry) {
				reg.Pipeline.Take.Add(func(c *Ctx, p *stanza.Packet) bool {
					c.Async(func(context.Context) error { return nil }, func(c *Ctx, _ error) { c.ResumedElsewhere() })
					return true
				})
			}, func(g *rig) {
				g.users(1, "alice")
				time.Sleep(time.Second)
				alice := g.online(node, "alice/a")
				before := alice.done
				alice.message("alice", "1")
				alice.messageUnlessEnded("alice", "2") // the first message may have ended the session already
				time.Sleep(time.Second)
				if alice.ended() != stanza.StreamConflict || !alice.s.Moved() || alice.done != before {
					t.Errorf("it ended with %q, moved %v, at %d, before %d", alice.ended(), alice.s.Moved(), alice.done, before)
				}
				if left := g.nodes[node].r.sessions.Get(alice.s.ID()); left != nil {
					t.Error("its node has not forgotten it")
				}
				if at := g.nodes[1].r.attached.get(alice.s.ID()); at != nil {
					t.Error("its home has not forgotten it")
				}
			})
		})
	}
}
