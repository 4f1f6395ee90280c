package xmpp

import (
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
func (st *stream) acquireBindSlot() (release func()) {
	st.yield()
	return st.run.turns.acquireSlot(st.run.turnLimits().turns)
}

// acquireSlot waits for a bind slot. most is the number of turns. release may be called more than once.
func (t *turns) acquireSlot(most int) (release func()) {
	t.mu.Lock()
	if t.slots < most*bindSlotsPerTurn || t.stopped {
		t.slots++
		t.mu.Unlock()
	} else {
		granted := make(chan struct{})
		t.slotQueue = append(t.slotQueue, granted)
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

// releaseSlot passes a slot to the stream that has waited longest.
func (t *turns) releaseSlot(most int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.slotQueue) == 0 {
		t.slots--
		return
	}
	close(t.slotQueue[0])
	t.slotQueue = t.slotQueue[1:]
	t.grant(most)
}
