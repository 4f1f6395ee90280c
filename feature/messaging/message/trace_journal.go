package message

import (
	"strings"
	"sync"
	"time"

	"muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/router"
	"muster/router/stanza"
)

// Bounds of a journal.
const (
	journalSize = 8192 // events; a busy node has them for minutes, a quiet one for days
	journalText = 128  // bytes of a client's id that are remembered
)

// Event is something that happened to a message on this node. It holds no text of messages.
type Event struct {
	At       time.Time
	What     string
	Number   uint64 // of the message; 0: it was not kept
	From, To string // addresses, as in the message; "" where the event does not know them
	ID       string // that its client gave it
	Client   string // that it went to
	Reason   string // of a refusal
}

// Journal remembers the latest events of a node, for administrators who look for a message.
type Journal struct {
	mu       sync.Mutex
	recent   ring
	failures ring // those that have left recent: nothing else records them, and a ticket comes hours later
}

// ring holds the last journalSize events.
type ring struct {
	events []Event
	next   int
}

// oldest returns the event that the next one replaces; nil while there is room.
func (r *ring) oldest() *Event {
	if len(r.events) < journalSize {
		return nil
	}
	return &r.events[r.next]
}

func (r *ring) add(e *Event) {
	if len(r.events) < journalSize {
		r.events = append(r.events, *e)
		return
	}
	r.events[r.next] = *e
	r.next = (r.next + 1) % journalSize
}

func (j *Journal) add(e Event) {
	e.At = time.Now()
	j.mu.Lock()
	defer j.mu.Unlock()

	if old := j.recent.oldest(); old != nil && (old.Reason != "" || old.What == tracing.Refused) {
		j.failures.add(old)
	}
	j.recent.add(&e)
}

// Find returns the events that match wants, in order.
func (j *Journal) Find(match func(e *Event) bool) (out []Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range []*ring{&j.failures, &j.recent} {
		for i := range r.events {
			if e := &r.events[(r.next+i)%len(r.events)]; match(e) {
				out = append(out, *e)
			}
		}
	}
	return out
}

// Bears reports whether a client gave a message that id: that of the stanza, or the origin-id (XEP-0359).
func Bears(m *state.Message, id string) bool {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return false
	}
	if p.ID == id {
		return true
	}
	el, ok := p.Child(stanza.NSStanzaID, "origin-id")
	return ok && p.Element(el).Attr("id") == id
}

// Journal returns what the node remembers of messages.
func (f *Feature) Journal() *Journal { return &f.journal }

// outcome notes what became of a message from a client.
func (f *Feature) outcome(p *stanza.Packet, number uint64, err error) {
	e := Event{What: tracing.Accepted, Number: number, From: p.From.String(), To: p.To.String(), ID: journalID(p)}
	if err != nil {
		e.What, e.Reason = tracing.Refused, fault.Public(err)
	}
	f.journal.add(e)
}

// unkept notes why the sender's home does not keep a message.
func (f *Feature) unkept(p *stanza.Packet, what, reason string) {
	f.journal.add(Event{What: what, From: p.From.String(), To: p.To.String(), ID: journalID(p), Reason: reason})
}

// Delivered implements router.MessageStore.
func (f *Feature) Delivered(p *stanza.Packet, to []*router.Attached) {
	for _, at := range to {
		f.journal.add(Event{What: tracing.Delivered, Number: p.Number, Client: at.JID.String()})
	}
}

// Acknowledged implements router.MessageStore: it has written what waits no longer.
func (f *Feature) Acknowledged(t router.Acknowledged) {
	for _, n := range t.Numbers {
		f.journal.add(Event{What: tracing.Confirmed, Number: n, To: t.User.String()})
	}
	f.taken.add(t)
}

// leaveToArchive removes messages from the offline queue that a client is to load from the archive.
func (f *Feature) leaveToArchive(owner jid.JID, numbers []uint64) {
	for _, n := range numbers {
		f.journal.add(Event{What: tracing.LeftToArchive, Number: n})
	}
	f.Acknowledged(router.Acknowledged{User: owner, Numbers: numbers})
}

// journalID copies a message's ID, so that the journal does not retain the stanza.
func journalID(p *stanza.Packet) string { return strings.Clone(p.ID[:min(len(p.ID), journalText)]) }
