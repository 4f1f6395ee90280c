package session

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"muster/router/stanza"
	"muster/router/wire"
)

// ledgerAttr is the session record attribute that holds the ledger, the list of messages that the client has not
// acknowledged.
const ledgerAttr = "ledger"

// maxLedgerBytes limits an encoded ledger to about 1,000 unacknowledged messages. Messages that do not fit may be
// delivered twice after a resumption.
const maxLedgerBytes = 16 << 10

// ledger lists the messages that a client has not acknowledged, and where each one is in the sequence of stanzas sent
// on the connection. A stopping node saves the ledger in the session record. When the client resumes, it reports only
// how many stanzas it received (XEP-0198 section 4). The new node uses the ledger to tell which messages those were.
type ledger struct {
	claims  uint64 // the session's resumption count when this list was saved; tells which client connection the list describes
	acked   uint32 // number of stanzas that the client has acknowledged
	count   uint32 // number of unacknowledged stanzas
	copies  Copies // carbon copies sent to the client; on resumption, those it never received are marked for resending
	entries []ledgerEntry
}

// ledgerEntry describes one message that the client has not acknowledged.
type ledgerEntry struct {
	index  uint32 // position among the unacknowledged stanzas
	kind   entryKind
	number uint64 // the message's number in the message log; for an error reply, its bounceKey hash
	room   string // bare JID of the MUC room, or its PresenceKey; set only for entryRoom
}

// entryKind is the type of a ledgerEntry. The values are persisted and must not change.
type entryKind byte

const (
	entryStored       entryKind = 1 // a persisted message
	entryRedirected   entryKind = 2 // a persisted message that this client got although it was addressed to another of the user's resources
	entryRoom         entryKind = 3
	entrySentCopy     entryKind = 4
	entryReceivedCopy entryKind = 5
	entryBounce       entryKind = 6
)

// bounceKey returns a hash that identifies an error reply. It hashes the sender and the stanza ID, the same fields that
// sameBounce compares.
func bounceKey(p *stanza.Packet) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(p.From.String() + "\x00" + p.ID)) // never fails
	return h.Sum64()
}

// ledgerEntries converts the client's unacknowledged stanzas to ledger entries. It includes only the kinds that a
// resumption could deliver again: persisted messages, MUC messages and presence, carbon copies and error replies.
func (s *Session) ledgerEntries(unacked []*stanza.Packet) (entries []ledgerEntry) {
	for i, p := range unacked {
		e := ledgerEntry{index: uint32(i)}
		switch n, sent := s.copyOf(p); {
		case n != 0 && p.Number != 0:
			e.kind, e.number = entryRedirected, n
		case n != 0 && sent:
			e.kind, e.number = entrySentCopy, n
		case n != 0:
			e.kind, e.number = entryReceivedCopy, n
		case p.Number != 0:
			e.kind, e.number = entryStored, p.Number
		case p.IsBounce():
			e.kind, e.number = entryBounce, bounceKey(p)
		case p.Kind == stanza.KindMessage && p.Type == stanza.TypeGroupchat && s.t.ServiceOrder != nil:
			e.kind, e.number, e.room = entryRoom, s.t.ServiceOrder.Number(p), p.From.Bare().String()
		}
		if e.number != 0 {
			entries = append(entries, e)
		}
	}
	return append(entries, lastPresences(unacked)...) // last, so that a truncated ledger keeps the messages
}

// received lists the messages that reached a resuming client, according to its XEP-0198 count.
type received struct {
	stored  []uint64
	rooms   positions
	bounces []uint64 // error replies, identified by their bounceKey hashes
}

// settle works out which unacknowledged messages did reach a resuming client, and returns them. The argument is the
// number of stanzas that the client says it received (XEP-0198).
//
// settle then empties the list, so that a different number cannot be applied later. If the number is impossible for
// this connection, settle changes nothing and returns false.
func (l *ledger) settle(handled uint32) (got received, ok bool) {
	arrived := handled - l.acked // XEP-0198 counts wrap around at 2^32
	if arrived > l.count {
		return got, false
	}
	for _, e := range l.entries {
		switch {
		case e.index >= arrived:
			e.retract(&l.copies)
		case e.kind == entryStored || e.kind == entryRedirected:
			got.stored = append(got.stored, e.number)
		case e.kind == entryRoom:
			got.rooms.raise(e.room, e.number)
		case e.kind == entryBounce:
			got.bounces = append(got.bounces, e.number)
		}
	}
	l.acked, l.count, l.entries = handled, 0, nil
	return got, true
}

// retract marks an undelivered carbon copy for resending. It does the same for an undelivered message that was
// addressed to another of the user's resources. Other entries are ignored.
func (e ledgerEntry) retract(c *Copies) {
	if e.kind == entryRedirected || e.kind == entrySentCopy || e.kind == entryReceivedCopy {
		c.retract(e.number, e.kind == entrySentCopy)
	}
}

// encode serializes the list of unacknowledged messages for the session record (ledgerAttr). The size limit is in
// bytes. Messages that do not fit are left out and count as not received. The result is "" if not even the header fits.
func (l *ledger) encode(limit int) string {
	const headerBytes = (9 + recentCopies) * binary.MaxVarintLen64
	space := limit/4*3 - headerBytes // Base64 encodes 3 bytes as 4
	if space < 0 {
		return ""
	}
	copies := l.copies
	copies.Recent = slices.Clone(copies.Recent)
	var entries []byte
	room, full := "", false
	for _, e := range l.entries {
		b := binary.AppendUvarint(append(binary.AppendUvarint(entries, uint64(e.index)), byte(e.kind)), e.number)
		switch {
		case e.kind != entryRoom:
		case e.room == room:
			b = wire.AppendText(b, "") // to save space, "" means the same room as in the previous MUC entry
		default:
			b, room = wire.AppendText(b, e.room), e.room
		}
		if full = full || len(b) > space; full {
			e.retract(&copies)
		} else {
			entries = b
		}
	}
	var b []byte
	for _, n := range []uint64{l.claims, uint64(l.acked), uint64(l.count)} {
		b = binary.AppendUvarint(b, n)
	}
	return encodeAttr(append(copies.appendTo(b), entries...))
}

// parseLedger decodes a ledgerAttr value. It returns false if the value is empty or malformed.
func parseLedger(attr string) (*ledger, bool) {
	r := decodeAttr(attr)
	l := &ledger{claims: r.Uvarint(), acked: uint32(r.Uvarint()), count: uint32(r.Uvarint()), copies: readCopies(r)}
	for room := ""; len(r.B) > 0 && !r.Bad; {
		e := ledgerEntry{index: uint32(r.Uvarint()), kind: entryKind(r.Byte()), number: r.Uvarint()}
		if e.kind == entryRoom {
			if name := r.Text(); name != "" {
				room = name
			}
			e.room = room
		}
		l.entries = append(l.entries, e)
	}
	return l, !r.Bad
}
