package router

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/fsm"
	"muster/log"
	"muster/router/stanza"
)

// withFlakyLog runs fn with alice's home on node 1 and her client on node 2. The log lacks a quorum while failing is set.
func withFlakyLog(t *testing.T, fn func(g *rig, alice *client, failing *atomic.Bool, stored func() []string)) {
	var (
		mu      sync.Mutex
		ids     []string
		failing atomic.Bool
	)
	simulateWith(t, 2, func(reg *Registry) {
		reg.Parts.Recorder = fakeRecorder{}
		reg.Pipeline.Take.Add(func(c *Ctx, p *stanza.Packet) bool {
			c.ProposeMessage(func(c *Ctx, res fsm.Result) {
				if res.Err != nil {
					c.ReplyFault(p, res.Err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				ids = append(ids, p.ID)
			}, &log.Entry{Kind: log.MessagePut})
			return true
		})
	}, func(g *rig) {
		g.users(1, "alice", "bob")
		g.nodes[1].r.messageLog = &fakeMessageLog{answer: func(int, []string) error {
			if failing.Load() {
				return noLeader
			}
			return nil
		}}
		time.Sleep(time.Second)
		failing.Store(true)
		fn(g, g.online(2, "alice/a"), &failing, func() []string {
			time.Sleep(time.Second / 2)
			mu.Lock()
			defer mu.Unlock()
			return slices.Clone(ids)
		})
	})
}

func TestMessagesArePostponedWhileRecovering(t *testing.T) {
	withFlakyLog(t, func(g *rig, alice *client, failing *atomic.Bool, stored func() []string) {
		g.nodes[1].r.SetRecovering(true)
		done := func() uint64 {
			alice.mu.Lock()
			defer alice.mu.Unlock()
			return alice.done
		}
		before := done()
		alice.message("bob", "1")
		alice.message("bob", "2")
		time.Sleep(20 * time.Second)
		if alice.want(); done() != before {
			t.Errorf("handled %d after %d", done(), before)
		}
		failing.Store(false)
		if got := stored(); !slices.Equal(got, []string{"1", "2"}) || done() != before+2 {
			t.Errorf("stored %v, handled %d after %d", got, done(), before)
		}

		failing.Store(true)
		alice.message("bob", "3")
		alice.message("bob", "4")
		time.Sleep(29 * time.Second)
		alice.want()
		time.Sleep(2 * time.Second)
		alice.want("message error bob 3 resource-constraint", "message error bob 4 resource-constraint")
	})
}

func TestBouncedMessageIsNotPostponedWithItsBatch(t *testing.T) {
	at := &Attached{current: 6, input: message(stanza.TypeChat, "bob", "")}
	at.refusal = refusal{from: 5, messages: []event{{seq: 5, p: at.input}, {seq: 6, p: at.input}}}
	simulateWith(t, 1, func(*Registry) {}, func(g *rig) {
		(&Actor{r: g.nodes[1].r}).bounceInput(at, at.input)
	})
	if at.endMessages(); len(at.pending) != 2 || at.pending[0].p == nil || at.pending[1].p != nil {
		t.Errorf("queued again: %+v", at.pending)
	}
}

func TestNoMessageOvertakesABounce(t *testing.T) {
	withFlakyLog(t, func(g *rig, alice *client, failing *atomic.Bool, stored func() []string) {
		g.net.Cut("n1", "n2")
		alice.message("bob", "1")
		stored()
		failing.Store(false)
		alice.message("bob", "2")
		if got := stored(); len(got) != 0 {
			t.Errorf("stored %v while the error was under way", got)
		}
		g.net.HealAll()
		if got := stored(); !slices.Equal(got, []string{"2"}) {
			t.Errorf("stored %v", got)
		}
		alice.want("message error bob 1 resource-constraint")
	})
}
