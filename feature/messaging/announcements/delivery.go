package announcements

import (
	"fmt"
	"time"

	"muster/feature/messaging/announcements/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// sentKey is the session data with the ID of the last announcement sent. It does not move to a new home node, which
// therefore sends unconfirmed announcements again.
type sentKey struct{}

func lastSent(at *router.Attached) uint64 {
	id, _ := at.Data(sentKey{}).(uint64)
	return id
}

func content(subject, body string) *stanza.Builder {
	b := stanza.NewBuilder("")
	if subject != "" {
		b.TextElement("subject", "", subject)
	}
	return b.TextElement("body", "", body)
}

func (f *Feature) onlineUsers() map[jid.JID]bool {
	users := map[jid.JID]bool{}
	for _, n := range cluster.Nodes(f.r.State()) {
		f.r.PresenceStore().Each(n.ID, func(row presencestore.Row) bool {
			users[row.User] = true
			return true
		})
	}
	return users
}

// load reads the stored announcements and, if some may be new, offers them to this node's online users.
func (f *Feature) load(added bool) {
	all := state.All(f.r.State())
	if f.stored.Store(&all); added && len(all) > 0 {
		f.r.Background(func() {
			for u := range f.onlineUsers() {
				f.r.ActiveBackground(u, f.offer)
			}
		})
	}
}

// presenceChanged makes the offer when a session may have begun to accept headlines.
func (f *Feature) presenceChanged(c presencestore.Change) {
	if c.After != nil && (c.Before == nil || c.Before.Session != c.After.Session || c.Before.Priority < 0) && len(*f.stored.Load()) > 0 {
		f.r.ActiveBackground(c.User, f.offer)
	}
}

// offer sends the announcements that the user has not confirmed to the sessions that accept headlines.
func (f *Feature) offer(c *router.Ctx) {
	all := *f.stored.Load()
	if len(all) == 0 {
		return
	}
	received, domain, now := f.received(c.User()), jid.JID{Domain: c.User().Domain}, time.Now()
	for _, at := range c.Sessions() {
		before := lastSent(at)
		for _, a := range all {
			if !at.Eligible() || a.ID <= max(received, before) || !a.Expires.After(now) {
				continue
			}
			id := fmt.Sprintf("%s%d-%d", idPrefix, a.ID, a.Created.Unix()) // the time, because IDs repeat after a restore
			inner := content(a.Subject, a.Body).Leaf("delay", stanza.NSDelay, "from", domain.Domain, "stamp", a.Created.Format(time.RFC3339)).Bytes()
			c.DeliverUnfiltered(at, stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, id, domain, c.User(), inner))
			at.SetData(sentKey{}, a.ID)
		}
		if lastSent(at) != before {
			requestReceipt(c, at)
		}
	}
}
