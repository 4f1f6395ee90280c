package rooms

import (
	"bytes"
	"sync"
	"sync/atomic"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// One order for all: what is said in a room comes to its occupants by way of
// their homes, and when a node dies some of it is lost there, comes late or comes
// again. The node of each client looks into the log, and gives the client what it
// lacks, in the log's order, and nothing twice.

// maxMissed is how many messages a client is given that it missed; more are in the archive.
const maxMissed = 1000

// gap is what was said between two messages of a room: for a room of a thousand the log is asked once.
type gap struct {
	after, before uint64
	missed        []*stanza.Packet
	partial       bool // this node's log had not come to its end
}

// gaps are the latest ones, by room.
type gaps struct {
	mu sync.Mutex
	m  map[jid.JID]gap
}

// maxGaps bounds them.
const maxGaps = 10_000

// known is what was found out about a message: hundreds get it one after the other, and share its text.
type known struct {
	inner  *byte
	number uint64
	again  bool // it is repeated for somebody who enters
}

// recall holds the latest messages, by the length of their text.
type recall [16]atomic.Pointer[known]

func (f *Feature) recall(p *stanza.Packet) *known {
	if len(p.Inner) == 0 {
		return &known{}
	}
	slot := &f.recent[len(p.Inner)%len(f.recent)]
	if k := slot.Load(); k != nil && k.inner == &p.Inner[0] {
		return k
	}
	k := &known{inner: &p.Inner[0], number: f.numberOf(p)}
	k.again = k.number != 0 && isHistory(p, p.From.Bare())
	slot.Store(k)
	return k
}

// Number implements router.ServiceOrder.
func (f *Feature) Number(p *stanza.Packet) uint64 { return f.recall(p).number }

// numberOf reads a message's id: only those that the log has for their room carry one of the room's making.
func (f *Feature) numberOf(p *stanza.Packet) uint64 {
	for i := len(p.Children) - 1; i >= 0; i-- { // it stands last, or next to it
		ch := &p.Children[i]
		if ch.Space != stanza.NSStanzaID || ch.Local != "stanza-id" {
			continue
		}
		_, id, ok := bytes.Cut(p.Inner[ch.Start:ch.End], []byte(` id="`))
		end := bytes.IndexByte(id, '"')
		if !ok || end < 0 || !f.knows(p.From) {
			return 0
		}
		return message.NumberOf(string(id[:end]))
	}
	return 0
}

// knows is isRoom that remembers the answer for Number.
func (f *Feature) knows(j jid.JID) bool {
	if known := f.known.Load(); known != nil && *known == j.Domain {
		return true
	}
	if !f.Serves(j) {
		return false
	}
	f.known.Store(&j.Domain)
	return true
}

// Follow implements router.ServiceOrder.
func (f *Feature) Follow(s *router.Session, sent router.Position, n uint64, p *stanza.Packet) (before []*stanza.Packet, due, gap bool, up router.Position) {
	room, next := p.From.Bare(), router.Position{Number: n}
	again := f.recall(p).again // asked for, also by one that had it
	switch {
	case n <= sent.Number:
		return nil, again, false, sent
	case again:
		return nil, true, false, router.Position{Number: n, History: true}
	case p.Stamp != nil && sent.Number != 0 && p.Stamp.Previous <= sent.Number:
		return nil, true, false, next
	}
	var after uint64
	switch m, ok := parseSessionAttr(s.Attr(attrKey(room))); {
	case ok && m.how == returning && sent.History:
		return nil, false, false, sent // gapStart cannot tell yet what the join history omitted
	case sent.Number != 0:
		after = gapStart(sent, m, n)
	case !ok || m.how == entering && n <= m.since:
		return nil, true, false, next
	case m.how == returning || n <= m.since:
		return nil, false, false, sent // the first comes when it is known what the client has
	default:
		after = m.since
	}
	if p.Stamp != nil && p.Stamp.Previous <= after {
		return nil, true, false, next
	}
	for _, q := range f.between(room, after, n) {
		if f.r.Accepts(s.User(), q).Passes() {
			before = append(before, addressed(q, s.JID()))
		}
	}
	return before, true, p.Stamp != nil || len(before) > 0, next
}

// gapStart returns the number after which a client is owed every message before n. It skips what the join history
// omitted. After a live message it skips nothing, because a replayed join also advances the mark.
func gapStart(sent router.Position, m sessionAttr, n uint64) uint64 {
	if sent.History && m.how == certain {
		return max(sent.Number, min(m.since, n-1))
	}
	return sent.Number
}

// between returns what was said between two messages of a room.
func (f *Feature) between(room jid.JID, after, before uint64) []*stanza.Packet {
	g := &f.gaps
	g.mu.Lock()
	have, ok := g.m[room]
	g.mu.Unlock()
	behind := func() bool { return message.Last(f.r.Messages()) < before }
	if ok && have.after == after && have.before == before && (!have.partial || behind()) {
		return have.missed
	}
	partial := behind()
	missed := f.saidAfter(room, after, before)
	g.note(room, gap{after, before, missed, partial})
	return missed
}

func (g *gaps) note(room jid.JID, latest gap) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.m == nil || len(g.m) >= maxGaps {
		g.m = map[jid.JID]gap{}
	}
	g.m[room] = latest
}

// saidAfter returns the messages of a room after one number and before another, as local occupants get them.
func (f *Feature) saidAfter(room jid.JID, after, before uint64) (all []*stanza.Packet) {
	for _, m := range f.spokenAfter(room, after, before) {
		if p := saidAgain(room, &m); p != nil {
			all = append(all, p)
		}
	}
	return all
}

func (f *Feature) spokenAfter(room jid.JID, after, before uint64) []message.Message {
	log := f.r.Messages()
	var list []message.Message
	for _, n := range message.ReceivedSince(log, room.String(), after, maxMissed) {
		if n >= before {
			break
		}
		if m, ok := message.ByNumber(log, n); ok && spoken(&m) {
			list = append(list, m)
		}
	}
	return revision.RoomHistory(log, room.String(), list, nil)
}

// saidAgain is asSaid for a local occupant that has missed the message. A stamp of the room's own JID would mean history.
func saidAgain(room jid.JID, m *message.Message) *stanza.Packet {
	p := asSaid(room, m)
	if p == nil {
		return nil
	}
	return p.IfLate(room.Domain, m.Time)
}

// asSaid is a message of the log as the room's occupants got it; nil if it cannot be read.
func asSaid(room jid.JID, m *message.Message) *stanza.Packet {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return nil
	}
	return p.With(stanza.NewBuilder("").Leaf("stanza-id", stanza.NSStanzaID, "by", room.String(), "id", m.ID(room.String())).Bytes())
}

// isHistory reports whether a room repeats a message for somebody who enters.
func isHistory(p *stanza.Packet, room jid.JID) bool {
	by, delayed := p.DelayedBy()
	return delayed && by == room.String()
}

func addressed(p *stanza.Packet, to jid.JID) *stanza.Packet {
	q := p.Clone()
	q.To = to
	return q
}
