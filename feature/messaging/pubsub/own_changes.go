package pubsub

import (
	"slices"
	"sync"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/internal/jid"
	"muster/router"
)

// A client fetches its own bookmarks and read markers at a login, and then relies on notifications. A reattached
// session therefore needs every change that it may have missed, not only the last item.

// ownChanges holds what recently happened to each user's PEP nodes. It saves scans, and it dates removals, which the
// state does not.
type ownChanges struct {
	mu      sync.Mutex
	began   time.Time // earlier changes are unknown
	byOwner map[jid.JID]ownHistory
}

type ownHistory struct {
	changed  time.Time      // any node
	viewed   time.Time      // the source of a legacy view
	removals []datedRemoval // oldest first
}

// datedRemoval is a retraction, a purge or a node's deletion.
type datedRemoval struct {
	state.Event
	at time.Time
}

// maxRemovals bounds the memory for one user.
const maxRemovals = 1024

func (o *ownChanges) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.began = time.Now()
	o.byOwner = map[jid.JID]ownHistory{}
}

// note records an event, and forgets the owner's removals that are older than keep.
func (o *ownChanges) note(e state.Event, viewed bool, keep time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if len(o.byOwner) >= maxCachedOwners {
		o.began = now
		clear(o.byOwner)
	}

	h := o.byOwner[e.User]
	h.changed = now
	if viewed {
		h.viewed = now
	}

	if e.What != state.IsPublished && e.What != state.IsConfigured {
		h.removals = append(h.removals, datedRemoval{e, now})
	}
	for len(h.removals) > maxRemovals || len(h.removals) > 0 && now.Sub(h.removals[0].at) > keep {
		h.removals = h.removals[1:]
	}
	o.byOwner[e.User] = h
}

// of returns a user's history. An unknown time of change is the latest that is possible.
func (o *ownChanges) of(owner jid.JID) ownHistory {
	o.mu.Lock()
	defer o.mu.Unlock()
	h := o.byOwner[owner]
	if h.changed.IsZero() {
		h.changed = o.began
	}
	if h.viewed.IsZero() {
		h.viewed = o.began
	}
	return h
}

// greetOwner sends a client the last items of its user's own nodes or, if since is set, all changes after it.
func (f *Feature) greetOwner(c *router.Ctx, at *router.Attached, nodes []string, since time.Time) {
	h := f.ownChanges.of(c.User())
	switch {
	case since.IsZero():
		if f.lastItems.hasAny(c.State(), c.User(), nodes, since) {
			sendLast(c, at, c.User(), nodes, since)
		}
	case h.changed.After(since):
		repeatChanges(c, at, missedChanges(c, h.removals, nodes, since))
	}

	for _, v := range f.views {
		if name, _ := v.Names(); !slices.Contains(nodes, name) || !h.viewed.After(since) {
			continue
		}
		if all, ok := viewed(c.State(), v, c.User()); ok {
			deliver(c, at, notification(all, false))
		}
	}
}

// missedChanges lists the purges and deletions after since, then the retractions, and then the items, oldest first.
// All items follow a purge, because a node that has lagged dates it later than them.
func missedChanges(c *router.Ctx, removals []datedRemoval, nodes []string, since time.Time) (missed []state.Event) {
	emptied := map[string]bool{}
	for _, r := range removals {
		switch {
		case !r.at.After(since) || !slices.Contains(nodes, r.Node.Name):
		case r.What == state.IsRetracted:
			missed = append(missed, r.Event)
		case !emptied[r.Node.Name]:
			emptied[r.Node.Name] = true
			missed = slices.Insert(missed, 0, r.Event)
		}
	}

	first := len(missed)
	for _, n := range state.List(c.State(), c.User()) {
		if !slices.Contains(nodes, n.Name) {
			continue
		}

		state.Newest(c.State(), c.User(), n.Name, 0, func(it state.Item) bool {
			later := emptied[n.Name] || it.Time.After(since)
			if later {
				missed = append(missed, state.Event{User: c.User(), Node: n, Item: it})
			}
			return later
		})
	}
	slices.Reverse(missed[first:])
	return missed
}

// repeatChanges sends the notifications that are still current.
func repeatChanges(c *router.Ctx, at *router.Attached, missed []state.Event) {
	inBatches(c, at, missed, func(c *router.Ctx, e state.Event) {
		if e.Node.Config.Is(state.Notifications) && !superseded(c, e) && !barrierOf(c.Router(), e.User, e.Node).stops(e.User, &e) {
			deliver(c, at, notification(e, e.What == state.IsPublished))
		}
	})
}

// superseded reports whether an event's item has changed again.
func superseded(c *router.Ctx, e state.Event) bool {
	if e.What == state.IsPublished {
		current, exists := state.GetItem(c.State(), e.User, e.Node.Name, e.Item.ID)
		return !exists || current.Number != e.Item.Number
	}

	_, returned := state.GetItem(c.State(), e.User, e.Node.Name, e.Gone)
	return returned
}
