package session

import (
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/router/hot"
	"muster/router/stanza"
)

// Limits of one session.
const (
	InputWindow = 64   // stanzas that the home has not finished
	maxMissed   = 1024 // stanzas that arrive between the end of the stream and End
)

// Session is a connected client of this node.
type Session struct {
	t         *Table
	id        uint64
	user      jid.JID // bare
	full      jid.JID // set before Bind returns
	sink      Sink
	counter   Counter // the sink, if it is one
	transport string
	remote    string
	since     time.Time // of the binding

	applying sync.Mutex // held while an update is applied or the session attaches again

	mu         sync.Mutex
	state      state
	resource   string // requested, or bound
	exempt     bool   // bound while this node was isolated: the grace period does not apply
	fence      fence
	homeNode   uint32     // that it is, or is being, attached to
	home       Home       // while it is attached
	left       uint32     // the home that this node left when it became isolated; 0: none
	bound      chan error // tells Bind or Resume; nil once told
	inflight   []numbered // input that the home has not finished
	seq        uint64     // of the last input
	settled    uint64     // input that the home has finished
	lasting    uint64     // input that is finished and replicated
	room       chan struct{}
	doubt      uint64    // the last input that was in doubt at a home on this node
	doubtSince time.Time // since when
	record     *Record   // nil: the session ends with its node
	claims     uint64    // resumptions at another node
	resumeKey  []byte    // while the session is being resumed
	preparing  bool      // to be resumed: it must not attach, and so claim its record, before the handover is committed
	presence   *stanza.Packet
	published  uint64       // presence changes so far
	row        hot.Position // of the last one
	marks      Marks
	ending     *Ending // End was called
	ended      time.Time

	positions        positions // of the rooms that it is in
	unrecorded       bool      // the record lacks one of them
	checkpointQueued bool
	copies           Copies
	overlap          overlap
	frozen           bool    // the ledger is final, and the record is not rewritten
	ledger           *ledger // nil until the session is frozen

	moved     atomic.Bool   // resumed elsewhere
	succeeded atomic.Bool   // the home has attached its resumption, whose row is about to replace this one
	offered   atomic.Uint64 // number of the last persisted message that was delivered
	refusals  Refusals

	out       sync.Mutex // held while the sink is called
	closed    bool       // the sink was told to end
	missed    []*stanza.Packet
	view      view
	heardAt   map[jid.JID]*heard // by place
	heardLast *heard             // of them: most talk in one room at a time

	rowLock sync.Mutex // held while the row is written
	over    bool       // under rowLock: no row any more
}

type state uint8

const (
	waiting   state = iota // no home is up, or it refused
	attaching              // asked the home
	attached
	finished
)

func (t *Table) newSession(id uint64, user jid.JID, sink Sink, transport, remote string) *Session {
	s := &Session{t: t, id: id, user: user.Bare(), sink: sink, transport: transport, remote: remote, since: time.Now(),
		bound: make(chan error, 1), exempt: t.node.IsIsolated()}
	s.counter, _ = sink.(Counter)
	s.copies.Floor = t.node.LastStored()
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
