package scheme

import (
	"context"

	callmanager "muster/feature/identity/cucm/state"
	"muster/feature/identity/scheme/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Binding is the input and result of scheme.bind.
type Binding struct {
	User   string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	UserID string `json:"user_id" label:"User ID" arg:"" audited:"" help:"User ID that single sign-on and Jabber present, without a domain."`
}

func (f *Feature) bind(ctx context.Context, in *Binding) (*Binding, error) {
	r := f.r.State()
	who, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	if _, synced := callmanager.Get(r, who.String()); synced {
		return nil, fault.New(fault.NotAllowed, "scheme.bind", in.User, in.User+" is synchronized from CUCM: change the user ID there")
	}
	domain, err := defaultDomain(r, "")
	if err != nil {
		domain = who.Domain
	}
	id, ok := user.JIDInScheme(user.SchemeUserID, in.UserID, "", domain)
	if !ok {
		return nil, fault.New(fault.BadRequest, "scheme.bind", in.User, jid.ExplainLocal(jid.Escape(in.UserID), domain))
	}
	return in, f.r.Propose(ctx, state.UserIDEntry(who, id.String()))
}
