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
	bindSlotLease    = time.Second // a request that takes longer waits for a failed node or a quorum, and frees its slot
)

// acquireBindSlot gives up the stream's turn and waits until it may bind or resume a session.
func (st *stream) acquireBindSlot(resuming bool) (release func()) {
	st.yield()
	return st.run.turns.acquireSlot(st.run.turnLimits().turns, resuming)
}

// acquireSlot waits for a bind slot. Resumptions go before new sessions, because their sessions expire.
// most is the number of turns. release may be called more than once.
func (t *turns) acquireSlot(most int, resuming bool) (release func()) {
	t.mu.Lock()
	if t.slots < most*bindSlotsPerTurn || t.stopped {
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
	lease := time.AfterFunc(bindSlotLease, free)
	return func() {
		lease.Stop()
		free()
	}
}

// releaseSlot passes a slot to the first stream in the queue.
func (t *turns) releaseSlot(most int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.slotQueue) == 0 {
		t.slots--
		return
	}
	close(t.slotQueue[0])
	t.slotQueue, t.resuming = t.slotQueue[1:], max(t.resuming-1, 0)
	t.grant(most)
}
