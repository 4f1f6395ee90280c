// Package bots sends the messages of bot accounts and incoming webhooks.
//
// Every message has an account that answers for it: a bot, or the room owner who created the webhook. It starts in that
// account's actor, so the account's walls, blocks, room rights and legal holds apply.
//
// Callers: the REST API (botapi.Sender) and the operations. Invariants: success means that the message is committed;
// every message carries <bot/>; no error, log event or audit entry contains a secret or a message's text.
package bots

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"muster/auth"
	"muster/feature/identity/bots/state"
	"muster/feature/messaging/message"
	"muster/feature/messaging/rooms"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/ratelimit"
	"muster/router"
	"muster/router/stanza"
)

var (
	ownerWebhooks = config.Bool("bots.owner_webhooks", false, config.Cluster,
		"Allow owners of persistent MUC rooms to create incoming webhooks. Off: their existing webhooks are refused too.")
	messageRate = config.Int("bots.message_rate", 2, 1, 100_000, config.Cluster,
		"Rate limit per webhook or bot in the cluster, in messages per second. Burst: 50 times this value. Further requests wait up to 20 seconds for their turn.")
)

// Feature serves bots and webhooks.
type Feature struct {
	r         *router.Router
	messages  *message.Feature
	rooms     *rooms.Feature
	ldap      auth.LDAPStatus
	limiter   *ratelimit.Limiter[bucket] // on the account's home node
	waiting   atomic.Int64               // requests in progress on this node
	stop      sync.Once
	stopped   chan struct{}
	usage     usage
	abandoned abandoned
	losses    losses
}

// New returns the feature.
func New(messages *message.Feature, rooms *rooms.Feature, ldap auth.LDAPStatus) *Feature {
	return &Feature{messages: messages, rooms: rooms, ldap: ldap, stopped: make(chan struct{}),
		limiter:   ratelimit.New[bucket](burstTime, 0),
		abandoned: abandoned{keys: map[string]*attempt{}},
		losses:    losses{counted: map[string]*loss{}, due: map[string]*loss{}}}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module(roomstate.Ownership) }

// Privileged implements operation.Grantor. Only administrators manage a bot, because a new password would end its
// webhooks for good and allow a login under its name.
func (f *Feature) Privileged(account jid.JID) bool {
	return state.BotID(f.r.State(), account.String()) != 0
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.OnCall(callSend, f.handleSend)
	reg.OnStop(func(context.Context) { f.stop.Do(func() { close(f.stopped) }) })
	reg.Pipeline.RecipientPolicy.Add(f.refuseReplies)
	f.setupUsage(reg)
	return nil
}

// refuseReplies bounces messages to a bot, which would otherwise stay in its offline queue unread.
func (f *Feature) refuseReplies(to router.Recipient, p *stanza.Packet) router.Verdict {
	if to.Actor != nil {
		f.recordBounce(to.Actor, p)
	}

	switch {
	case p.Kind != stanza.KindMessage || !strings.HasSuffix(to.User.Local, state.Suffix) || state.BotID(to.State, to.User.String()) == 0:
		return router.Pass
	case p.Has(stanza.NSClient, "body"):
		return router.Bounce(stanza.NewError(stanza.NotAcceptable, "this bot does not receive messages")).Because(router.FilteredBot)
	}
	return router.Drop.Because(router.FilteredBot)
}
