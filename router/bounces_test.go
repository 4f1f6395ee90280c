package router

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/router/stanza"
)

// refusing is a feature that rejects every message, and has one recorded session with an unacknowledged error.
type refusing struct {
	fakeRecorder
	reported *atomic.Int64 // unacknowledged errors last reported to the recorder; -1: no report
}

func (f refusing) Setup(g *Registry) error {
	g.Parts.Recorder = f
	g.Pipeline.Take.Add(func(c *Ctx, p *stanza.Packet) bool {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.ResourceConstraint, "")))
		return true
	})
	return nil
}

func (f refusing) Confirm(p Progress, done func()) {
	f.reported.Store(int64(len(p.Bounces)))
	go done()
}

// TestBouncesArePersisted checks that the home node and the session record track unacknowledged errors, even after the
// home moves, and that the client receives them on resumption.
func TestBouncesArePersisted(t *testing.T) {
	for _, node := range []uint32{1, 2} {
		t.Run(fmt.Sprint("session on node ", node), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lost := message(stanza.TypeError, "alice/phone", "")
				lost.ID, lost.From = "m0", addr("bob")
				f := refusing{fakeRecorder{Recorded{Key: []byte("key"), Resource: "phone", Handled: 1, Bounces: []*stanza.Packet{lost}}, new(atomic.Uint64)}, new(atomic.Int64)}
				g := newRig(t, 3, f)
				defer g.close()
				g.users(1, "alice")
				time.Sleep(time.Second)
				phone := g.resume(node, 99)
				wait := func(when string, home uint32, want int) {
					t.Helper()
					time.Sleep(time.Second)
					at := g.nodes[home].r.attached.get(99)
					if at == nil {
						t.Fatalf("%s: node %d is not the home", when, home)
					}
					if got := at.Bounces(); len(got) != want {
						t.Errorf("%s: the home knows of %d errors, want %d", when, len(got), want)
					}
				}
				wait("after it was resumed", 1, 1)
				phone.want("message error bob m0")
				phone.message("bob", "1")
				wait("after a refusal", 1, 2)
				phone.want("message error bob 1 resource-constraint")
				got := g.nodes[1].r.attached.get(99).Bounces()
				g.must(cluster.AssignEntry([]string{"alice@" + testDomain}, 3))
				wait("at the next home", 3, 2)
				f.reported.Store(-1)
				phone.s.Acknowledged(got[:1])
				wait("after one was confirmed", 3, 1)
				if n := f.reported.Load(); n != 1 {
					t.Errorf("%d errors are on record", n)
				}
				phone.s.Confirm(2, true)
				phone.s.Acknowledged(got)
				wait("after both were confirmed", 3, 0)
				if n := f.reported.Load(); n != 0 {
					t.Errorf("%d errors are on record", n)
				}
			})
		})
	}
}
