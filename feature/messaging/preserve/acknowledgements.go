package preserve

import (
	"context"
	"slices"

	acks "muster/feature/messaging/acknowledgements/state"
	"muster/feature/records/capture"
	"muster/feature/records/state"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// AcknowledgementRecord returns the record of an acknowledgement, and its identity.
func AcknowledgementRecord(q acks.Request, occupant string, reader, author jid.JID) (state.Record, []byte) {
	p := stanza.WithInner(stanza.KindMessage, "", "", reader, jid.MustParse(q.Room), AcknowledgementNotice(q))
	r := state.Record{Type: state.Acknowledgement, From: reader.String(), To: q.Room, Room: q.Room, RealTo: author.String(), XML: p.AppendTo(nil)}
	return r, []byte(q.ID + " " + occupant)
}

// AcknowledgementNotice returns the element that says which message was acknowledged.
func AcknowledgementNotice(q acks.Request) []byte {
	return stanza.NewBuilder("").Leaf("acknowledged", acks.Namespace, "id", q.ID, "message", q.Message).Bytes()
}

// Acknowledgements records those acknowledgements of a request whose room, author or reader is held.
func Acknowledgements(ctx context.Context, r *router.Router, held state.HeldJIDs, q acks.Request) error {
	if !held.Any() || q.Acknowledged == 0 {
		return ctx.Err()
	}

	var entries []*log.Entry
	all := held.Covers(q.Room, q.AuthorJID)
	acks.EachReader(r.Messages(), q.ID, "", func(reader acks.Reader) bool {
		if reader.Acknowledged.IsZero() || !all && !held.Covers(reader.JID) {
			return true
		}

		who, _ := jid.Parse(reader.JID) // the room wrote both
		author, _ := jid.Parse(q.AuthorJID)
		record, identity := AcknowledgementRecord(q, reader.Occupant, who, author)
		record.Time, record.Preserved = reader.Acknowledged, true
		record.SenderTick, record.RecipientTick = uint64(q.Time.UnixNano()), uint64(q.Time.UnixNano()) // the JIDs are of that time
		if !state.HasIdentity(r.Messages(), identity) {
			entries = append(entries, state.RecordEntry(record, identity))
		}
		return true
	})

	for batch := range slices.Chunk(entries, maxCopies) {
		if err := capture.Write(ctx, r, batch...); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// AllAcknowledgements is Acknowledgements for every request.
func AllAcknowledgements(ctx context.Context, r *router.Router, held state.HeldJIDs) error {
	for q := range acks.All(r.Messages()) {
		if err := Acknowledgements(ctx, r, held, q); err != nil {
			return err
		}
	}
	return nil
}
