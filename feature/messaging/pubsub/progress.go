package pubsub

import (
	"fmt"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/router"
	"muster/router/presencestore"
)

// A session attribute records up to which publication time the session has the service's items, so that its next home
// node sends only later ones. One time covers all nodes: notifications follow the order of the log.

// progressAttr holds the session's QueueClaim and that time. It is void once the outbound queue is lost.
const progressAttr = "pubsub-notified"

// Each change of an attribute rewrites the record of a resumable session, so changes are delayed and spaced out.
const (
	progressDelay    = time.Second
	progressInterval = 10 * time.Second
)

type progress struct {
	until   time.Time
	saved   time.Time // when the attribute was last set
	pending bool
}

type progressKey struct{}

// notifiedUntil returns the time in the session's attribute; zero if it has none.
func notifiedUntil(at *router.Attached) time.Time {
	var claims uint64
	var nanos int64
	if _, err := fmt.Sscan(at.Attr(progressAttr), &claims, &nanos); err != nil || claims != at.QueueClaim() {
		return time.Time{}
	}
	return time.Unix(0, nanos)
}

// advance records that a session needs no item that was published up to a time.
func advance(c *router.Ctx, at *router.Attached, until time.Time) {
	if time.Since(until) > presencestore.RecentFor {
		return // older items are never sent again
	}
	p, _ := at.Data(progressKey{}).(*progress)
	if p == nil {
		p = &progress{until: notifiedUntil(at)}
		at.SetData(progressKey{}, p)
	}
	if !until.After(p.until) {
		return
	}
	if p.until = until; p.pending {
		return
	}
	p.pending = true
	c.After(max(progressDelay, time.Until(p.saved.Add(progressInterval))), func(c *router.Ctx) {
		if p.pending, p.saved = false, time.Now(); !at.Gone() {
			_ = c.SetAttr(at, progressAttr, fmt.Sprint(at.QueueClaim(), p.until.UnixNano())) // without it, items are sent twice
		}
	})
}

// advanceToLast is advance for the last item of a node.
func advanceToLast(c *router.Ctx, at *router.Attached, node state.ServiceNode) {
	if last, ok := state.Last(c.State(), node.Service, node.Name); ok {
		advance(c, at, last.Time)
	}
}

// arrivedInService keeps the items that precede a subscription from being sent after a change of the home node.
func (f *Feature) arrivedInService(ch fsm.Change) {
	if node, who, ok := state.DecodeArrival(ch); ok && f.reg.Router().IsLocal(who) {
		f.reg.Router().Active(who, func(c *router.Ctx) {
			for _, at := range c.Sessions() {
				advanceToLast(c, at, node)
			}
		})
	}
}
