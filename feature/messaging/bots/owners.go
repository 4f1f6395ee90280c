package bots

import (
	"context"
	"time"

	"muster/feature/identity/bots/state"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// OwnersAllowed reports whether room owners may have webhooks.
func (f *Feature) OwnersAllowed() bool { return f.r.Live().Bool(ownerWebhooks) }

// Personal returns the ad-hoc commands of room owners. Only their successful changes are audited.
func (f *Feature) Personal() []operation.Operation {
	return []operation.Operation{
		operation.New("webhook.owner-create", operation.Anyone, "Create an incoming webhook for a room that I own.", f.ownerCreate, operation.ChangesOften),
		operation.New("webhook.owner-list", operation.Anyone, "List the incoming webhooks of a room that I own.", f.ownerList),
		operation.New("webhook.owner-revoke", operation.Anyone, "Revoke an incoming webhook of a room that I own.", f.ownerRevoke, operation.ChangesOften),
	}
}

// ownedRoom returns the canonical JID of a room that the caller owns.
func (f *Feature) ownedRoom(ctx context.Context, name string) (string, error) {
	room, _ := jid.Parse(name) // the zero JID is no room
	if _, owner := roomstate.Ownership(f.r.State(), room.String(), operation.CallerOf(ctx).Name); !owner {
		return "", refusal(fault.Forbidden, "only the owners of a persistent room can manage its webhooks")
	}
	return room.String(), nil
}

type roomWebhook struct {
	Room string `json:"room" label:"Room JID" required:"" help:"JID of the room."`
	Name string `json:"name" label:"Name" required:"" help:"Name of the webhook, shown as the sender in a room."`
}

func (f *Feature) ownerCreate(ctx context.Context, in *roomWebhook) (*Webhook, error) {
	if !f.OwnersAllowed() {
		return nil, errOwnersOff
	}
	room, err := f.ownedRoom(ctx, in.Room)
	if err != nil {
		return nil, err
	}
	return f.grantWebhook(ctx, &state.Credential{Name: in.Name, Account: operation.CallerOf(ctx).Name, Target: room, ByOwner: true})
}

func (f *Feature) ownerRevoke(ctx context.Context, in *WebhookID) (*Done, error) {
	if _, err := f.ownedRoom(ctx, state.Get(f.r.State(), in.AuditSubject()).GetTarget()); err != nil {
		return nil, err
	}
	ctx, done := f.r.Executor().Attach(ctx, "webhook.revoke", in.AuditSubject())
	out, err := f.revokeWebhook(ctx, in)
	if err == nil {
		done(nil)
	}
	return out, err
}

type roomName struct {
	Room string `json:"room" label:"Room JID" required:"" help:"JID of the room."`
}

// webhookColumns has one value per webhook in each field, so that clients need not parse lines.
type webhookColumns struct {
	ID       []string `json:"id,omitempty"`
	Name     []string `json:"name,omitempty"`
	Account  []string `json:"account,omitempty"`
	LastUsed []string `json:"last_used,omitempty"`
	Problem  []string `json:"problem,omitempty"` // empty if the last request succeeded
}

func (f *Feature) ownerList(ctx context.Context, in *roomName) (*webhookColumns, error) {
	room, err := f.ownedRoom(ctx, in.Room)
	if err != nil {
		return nil, err
	}
	out := &webhookColumns{}
	for _, w := range f.describe(state.Naming(f.r.State(), room)) {
		used := ""
		if !w.LastUsed.IsZero() {
			used = w.LastUsed.Format(time.RFC3339)
		}
		if w.Enabled && w.LastUsed.After(w.LastRefused) {
			w.LastError = whyBarred(f.r.State(), state.Get(f.r.State(), w.ID))
		}
		out.ID, out.Name, out.Account = append(out.ID, w.ID), append(out.Name, w.Name), append(out.Account, w.Account)
		out.LastUsed, out.Problem = append(out.LastUsed, used), append(out.Problem, w.LastError)
	}
	return out, nil
}
