// Package pws implements the Presence Web Service: application users, their sessions, presence queries and
// publications, and subscriptions with HTTP callbacks.
//
// Callers: the web services edge, which authenticates every request. Invariants: an application sees of a contact only what
// its logged-in user may see; sessions, endpoints and subscriptions are in the control log, so every node serves them;
// callbacks go only to allowed networks and carry no presence. Errors for applications are *pwsapi.Error.
package pws

import (
	"context"
	"time"

	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/presence/composed"
	"muster/feature/presence/pws/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/internal/rpc"
	"muster/log"
	"muster/router"
)

var setLifetime = config.Duration("pws.session_lifetime", 30*24*time.Hour, time.Hour, 366*24*time.Hour, config.Cluster,
	"Lifetime of an application's Presence Web Service session, counted from login. When the session expires, the application's user sessions, callback endpoints and subscriptions also end.")

// Feature implements router.Feature.
type Feature struct {
	router    *router.Router
	presence  *composed.Feature
	notifier  *notifier
	callbacks *callbacks
}

// New returns the feature.
func New(presence *composed.Feature) *Feature {
	f := &Feature{presence: presence}
	f.notifier, f.callbacks = newNotifier(f), &callbacks{f: f, endpoints: map[uint32]*destination{}}
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	n := f.notifier
	f.presence.Watch(n.contactChanged, n.watched)
	f.presence.WatchContacts(n.contactChanged)
	reg.Watch(config.SettingTable, func(fsm.Change) { n.reload() })
	reg.Watch(config.SettingTable, f.settingChanged)
	reg.Watch(state.Subscriptions, func(c fsm.Change) { n.subscriptionChanged(state.Subscriptions.KeyOf(c), c.After == nil) })
	reg.Watch(state.Sessions, f.sessionChanged)
	reg.Watch(user.Table, func(c fsm.Change) {
		if u, err := jid.Parse(user.Table.KeyOf(c)); err == nil {
			n.contactChanged(u)
		}
	})
	reg.Watch(blocking.PrivacyTable, n.rulesChanged)
	reg.Watch(blocking.Lists, n.rulesChanged)
	reg.OnRevoke(f.revoked)
	reg.OnReload(n.reload)
	reg.OnRehome(n.reload)
	reg.OnCall(askRead, router.Immediately(n.read))
	reg.OnCallNode(askFailures, func(rpc.None) []failure { return f.callbacks.failures() })
	reg.Schedule(router.Job{Name: "pws-expiry", Every: expiryInterval, Delayed: true, Step: f.expire})
	return nil
}

// Notify sends the callbacks of the users whose home this node is, while enabled reports true, until ctx ends.
func (f *Feature) Notify(ctx context.Context, enabled func() bool) { f.notifier.run(ctx, enabled) }

// propose commits an entry and translates the handler's faults.
func (f *Feature) propose(ctx context.Context, e *log.Entry, codes map[fault.Code]pwsapi.Code) (uint32, error) {
	results, err := f.router.Proposer().Propose(ctx, e)
	if err != nil {
		return 0, err
	}
	err = results[0].Err
	if code, ok := codes[fault.CodeOf(err)]; ok {
		err = code.Err(fault.Public(err))
	} else if fault.Is(err, fault.Unauthorized) {
		err = pwsapi.BadSessionKey.Err(fault.Public(err))
	}
	return state.ResultID(results[0].Value), err
}

func userName(u jid.JID) string {
	if u.IsZero() {
		return ""
	}
	return u.String()
}

func expired(unix int64) bool { return unix <= time.Now().Unix() }
