package duties

import (
	"context"
	"strings"
	"time"

	"muster/feature/messaging/duties/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Personal returns the ad-hoc commands of askers and members. Only their successful changes of holders are audited.
func (f *Feature) Personal() []operation.Operation {
	return []operation.Operation{
		operation.New("duty.own-conversation", operation.Anyone, "Start my conversation with a duty.", f.startOwn, operation.ChangesOften),
		operation.New("duty.own-take", operation.Anyone, "Take over a duty.", f.takeOwn, operation.ChangesOften,
			operation.Confirms("You are on duty now.")),
		operation.New("duty.own-hand-over", operation.Anyone, "Hand my duty over to a colleague.", f.handOverOwn, operation.ChangesOften,
			operation.Confirms("You have handed the duty over to {to}.")),
		operation.New("duty.own-release", operation.Anyone, "Go off duty.", f.releaseOwn, operation.ChangesOften,
			operation.Confirms("You are off duty now.")),
		operation.New("duty.own-done", operation.Anyone, "Mark a conversation of my duty as done.", f.doneOwn, operation.ChangesOften,
			operation.Confirms("The conversation is closed.")),
	}
}

type ownDuty struct {
	Duty string `json:"duty" label:"Duty" required:"" help:"JID of the duty."`
}

type ownShift struct {
	ownDuty
	Until string `json:"until" label:"Until" help:"End of the shift, such as 18:00 (server time) or 8h (default: none)."`
	Join  bool   `json:"join" label:"Keep the present holders" help:"Share the duty with its present holders instead of replacing them."`
}

type ownHandover struct {
	ownDuty
	To    string `json:"to" label:"Next holder" required:"" help:"JID of the next holder."`
	Until string `json:"until" label:"Until" help:"End of the shift, such as 18:00 (server time) or 8h (default: none)."`
}

type ownConversation struct {
	Room string `json:"room" label:"Room JID" required:"" help:"JID of the conversation's room."`
	Seen string `json:"seen" label:"Last message" help:"Archive ID of the last message that I have read (not needed after my answer)."`
}

type startedConversation struct {
	Room string `json:"room"`
}

// callerAnd returns the calling user, and the bare JID that a name stands for in that user's domain.
func callerAnd(ctx context.Context, name string) (caller, named jid.JID) {
	caller, _ = jid.Parse(operation.CallerOf(ctx).Name)
	named, _ = jid.Parse(operation.CompleteUser(strings.TrimSpace(name), []string{caller.Domain})) // the zero JID matches nothing
	return caller, named.Bare()
}

func (f *Feature) findOwn(ctx context.Context, in ownDuty) (caller jid.JID, _ state.Duty, _ error) {
	caller, named := callerAnd(ctx, in.Duty)
	d, ok := state.Get(f.r.State(), named.String())
	if !ok {
		return caller, d, fault.New(fault.NotFound, "duty", "duty", "there is no duty "+in.Duty)
	}
	return caller, d, nil
}

func (f *Feature) startOwn(ctx context.Context, in *ownDuty) (*startedConversation, error) {
	caller, d, err := f.findOwn(ctx, *in)
	if err != nil {
		return nil, err
	}
	if !f.r.May(caller, router.Route, d.JID) {
		return nil, fault.New(fault.Forbidden, "duty", "duty", router.WallText)
	}

	room, err := f.conversations.StartConversation(ctx, d, caller)
	return &startedConversation{room.String()}, err
}

func (f *Feature) takeOwn(ctx context.Context, in *ownShift) (*operation.None, error) {
	caller, d, err := f.findOwn(ctx, in.ownDuty)
	if err != nil {
		return nil, err
	}
	until, err := parseEnd(in.Until, time.Now())
	if err != nil {
		return nil, err
	}

	subject := caller.String()
	if in.Join {
		subject += " join=true"
	}
	return &operation.None{}, f.changeAudited(ctx, opTake, subject, d, state.Shift{Begin: []string{caller.String()}, Until: until, Replace: !in.Join})
}

func (f *Feature) handOverOwn(ctx context.Context, in *ownHandover) (*operation.None, error) {
	caller, d, err := f.findOwn(ctx, in.ownDuty)
	if err != nil {
		return nil, err
	}
	until, err := parseEnd(in.Until, time.Now())
	if err != nil {
		return nil, err
	}
	_, to := callerAnd(ctx, in.To)
	if !f.r.May(caller, router.Route, to) {
		return nil, fault.New(fault.Forbidden, "duty", "to", router.WallText)
	}

	shift := state.Shift{End: []string{caller.String()}, Begin: []string{to.String()}, Until: until}
	return &operation.None{}, f.changeAudited(ctx, opHandOver, caller.String()+" "+to.String(), d, shift)
}

func (f *Feature) releaseOwn(ctx context.Context, in *ownDuty) (*operation.None, error) {
	caller, d, err := f.findOwn(ctx, *in)
	if err != nil {
		return nil, err
	}
	return &operation.None{}, f.changeAudited(ctx, opRelease, caller.String(), d, state.Shift{End: []string{caller.String()}})
}

func (f *Feature) doneOwn(ctx context.Context, in *ownConversation) (*operation.None, error) {
	caller, room := callerAnd(ctx, in.Room)
	if d, ok := state.OfRoom(f.r.State(), room); !ok || !f.rooms.Serves(room) || !d.HeldBy(f.r.State(), caller) {
		return nil, fault.New(fault.Forbidden, "duty", "room", "this room is not a conversation of a duty that you hold")
	}
	return &operation.None{}, f.conversations.CloseConversation(ctx, room, caller, in.Seen)
}
