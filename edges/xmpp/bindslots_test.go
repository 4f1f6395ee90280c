package xmpp

import (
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
					release = p.t.acquireSlot(1)
				}
				granted := make(chan func(), 1)
				go func() { granted <- p.t.acquireSlot(1) }()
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
