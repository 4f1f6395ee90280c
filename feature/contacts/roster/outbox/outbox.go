// Package outbox sends the subscription stanzas that applied log entries have stored in state.Outbox (RFC 6121
// section 3).
//
// Callers: the features that propose a user's or a remote JID's subscription change.
//
// Invariants: only the actor of a row's owner sends it, in log order for each contact. A row is deleted after its
// stanza was routed to a local contact or stored in the outbound queue, so no stanza depends on its proposer's
// survival. If the node fails between the two steps, the message log discards the repeat for a remote contact, and a
// local contact gets the stanza again.
//
// Scenario tests are in cmd/musterd/subscription_failover_test.go.
package outbox

import (
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

const deleteRetry = time.Second

// Flush sends the stanzas of the entry that c's actor has just committed, so that they keep their place among the
// sender's other stanzas. Without the call, the job sends them later.
func Flush(c *router.Ctx, res fsm.Result) {
	senderOf(c).flush(c, res.Index, func(error) {})
}

// sender is an actor's progress in its rows.
type sender struct {
	sent     map[string]bool // keys of the rows that await deletion
	deleting bool
}

type senderKey struct{}

func senderOf(c *router.Ctx) *sender {
	return router.Value(c.Actor, senderKey{}, func() *sender { return &sender{sent: map[string]bool{}} })
}

// flush sends the actor's rows up to a log index.
func (s *sender) flush(c *router.Ctx, index uint64, done func(error)) {
	if c.ReadOnly() { // the rest of the cluster has another actor for this user
		done(nil)
		return
	}

	var remote []state.Outgoing
	for _, o := range state.Unsent(c.State(), c.User()) {
		switch {
		case o.Index > index || s.sent[o.Key]:
		case user.ReleasedAfter(c.State(), o.Index, o.From.String(), o.To.String()): // a JID may have a new holder
			s.markSent(c, o)
		case c.Router().IsRemote(o.To):
			remote = append(remote, o)
		default:
			c.RouteChange(packet(o), o.Index)
			s.markSent(c, o)
		}
	}
	s.enqueue(c, remote, done)
}

// enqueue stores rows in the outbound queue one by one, and stops at a failure, so that they keep their order.
func (s *sender) enqueue(c *router.Ctx, rows []state.Outgoing, done func(error)) {
	if len(rows) == 0 {
		done(nil)
		return
	}

	o := rows[0]
	id := router.Transfer{Time: o.Time, ID: xxhash.Sum64String(o.Key)}
	c.RouteSubscription(packet(o), o.Index, id, func(c *router.Ctx, err error) {
		if err != nil {
			done(err)
			return
		}
		s.markSent(c, o)
		s.enqueue(c, rows[1:], done)
	})
}

func (s *sender) markSent(c *router.Ctx, o state.Outgoing) {
	s.sent[o.Key] = true
	if !s.deleting {
		s.deleting = true
		c.After(0, s.deleteSent) // outside the session, whose input need not wait
	}
}

// deleteSent writes until no sent row is left. The pending work keeps the actor, and with it s, from being evicted.
func (s *sender) deleteSent(c *router.Ctx) {
	keys := slices.Sorted(maps.Keys(s.sent))
	if len(keys) == 0 {
		s.deleting = false
		return
	}

	c.Propose(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			c.After(deleteRetry, s.deleteSent)
			return
		}
		for _, key := range keys {
			delete(s.sent, key)
		}
		s.deleteSent(c)
	}, state.SentEntry(keys))
}

// packet returns the sender's own stanza with all its children, or one of the server's.
func packet(o state.Outgoing) *stanza.Packet {
	if p, err := stanza.ParsePacket(o.XML); err == nil {
		return p
	}
	return plain(o.Stanza)
}

func plain(s state.Stanza) *stanza.Packet {
	return stanza.WithInner(stanza.KindPresence, s.Type.String(), "", s.From, s.To, nil)
}
