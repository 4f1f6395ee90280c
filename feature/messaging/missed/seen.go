package missed

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/messaging/inbox"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/presence/choices"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// A client without read markers never says what its user has read. When the user stops being present there, the home
// node therefore stores that time: once for all chats, and once for each room that the client is in. A write that fails
// costs a needless email.

const (
	seenNode = pubsub.PrivateNode(choices.Namespace + ":email-seen") // an item's ID is the archive's owner

	// unnoticedLoss is how long a connection can have been dead when its session ends.
	unnoticedLoss = 10 * time.Minute
)

// Capabilities knows what clients announce.
type Capabilities interface {
	AnnouncesMarkers(presence *stanza.Packet) bool
}

// notedKey is the key of the newest message number that a session's stored times cover.
type notedKey struct{}

// presenceSent notices that the user goes away, or leaves a room.
func (f *Feature) presenceSent(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindPresence {
		return
	}

	goesAway := p.Type == "" && p.To.IsZero() && !alert.ShowsPresent(p)
	if goesAway || p.Type == stanza.TypeUnavailable {
		f.noteSeen(c, true)
	}
}

// noteSeen stores the times for c's session, if its user was present there until now.
func (f *Feature) noteSeen(c *router.Ctx, connected bool) {
	at, now := c.Session, time.Now()
	if !f.r.Live().Bool(setEnabled) || at == nil || !at.Eligible() || !alert.ShowsPresent(at.Presence) || f.clients.AnnouncesMarkers(at.Presence) {
		return
	}

	noted, _ := at.Data(notedKey{}).(uint64)
	last := message.Last(c.Messages())
	at.SetData(notedKey{}, last)

	var entries []*log.Entry
	note := func(owner string, through time.Time) {
		if message.LastActivity(c.Messages(), owner, "", last).Number > noted && through.After(f.seenThrough(c.User(), owner)) {
			entries = append(entries, seenNode.PublishEntry(c.State(), c.User(), owner, throughItem("seen", through)))
		}
	}
	note(c.User().String(), now)
	if !connected { // no offline queue shows which of a room's messages have arrived
		now = now.Add(-unnoticedLoss)
	}
	at.Attrs(router.ServiceAttr, func(key, _ string) { note(strings.TrimPrefix(key, router.ServiceAttr), now) })

	if len(entries) > 0 {
		go f.storeSeen(c.User(), entries)
	}
}

func (f *Feature) storeSeen(u jid.JID, entries []*log.Entry) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if _, err := f.r.Proposer().Propose(ctx, entries...); err != nil {
		f.r.Logger().Debug("missed_email_presence_not_stored", "user", u, "error", err)
	}
}

func (f *Feature) seenThrough(u jid.JID, owner string) time.Time {
	xml, _ := seenNode.Item(f.r.State(), u, owner)
	return throughOf(xml)
}

// wasSeen returns a test for whether an unread message has reached a present client without read markers.
func (f *Feature) wasSeen(u jid.JID, unread inbox.Unread) func(inbox.Item) bool {
	owner := u.String()
	if unread.Room {
		owner = unread.JID
	}

	through, unconfirmed := f.seenThrough(u, owner), message.Queue(f.r.Messages(), u.String())
	return func(m inbox.Item) bool {
		return !m.Time.After(through) && !slices.Contains(unconfirmed, message.NumberOf(m.ID))
	}
}

func throughItem(name string, through time.Time) []byte {
	return stanza.NewBuilder("").Leaf(name, choices.Namespace, "through", through.UTC().Format(time.RFC3339Nano)).Bytes()
}

// throughOf returns the time of a throughItem. The user can write the item too, so a malformed one has none.
func throughOf(xml []byte) time.Time {
	item, _ := stanza.ParseElement(xml)
	through, _ := time.Parse(time.RFC3339Nano, item.Attr("through"))
	return through
}
