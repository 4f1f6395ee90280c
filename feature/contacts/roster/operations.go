package roster

import (
	"context"

	"muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("roster.list", operation.HelpDesk, "List a user's roster with subscription states.", f.list),
		operation.New("roster.export", operation.Administrator, "Export rosters in the contact list format of Cisco IM and Presence, in parts if they are large.", f.export, operation.Sensitive),
	}
}

// Query says whose contacts are wanted.
type Query struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// Contacts are those of a user.
type Contacts struct {
	Contacts []Contact `json:"contacts"`
}

// Contact is one of them.
type Contact struct {
	Contact      string   `json:"contact"`
	Name         string   `json:"name,omitempty"`
	Groups       []string `json:"groups,omitempty"`
	Subscription string   `json:"subscription"`        // "both", "to": the user sees the contact, "from": the contact sees the user, "none"
	Asked        bool     `json:"asked,omitempty"`     // the user has asked, and waits for an answer
	Requested    bool     `json:"requested,omitempty"` // the contact has
}

func (f *Feature) list(_ context.Context, q *Query) (*Contacts, error) {
	who, err := jid.Parse(q.User)
	if err != nil {
		return nil, err
	}
	r := f.reg.Router().State()
	if !user.Exists(r, who.Bare().String()) {
		return nil, fault.New(fault.NotFound, "roster.list", who.Bare().String(), "no user "+who.Bare().String())
	}
	out := &Contacts{Contacts: []Contact{}}
	for _, i := range state.Items(r, who) {
		c := Contact{Contact: i.Contact.String(), Name: i.Name, Groups: i.Groups, Subscription: i.Sub.String(), Asked: i.Ask, Requested: i.PendingIn}
		if u, ok := user.Get(r, c.Contact); ok && c.Name == "" {
			c.Name = u.DisplayName
		}
		out.Contacts = append(out.Contacts, c)
	}
	return out, nil
}
