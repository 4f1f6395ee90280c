// Package ledger records what becomes of each message that test clients send, and detects loss, duplicates, reordering,
// misdelivery and corruption.
//
// Callers: package resuming feeds it; `musterbench scale` and the crash and chaos tests read it, and decide which
// findings fail a run. Users are identified by their bare JID. A Ledger is safe for concurrent use.
package ledger

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/cmd/musterbench/wire"
)

// Options describes the messages of a ledger.
type Options struct {
	Tag      string // begins each stanza ID, so that late messages of another ledger are ignored
	Text     string // of each body, after the ID
	OriginID bool   // add an origin-id (XEP-0359), by which the server recognizes a retransmission
	Markable bool   // add <markable/> (XEP-0333), without which a message marks its chat as read
}

// Ledger holds messages. A message's number is its index, and ends its stanza ID.
type Ledger struct {
	options Options

	mu        sync.Mutex
	entries   []*entry
	open      []*entry // all outstanding messages, and those that were settled since the last call of Outstanding
	rooms     map[string]*room
	latest    map[route]*entry     // the delivered message with the highest number
	connected map[string]time.Time // when each user last connected
	invalid   []string
}

type route struct{ from, to string }

type entry struct {
	Message
	number    int
	withdrawn bool
	stanzaID  string          // of the first delivery
	room      *room           // nil: the message is for a user
	received  map[string]bool // occupants of room that have it
}

type room struct {
	occupants []string
	position  func(stanzaID string) uint64
	latest    map[string]uint64 // by occupant: the position of the last message
}

// New returns an empty ledger.
func New(o Options) *Ledger {
	return &Ledger{options: o, rooms: map[string]*room{}, latest: map[route]*entry{}, connected: map[string]time.Time{}}
}

// Tag returns Options.Tag.
func (l *Ledger) Tag() string { return l.options.Tag }

// AddRoom declares a MUC room. Each message to it must reach all occupants, in the order of the room's archive.
// position returns a message's place in that order, starting at 1.
func (l *Ledger) AddRoom(jid string, occupants []string, position func(stanzaID string) uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rooms[jid] = &room{occupants, position, map[string]uint64{}}
}

// Send records a new message to a room or to a user's bare or full JID, and returns its stanza.
func (l *Ledger) Send(from, address string, now time.Time) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	to, _, _ := strings.Cut(address, "/")
	e := &entry{number: len(l.entries), room: l.rooms[to]}
	e.Message = Message{ID: l.options.Tag + "-" + strconv.Itoa(e.number), From: from, To: to, Sent: now}
	l.entries = append(l.entries, e)
	l.open = append(l.open, e)
	kind, extra := "chat", ""
	if e.room != nil {
		kind, e.received = "groupchat", map[string]bool{}
	}
	if l.options.OriginID {
		extra = `<origin-id xmlns='urn:xmpp:sid:0' id='` + e.ID + `'/>`
	}
	if l.options.Markable {
		extra += `<markable xmlns='urn:xmpp:chat-markers:0'/>`
	}
	return fmt.Appendf(nil, `<message type='%s' id='%s' to='%s'>%s%s</message>`, kind, e.ID, address, l.body(e), extra)
}

func (l *Ledger) body(e *entry) string { return "<body>" + e.ID + " " + l.options.Text + "</body>" }

// update changes the message that has a stanza's ID, if there is one.
func (l *Ledger) update(stanza []byte, change func(*entry)) {
	digits, ok := bytes.CutPrefix(wire.Attr(stanza, "id"), []byte(l.options.Tag+"-"))
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, err := strconv.Atoi(string(digits)); err == nil && i >= 0 && i < len(l.entries) {
		change(l.entries[i])
	}
}

// Withdraw removes a message that could not be written and will not be retransmitted.
func (l *Ledger) Withdraw(stanza []byte) { l.update(stanza, func(e *entry) { e.withdrawn = true }) }

// Acknowledge records that the server has taken responsibility for a stanza (XEP-0198).
func (l *Ledger) Acknowledge(stanza []byte, now time.Time) {
	l.update(stanza, func(e *entry) { e.Acknowledged = now })
}

// Retransmit reports whether a client sends an unacknowledged stanza again, and records that. A message that has
// bounced is sent again only with evenIfBounced.
func (l *Ledger) Retransmit(stanza []byte, evenIfBounced bool) bool {
	again := true
	l.update(stanza, func(e *entry) {
		if again = evenIfBounced || !e.Bounced(); again {
			e.Resent++
			e.ResentAfterBounce = e.Bounced()
		}
	})
	return again
}

// Connect records that a user has a new connection.
func (l *Ledger) Connect(user string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connected[user] = now
}

// InvalidAck records an acknowledgement whose count fell, or exceeded what was sent.
func (l *Ledger) InvalidAck(description string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.invalid = append(l.invalid, description)
}

// InvalidAcks returns the descriptions that InvalidAck has recorded.
func (l *Ledger) InvalidAcks() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.invalid)
}

// Receive records a message stanza that a user's client has received.
func (l *Ledger) Receive(user string, stanza []byte, now time.Time) {
	l.update(stanza, func(e *entry) {
		switch bounce := string(wire.Attr(stanza, "type")) == "error"; {
		case bounce && user == e.From:
			e.Bounces, e.Bounce = append(e.Bounces, now), string(stanza)
		case bounce || !e.isFor(user):
			e.MisdeliveredTo = user
		default:
			l.deliver(e, user, stanza, now)
		}
	})
}

// Retrieve records a message that a user's client has read from its own archive. That is neither a duplicate nor out of order.
func (l *Ledger) Retrieve(user string, stanza []byte, archiveID string, now time.Time) {
	l.update(stanza, func(e *entry) {
		switch {
		case user != e.To && user != e.From:
			e.MisdeliveredTo = user
		case user == e.To && e.Deliveries == 0:
			e.Deliveries, e.Arrived, e.stanzaID = 1, now, archiveID
			e.Retrieved, e.Reconnected = true, true
			e.Garbled = !bytes.Contains(stanza, []byte(l.body(e)))
		}
	})
}

func (e *entry) isFor(user string) bool {
	return user == e.To || e.room != nil && slices.Contains(e.room.occupants, user)
}

func (l *Ledger) deliver(e *entry, user string, stanza []byte, now time.Time) {
	id := stanzaID(stanza)
	e.Garbled = e.Garbled || !bytes.Contains(stanza, []byte(l.body(e)))
	if e.Deliveries++; e.Deliveries == 1 {
		e.Arrived, e.stanzaID = now, id
		e.Reconnected = l.connected[e.From].After(e.Sent) || l.connected[user].After(e.Sent)
	} else if id == "" || id != e.stanzaID {
		e.StoredTwice = true
	}
	// Only a recipient's first delivery counts for the order.
	switch r := (route{e.From, e.To}); {
	case e.received[user] || e.room == nil && e.Deliveries > 1:
		e.Duplicates++
	case e.room != nil:
		position := e.room.position(id)
		if position <= e.room.latest[user] {
			e.Reordered = user + " received it after a later message"
		}
		e.received[user], e.room.latest[user] = true, position
	case l.latest[r] != nil && l.latest[r].number > e.number:
		e.Reordered = "it arrived after " + l.latest[r].String()
	default:
		l.latest[r] = e
	}
}

// stanzaID returns the ID that the archive gave a message (XEP-0359); "" if it has none.
func stanzaID(stanza []byte) string {
	if i := bytes.Index(stanza, []byte("<stanza-id ")); i >= 0 {
		return string(wire.Attr(stanza[i:], "id"))
	}
	return ""
}

// Count returns the number of the next message.
func (l *Ledger) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// All yields copies of all messages. The loop's body must not call the ledger or lock a client.
func (l *Ledger) All() iter.Seq[Message] { return l.Range(0, math.MaxInt) }

// Range is All for the messages with numbers in [first, end).
func (l *Ledger) Range(first, end int) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, e := range l.entries[first:min(end, len(l.entries))] {
			if !e.withdrawn && !yield(e.message()) {
				return
			}
		}
	}
}

// Outstanding returns the messages with numbers in [first, end) that are neither delivered nor bounced. It suits
// polling: clients wait while the ledger is read, and this reads a settled message only once.
func (l *Ledger) Outstanding(first, end int) (messages []Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = slices.DeleteFunc(l.open, func(e *entry) bool { return e.withdrawn || !e.message().Outstanding() })

	for _, e := range l.open {
		if first <= e.number && e.number < end {
			messages = append(messages, e.message())
		}
	}
	return messages
}

func (e *entry) message() Message {
	m := e.Message
	if e.room != nil {
		for _, occupant := range e.room.occupants {
			if !e.received[occupant] {
				m.NotReached = append(m.NotReached, occupant)
			}
		}
	}
	return m
}
