package checklist

import (
	"context"

	roster "muster/feature/contacts/roster/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/operations/activity"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/phrase"
)

var (
	titleAccounts = phrase.New("checklist.accounts", "Create the employees' accounts")
	titleContacts = phrase.New("checklist.contacts", "Give employees their contacts and rooms")
	titleLogin    = phrase.New("checklist.login", "Have a first employee log in")

	textNoAccounts = phrase.New("checklist.accounts.none", "Only administrators have an account. Run muster ldap connect, or synchronize users from CUCM, or import them.")
	textNoContacts = phrase.New("checklist.contacts.none", "All rosters are empty. Run muster ldap rule to derive contacts and rooms from LDAP groups, or create a group with muster roster group-add, or import rosters.")
	textNoLogin    = phrase.New("checklist.login.none", "No employee has logged in yet. Ask one to log in to the web chat or an XMPP client.")
)

func (f facts) isEmployee(u user.User) bool { return !u.Admin && activity.MayLogIn(f.state, u) }

func (f facts) accounts(context.Context) (string, error) {
	found := false
	user.Scan(f.state, "", "", func(u user.User) bool {
		found = f.isEmployee(u)
		return !found
	})

	if found {
		return "", nil
	}
	return textNoAccounts.Text(), nil
}

func (f facts) contacts(context.Context) (string, error) {
	if !groups.Rosters.Range(f.state).Empty() || !roster.Rosters.Range(f.state).Empty() {
		return "", nil
	}
	return textNoContacts.Text(), nil
}

func (f facts) login(ctx context.Context) (string, error) {
	warning := f.Activity.Gather(ctx)
	for name := range f.Activity.ActiveUsers(f.state) {
		if u, ok := user.Get(f.state, name); ok && f.isEmployee(u) {
			return "", nil
		}
	}

	if warning != "" {
		return "", fault.New(fault.Unavailable, "checklist.list", "login", warning)
	}
	return textNoLogin.Text(), nil
}
