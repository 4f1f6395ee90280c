package remote

import (
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm/user"
)

// A deleted account can outlive its IM domain. Its alias then looks remote, but its queue holds offline messages, which
// await the account's restore and must not reach the domain's next server.

// deletionSlack covers a message that was in flight at the deletion, and the difference between the nodes' clocks.
const deletionSlack = 10 * time.Minute

// dormant reports whether a queue is that of a deleted account.
func (f *Feature) dormant(name string) bool {
	if !user.IsAlias(name) {
		return false
	}
	_, restorable := user.GetDeleted(f.r.State(), name)
	return restorable || f.r.Unsettled(name)
}

// awaitsRestore reports whether a queued message may be an offline message of a deleted account. One that was sent to
// the alias afterwards expires like any other without a route.
func (f *Feature) awaitsRestore(owner string, m *message.Message) bool {
	if m.ForPeer {
		return false
	}
	if d, ok := user.GetDeleted(f.r.State(), owner); ok {
		return m.Time.Before(d.Time.Add(deletionSlack))
	}
	return f.r.Unsettled(owner)
}
