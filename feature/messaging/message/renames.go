package message

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/messaging/authorship"
	"muster/feature/messaging/displayed"
	"muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const (
	renameGrace = time.Second // for messages to the old JID that were in flight at the rename
	renameQueue = 20_000      // length of a remote JID's outbound queue up to which subscription stanzas are added
)

// renaming reports whether a JID's messages are still to be moved to a new JID.
func (t *Retention) renaming(name string) bool {
	r, ok := user.PendingRename(t.Control, name)
	return ok && r.From == name
}

// moveRenamed completes all pending renames, oldest first. Each step can be repeated, so the next leader continues after a crash.
func (t *Retention) moveRenamed(ctx context.Context) error {
	pending, settled := user.PendingRenames(t.Control), time.Now().Add(renameGrace)
	for _, r := range pending {
		tagging := authorship.ForRename(t.Control, r)
		if time.Now().Before(settled) {
			if tagging.Tag == "" { // tags wait for the fence, which proves that the message log has cluster version 6
				if err := t.moveMessages(ctx, r, tagging); err != nil {
					return err
				}
			}
			select {
			case <-time.After(time.Until(settled)):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err := t.fence(ctx, r.From, r.Index); err != nil {
			return err
		}
		if err := t.moveMessages(ctx, r, tagging); err != nil {
			return err
		}
		r.MessageIndex = t.Messages.Index()
		if err := t.queueSubscriptions(ctx, roster.RenameStanzas(t.Control, jid.MustParse(r.From), jid.MustParse(r.To))); err != nil {
			return err
		}
		if err := t.write(ctx, t.ControlLog, user.RenamedEntry(r)); err != nil {
			return err
		}
		t.Logger.Info("messages_renamed", "from", r.From, "to", r.To)
	}
	return nil
}

// moveMessages rewrites the user's own messages, then those that only a local correspondent or contact has archived,
// and moves those users' read markers.
func (t *Retention) moveMessages(ctx context.Context, r user.Rename, tagging state.Tagging) error {
	if err := t.steps(ctx, func() *log.Entry { return tagging.RenameEntry(r, r.From) }); err != nil {
		return err
	}
	others := append(state.Correspondents(t.Messages, r.To), r.Contacts...)
	for _, item := range roster.Items(t.Control, jid.MustParse(r.To)) {
		others = append(others, item.Contact.String())
	}
	slices.Sort(others)
	others = slices.Compact(others)
	for _, other := range others {
		if !state.HasWith(t.Messages, other, r.From) || !t.isAccount(other) { // a MUC room's archive keeps the author's JID of the time
			continue
		}
		if err := t.steps(ctx, func() *log.Entry { return tagging.RenameEntry(r, other) }); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(others, state.MaxSweep) {
		if err := t.withTimeout(ctx, func(ctx context.Context) error { return displayed.Rename(ctx, t.Control, t.ControlLog, r, part) }); err != nil {
			return err
		}
	}
	return nil
}

// isAccount reports whether an archive is a user's, possibly still under an old JID.
func (t *Retention) isAccount(owner string) bool {
	return user.Exists(t.Control, owner) || t.renaming(owner)
}

// queueSubscriptions puts subscription stanzas into the outbound queue. Remote servers ignore duplicates.
func (t *Retention) queueSubscriptions(ctx context.Context, stanzas []roster.Stanza) error {
	var entries []*log.Entry
	for _, s := range stanzas {
		xml := stanza.WithInner(stanza.KindPresence, s.Type.String(), "", s.From, s.To, nil).AppendTo(nil)
		entries = append(entries, state.PutEntry(state.Put{From: s.From.String(), To: s.To.String(), XML: xml,
			SenderID: rand.Uint64(), RecipientID: rand.Uint64(), Limit: renameQueue}))
	}
	for part := range slices.Chunk(entries, state.MaxSweep) {
		err := t.withTimeout(ctx, func(ctx context.Context) error {
			_, err := t.Keeper.Propose(ctx, part...) // one contact's full queue must not hold up the others
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fence makes the message log refuse further messages of the account that released a JID at a control log index.
func (t *Retention) fence(ctx context.Context, name string, index uint64) error {
	if user.ReleaseOf(t.Control, name).Index == 0 || state.Fenced(t.Messages, name, index) { // 0: before cluster version 6
		return nil
	}
	return t.write(ctx, t.Keeper, state.FenceEntry(name, index))
}

// write proposes one entry and returns its outcome.
func (t *Retention) write(ctx context.Context, to router.Proposer, e *log.Entry) error {
	return t.withTimeout(ctx, func(ctx context.Context) error {
		results, err := to.Propose(ctx, e)
		if err != nil {
			return err
		}
		return results[0].Err
	})
}
