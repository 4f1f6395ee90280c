package session

import (
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Limits of one session.
const (
	InputWindow = 64   // maximum client stanzas that the home node has not yet processed
	maxMissed   = 1024 // maximum stanzas saved for rerouting when the stream has closed but End has not been called yet
)

// Session is a connected client of this node.
type Session struct {
	t         *Table
	id        uint64
	user      jid.JID // the user's bare JID
	full      jid.JID // the full JID; set before Bind returns
	sink      Sink
	counter   Counter // tells the client's connection which stanzas it may acknowledge (XEP-0198); nil if the Sink is not a Counter
	transport string
	remote    string
	since     time.Time // when the session was bound

	applying sync.Mutex // held while applying an update from the home node, and while reattaching

	holder  atomic.Uint32 // a custody
	offered atomic.Uint64 // number of the last persisted message that was delivered
	bounces Bounces

	mu sync.Mutex // guards the next four parts
	attachment
	inbound
	resumable
	receipts

	out sync.Mutex // guards outbound; held while the sink is called
	outbound

	rowLock     sync.Mutex   // held while the session's row in the presence store is written
	rowClosed   bool         // the session may no longer publish presence to the presence store; guarded by rowLock
	unreachable time.Time    // see SetUnreachable; guarded by rowLock
	rowGrace    atomic.Int64 // if the client resumed elsewhere: for how long its presence stays, so that contacts see no logout
}

// attachment is a session's relation to its user's home node.
type attachment struct {
	state      state
	exempt     bool   // the client logged in during a partition, so EndIsolated does not close the session
	resource   string // the bound resource; until Bind completes, the requested one
	fence      fence
	homeNode   uint32     // the node that the session is attached or attaching to
	home       Home       // handle on the user's actor; nil unless the session is attached
	formerHome uint32     // the session's home node before this node was partitioned; 0 if none
	bound      chan error // Bind and Resume wait here for the home node to accept or refuse the session; nil afterwards
	ending     *Ending    // nil until End is called
	ended      time.Time
}

// inbound is the progress of the client's stanzas.
type inbound struct {
	inflight   []numbered // client stanzas that the home node has not yet processed
	seq        uint64     // sequence number of the last stanza received from the client
	settled    uint64     // sequence number of the last client stanza that the home node processed
	durable    uint64     // the client's stanzas up to this sequence number are processed, and that fact is replicated to other nodes
	forwarding forwarding
	deferral   deferral
	requests   map[string]request // by IQ ID
	windowOpen chan struct{}
	doubt      uint64    // sequence number of the last client stanza whose outcome was unknown; see InDoubtSince
	doubtSince time.Time // when the server became unsure whether that client stanza took effect; see InDoubtSince
}

// resumable is the state that moves with a session, and the progress of such a move.
type resumable struct {
	record    *Record // resumption parameters; nil if the session cannot be resumed at another node
	claims    uint64  // number of times the session was resumed at another node
	began     uint64  // Recorded.Began
	presence  *stanza.Packet
	published uint64                 // number of presence changes so far
	row       presencestore.Position // position of the session's last presence change in this node's presence replication stream
	attrs     Attrs
	resuming  *takeover // nil once the session is resumed
	offer     offer
}

// receipts says which messages the client has, so that they are neither lost nor repeated when a node fails.
type receipts struct {
	positions        positions // last acknowledged message of each joined room
	unrecorded       bool      // the session record lacks the latest acknowledgements of room messages, or this node's new incarnation
	checkpointQueued bool
	acksUnreported   bool   // the keeper lacks the latest presence positions or copiesAcked
	copies           Copies // as queued
	copiesAcked      Copies
	overlap          overlap
	remoteMessages   []uint64 // hashes of the latest ones from remote rooms; see repeatsRemote
}

// outbound is the state of the stanzas to the client.
type outbound struct {
	closed     bool // no more stanzas can be sent to the client
	missed     []*stanza.Packet
	view       view
	copy       viewCopy
	gate       gate
	cursors    map[jid.JID]*roomCursor // delivery state of each MUC room, by room JID
	lastCursor *roomCursor             // caches the last lookup in s.cursors: most users chat in one room at a time
}

type state uint8

const (
	waiting   state = iota // the session has no home node: none is up, or the home node refused the session
	attaching              // the attach request is pending
	attached
	finished
)

// custody says how far a session is on its way to another node. It is independent of state, because the home node can
// change at any step. It only advances, except that Reclaim returns from offered.
type custody uint32

const (
	owned      custody = iota
	offered            // another node has asked for the session; the client can still resume here
	leaving            // this node is stopping, and finishes the client's input
	suspended          // the session's Transfer is final
	superseded         // the session continues at another node, or on another connection
)

func (s *Session) custody() custody { return custody(s.holder.Load()) }

// advanceCustody returns false if the session has already reached that step.
func (s *Session) advanceCustody(to custody) bool {
	for now := s.custody(); now < to; now = s.custody() {
		if s.holder.CompareAndSwap(uint32(now), uint32(to)) {
			return true
		}
	}
	return false
}

func (t *Table) newSession(id uint64, user jid.JID, sink Sink, transport, remote string) *Session {
	s := &Session{t: t, id: id, user: user.Bare(), sink: sink, transport: transport, remote: remote, since: time.Now(),
		bound: make(chan error, 1), exempt: t.node.IsIsolated()}
	s.counter, _ = sink.(Counter)
	s.copies.Floor = t.node.LastStored()
	s.copiesAcked.Floor = s.copies.Floor
	return s
}

// JID returns the session's full JID.
func (s *Session) JID() jid.JID { return s.full }

// User returns the session's bare JID.
func (s *Session) User() jid.JID { return s.user }

// ID returns the session's number, which no other session of the cluster ever has.
func (s *Session) ID() uint64 { return s.id }

// Resource returns the bound resource, or the requested one during Bind.
func (s *Session) Resource() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resource
}

// Asleep reports whether the client needs a push notification to receive a stanza.
func (s *Session) Asleep() bool {
	sink, ok := s.sink.(Sleeper)
	return ok && sink.Asleep()
}

// Info describes a session for the administrator's lists.
type Info struct {
	JID       string    `json:"jid"`
	Transport string    `json:"transport"`
	Remote    string    `json:"remote"`
	Home      uint32    `json:"home"`
	Available bool      `json:"available"`
	Since     time.Time `json:"since"`
}

// Info describes the session; false if it is not bound yet, or has ended.
func (s *Session) Info() (Info, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Info{s.full.String(), s.transport, s.remote, s.homeNode, s.presence != nil, s.since}, s.bound == nil && s.state != finished
}
