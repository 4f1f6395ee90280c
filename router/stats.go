package router

import (
	"sync/atomic"
	"time"

	"muster/router/link"
	"muster/router/stanza"
)

// counters holds totals since the router started. The arrays are indexed by stanza.Kind.
type counters struct {
	routed, delivered                                 [4]atomic.Uint64
	bounced, ignored, filtered, overloaded, forwarded atomic.Uint64
	stale, overruns, async, badFrames, resets         atomic.Uint64
	rowChanges, calls                                 atomic.Uint64
}

// Stats is a snapshot of the router's counters and sizes.
type Stats struct {
	MessagesRouted     uint64 // number of message stanzas routed by this node
	PresenceRouted     uint64
	IQsRouted          uint64
	MessagesDelivered  uint64 // number of messages that this node's actors delivered, counted once per receiving session
	PresenceDelivered  uint64
	IQsDelivered       uint64
	Bounced            uint64 // number of error stanzas returned to senders
	Ignored            uint64 // stanzas dropped silently according to RFC 6121
	Filtered           uint64 // number of stanzas rejected by a block list or a policy filter
	Overloaded         uint64 // number of stanzas refused because an actor's mailbox, a node link or a client's buffer was full
	Forwarded          uint64 // number of stanzas sent on to another node because the recipient's home node had changed
	Stale              uint64 // number of frames from other nodes that arrived after the user had changed home node or the session had attached again
	Overruns           uint64 // number of times an actor's mailbox overflowed, which ends its sessions
	Async              uint64 // number of log proposals and other asynchronous operations that actors have started
	Calls              uint64 // RPCs that this node has sent to other nodes or to its own actors
	BadFrames          uint64 // invalid frames from other nodes
	LinkResets         uint64
	LinkFramesSent     uint64
	LinkFramesReceived uint64
	RowChanges         uint64 // presence changes reported to features
	SessionsHandedOver uint64 // sessions that came from another node with all their stanzas
	SessionsReconciled uint64 // sessions that were brought up to date after a loss of stanzas
	SessionsRefused    uint64 // sessions that were ended instead
	Unanswered         uint64 // IQ requests that got an error because their answers were lost
	Sessions           int    // sessions connected to this node
	Attached           int    // sessions attached to this node's actors
	Actors             int
	BackgroundTasks    int           // number of queued low-priority tasks, such as taking over a failed node's users, broadcasting presence and expiring sessions
	Lag, UrgentLag     time.Duration // how long other and urgent normal-priority work waits before it starts
	Rows               int           // rows in the presence store
	RowBytes           int64         // size of the presence data held in memory, in bytes
}

// Stats returns the counters since the start and the present sizes.
func (r *Router) Stats() Stats {
	c := &r.count
	moved := &r.sessions.Outcomes
	sent, taken := r.links.Frames()
	return Stats{
		MessagesRouted: c.routed[stanza.KindMessage].Load(), PresenceRouted: c.routed[stanza.KindPresence].Load(), IQsRouted: c.routed[stanza.KindIQ].Load(),
		MessagesDelivered: c.delivered[stanza.KindMessage].Load(), PresenceDelivered: c.delivered[stanza.KindPresence].Load(), IQsDelivered: c.delivered[stanza.KindIQ].Load(),
		Bounced: c.bounced.Load(), Ignored: c.ignored.Load(), Filtered: c.filtered.Load(), Overloaded: c.overloaded.Load() + r.sessions.Overflows(),
		Forwarded: c.forwarded.Load(), Stale: c.stale.Load() + r.sessions.StaleUpdates(), Overruns: c.overruns.Load(), Async: c.async.Load(),
		BadFrames: c.badFrames.Load(), LinkResets: c.resets.Load(), LinkFramesSent: sent, LinkFramesReceived: taken, RowChanges: c.rowChanges.Load(),
		SessionsHandedOver: moved.HandedOver.Load(), SessionsReconciled: moved.Reconciled.Load(), SessionsRefused: moved.Refused.Load(), Unanswered: r.sessions.Unanswered(),
		BackgroundTasks: r.background.len(), Lag: r.starts.Lag(), UrgentLag: r.urgentStarts.Lag(), Calls: c.calls.Load(),
		Sessions: r.sessions.Count(), Attached: r.attached.count(), Actors: int(r.actors.count.Load()), Rows: r.presenceStore.Count(), RowBytes: r.presenceStore.ResidentBytes(),
	}
}

// Status is the router's state for the health page.
type Status struct {
	Sessions      int         `json:"sessions"`
	Actors        int         `json:"actors"`
	Rows          int         `json:"presence_rows"`
	Isolated      bool        `json:"isolated"`
	IsolatedSince *time.Time  `json:"isolated_since,omitempty"`
	Fenced        bool        `json:"fenced"`
	Incarnation   uint64      `json:"incarnation"`
	Links         []link.Peer `json:"links"`
}

// Status returns sessions, actors, isolation and the state of each link.
func (r *Router) Status() Status {
	st := Status{
		Sessions: r.sessions.Count(), Actors: int(r.actors.count.Load()), Rows: r.presenceStore.Count(),
		Fenced: r.fenced.Load() != 0, Incarnation: r.incarnation.Load(), Links: r.links.Peers(),
	}
	if isolated, since := r.Isolated(); isolated {
		st.Isolated, st.IsolatedSince = true, &since
	}
	return st
}
