// Package temporary implements temporary (ad-hoc) presence subscriptions: a session follows the composed presence of
// users outside its roster. Cisco Jabber subscribes with directed presence, the web chat with an IQ (subscribe.go).
//
// Invariants: a subscription grants no right, because every notification is authorized when it is sent; it ends with
// its session or the watched account, and survives failover as a session attribute; a concealed user looks offline;
// rosters never change.
//
// Scenario tests are in cmd/internal/scenarios/temporary_presence_test.go.
package temporary

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	peers "muster/feature/identity/peers/state"
	"muster/feature/presence/composed"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const (
	node      = "http://webex.com/connect/temp-presence"
	attribute = "temporary-presence" // JID/IDENTITY pairs separated by spaces, oldest first
)

// MaxSubjects is how many users one session can follow: several screens of search results.
const MaxSubjects = 200

// Capabilities resolves entity capabilities (XEP-0115).
type Capabilities interface {
	// WantsNode reports whether a session's presence asks for a node's notifications. If that is not known yet,
	// answered runs when the client has explained the capabilities.
	WantsNode(c *router.Ctx, p *stanza.Packet, node string, answered func(*router.Ctx)) (wants, known bool)
}

// Feature serves temporary presence subscriptions.
type Feature struct {
	r        *router.Router
	presence *composed.Feature
	caps     Capabilities

	mu       sync.RWMutex
	watchers map[jid.JID]map[jid.JID]bool // subject → users of this node who follow it
}

// New returns the feature. List it before the presence feature, which consumes directed presence.
func New(presence *composed.Feature, caps Capabilities) *Feature {
	return &Feature{presence: presence, caps: caps, watchers: map[jid.JID]map[jid.JID]bool{}}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.OnPresenceOut(f.directed)
	reg.HandleIQ(router.Account, nsChat, "watch", f.watch)
	reg.OnBind(func(c *router.Ctx) { f.follow(c, subscriptionsOf(c.Session)) })
	reg.OnUnbind(func(c *router.Ctx, _ bool) { f.follow(c, nil) })
	f.presence.Watch(f.changed, f.watched)
	f.presence.WatchContacts(f.watcherChanged)
	reg.OnWalls(func(router.WallChange) { f.allChanged() })
	reg.OnReload(f.allChanged)
	reg.Watch(user.Table, func(ch fsm.Change) {
		owner, _ := jid.Parse(user.Table.KeyOf(ch)) // validated when the row was written
		f.changed(owner)
	})
	reg.Watch(blocking.Lists, func(ch fsm.Change) {
		owner, _ := blocking.Owner(ch)
		f.watcherChanged(owner)
	})
	return nil
}

// subscription names a watched account. The JID's next holder has another identity, and looks offline.
type subscription struct {
	subject  jid.JID
	identity uint64
}

func subscriptionsOf(at *router.Attached) (all []subscription) {
	for pair := range strings.FieldsSeq(at.Attr(attribute)) {
		name, number, _ := strings.Cut(pair, "/")
		if subject, err := jid.Parse(name); err == nil {
			identity, _ := strconv.ParseUint(number, 10, 64) // 0 is unknown
			all = append(all, subscription{subject, identity})
		}
	}
	return all
}

type sentKey struct{}

type sent struct {
	identity uint64 // of the subscription
	presence string // "" if none was sent
}

// sentTo returns the last presence sent to a session for each of its subjects.
func sentTo(at *router.Attached) map[jid.JID]sent {
	all, _ := at.Data(sentKey{}).(map[jid.JID]sent)
	return all
}

// follow makes the index match a session's subscriptions, and sends the presence of the new ones.
func (f *Feature) follow(c *router.Ctx, all []subscription) {
	before := sentTo(c.Session)
	if len(before)+len(all) == 0 {
		return
	}
	now := make(map[jid.JID]sent, len(all))
	c.Session.SetData(sentKey{}, now)
	f.mu.Lock()
	for _, s := range all {
		if f.watchers[s.subject] == nil {
			f.watchers[s.subject] = map[jid.JID]bool{}
		}
		f.watchers[s.subject][c.User()], now[s.subject] = true, sent{s.identity, before[s.subject].presence}
	}
	for subject := range before {
		if !slices.ContainsFunc(c.Sessions(), func(at *router.Attached) bool { _, ok := sentTo(at)[subject]; return ok }) {
			f.unindex(subject, c.User())
		}
	}
	f.mu.Unlock()
	for _, s := range all {
		if last := before[s.subject]; last.presence == "" || last.identity != s.identity {
			f.notify(c, c.Session, s.subject)
		}
	}
}

// unindex requires f.mu.
func (f *Feature) unindex(subject, watcher jid.JID) {
	if delete(f.watchers[subject], watcher); len(f.watchers[subject]) == 0 {
		delete(f.watchers, subject)
	}
}

func (f *Feature) watched(subject jid.JID) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.watchers[subject] != nil
}

func (f *Feature) changed(subject jid.JID) {
	var here []jid.JID
	f.mu.Lock()
	for watcher := range f.watchers[subject] {
		if home, ok := f.r.HomeOf(watcher); ok && home.Node != f.r.Node() {
			f.unindex(subject, watcher)
		} else {
			here = append(here, watcher)
		}
	}
	f.mu.Unlock()
	for _, watcher := range here {
		f.r.ActiveBackground(watcher, func(c *router.Ctx) {
			for _, at := range c.Sessions() {
				f.notify(c, at, subject)
			}
		})
	}
}

func (f *Feature) allChanged() {
	all := map[jid.JID]bool{}
	f.mu.RLock()
	for _, watchers := range f.watchers {
		maps.Copy(all, watchers)
	}
	f.mu.RUnlock()
	for watcher := range all {
		f.watcherChanged(watcher)
	}
}

func (f *Feature) watcherChanged(watcher jid.JID) {
	f.mu.RLock()
	used := len(f.watchers) > 0
	f.mu.RUnlock()
	if used {
		f.r.ActiveBackground(watcher, f.ApplyRules)
	}
}

// ApplyRules evaluates a user's subscriptions again, after the user's own rules or contacts have changed.
func (f *Feature) ApplyRules(c *router.Ctx) {
	for _, at := range c.Sessions() {
		for subject := range sentTo(at) {
			f.notify(c, at, subject)
		}
	}
}

// notify sends a subscribed session the subject's presence, if that has changed.
func (f *Feature) notify(c *router.Ctx, at *router.Attached, subject jid.JID) {
	last, subscribed := sentTo(at)[subject]
	if !subscribed {
		return
	}
	inner, available, authorized := f.presence.ChildrenFor(subject, at.JID)
	// Where subscriptions are approved automatically, silence would reveal a block.
	if last.presence == "" && (!authorized && !f.r.Live().Bool(reach.AutoApprove) || !f.r.May(subject, router.Route, c.User())) {
		return
	}
	own, typ := reach.Load(c.State(), c.User()), ""
	if !available {
		typ = stanza.TypeUnavailable
	}
	if peers.Reassigned(c.State(), subject.String(), last.identity) ||
		own.Check(f.r, reach.TagOf(at).Active, subject, blocking.PresenceIn) != router.NoBarrier {
		typ, inner = stanza.TypeUnavailable, nil
	}
	if now := typ + string(inner); now != last.presence {
		sentTo(at)[subject] = sent{last.identity, now}
		from := subject.WithResource(composed.Resource).String()
		b := stanza.NewBuilder("").Open("event", stanza.NSPubSubEvent).Open("items", "", "node", node).Open("item", "", "id", from)
		b.Open("presence", stanza.NSClient, "from", from, "type", typ).Raw(inner)
		c.Deliver(at, stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", subject, at.JID, b.Bytes()))
	}
}
