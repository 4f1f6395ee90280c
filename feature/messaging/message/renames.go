package message

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/messaging/displayed"
	"muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const (
	renameGrace = time.Second // for messages to the old JID that were in flight at the rename
	renameQueue = 20_000      // length of a remote JID's outbound queue up to which subscription stanzas are added
)

// moveRenamed completes the renames that are due, oldest first. Each step can be repeated, so the next leader continues after a crash.
func (t *Retention) moveRenamed(ctx context.Context) error {
	if len(user.PendingRenames(t.Control)) == 0 {
		return nil
	}
	if err := t.withTimeout(ctx, t.CatchUp); err != nil { // another leader may have finished them
		return err
	}
	pending := user.PendingRenames(t.Control)
	if err := t.awaitInFlight(ctx, pending); err != nil {
		return err
	}
	for _, r := range pending {
		if err := t.fence(ctx, r.From, r.Index); err != nil {
			return err
		}
	}
	archives, queued := t.findArchives(ctx, pending), t.findQueued(pending)
	for _, r := range pending {
		others, err := t.moveMessages(ctx, r, archives[r.From])
		if err != nil {
			return err
		}
		for part := range slices.Chunk(queued[r.From], state.MaxSweep) {
			if err := t.steps(ctx, func() *log.Entry { return state.RenameQueuedEntry(r, part) }); err != nil {
				return err
			}
		}
		if err := t.write(ctx, t.Keeper, state.FinishRenameEntry(r)); err != nil {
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
		if t.Renamed != nil {
			t.Renamed(r, others)
		}
	}
	return nil
}

// evictionDue reports whether a new account may be waiting for this job.
func (t *Retention) evictionDue() bool {
	return slices.ContainsFunc(user.PendingRenames(t.Control), user.Rename.SetsAside)
}

// awaitInFlight lets the messages that were in flight at a user's rename follow it, and moves the first user's meanwhile.
func (t *Retention) awaitInFlight(ctx context.Context, pending []user.Rename) error {
	if !slices.ContainsFunc(pending, func(r user.Rename) bool { return !r.SetsAside() }) {
		return nil
	}
	settled := time.Now().Add(renameGrace)
	if !pending[0].SetsAside() {
		if _, err := t.moveMessages(ctx, pending[0], nil); err != nil {
			return err
		}
	}
	return pause.For(ctx, time.Until(settled))
}

// moveMessages rewrites the user's own messages, then those that only a local correspondent, a contact or one of the
// given owners has archived, and moves those users' read markers. It returns those users.
func (t *Retention) moveMessages(ctx context.Context, r user.Rename, owners []string) ([]string, error) {
	if err := t.steps(ctx, func() *log.Entry { return state.RenameEntry(r, r.From) }); err != nil {
		return nil, err
	}
	others := slices.Concat(state.Correspondents(t.Messages, r.To), r.Contacts, owners)
	for _, item := range roster.Items(t.Control, jid.MustParse(r.To)) {
		others = append(others, item.Contact.String())
	}
	slices.Sort(others)
	others = slices.Compact(others)
	for _, other := range others {
		if !state.HasWith(t.Messages, other, r.From) || !t.isAccount(other) { // a MUC room's archive keeps the author's JID of the time
			continue
		}
		if err := t.steps(ctx, func() *log.Entry { return state.RenameEntry(r, other) }); err != nil {
			return nil, err
		}
	}
	for part := range slices.Chunk(others, state.MaxSweep) {
		if err := t.withTimeout(ctx, func(ctx context.Context) error { return displayed.Rename(ctx, t.Control, t.ControlLog, r, part) }); err != nil {
			return nil, err
		}
	}
	return others, nil
}

// isAccount reports whether an archive is a user's, possibly a deleted one's or still under an old JID.
func (t *Retention) isAccount(owner string) bool {
	_, deleted := user.DeletedOwner(t.Control, owner)
	return deleted || user.Exists(t.Control, owner) || user.Vacating(t.Control, owner)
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
