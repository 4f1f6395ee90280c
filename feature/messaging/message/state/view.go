package state

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
)

// Direction tells whether an archive's owner sent or received a message.
type Direction byte

// The directions. A message to oneself counts as received. The values are stored.
const (
	Received Direction = 1
	Sent     Direction = 2
)

// Message is a message that is kept.
type Message struct {
	Number         uint64    // its place in the order of all messages; 0: it came from another server (PastEntry)
	Time           time.Time // when it was acknowledged; never falls as numbers rise
	From, To       string    // bare addresses
	XML            []byte    // the canonical stanza as its sender's server took it
	Session, Input uint64    // of a message that follows live stanzas of its session; else 0
	ForPeer        bool      // it was queued for a peer cluster

	senderID, recipientID uint64
	checked               uint64 // Check.Index

	past   place  // of a message from another server
	pastID string // that it had there
}

// SenderID returns the random id that the message got when it was proposed.
func (m *Message) SenderID() uint64 { return m.senderID }

// ID returns the message's id in an owner's archive (XEP-0359), which is the
// same for ever and on every node. The two owners' ids of one message differ,
// and nobody can tell one from the other.
func (m *Message) ID(owner string) string {
	if m.pastID != "" {
		return m.pastID
	}
	id := m.recipientID
	if owner != m.To {
		id = m.senderID
	}
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), m.Number), id)
	return base64.RawURLEncoding.EncodeToString(b)
}

// ByID returns the message that has that id in owner's archive; false if there is none.
func ByID(r fsm.Reader, owner, id string) (Message, bool) {
	if n := NumberOf(id); n != 0 {
		if m, found, _ := movedByNumber(r, n); found && m.ID(owner) == id {
			return m, true
		}

		row := Messages.Value(r, n)
		sent, received := row.From == owner && row.KeepSent, row.To == owner && row.KeepReceived
		if m := message(n, row); (sent || received) && m.ID(owner) == id {
			return m, true
		}
	}
	return pastByID(r, owner, id)
}

// NumberOf returns the number of the message with that id, which may be gone by now; 0 if it is no id.
func NumberOf(id string) uint64 {
	b, err := base64.RawURLEncoding.Strict().DecodeString(id)
	if err != nil || len(b) != 16 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// ByNumber returns a message.
func ByNumber(r fsm.Reader, n uint64) (Message, bool) {
	if m, found, moved := movedByNumber(r, n); moved {
		return m, found
	}
	row, ok := Messages.Get(r, n)
	if !ok {
		return Message{}, false
	}
	return message(n, row), true
}

func message(n uint64, row *messagepb.MessageRow) Message {
	return Message{Number: n, Time: time.Unix(0, row.Time).UTC(), From: row.From, To: row.To, XML: row.Xml, Session: row.Session, Input: row.Input,
		ForPeer: row.ForPeer, checked: row.Checked, senderID: row.SenderId, recipientID: row.RecipientId}
}

// Queue returns the numbers of the messages that wait for an owner, in order.
func Queue(r fsm.Reader, owner string) []uint64 { return queueOf(r, owner).numbers }

// Recent returns the latest of the last messages from one address to another that same accepts, of those written since a time.
func Recent(r fsm.Reader, from, to string, since time.Time, most int, same func(m *Message) bool) (number uint64, ok bool) {
	look := func(n uint64) (more bool) {
		m, have := ByNumber(r, n)
		if have && m.Time.Before(since) {
			return false
		}
		if ok = have && m.From == from && same(&m); ok {
			number = n
		}
		most--
		return !ok && most > 0
	}
	waiting, left := Queue(r, to), most
	for i := len(waiting) - 1; i >= 0 && look(waiting[i]); i-- {
	}
	if ok {
		return number, true
	}

	most = left
	for key := range storedWith.Range(r, to, from).Backward().Keys() {
		if !look(numberOf(key)) {
			break
		}
	}
	return number, ok
}

// EachQueue calls fn with each owner for whom something waits, and how much it is.
func EachQueue(r fsm.Reader, fn func(owner string, messages int)) {
	for owner, row := range Queues.All(r) {
		fn(owner, len(row.Steps))
	}
}

// Last returns a number that no message so far exceeds, and every later one does.
func Last(r fsm.Reader) uint64 { return numberAt(r.Index()+1, 0) - 1 }

// numberAt is the number of an entry: its record's index and its place in it.
func numberAt(index uint64, ordinal int) uint64 { return index<<fsm.OrdinalBits | uint64(ordinal) }

// DecodeNew returns the message that a change added, which callers must not modify; false for any other change.
func DecodeNew(c fsm.Change) (*Message, bool) {
	if c.Table != Messages || c.Before != nil || c.After == nil {
		return nil, false
	}
	return fsm.Decoded(c, func(c fsm.Change) *Message {
		row, _ := Messages.After(c)
		return new(message(Messages.KeyOf(c), row))
	}), true
}

// Oldest returns the oldest message that is kept; false if there is none.
func Oldest(r fsm.Reader) (Message, bool) { return firstMessage(Messages.Range(r)) }

// Newest returns the newest message that is kept; false if there is none.
func Newest(r fsm.Reader) (Message, bool) { return firstMessage(Messages.Range(r).Backward()) }

func firstMessage(g fsm.Range[uint64, *messagepb.MessageRow]) (Message, bool) {
	for n, row := range g.All() {
		return message(n, row), true
	}
	return Message{}, false
}

// rowCost is about how many bytes a message takes on disk besides its stanza: addresses, ids, references.
const rowCost = 300

// Weigh calls fn for the messages, oldest first, until it returns false. queued says that the recipient has not confirmed one.
func Weigh(r fsm.Reader, fn func(number, bytes uint64, queued bool) bool) {
	queues := map[string][]uint64{}
	for n, stored := range storedMessages.All(r) {
		row := Messages.Decode(stored)
		queue, known := queues[row.To]
		if !known {
			queue = Queue(r, row.To)
			queues[row.To] = queue
		}
		_, queued := slices.BinarySearch(queue, n)
		if !fn(n, uint64(len(stored))+rowCost, queued) {
			return
		}
	}
}

// FirstSince returns the number of the first message at or after a time, found
// by halving: times never fall. If there is none it is above all numbers.
func FirstSince(r fsm.Reader, t time.Time) uint64 {
	lo, final := movedSince(r, t)
	if final {
		return lo
	}

	hi := Last(r) + 1
	oldest, _, _ := next(r, lo) // each probe below it would pass the rows that retention has deleted
	for lo < hi {
		mid := lo + (hi-lo)/2
		n, at, ok := next(r, max(mid, oldest))
		switch {
		case !ok || !at.Before(t):
			hi = mid
		default:
			lo = n + 1
		}
	}
	return lo
}

// EachSince calls fn for the messages from a time on, in order, until it returns false. It leaves out imported ones.
func EachSince(r fsm.Reader, t time.Time, fn func(*Message) bool) {
	EachFrom(r, FirstSince(r, t), fn)
}

// EachAmendingFrom calls fn for the messages that may be retractions or corrections, among at most limit from a number
// on. It decodes no others. It returns the number with which to continue, and whether it has reached the limit.
func EachAmendingFrom(r fsm.Reader, number uint64, limit int, fn func(*Message)) (next uint64, more bool) {
	next = number
	for n, stored := range storedMessages.Range(r).From(number).All() {
		if MayAmend(stored) {
			if m := message(n, Messages.Decode(stored)); MayAmend(m.XML) {
				fn(&m)
			}
		}

		next = n + 1
		limit--
		if limit <= 0 {
			break
		}
	}
	return next, limit == 0
}

// EachFrom calls fn for the messages from a number on, until it returns false.
func EachFrom(r fsm.Reader, number uint64, fn func(*Message) bool) {
	for n, row := range Messages.Range(r).From(number).All() {
		if !fn(new(message(n, row))) {
			return
		}
	}
}

// next returns the first message at or after a number.
func next(r fsm.Reader, from uint64) (n uint64, at time.Time, ok bool) {
	m, ok := firstMessage(Messages.Range(r).From(from))
	return m.Number, m.Time, ok
}

// Listed is a message of an owner's archive or offline queue.
type Listed struct {
	Number uint64
	Sent   bool
}

// Since returns, in order, at most limit messages after a number that are to an owner, in the archive or waiting.
// withSent adds the archived ones from that owner.
func Since(r fsm.Reader, owner string, after uint64, limit int, withSent bool) []Listed {
	var out []Listed
	for k, v := range storedArchives.Range(r, owner).From(archives.EncodeKey(archiveKey{owner, after + 1})).All() {
		if len(v) > 0 && (withSent || Direction(v[0]) == Received) {
			out = append(out, Listed{numberOf(k), Direction(v[0]) != Received})
		}
		if len(out) >= limit {
			break
		}
	}
	for _, n := range Queue(r, owner) {
		if n > after {
			out = append(out, Listed{Number: n})
		}
	}

	slices.SortFunc(out, func(a, b Listed) int { return cmp.Compare(a.Number, b.Number) })
	out = slices.Compact(out)
	return out[:min(len(out), limit)]
}

// ReceivedSince returns the numbers of Since without the sent messages.
func ReceivedSince(r fsm.Reader, owner string, after uint64, limit int) (numbers []uint64) {
	for _, m := range Since(r, owner, after, limit, false) {
		numbers = append(numbers, m.Number)
	}
	return numbers
}

// EachNewest calls fn for the messages of an owner's archive on the nodes that follow a number, newest first, until fn returns false.
func EachNewest(r fsm.Reader, owner string, after uint64, fn func(n uint64, d Direction) bool) {
	for k, v := range storedArchives.Range(r, owner).Backward().All() {
		if numberOf(k) <= after || len(v) == 0 || !fn(numberOf(k), Direction(v[0])) {
			return
		}
	}
}

// Archived reports whether an owner's archive has a message.
func Archived(r fsm.Reader, owner string, n uint64) bool {
	return archives.Has(r, archiveKey{owner, n})
}

// NextOwner returns the first owner of an archive or an offline queue whose address is
// greater; false if there is none. It costs three lookups however large the archives are.
func NextOwner(r fsm.Reader, after string) (owner string, ok bool) {
	from := []byte(after + "\x01") // no address holds that: it is behind all of the last owner's keys
	for _, t := range []*fsm.Table[[]byte, []byte]{storedArchives, storedQueues, storedPast} {
		for name := range names(t.Range(r), 0, from) {
			if !ok || name < owner {
				owner, ok = name, true
			}
			break
		}
	}
	return owner, ok
}

// ByInput returns the number of the message that was the last of a session's inputs to be kept, if it is that input.
func ByInput(r fsm.Reader, session, input uint64) (number uint64, ok bool) {
	p := progressOf(r, session)
	return p.number, input != 0 && p.input == input
}

// ByOrigin returns the number of an account's message that its client sent before.
func ByOrigin(r fsm.Reader, from string, o Origin) (number uint64, ok bool) {
	return origins.Get(r, o.hash(from))
}
