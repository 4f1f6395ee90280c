package imports

import (
	"context"
	"slices"

	"muster/feature/messaging/rooms/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
)

// importBatchBytes is the size of the rows whose rooms share a log record. It keeps the record from delaying others.
const importBatchBytes = 32 << 10

// importBatch gathers the new rooms of an import, so that they cost one commit, and their members' bookmarks a few.
type importBatch struct {
	r *router.Router

	outcomes []*roomsapi.RoomOutcome
	rooms    []jid.JID
	entries  []*log.Entry
	bytes    int
}

// noteOutcome stores a row's error. It returns one that concerns all rows, after which the caller tries again.
func noteOutcome(o *roomsapi.RoomOutcome, err error) error {
	switch code := fault.CodeOf(err); {
	case err == nil:
	case code == fault.NoQuorum || code == fault.Timeout || code == fault.Unavailable:
		return err
	default:
		o.Code, o.Text = code.String(), fault.Public(err)
	}
	return nil
}

func (b *importBatch) add(o *roomsapi.RoomOutcome, change state.Change) {
	b.outcomes = append(b.outcomes, o)
	b.rooms = append(b.rooms, change.Room)
	b.entries = append(b.entries, state.SetEntry(change))
}

// reserve makes room for a row of that size.
func (b *importBatch) reserve(ctx context.Context, bytes int) (err error) {
	if b.bytes+bytes > importBatchBytes {
		err = b.write(ctx)
	}
	b.bytes += bytes
	return err
}

// settle writes the batch if the next row depends on it: through its room, or through the limit of persistent rooms.
func (b *importBatch) settle(ctx context.Context, room jid.JID, limit int) error {
	mayReachLimit := state.Persistent(b.r.State())+len(b.rooms) >= limit
	if mayReachLimit || slices.Contains(b.rooms, room) {
		return b.write(ctx)
	}
	return nil
}

// write creates the rooms and notes their outcomes. Its error is that of noteOutcome.
func (b *importBatch) write(ctx context.Context) error {
	outcomes, entries := b.outcomes, b.entries
	*b = importBatch{r: b.r}
	if len(entries) == 0 {
		return nil
	}

	results, failure := b.r.Proposer().Propose(ctx, entries...)
	for i, o := range outcomes {
		err := failure
		if err == nil {
			err = results[i].Err
		}
		if err := noteOutcome(o, err); err != nil {
			return err
		}
	}
	return nil
}
