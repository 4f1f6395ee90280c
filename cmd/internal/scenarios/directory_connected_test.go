package scenarios_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	push "muster/feature/messaging/push/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/router"
)

// ldapStatuses is a directory in which every user is active, unless a status is stored for the local part.
type ldapStatuses struct{ sync.Map }

func (*ldapStatuses) Serves(string) bool { return true }
func (*ldapStatuses) Polls(string) bool  { return true }

func (d *ldapStatuses) Accounts(_ context.Context, users []jid.JID) (map[jid.JID]person.Account, error) {
	states := map[jid.JID]person.Account{}
	for _, who := range users {
		states[who] = activeAccount(who.Local)
		if status, ok := d.Load(who.Local); ok {
			states[who] = person.Account{Exists: fact.Of(status != user.DirectoryMissing), Disabled: fact.Of(status == user.DirectoryDisabled), Expired: fact.No}
		}
	}
	return states, nil
}

// TestConnectedLDAPUsersWithoutPolling: only users with a session or a push registration are checked.
func TestConnectedLDAPUsersWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ldap := &ldapStatuses{}
		w := newCluster(t, 2, equipment(func(_ *node, env *router.Env) { env.Parts = append([]any{ldap}, env.Parts...) }))
		defer w.close()
		w.must(config.SetEntry("ldap.accounts_interval", "0s", 0))
		checked := map[string]bool{"available": true, "bound1": true, "bound2": true, "mobile": true, "offline": false}
		for name := range checked {
			w.must(user.CreateEntry(user.User{Name: name + "@" + domain, IM: true, Presence: true}))
		}
		w.settle()
		w.loginAt(1, "available/desk").send("<presence/>")
		w.loginAt(1, "bound1/desk")
		w.loginAt(2, "bound2/desk")
		mobile := jid.MustParse("mobile@" + domain)
		w.must(push.EnableEntry(mobile, push.Service{JID: jid.MustParse("push." + domain), Node: "n"}))
		expect := func(suspended map[string]bool) {
			t.Helper()
			time.Sleep(6 * time.Minute)
			w.settle()
			for name := range checked {
				if u, _ := user.Get(w.machine, name+"@"+domain); u.Active() == suspended[name] {
					t.Errorf("%s is active: %v", name, u.Active())
				}
			}
		}
		expect(nil)
		for name := range checked {
			ldap.Store(name, user.DirectoryDisabled)
		}
		ldap.Store("available", user.DirectoryMissing)
		expect(checked)
		if left := push.List(w.machine, mobile); len(left) > 0 {
			t.Errorf("push registrations remain: %v", left)
		}
		ldap.Clear()
		expect(nil)
	})
}
