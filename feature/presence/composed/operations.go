package composed

import (
	"cmp"
	"context"
	"time"

	"muster/feature/presence/endtime"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("presence.explain", operation.Reader, "Show a user's composed presence, its sources and the rule that decided it.", f.explain),
		operation.Followed[People, Person](operation.New("presence.list", operation.Reader, "List the presence that users' contacts see. REST API clients can also subscribe to changes.", f.list), f.followPeople),
		operation.New("presence.trace", operation.HelpDesk, "Show which presence of a contact a watcher is sent, and why.", f.trace, operation.Sensitive),
		operation.New("presence.override", operation.HelpDesk, "Override a user's presence manually, or end the override.", f.override, operation.Changes),
	}
}

// Who names a user.
type Who struct {
	User string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
}

// Explained is a user's presence and where it comes from.
type Explained struct {
	User   string  `json:"user"`
	State  State   `json:"state"`
	Shown  string  `json:"shown"` // as people read it
	Why    string  `json:"why"`
	Inputs []Known `json:"inputs"`

	Until   string `json:"until,omitempty"`   // when the state or the absence ends
	Absence string `json:"absence,omitempty"` // the message of an absence, or an offline user's status message
	Deputy  string `json:"deputy,omitempty"`
}

// Known is one thing that is known of the user.
type Known struct {
	Source Kind   `json:"source"`
	Name   string `json:"name"`
	State  State  `json:"state"`
	Note   string `json:"note"`
	Since  string `json:"since"`
	Client string `json:"client,omitempty"` // the software of a session, if that is known
	Until  string `json:"until,omitempty"`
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

func (f *Feature) explain(ctx context.Context, in *Who) (*Explained, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	return f.explained(u, f.clientNames(ctx, u)), nil
}

func (f *Feature) explained(u jid.JID, names clientNames) *Explained {
	inputs, known := f.Inputs(u), []Known{}
	for _, i := range inputs {
		one := Known{Source: i.Kind, Name: i.Name, State: i.State, Note: i.Note, Since: endtime.Format(i.Since), Until: endtime.Format(i.Until)}
		if i.Kind == Client {
			one.Client = names.of(u, i.Name)
		}
		known = append(known, one)
	}

	now := f.Compose(names.rename(u, inputs))
	out := &Explained{User: u.String(), State: now.State, Shown: cmp.Or(now.Note, labels[now.State]), Why: now.Why, Inputs: known}
	out.Until, out.Absence, out.Deputy = timing(now, f.noticeWith(u, now))
	return out
}

// Chosen is a presence set by hand.
type Chosen struct {
	User    string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
	State   string `json:"state" label:"Presence" arg:"" enum:"automatic,do-not-disturb,on-the-phone,in-a-meeting,busy,out-of-office,away,available" help:"Presence shown to contacts. automatic: end the override."`
	Note    string `json:"note" label:"Status text" help:"Status message shown to contacts."`
	Minutes int    `json:"minutes" label:"Duration in minutes" help:"Duration of the override, in minutes (default: 480)."`
}

// Limits of an override.
const (
	maxNote        = 200          // characters
	maxMinutes     = 60 * 24 * 31 // a month: longer is a forgotten one
	defaultMinutes = 60 * 8       // a working day
	overrideID     = "override"   // among a user's inputs
)

func (f *Feature) override(ctx context.Context, in *Chosen) (*Chosen, error) {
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
