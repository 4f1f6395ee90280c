package directory

import (
	"context"
	"math"
	"strings"
	"time"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/rpc"
)

// XMPP sessions and push registrations receive messages without presenting a credential again. Their users are
// therefore checked even while ldap.accounts_interval is 0.
const (
	connectedInterval = 5 * time.Minute // 750 searches in that time if 75,000 users are connected
	sessionsTimeout   = 5 * time.Second // a node that does not respond is asked again in the next round
)

// callSessions returns the result of unavailableUsers.
const callSessions rpc.Node[rpc.None, string] = "directory.sessions"

// pollScope selects the users of a poll. nil selects all.
type pollScope func(who jid.JID, u user.User) bool

// scheduledScope selects the users of a scheduled poll. It includes suspended users, so that they are reactivated,
// and those whose logins do not involve LDAP because of a local password.
func (f *Feature) scheduledScope(ctx context.Context) pollScope {
	if f.router.Live().Duration(setAccountsInterval) > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sessionsTimeout)
	defer cancel()
	connected := map[string]bool{}
	for _, answer := range f.router.CallNodes(ctx, callSessions, rpc.None{}) {
		for name := range strings.FieldsSeq(answer) {
			connected[name] = true
		}
	}
	for _, name := range f.dependents.PushUsers(f.router.State()) {
		connected[name] = true
	}
	return func(who jid.JID, u user.User) bool {
		return connected[u.Name] || f.router.PresenceStore().Online(who) || u.Directory.Status != user.DirectoryActive || u.HasPassword()
	}
}

// unavailableUsers lists the users who have a session on this node but are not in the presence store.
func (f *Feature) unavailableUsers(rpc.None) string {
	var list []byte
	listed := map[jid.JID]bool{}
	for _, s := range f.router.SessionList(math.MaxInt) {
		if j, err := jid.Parse(s.JID); err == nil && !listed[j.Bare()] && !f.router.PresenceStore().Online(j.Bare()) {
			listed[j.Bare()], list = true, append(j.Bare().Append(list), ' ')
		}
	}
	return string(list)
}
