package inbox

import (
	"time"

	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
)

// activityLag is how long a room's newest message is cached.
const activityLag = 10 * time.Second

// Activity tells whether users may have unread messages. It reads a room once for all its members. The zero value is
// ready for use by one goroutine.
type Activity struct {
	since time.Time
	rooms map[string]uint64
}

// Last returns the number of the newest message in a user's archive, bookmarked rooms and rooms of membership. While it
// stays the same, nothing has become unread there. A room's message may count a few seconds late.
func (a *Activity) Last(control, messages fsm.Reader, user jid.JID) uint64 {
	if time.Since(a.since) > activityLag {
		a.since, a.rooms = time.Now(), map[string]uint64{}
	}

	newest := message.NewestIn(messages, user.String())
	for _, name := range rooms.Listing(control, user.String()) {
		if last := a.inRoom(messages, name); last > newest && isMember(control, name, user) {
			newest = last
		}
	}
	pubsub.Newest(control, user, nsBookmarks, 0, func(bookmark pubsub.Item) bool {
		newest = max(newest, a.inRoom(messages, bookmark.ID))
		return true
	})
	return newest
}

func (a *Activity) inRoom(messages fsm.Reader, name string) uint64 {
	last, known := a.rooms[name]
	if !known {
		last = message.NewestIn(messages, name)
		a.rooms[name] = last
	}
	return last
}

func isMember(control fsm.Reader, name string, user jid.JID) bool {
	room, ok := rooms.Get(control, jid.MustParse(name))
	return ok && rooms.PersonOf(control, room.JID, user).Affiliation >= rooms.Member
}
