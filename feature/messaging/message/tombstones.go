package message

import (
	"context"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// purgeTombstones purges the messages of users deleted at cluster version 5 or later, and removes their tombstones.
// Tombstones are replicated, so this survives a leader change even if the name already has a new account.
func (t *Retention) purgeTombstones(ctx context.Context) error {
	for len(user.Tombstones(t.Control, 1)) > 0 {
		if err := t.moveRenamed(ctx); err != nil { // the user may have been deleted while messages were still to be moved
			return err
		}
		before := state.Last(t.Messages) + 1
		if err := t.withTimeout(ctx, t.CatchUp); err != nil { // the name may have an account that this node does not know yet
			return err
		}
		for _, dead := range user.Tombstones(t.Control, 1) {
			if _, moving := user.PendingRename(t.Control, dead.Name); moving {
				continue
			}
			if err := t.purgeTombstone(ctx, dead, before); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *Retention) purgeTombstone(ctx context.Context, dead user.Tombstone, before uint64) error {
	t.mu.Lock()
	if noted, ok := t.deleted[dead.Name]; ok {
		before = min(before, noted)
	}
	t.mu.Unlock()
	if err := t.fence(ctx, dead.Name, dead.Index); err != nil {
		return err
	}
	if !dead.KeepMessages {
		if err := t.purgeOwner(ctx, dead, before, user.MessagesSince(t.Control, dead.Name)); err != nil {
			return err
		}
	}
	dead.MessageIndex = t.Messages.Index()
	if err := t.queueSubscriptions(ctx, roster.DeletionStanzas(t.Control, jid.MustParse(dead.Name))); err != nil {
		return err
	}
	return t.write(ctx, t.ControlLog, user.PurgedEntry(dead))
}

// purgeOwner removes an owner's messages with numbers below noted, except those since a time, if that is not zero.
// If the tombstone has an index, it also removes those that were in flight at the deletion.
func (t *Retention) purgeOwner(ctx context.Context, dead user.Tombstone, noted uint64, since time.Time) error {
	owner, before := dead.Name, noted
	if !since.IsZero() {
		before = min(before, state.FirstSince(t.Messages, since))
	}
	if dead.Index != 0 && state.Fenced(t.Messages, owner, dead.Index) {
		if !since.IsZero() { // the logs' clocks may differ
			before = min(before, state.FenceNumber(t.Messages, owner, dead.Index))
		}
		late, queued := state.InFlight(t.Messages, owner, dead.Index, before), state.Queue(t.Messages, owner)
		if len(late) > 0 {
			before = late[len(late)-1].Number + 1
		}
		defer t.bounceRemoved(owner, slices.DeleteFunc(late, func(m state.Message) bool { return dead.KeepQueue || !slices.Contains(queued, m.Number) }))
	}
	if own, shared := t.splitQueue(owner, before); shared && !dead.KeepQueue {
		dead.KeepQueue = true
		for part := range slices.Chunk(own, state.MaxSweep) {
			if err := t.remove(ctx, keeps(compliance.Removal), func() *log.Entry { return state.TakenEntry([]state.Taken{{Owner: owner, Numbers: part}}, nil) }); err != nil {
				return err
			}
		}
	}
	if err := t.remove(ctx, keeps(compliance.Removal), func() *log.Entry { return state.PurgeAccountEntry(dead, before) }); err != nil {
		return err
	}
	if state.HasPast(t.Messages, owner) {
		if err := t.remove(ctx, keeps(compliance.Removal), func() *log.Entry { return state.PurgePastEntry(owner, noted, since) }); err != nil {
			return err
		}
	}
	t.Logger.Info("messages_purged", "owner", owner)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.deleted[owner] == noted { // else deleted once more
		delete(t.deleted, owner)
	}
	return nil
}

// bounceRemoved bounces those of an owner's undelivered messages that a purge has removed.
func (t *Retention) bounceRemoved(owner string, undelivered []state.Message) {
	queued := state.Queue(t.Messages, owner)
	for i := range undelivered {
		if !slices.Contains(queued, undelivered[i].Number) {
			t.Bounce(&undelivered[i])
		}
	}
}

// splitQueue returns a deleted account's offline messages below a number, and whether the queue also has stanzas for a
// peer cluster's user with the same JID. The outbound queue sends or bounces those.
func (t *Retention) splitQueue(owner string, before uint64) (own []uint64, shared bool) {
	onPeer := user.HeldByPeer(t.Control, owner)
	for _, n := range state.Queue(t.Messages, owner) {
		if m, _ := state.ByNumber(t.Messages, n); m.ForPeer && onPeer || m.ForOtherAccount(t.Control) {
			shared = true
		} else if n < before {
			own = append(own, n)
		}
	}
	return own, shared
}

func (*Retention) withTimeout(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTry)
	defer cancel()
	return step(ctx)
}
