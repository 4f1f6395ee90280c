package inbox

import (
	"cmp"
	"context"
	"time"

	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/wanted"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxUnread is among how many of the newest conversations Unread looks.
const maxUnread = 100

// Unread is a conversation with unread messages or open invitations.
type Unread struct {
	JID  string
	Room bool

	Messages, Mentions, Invitations int

	Items []Item // the unread messages, oldest first
}

// Item is an unread message, as last corrected.
type Item struct {
	ID      string // in the archive of the room or the user
	Time    time.Time
	Packet  *stanza.Packet
	Mention bool
}

// BrowserLevel returns which messages of the conversation alert a user's web chat.
func (u Unread) BrowserLevel(r fsm.Reader, user jid.JID) wanted.Level {
	if !u.Room {
		if wanted.Chat(r, user, u.JID, wanted.Web) {
			return wanted.Always
		}
		return wanted.Never
	}

	room, _ := jid.Parse(u.JID) // the list has valid JIDs
	if level := wanted.Room(r, user, room, wanted.Web); level != "" {
		return level
	}
	stored, _ := rooms.Get(r, room)
	return wanted.RoomDefault(stored.Config.GetMembersOnly(), stored.Config.GetAnonymous(), rooms.HasManyMembers(r, room))
}

// Unread finds the conversations of c's user that are unread and have had a message since a time.
func (f *Feature) Unread(c *router.Ctx, since time.Time, done func(*router.Ctx, []Unread, error)) {
	var result page
	a, messages := newAccount(c, f.rooms), c.Messages()
	a.withItems = true
	c.Async(func(ctx context.Context) (err error) {
		result, err = a.readConsistently(ctx, messages, request{max: maxUnread, unreadOnly: true})
		return err
	}, func(c *router.Ctx, err error) {
		var all []Unread
		for _, e := range result.entries {
			if e.newest.After(since) {
				all = append(all, Unread{e.jid, e.room != nil, e.unread, e.mentions, len(e.invitations), e.items})
			}
		}
		done(c, all, err)
	})
}

// readConsistently reads a page from one state of the archives.
func (a *account) readConsistently(ctx context.Context, messages fsm.Reader, req request) (result page, err error) {
	r, release, err := fsm.Consistent(messages)
	if err != nil {
		return result, err
	}
	defer func() { err = cmp.Or(err, release()) }()

	a.loadMarkers()
	return a.readPage(ctx, r, req), ctx.Err()
}
