package presencestore

import "muster/internal/jid"

// tombstones remembers which resources of a shard recently went offline. After a node failure, a client may wrongly
// still show them as online. The node then checks every contact of every session against this list, so the list is
// indexed by user.
type tombstones struct {
	byUser map[jid.JID][]Gone // oldest first
	order  []jid.JID          // one user JID per remembered removal, oldest first; used to evict old entries
}

// add records the removal of a row. It evicts the tombstones that have expired or exceed the maxRecent limit.
func (t *tombstones) add(user jid.JID, g Gone) {
	for len(t.order) > 0 {
		oldest := t.order[0]
		list := t.byUser[oldest]
		if len(t.order) < maxRecent && !g.At.After(list[0].until) {
			break
		}
		t.order, t.byUser[oldest] = t.order[1:], list[1:]
		if len(list) == 1 {
			delete(t.byUser, oldest)
		}
	}
	if len(t.order) == 0 { // start with a new map, to free the memory that a mass removal allocated
		t.order, t.byUser = nil, map[jid.JID][]Gone{}
	}
	t.order, t.byUser[user] = append(t.order, user), append(t.byUser[user], g)
}
