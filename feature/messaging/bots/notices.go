package bots

import (
	"context"
	"fmt"

	"muster/feature/identity/bots/state"
	"muster/feature/messaging/notice"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/feature/records/capture"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// notifyOwners reports webhooks that have ended or keep being refused. Every node runs it: an idempotency key limits
// the notices to one per day, which repeats only while requests keep arriving.
func (f *Feature) notifyOwners(ctx context.Context) error {
	for _, c := range state.All(f.r.State()) {
		reason, due, unrecorded := c.Usage.GetError(), failing(c), false
		if c.Ended != "" {
			reason = fault.Public(f.unusable(c))
			unrecorded = reason != c.Usage.GetError()
			due = unrecorded || refusedRecently(c)
		}
		if !due || c.Target == "" {
			continue
		}
		text := fmt.Sprintf("Messages from the webhook %q to %s are not delivered: %s.", c.Name, c.Target, reason)
		for _, owner := range f.ownersOf(c) {
			if err := f.notify(ctx, owner, c.Id+" "+c.Ended, text); err != nil {
				return err
			}
		}
		if unrecorded { // after the notices, so that a crash cannot skip them
			if err := f.r.Propose(ctx, state.UsageEntry(&state.Usage{Id: c.Id, Failed: c.Usage.GetFailed(), Error: reason})); err != nil {
				return err
			}
		}
	}
	return nil
}

// ownersOf returns the enabled local users who are notified about a webhook. A target user is notified only of its end,
// because refusals may result from that user's own block.
func (f *Feature) ownersOf(c *state.Credential) (owners []jid.JID) {
	add := func(name string) {
		if u, _ := user.Get(f.r.State(), name); u.Active() && state.BotID(f.r.State(), name) == 0 {
			owners = append(owners, jid.MustParse(name))
		}
	}
	if c.Ended != "" {
		add(c.Target)
	}
	for _, p := range roomstate.People(f.r.State(), jid.MustParse(c.Target)) {
		if p.Affiliation == roomstate.Owner {
			add(p.JID)
		}
	}
	return owners
}

// notify sends a chat message from the server, unless the user got one on this topic within message.KeyRetention.
func (f *Feature) notify(ctx context.Context, to jid.JID, topic, text string) error {
	entry, err := notice.Entry(f.r, to, topic, stanza.NewBuilder("").TextElement("body", "", text).Bytes())
	if entry == nil {
		return err
	}
	return capture.Write(ctx, f.r, entry)
}
