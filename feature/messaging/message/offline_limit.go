package message

import (
	"slices"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
)

// MaxWaiting is the setting for the size of the offline queue.
var MaxWaiting = config.Int("offline.max_messages", 1000, 1, 10_000, config.Cluster,
	"Maximum offline messages per user. Further messages bounce.")

// onlineAllowance is the number of unconfirmed messages that an online user may have on top of MaxWaiting: ten seconds
// at 500 messages a second, which outlasts a failover and the interval between confirmations. Both together must fit
// into one log entry of confirmations.
const onlineAllowance = 5000

// queueLimit returns how many unconfirmed messages the recipient may have. The offline queue also
// holds the messages that are on their way to a client. Presence rows decide, because every node has them and those of
// resumable sessions outlive their node.
func (f *Feature) queueLimit(to jid.JID) int {
	limit := int(f.r.Live().Int(MaxWaiting))
	receives := func(row presencestore.Row) bool {
		return row.Session != 0 && (row.Priority >= 0 || row.Resource == to.Resource)
	}
	if slices.ContainsFunc(f.r.PresenceStore().Heads(to.Bare()), receives) && f.r.IsLocal(to) {
		return limit + onlineAllowance
	}
	return limit
}

type batchLimitKey struct{}

// entryLimit returns the limit for a message's log entry. It falls by one with each message of a batch (Together),
// also if the recipient comes online meanwhile.
func (f *Feature) entryLimit(c *router.Ctx, to jid.JID) int {
	limit := f.queueLimit(to)
	if c.Session == nil {
		return limit
	}
	batch := router.Value(c.Actor, batchLimitKey{}, func() *int { return new(limit) })
	if c.Session.BatchIndex() == 0 || limit < *batch {
		*batch = limit
	}
	return max(*batch-c.Session.BatchIndex(), 1)
}
