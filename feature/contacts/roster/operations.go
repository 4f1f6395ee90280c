package roster

import (
	"context"

	"muster/feature/contacts/following"
	"muster/fsm/user"
	"muster/internal/admin/rosterapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		rosterapi.OpList.Handle(f.list),
		operation.New("roster.export", operation.Administrator, "Export rosters in the contact list format of Cisco IM and Presence, in parts if they are large.", f.export, operation.Sensitive),
	}
}

func (f *Feature) list(_ context.Context, q *rosterapi.Query) (*rosterapi.Contacts, error) {
	who, err := jid.Parse(q.User)
	if err != nil {
		return nil, err
	}
	r := f.reg.Router().State()
	if !user.Exists(r, who.Bare().String()) {
		return nil, fault.New(fault.NotFound, "roster.list", who.Bare().String(), "no user "+who.Bare().String())
	}
	out := &rosterapi.Contacts{Contacts: []rosterapi.Contact{}}
	for _, i := range following.ContactsOf(f.reg.Router(), who.Bare()).AddTo(Items(f.reg.Router(), who)) {
		c := rosterapi.Contact{Contact: i.Contact.String(), Name: i.Name, Groups: i.Groups, Subscription: i.Sub.String(), Asked: i.Ask, Requested: i.PendingIn}
		if u, ok := user.Get(r, c.Contact); ok && c.Name == "" {
			c.Name = u.DisplayName
		}
		out.Contacts = append(out.Contacts, c)
	}
	return out, nil
}
