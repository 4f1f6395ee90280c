package message

import (
	"slices"
	"strings"
	"time"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/tracing"
)

// holderAt returns a JID unchanged, unless it has passed to another account since a time. It then returns the present
// JID or alias of the account that had it.
func (f *Feature) holderAt(address string, at time.Time) string {
	control := f.r.State()
	name, _, _ := strings.Cut(address, "/")

	now := user.Follow(control, name, uint64(at.UnixNano()))
	if now == user.OwnerName(control, name) || !user.IsAlias(now) && !user.Exists(control, name) {
		return address
	}
	return now
}

// formerHolders returns the present JIDs or aliases of the accounts that have left a query's JIDs since its period
// began. Their messages are stored under those.
func (f *Feature) formerHolders(q *tracing.TraceQuery) (all []string) {
	control := f.r.State()
	for _, name := range []string{q.User, q.With} {
		left := user.LastLeft(control, name, time.Time{})
		for !left.IsZero() && left.After(q.Since) {
			now := user.Follow(control, name, uint64(left.UnixNano())-1)
			if now != user.OwnerName(control, name) && !slices.Contains(all, now) {
				all = append(all, now)
			}
			left = user.LastLeft(control, name, left)
		}
	}
	return all
}

// obstacle says why a local user's offline messages stay queued; "" if the next login or acknowledgment ends that.
func (f *Feature) obstacle(to jid.JID) (why tracing.Outcome) {
	switch u, exists := user.Get(f.r.State(), to.String()); {
	case !exists:
		return tracing.QueuedDeleted
	case !u.Live():
		return tracing.QueuedInactive
	}

	for _, row := range f.r.PresenceStore().Rows(to) {
		if row.Session == 0 {
			continue
		}
		if row.Priority >= 0 {
			return ""
		}
		why = tracing.QueuedPriority
	}
	return why
}
