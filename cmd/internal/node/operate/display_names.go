package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// setNames writes all changes in one record.
func (o *Operator) setNames(ctx context.Context, users []adminapi.Names) ([]adminapi.Outcome, error) {
	b := newBatch(len(users))
	for i, n := range users {
		b.subjects[i] = n.JID
		e, err := o.namesEntry(ctx, n)
		if err != nil {
			b.fail(i, err)
			continue
		}
		b.add(i, e)
	}
	return b.run(ctx, o)
}

// namesEntry changes what differs; Conflict if nothing does.
func (o *Operator) namesEntry(ctx context.Context, n adminapi.Names) (*log.Entry, error) {
	u, err := o.find(ctx, n.JID)
	if err != nil {
		return nil, err
	}
	var up user.Update
	if n.DisplayName != "" && n.DisplayName != u.DisplayName {
		up.DisplayName = &n.DisplayName
	}
	if n.Email != "" && n.Email != u.LoginEmail() {
		if err := checkEmail(n.Email); err != nil {
			return nil, err
		}
		up.Email = &n.Email
	}
	if up == (user.Update{}) {
		return nil, fault.New(fault.Conflict, "admin.names", u.Name, "the user already has this name and email address; nothing was changed")
	}
	return user.UpdateEntry(u.Name, up), nil
}
