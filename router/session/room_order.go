package session

import (
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/router/stanza"
)

// A client must receive the persisted messages of a service actor (a MUC room) exactly once and in message log order.
// They reach the session through the user's home node, and messages in flight during a node failure may be duplicated
// or lost. Ordering is therefore enforced at the last hop, the session's own node, which knows what its client was
// sent.

// ServiceOrder orders the persisted messages of service actors, such as MUC rooms.
type ServiceOrder interface {
	// Number returns a message's number in the message log; 0 if it has none.
	Number(p *stanza.Packet) uint64
	// Follow decides what to deliver when room message p with number n arrives. The sent argument is the last room
	// message that the client was sent. The results are:
	//   - before: the missed messages to deliver first;
	//   - due: whether to deliver p itself;
	//   - gap: whether the client has missed messages, even if this node's log has none of them yet;
	//   - up: the client's new position.
	//
	// Follow is called with the session locked. It may read the logs and the session's attributes, and nothing else.
	Follow(s *Session, sent Position, n uint64, p *stanza.Packet) (before []*stanza.Packet, due, gap bool, up Position)
}

// Position identifies the last message of a room that was sent to a client.
type Position struct {
	Number  uint64 // the message's number in the message log; 0 if no message was sent
	History bool   // the message was sent as part of the discussion history on join
}

// roomCursor tracks which messages and presence of one room a client has received.
type roomCursor struct {
	service   jid.JID
	name      string // the room's JID as a string
	sent      Position
	confirmed uint64 // number of the last message acknowledged through XEP-0198

	presence    uint64 // the client was sent all presence changes up to this number
	presenceKey string

	member      bool         // true if the session is known to be in the room; false means that its ServiceAttr attribute must be checked
	own, others stanza.Order // used to drop outdated room presence: the newest delivered about the client itself, and the newest about any occupant

	// The oldest and the newest room message on hold, or nil. Messages are put on hold when the client has missed
	// earlier ones and this node's message log cannot supply those yet. Only these two are stored here. The messages
	// between them are later read from the log.
	first, latest *stanza.Packet

	// The newest message that Follow withheld and the client was not sent, or nil. After a resumption, that
	// happens until the room's attribute has the client's position.
	withheld *stanza.Packet
}

// maxRoomCursors is the maximum number of MUC rooms for which a session tracks delivery state.
const maxRoomCursors = 1024

// inOrder keeps MUC messages in order. It is called for each stanza that arrives for the client.
//
// The first result lists earlier room messages that the client missed and must get first. The second says whether to
// deliver the new stanza now. The caller must hold the s.out mutex.
func (s *Session) inOrder(p *stanza.Packet) (before []*stanza.Packet, due bool) {
	if p.Stamp != nil && !s.acceptStamped(p) {
		return nil, false
	}
	o := s.t.ServiceOrder
	if o == nil || p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat {
		return nil, true
	}
	n := o.Number(p)
	if n == 0 {
		return nil, true
	}
	h := s.cursorOf(p.From.Bare())
	before, due, gap, up := o.Follow(s, h.sent, n, p)
	owed := !due && n > up.Number && p.Stamp != nil // only a stamp reveals a gap that this node's log lacks
	if owed && (h.withheld == nil || n > o.Number(h.withheld)) {
		h.withheld = p
	}

	switch {
	case h.first != nil && up.Number > o.Number(h.first):
		if n > o.Number(h.latest) {
			h.latest = p
		}
		return nil, false
	case !gap && h.first == nil || up == h.sent:
	case s.t.node.LastStored() >= n:
		before, due, _, up = o.Follow(s, h.sent, n, p) // ask again: the missed messages may have reached this node's message log since the call above
	default: // the client has missed messages, and this node's log may not have all of them yet
		if h.first == nil {
			h.first, h.latest = p, p
			s.awaitLog(h, logPolls.First)
		}
		return nil, false
	}
	h.sent = up
	return before, due
}

// retryWithheld offers a room's withheld message again, after the room's attribute has changed. The replay from the home
// may lack it, if it overtook the room's response.
func (s *Session) retryWithheld(name string, batch Batch) {
	room, err := jid.Parse(name)
	if err != nil {
		return
	}

	var p *stanza.Packet
	s.out.Lock()
	if h := s.cursors[room]; h != nil {
		p, h.withheld = h.withheld, nil
	}
	s.out.Unlock()

	if p != nil {
		s.Deliver(p, batch)
	}
}

// A session retries MUC messages that are on hold because this node's copy of the message log is behind. The delay
// doubles, so that the occupants of a large room do not take the CPU time that the node needs to catch up.
var logPolls = pause.Backoff{First: 20 * time.Millisecond, Max: 320 * time.Millisecond}

// awaitLog starts a timer that calls deliverDeferred. It is used while a MUC room's messages are on hold because this
// node's copy of the message log is behind. The caller must hold the s.out mutex.
func (s *Session) awaitLog(h *roomCursor, delay time.Duration) {
	p := h.first
	time.AfterFunc(delay, func() { s.t.node.Guard("heard", func() { s.deliverDeferred(h, p, delay) }) })
}

// deliverDeferred retries the delivery of p, the oldest MUC message that is on hold because this node's message log was
// behind. If the log now contains p, it delivers p and starts waiting for the newest message on hold. Otherwise it
// schedules another attempt.
func (s *Session) deliverDeferred(h *roomCursor, p *stanza.Packet, delay time.Duration) {
	s.out.Lock()
	over := s.closed || s.t.ctx.Err() != nil || s.cursors[h.service] != h
	s.out.Unlock()
	if over {
		return
	}
	there := s.t.node.LastStored() >= s.t.ServiceOrder.Number(p)
	if there {
		s.Deliver(p, nil)
	}
	s.out.Lock()
	defer s.out.Unlock()
	switch {
	case there && h.latest == p:
		h.first, h.latest = nil, nil
	case there:
		h.first = h.latest
		s.awaitLog(h, logPolls.First)
	default:
		s.awaitLog(h, logPolls.Next(delay))
	}
}

// cursorOf returns the session's mutable delivery state for a MUC room, creating it if necessary. The caller must hold
// the s.out mutex.
func (s *Session) cursorOf(service jid.JID) *roomCursor {
	if h := s.lastCursor; h != nil && h.service == service {
		return h
	}
	h := s.cursors[service]
	if h == nil {
		if s.cursors == nil || len(s.cursors) >= maxRoomCursors {
			s.cursors = map[jid.JID]*roomCursor{}
		}
		h = &roomCursor{service: service, name: service.String()}
		h.presenceKey = PresenceKey(h.name)
		s.cursors[service] = h
	}
	s.lastCursor = h
	return h
}

// deleteCursor deletes the delivery state (roomCursor) of a MUC room that the session has left. The argument is the
// room's JID.
func (s *Session) deleteCursor(name string) {
	service, err := jid.Parse(name)
	if err != nil {
		return
	}
	s.out.Lock()
	defer s.out.Unlock()
	delete(s.cursors, service)
	s.lastCursor = nil
}

// roomAcks collects which MUC messages the clients of resumable sessions have acknowledged. The node reports them to
// the rooms in batches, so that the rooms do not resend those messages after a resumption.
type roomAcks struct {
	mu sync.Mutex
	m  map[jid.JID]map[jid.JID]uint64 // room → occupant's full JID → number of the last acknowledged message
}

// roomAckInterval is how often this node tells MUC rooms which messages its clients have acknowledged.
const roomAckInterval = 500 * time.Millisecond

// recordRoomAcks takes stanzas that the client has acknowledged and handles those from MUC rooms. For a groupchat
// message, it records how far the client has received the room's messages. For presence that removed the client from a
// room, it calls the OnRemoval hook.
func (s *Session) recordRoomAcks(ps []*stanza.Packet) {
	o := s.t.ServiceOrder
	if o == nil {
		return
	}
	for _, p := range ps {
		s.confirmRemoval(p)
		if p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat {
			continue
		}
		n, service := o.Number(p), p.From.Bare()
		if n == 0 {
			continue
		}
		s.out.Lock()
		h := s.cursorOf(service)
		h.confirmed = max(h.confirmed, n)
		s.out.Unlock()
		s.advancePosition(h.name, n)
		s.t.RecordServiceAck(service, s.full, n)
	}
}

// RecordServiceAck records that a client has received the messages of a MUC room (or other service actor) up to number
// n. The room is notified with the next batch.
func (t *Table) RecordServiceAck(service, by jid.JID, n uint64) {
	c := &t.roomAcks
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[jid.JID]map[jid.JID]uint64{}
		time.AfterFunc(roomAckInterval, t.flushRoomAcks)
	}
	if c.m[service] == nil {
		c.m[service] = map[jid.JID]uint64{}
	}
	c.m[service][by] = max(c.m[service][by], n)
}

func (t *Table) flushRoomAcks() {
	t.roomAcks.mu.Lock()
	all := t.roomAcks.m
	t.roomAcks.m = nil
	t.roomAcks.mu.Unlock()
	for service, last := range all {
		t.notifyServiceAck(service, last)
	}
}

func (t *Table) notifyServiceAck(service jid.JID, last map[jid.JID]uint64) {
	if t.OnServiceAck != nil {
		t.node.Guard("heard", func() { t.OnServiceAck(service, last) })
	}
}
