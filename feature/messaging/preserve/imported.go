package preserve

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/log"
	"muster/router"
)

// ImportLog is the message log for imports and moves. A legal hold copies only the history that exists when it is
// placed, so history that arrives later is copied here.
type ImportLog struct{ Router *router.Router }

// Propose records the held archive messages among the entries, then proposes the entries. A retry records nothing twice.
func (l ImportLog) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	held := state.Held(l.Router.State())
	if err := l.preserve(ctx, held, entries); err != nil {
		return nil, err
	}
	results, err := l.Router.MessageLog().Propose(ctx, entries...)
	if now := state.Held(l.Router.State()); err == nil && !maps.Equal(now.Listed, held.Listed) { // the new hold's scan may have missed them
		err = l.preserve(ctx, now, entries)
	}
	return results, err
}

func (l ImportLog) preserve(ctx context.Context, held state.HeldJIDs, entries []*log.Entry) error {
	if !held.Any() {
		return nil
	}
	batch := copies{r: l.Router, held: held}
	for _, e := range entries {
		if m, ok := message.PastOf(e); ok && !batch.add(&m) {
			if err := batch.write(ctx); err != nil {
				return err
			}
			batch.entries, batch.bytes = nil, 0
		}
	}
	return batch.write(ctx)
}

// OfflineEntry returns the entry that stores an imported offline message, with its record if a party is in held.
func OfflineEntry(held state.HeldJIDs, put message.Put) *log.Entry {
	if held.Covers(put.From, put.To) {
		if r, ok := fromArchive(&message.Message{From: put.From, To: put.To, XML: put.XML}); ok {
			put.Record = state.Attachment(r)
		}
	}
	return message.PutEntry(put)
}

// ImportedEntry returns the entry that records an imported message, as a legal hold would.
func ImportedEntry(m *message.Message) (*log.Entry, bool) {
	r, ok := fromArchive(m)
	return state.RecordEntry(r, archiveIdentity(m)), ok
}

// contentID matches the archive IDs of the Cisco import, which contain a hash of the parties and the body.
var contentID = regexp.MustCompile(`^[0-9a-z]+\.[\w-]{16}\d`)

// HasImportedRecord reports whether the nodes have the record of a message from Cisco IM and Presence, even if a rename has rewritten it since.
func HasImportedRecord(messages fsm.Reader, m *message.Message) bool {
	if m.Number != 0 || !contentID.MatchString(m.ID(m.To)) {
		return false
	}
	at := m.Time.Truncate(time.Microsecond)
	return HasPreserved(messages, state.Query{Start: at, End: at.Add(time.Microsecond)}, func(r state.Record) bool { return r.RecipientID == m.ID(m.To) })
}

// HasPreserved reports whether a query of a few seconds finds a matching record that was copied from an archive.
func HasPreserved(messages fsm.Reader, q state.Query, match func(state.Record) bool) bool {
	q.Max = maxScanned
	return slices.ContainsFunc(state.Search(messages, q, maxScanned).Records, func(r state.Record) bool { return r.Preserved && match(r) })
}
