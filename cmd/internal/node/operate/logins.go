package operate

import (
	"context"
	"net/netip"

	"muster/edges/http/adminapi"
	"muster/fsm/user"
	"muster/internal/fault"
)

func (o *Operator) logins(ctx context.Context) (adminapi.Logins, error) {
	return o.p.Logins(ctx, adminapi.LoginQuery{}), nil
}

func (o *Operator) unlock(ctx context.Context, in *adminapi.Unlock) (adminapi.Logins, error) {
	subject := in.Subject
	if _, err := netip.ParseAddr(subject); err != nil {
		u, err := o.find(ctx, subject)
		if err != nil {
			return adminapi.Logins{}, err
		}
		subject = u.Name
	}
	return o.p.Logins(ctx, adminapi.LoginQuery{Unlock: subject}), nil
}

// spareLastAdmin refuses what would leave nobody who may administer the cluster from a client.
func (o *Operator) spareLastAdmin(ctx context.Context, u user.User) error {
	if !user.IsLastAdmin(o.pending(ctx), u) {
		return nil
	}
	return fault.New(fault.NotAllowed, "admin.user", u.Name,
		u.Name+" is the last administrator: make another one first, with muster user admin NAME or muster user create NAME --admin")
}
