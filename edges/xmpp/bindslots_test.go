package xmpp

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHandshakesWaitForBindSlots(t *testing.T) {
	for name, tc := range map[string]struct {
		unblock func(p *people, release func())
		want    string
	}{
		"a bind completes":  {func(_ *people, release func()) { release() }, "new"},
		"the leases expire": {func(*people, func()) { time.Sleep(bindSlotLease) }, "new"},
		"the server stops":  {func(p *people, _ func()) { p.t.stop() }, "new stopped"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &people{l: turnLimits{turns: 1, queue: 3, wait: time.Minute}}
				var release func()
				for range bindSlotsPerTurn {
					release = p.t.acquireSlot(1, false)
				}
				granted := make(chan func(), 1)
				go func() { granted <- p.t.acquireSlot(1, false) }()
				synctest.Wait()
				p.come("new", true)
				p.come("authenticating", false)
				p.t.leave(1)
				p.want(t, "authenticating")
				if len(granted) != 0 {
					t.Fatal("a slot was granted beyond the limit")
				}
				tc.unblock(p, release)
				p.want(t, tc.want)
				if len(granted) != 1 {
					t.Error("the waiting stream got no slot")
				}
			})
		})
	}
}

func TestResumptionsGetBindSlotsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queue turns
		var release func()
		for range bindSlotsPerTurn {
			release = queue.acquireSlot(1, false)
		}
		order := ""
		for _, name := range []string{"login1", "resume1", "login2", "resume2"} {
			go func() {
				defer queue.acquireSlot(1, strings.HasPrefix(name, "resume"))()
				order += " " + name
			}()
			synctest.Wait()
		}
		if got := queue.backlog(); got != 4 {
			t.Errorf("the backlog is %d", got)
		}
		release()
		synctest.Wait()
		if order != " resume1 resume2 login1 login2" {
			t.Errorf("order:%s", order)
		}
	})
}

func TestSlowCommitsPaceLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		delay.Store(int64(4 * slowCommit))
		paced := &turns{commitDelay: func() time.Duration { return time.Duration(delay.Load()) }}
		granted := make(chan func(), 2*bindSlotsPerTurn)
		for range cap(granted) {
			go func() { granted <- paced.acquireSlot(1, false) }()
		}
		time.Sleep(3 * bindSlotLease)
		if len(granted) != bindSlotsPerTurn/4 {
			t.Errorf("%d slots while commits are slow", len(granted))
		}
		delay.Store(0)
		(<-granted)()
		if synctest.Wait(); len(granted) != bindSlotsPerTurn {
			t.Errorf("%d slots once they are fast", len(granted))
		}
		paced.stop()
	})
}
