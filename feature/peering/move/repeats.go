package move

import (
	"context"
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/peering/move/state"
	"muster/internal/jid"
	"muster/internal/process/pause"
)

// A move would repeat a message whose acknowledgement is under way: the source's to the sending cluster, or a client's
// to the source. The argument is in feature/peering/DESIGN.md.

const (
	batchTransfers = 4096             // in one call
	logoutWait     = 10 * time.Second // the user cannot log in meanwhile
)

// copyTransfers sends the IDs of the messages that peer clusters have delivered for a departed account. A cluster that
// missed the acknowledgement sends its message again, now to the target, which discards it by that ID.
func (f *Feature) copyTransfers(ctx context.Context, m *state.Move) error {
	transfers := message.TransfersTo(f.r.Messages(), m.User)

	// Read second, so that it covers all those transfers: the target must accept a message that it has no copy of.
	onlyHere := map[uint64]bool{}
	f.eachOffline(m, func(stored *message.Message) bool {
		onlyHere[stored.Number] = uncopied(m, stored)
		return true
	})

	var ids [][]byte
	for _, t := range transfers {
		if !onlyHere[t.Number] {
			ids = append(ids, t.ID)
		}
	}

	for part := range slices.Chunk(ids, batchTransfers) {
		if err := f.submit(ctx, m.Peer, methodMessages, messageBatch{ref: refOf(m), Transfers: part}); err != nil {
			return err
		}
	}
	return nil
}

func (f *Feature) takeTransfers(ctx context.Context, m *state.Move, ids [][]byte) error {
	return f.write(ctx, message.TransfersEntry(m.User, ids))
}

// sessionsOf returns the IDs of a user's available sessions on all nodes.
func (f *Feature) sessionsOf(name string) (ids []uint64) {
	for _, row := range f.r.PresenceStore().Heads(jid.MustParse(name)) {
		if row.Session != 0 {
			ids = append(ids, row.Session)
		}
	}
	return ids
}

// awaitLogout waits until a locked user's sessions have ended. A node whose control log lags still delivers messages,
// and a session's record is deleted only after its client's acknowledgements are stored.
func (f *Feature) awaitLogout(ctx context.Context, name string, sessions []uint64) {
	ctx, cancel := context.WithTimeout(ctx, logoutWait)
	defer cancel()

	recorded := func(id uint64) bool { return message.Recorded(f.r.Messages(), id) }
	for len(f.sessionsOf(name)) > 0 || slices.ContainsFunc(sessions, recorded) {
		if pause.For(ctx, routePoll) != nil {
			return
		}
	}
}
