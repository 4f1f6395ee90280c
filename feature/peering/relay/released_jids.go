package relay

import (
	"muster/feature/identity/peers/state"
	"muster/fsm"
)

// This file is the fallback for binding.go while either cluster is not upgraded. It cannot detect a lagging node.
//
// A peer confirms a deletion or rename on another stream than its stanzas use, so the confirmation can overtake a
// stanza for the JID's previous holder. Each stream that was open meanwhile therefore defers its first queued stanza
// for that JID after the confirmation. A stanza whose header counts that deferral was sent after the confirmation.
// The others return to the peer's queue, which readdresses, bounces or resends them. Nothing more is accepted than
// without this rule, and a retry passes it.

// trackReleased records the JIDs that await the peer's confirmation, until stop is called.
func (in *inbound) trackReleased() (stop func()) {
	in.f.inbounds.Store(in, nil)
	for _, key := range fsm.Keys(in.f.r.State(), state.UnconfirmedTable, fsm.Prefix(in.peer)) {
		in.noteReleased(key)
	}
	return func() { in.f.inbounds.Delete(in) }
}

func (f *Feature) unconfirmedChanged(c fsm.Change) {
	if c.After == nil {
		return
	}
	for in := range f.inbounds.Range {
		in.(*inbound).noteReleased(c.Key)
	}
}

// noteReleased takes a key of state.UnconfirmedTable.
func (in *inbound) noteReleased(key []byte) {
	if parts := fsm.SplitKey(key); parts[0] == in.peer {
		in.mu.Lock()
		defer in.mu.Unlock()
		if in.released[parts[1]] = 0; len(in.released) > maxDeferred {
			in.cancel()
		}
	}
}

// predatesConfirmation reports whether a stanza may have been sent before the peer learned that its recipient's JID
// was released. Call it only if no confirmation is outstanding for that JID, and defer the stanza if it returns true.
func (in *inbound) predatesConfirmation(it *incoming) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.released) == 0 {
		return false
	}
	required, ok := in.released[it.p.To.Bare().String()]
	it.afterConfirmation = ok && (required == 0 || it.deferrals < required)
	return it.afterConfirmation
}
