package xmpp

import (
	"slices"
	"sync"
	"time"
)

// Binding or resuming a session costs the cluster more than the TLS handshake costs this node. If handshakes ran ahead,
// thousands of requests would queue in front of live messages, time out and be retried. A stream therefore needs a
// slot while the router binds it, and no new handshake begins while streams wait for a slot.

const (
	bindSlotsPerTurn = 32
	bindSlotLease    = time.Second            // a request that takes longer waits for a failed node or a quorum, and frees its slot
	slowCommit       = 500 * time.Millisecond // beyond it, the number of slots falls in proportion, so that connected users come first
	minBindSlots     = 2
)

// slotLimits returns the number of slots for so many turns, and the time after which a request frees its slot.
func (t *turns) slotLimits(most int) (slots int, lease time.Duration) {
	delay := slowCommit
	if t.commitDelay != nil {
		delay = max(delay, t.commitDelay())
	}
	return max(minBindSlots, int(time.Duration(most*bindSlotsPerTurn)*slowCommit/delay)), bindSlotLease * (delay / time.Millisecond) / (slowCommit / time.Millisecond)
}

// acquireBindSlot gives up the stream's turn and waits until it may bind or resume a session.
func (st *stream) acquireBindSlot(resuming bool) (release func()) {
	st.yield()
	return st.run.turns.acquireSlot(st.run.srv.turnLimits().turns, resuming)
}

// acquireSlot waits for a bind slot. Resumptions go before new sessions, because their sessions expire.
// most is the number of turns. release may be called more than once.
func (t *turns) acquireSlot(most int, resuming bool) (release func()) {
	slots, _ := t.slotLimits(most)
	t.mu.Lock()
	if t.slots < slots && len(t.slotQueue) == 0 || t.stopped {
		t.slots++
		t.mu.Unlock()
	} else {
		granted := make(chan struct{})
		at := len(t.slotQueue)
		if resuming {
			at = t.resuming
			t.resuming++
		}
		t.slotQueue = slices.Insert(t.slotQueue, at, granted)
		t.mu.Unlock()
		<-granted
	}
	free := sync.OnceFunc(func() { t.releaseSlot(most) })
	_, limit := t.slotLimits(most)
	lease := time.AfterFunc(limit, free)
	return func() {
		lease.Stop()
		free()
	}
}

// releaseSlot frees a slot, and gives the free ones to the first streams in the queue.
func (t *turns) releaseSlot(most int) {
	slots, _ := t.slotLimits(most)
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.slots--; t.slots < slots && len(t.slotQueue) > 0; t.slots++ {
		close(t.slotQueue[0])
		t.slotQueue, t.resuming = t.slotQueue[1:], max(t.resuming-1, 0)
	}
	t.grant(most)
}
