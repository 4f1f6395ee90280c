package console

import (
	"muster/edges/http/adminapi"
	"muster/fsm/user"
	"muster/internal/operation"
)

func showLogins(q *request) error {
	l, err := execute(q, adminapi.OpLoginList, operation.None{})
	if err != nil {
		return err
	}
	return q.page("logins", l)
}

// unlock lets an address or a user in again.
func unlock(q *request) error {
	subject := q.PostFormValue("subject")
	done, err := execute(q, adminapi.OpLoginUnlock, adminapi.Unlock{Subject: subject})
	if err != nil {
		return q.again(showLogins, err)
	}
	if done.Unlocked == 0 {
		return q.done(Root+"logins", "logins.nothing", subject)
	}
	return q.done(Root+"logins", "logins.unlocked", subject)
}

// Subject is what to unlock to end a lock.
func (v *view) Subject(l adminapi.Lock) string {
	if l.Account != "" && user.Exists(v.q.c.o.State, l.Account) {
		return l.Account
	}
	return l.Address
}

// Known reports whether there is such a user, whose page can be shown.
func (v *view) Known(address string) bool { return user.Exists(v.q.c.o.State, address) }
