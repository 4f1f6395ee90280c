// Package preserve copies the history of JIDs under a legal hold from the message archive and the acknowledgements into the compliance record,
// where deletion does not reach it.
//
// Callers: the compliance feature when a hold is placed, MUC rooms before they delete either, and imports and moves, whose history
// arrives later. Every function can be repeated without recording a message twice.
package preserve

import (
	"context"
	"fmt"
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/capture"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Bounds of one step of copying.
const (
	maxScanned   = 10_000
	maxCopies    = 128
	maxCopyBytes = 2 << 20
)

// storeDelay is the time within which a message that was recorded on its own is stored for its recipient.
const storeDelay = 10 * time.Second

// History records the stored messages of the held JIDs from a place on, and returns the place behind them. It can be repeated.
func History(ctx context.Context, r *router.Router, held state.HeldJIDs, from message.Place) (message.Place, error) {
	for {
		batch, scanned := copies{r: r, held: held}, 0
		next, more := message.EachStored(r.Messages(), from, func(m *message.Message) bool {
			scanned++
			return batch.add(m) && scanned < maxScanned
		})
		if err := batch.write(ctx); err != nil {
			return from, err
		}
		if from = next; !more {
			return from, nil
		}
	}
}

// Archive records what is under a hold in one archive that is about to be purged, while holds are being secured.
func Archive(ctx context.Context, r *router.Router, owner string) error {
	held := state.Held(r.State())
	for q := (message.Query{Owner: owner, Max: maxCopies, MaxBytes: maxCopyBytes}); ; {
		page, err := message.Read(r.Messages(), q)
		if err != nil {
			return err
		}
		batch := copies{r: r, held: held}
		for i := range page.Messages {
			batch.add(&page.Messages[i])
		}
		if err := batch.write(ctx); err != nil || page.Complete || page.Last == "" {
			return err
		}
		q.After = page.Last
	}
}

type copies struct {
	r       *router.Router
	held    state.HeldJIDs
	entries []*log.Entry
	bytes   int
}

// add takes a message if it is under a hold and has no record, and reports whether there is room for more.
func (b *copies) add(m *message.Message) bool {
	messages := b.r.Messages()
	if !b.held.Covers(m.From, m.To) || m.Number != 0 && state.Has(messages, m.Number) {
		return true
	}
	if r, ok := fromArchive(m); ok && !recordedAlone(messages, &r) && !HasImportedRecord(messages, m) {
		b.entries, b.bytes = append(b.entries, state.RecordEntry(r, archiveIdentity(m))), b.bytes+len(m.XML)
	}
	return len(b.entries) < maxCopies && b.bytes < maxCopyBytes
}

func archiveIdentity(m *message.Message) []byte {
	identity := fmt.Appendf(nil, "archive %d", m.Number)
	if m.Number == 0 { // imported
		identity = fmt.Appendf(identity, " %d %s", m.Time.UnixNano(), m.XML)
	}
	return identity
}

func (b *copies) write(ctx context.Context) error {
	if len(b.entries) == 0 {
		return ctx.Err()
	}
	return capture.Write(ctx, b.r, b.entries...)
}

// fromArchive returns the record of a stored message; false for a queued presence stanza.
func fromArchive(m *message.Message) (state.Record, bool) {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || p.Kind != stanza.KindMessage {
		return state.Record{}, false
	}
	if p.From.IsZero() { // imported stanzas may lack either
		p.From, _ = jid.Parse(m.From)
	}
	if p.To.IsZero() {
		p.To, _ = jid.Parse(m.To)
	}
	r := capture.Describe(p)
	r.Time, r.XML, r.Archive, r.RecipientID, r.Preserved = m.Time, m.XML, m.Number, m.ID(m.To), true
	if state.Bare(r.From) != m.From { // a room stores the author beside the stanza
		r.RealFrom = m.From
	}
	if state.Bare(r.To) != m.To {
		r.RealTo = m.To
	}
	switch {
	case p.Has(stanza.NSAttendance, "entered"):
		r.Type = state.Join
	case p.Has(stanza.NSAttendance, "left"):
		r.Type = state.Leave
	}
	return r, true
}

// recordedAlone reports whether a stored message is the copy of one that has a record of its own, as a private room message has.
func recordedAlone(messages fsm.Reader, r *state.Record) bool {
	q := state.Query{With: r.Sender(), Start: r.Time.Add(-storeDelay), End: r.Time.Add(time.Second), Types: []state.Type{r.Type}, Max: maxCopies}
	return slices.ContainsFunc(state.Search(messages, q, maxCopies).Records, func(other state.Record) bool {
		return other.Archive == 0 && !other.Preserved && other.Text() == r.Text() && slices.Contains(other.Parties(), r.Recipient())
	})
}
