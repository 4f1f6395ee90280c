package inbox

import (
	"maps"
	"slices"
	"time"

	"muster/feature/messaging/archive"
	membership "muster/feature/messaging/membership/state"
	"muster/feature/messaging/mention"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/rooms"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const (
	nsBookmarks = "urn:xmpp:bookmarks:1"
	nsWebChat   = "urn:muster:chat"
)

// recentPeriod is how long an invitation is listed, and how far back a room without a bookmark is unread.
const recentPeriod = 30 * 24 * time.Hour

// account is what one request knows of its user.
type account struct {
	control     fsm.Reader
	jid         jid.JID
	name        string // the JID
	displayName string
	recent      time.Time // start of recentPeriod
	earlierJIDs []compliance.Party
	withItems   bool // entries keep their unread messages

	rooms       map[string]*rooms.Readable
	bookmarks   map[jid.JID]bookmark        // those with autojoin
	withinWalls func(*message.Message) bool // nil: no ethical wall applies
	formerJID   map[string]bool             // cache of wrote

	markers map[string]marker   // by conversation JID
	marked  map[string][]string // archive ID → JIDs of the markers that name it, which a contact's rename outdates
}

type bookmark struct {
	nick    string
	time    time.Time
	tracked bool // the web chat sets a marker when it joins, unless the room is empty
	added   bool // the server added it, at some time after the user became a member
}

type marker struct {
	by   string // owner of the archive
	time time.Time
}

func newAccount(c *router.Ctx, muc *rooms.Feature) *account {
	name := c.User().String()
	u, _ := user.Get(c.State(), name)
	a := &account{control: c.Router().State(), jid: c.User(), name: name, displayName: u.DisplayName,
		recent: time.Now().Add(-recentPeriod), withinWalls: archive.WithinWalls(c.Router(), c.User(), nil), earlierJIDs: formerJIDs(c.State(), u),
		rooms: map[string]*rooms.Readable{}, bookmarks: map[jid.JID]bookmark{}, formerJID: map[string]bool{}}
	a.eachItem(nsBookmarks, func(id jid.JID, el *stanza.Element, published time.Time) {
		if stanza.IsTrue(el.Attr("autojoin")) {
			extensions := el.Find(nsBookmarks, "extensions")
			a.bookmarks[id.Bare()] = bookmark{el.Find(nsBookmarks, "nick").Text(), published, extensions.Find(nsWebChat, "joined") != nil, extensions.Find(nsWebChat, "added") != nil}
		}
	})
	for _, room := range muc.Readable(c, slices.Collect(maps.Keys(a.bookmarks))) {
		_, autojoin := a.bookmarks[room.JID]
		if left := !autojoin && !room.Joined && membership.Bookmarked(c.State(), room.JID.String(), name); !left {
			a.rooms[room.JID.String()] = &room
		}
	}
	return a
}

func (a *account) loadMarkers() {
	a.markers, a.marked = map[string]marker{}, map[string][]string{}
	a.eachItem(stanza.NSDisplayed, func(id jid.JID, el *stanza.Element, published time.Time) {
		target := el.Find(stanza.NSStanzaID, "stanza-id")
		a.markers[id.String()] = marker{target.Attr("by"), published}
		a.marked[target.Attr("id")] = append(a.marked[target.Attr("id")], id.String())
	})
}

// eachItem calls fn for the well-formed items of a PEP node whose IDs are JIDs.
func (a *account) eachItem(node string, fn func(id jid.JID, payload *stanza.Element, published time.Time)) {
	pubsub.Newest(a.control, a.jid, node, 0, func(it pubsub.Item) bool {
		id, badID := jid.Parse(it.ID)
		if el, err := stanza.ParseElement(it.XML); badID == nil && err == nil {
			fn(id, el, it.Time)
		}
		return true
	})
}

// unreadSince returns the time before which a room's messages are read, wherever its marker is.
func (a *account) unreadSince(room jid.JID) time.Time {
	b, bookmarked := a.bookmarks[room]
	switch m, marked := a.markers[room.String()]; {
	case !bookmarked:
		return a.recent
	case m.by == room.String():
		return time.Time{}
	case b.added:
		return b.time.Add(-recentPeriod)
	case marked || b.tracked: // since the invitation was accepted, or else from the start
		return m.time
	}
	return b.time
}

// member returns the user as a message of that time would mention them.
func (a *account) member(room *rooms.Readable, at time.Time) mention.User {
	held := a.jid
	if i := slices.IndexFunc(a.earlierJIDs, func(p compliance.Party) bool { return at.Before(p.Until) }); i >= 0 {
		if held, _ = jid.Parse(a.earlierJIDs[i].JID); held.IsZero() {
			return mention.User{}
		}
	}
	nicks := append([]string{a.bookmarks[room.JID].nick}, room.Nicks...)
	for i, nick := range nicks {
		if nick == jid.Unescape(a.jid.Local) { // the default nickname changes with the JID
			nicks[i] = jid.Unescape(held.Local)
		}
	}
	return mention.User{JID: held, OccupantID: room.OccupantID, Names: append(nicks, a.displayName), State: a.control}
}

// wrote reports whether the user is the author of a room's message. The room's archive keeps the JID from before a rename.
func (a *account) wrote(m *message.Message) bool {
	former, known := a.formerJID[m.From]
	if !known {
		former = slices.Contains(compliance.PresentNames(a.control, m.From), a.name)
		a.formerJID[m.From] = former
	}
	return (former || m.From == a.name) && compliance.PresentName(a.control, m.From, m.Time) == a.name
}
