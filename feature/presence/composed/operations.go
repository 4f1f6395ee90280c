package composed

import (
	"cmp"
	"context"
	"time"

	"muster/feature/presence/endtime"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		composedapi.OpExplain.Handle(f.explain),
		operation.Followed[composedapi.People, composedapi.Person](composedapi.OpList.Handle(f.list), f.followPeople),
		composedapi.OpTrace.Handle(f.trace),
		composedapi.OpOverride.Handle(f.override),
	}
}

func (f *Feature) user(address string) (jid.JID, error) {
	u, err := jid.Parse(address)
	if err != nil {
		return u, err
	}
	if u.Local == "" {
		return u, fault.New(fault.NotFound, "presence", address, jid.ExplainUser(address))
	}
	if !f.router.IsUser(u.Bare()) {
		return u, fault.New(fault.NotFound, "presence", address, "there is no user "+address)
	}
	return u.Bare(), nil
}

func (f *Feature) explain(ctx context.Context, in *composedapi.Who) (*composedapi.Explained, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	return f.explained(u, f.inputsShown(u, seesInvisible(ctx)), f.clientNames(ctx, u)), nil
}

func (f *Feature) explained(u jid.JID, inputs []Input, names clientNames) *composedapi.Explained {
	known := []composedapi.Known{}
	for _, i := range inputs {
		one := composedapi.Known{Source: i.Kind, Name: i.Name, State: i.State, Note: i.Note, Since: endtime.Format(i.Since), Until: endtime.Format(i.Until)}
		if i.Kind == Client {
			one.Client = names.of(u, i.Name)
		}
		known = append(known, one)
	}

	now := f.Compose(names.rename(u, inputs))
	out := &composedapi.Explained{User: u.String(), State: now.State, Shown: cmp.Or(now.Note, labels[now.State]), Why: now.Why, Inputs: known}
	out.Until, out.Absence, out.Deputy = timing(now, f.noticeWith(u, now))
	return out
}

// Limits of an override.
const (
	maxNote        = 200          // characters
	maxMinutes     = 60 * 24 * 31 // a month: longer is a forgotten one
	defaultMinutes = 60 * 8       // a working day
	overrideID     = "override"   // among a user's inputs
)

func (f *Feature) override(ctx context.Context, in *composedapi.Chosen) (*composedapi.Chosen, error) {
	u, err := f.user(in.User)
	switch {
	case err != nil:
		return nil, err
	case len([]rune(in.Note)) > maxNote:
		return nil, fault.New(fault.TooLarge, "presence.override", in.User, "the note is longer than 200 characters")
	case in.Minutes < 0 || in.Minutes > maxMinutes:
		return nil, fault.New(fault.NotAcceptable, "presence.override", in.User, "minutes must be from 1 to 44640 (31 days)")
	}
	end := time.Now().Add(time.Duration(cmp.Or(in.Minutes, defaultMinutes)) * time.Minute)
	return in, f.ask(ctx, u, change{ID: overrideID, Remove: in.State == "automatic", Until: end,
		Input: record{Kind: Override, State: State(in.State), Note: in.Note, Since: time.Now(), Ends: end}})
}
