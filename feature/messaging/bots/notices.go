package bots

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"muster/feature/identity/bots/state"
	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	roomstate "muster/feature/messaging/rooms/state"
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
	key := digest("notice " + topic + " " + to.String())[:16]
	once := &message.Idempotency{Id: fmt.Sprintf("webhook-%x", rand.Uint64()), Key: key, Digest: key}
	if earlier, err := message.Earlier(f.r.Messages(), once, time.Now()); earlier != nil || err != nil {
		return err
	}
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, once.Id, jid.JID{Domain: to.Domain}, to, stanza.NewBuilder("").TextElement("body", "", text).Bytes())
	results, err := f.r.MessageLog().Propose(ctx, message.PutEntry(message.Put{
		From: to.Domain, To: to.String(), XML: p.AppendTo(nil), SenderID: rand.Uint64(), RecipientID: rand.Uint64(),
		KeepReceived: archive.Keeps(f.r.Live(), f.r.State(), to, p.From), Limit: math.MaxInt32, Idempotency: once,
	}))
	if err != nil {
		return err
	}
	return results[0].Err
}
