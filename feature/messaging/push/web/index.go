package web

import (
	"maps"
	"sync"

	"muster/feature/messaging/displayed"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/push/state"
	"muster/feature/messaging/wanted"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router/stanza"
)

const nsBookmarks = "urn:xmpp:bookmarks:1"

// bookmark is a room that the web chat joins at login (XEP-0402), or whose notification level is never.
type bookmark struct {
	name, nick, password string
	level                wanted.Level
	stored               bool // false for a member without such a bookmark
}

// index holds the users with a subscription and their rooms, so that other messages cost no read.
type index struct {
	updating sync.Mutex // orders the updates, which read the state without holding mu

	mu    sync.RWMutex
	users map[jid.JID][]jid.JID            // → rooms
	rooms map[jid.JID]map[jid.JID]bookmark // → by user
}

// Follows reports whether a JID is a user with a subscription, or a room of such a user.
func (s *Sender) Follows(j jid.JID) bool {
	if !s.Enabled() {
		return false
	}
	s.index.mu.RLock()
	defer s.index.mu.RUnlock()
	_, subscribed := s.index.users[j]
	return subscribed || s.index.rooms[j] != nil
}

// readersOf returns the subscribed users who have joined a room or are among its members.
func (x *index) readersOf(room jid.JID, members Members) map[jid.JID]bookmark {
	x.mu.RLock()
	defer x.mu.RUnlock()
	all := map[jid.JID]bookmark{}
	for u, nick := range members {
		if _, subscribed := x.users[u]; subscribed {
			all[u] = bookmark{nick: nick, level: wanted.OnMention} // the web chat does not list the room
		}
	}
	maps.Copy(all, x.rooms[room])
	return all
}

// reindexAll may leave users without a subscription in the index, who receive nothing.
func (s *Sender) reindexAll() {
	users := map[jid.JID]bool{}
	state.Each(s.r.State(), func(u jid.JID, service state.Service) {
		if service.Browser != nil {
			users[u] = true
		}
	})
	for u := range users {
		s.index.update(s.r.State(), u)
	}
}

func (s *Sender) subscriptionChanged(ch fsm.Change) {
	s.index.update(s.r.State(), jid.MustParse(state.Services.KeyOf(ch).User))
}

func (s *Sender) itemChanged(ch fsm.Change) {
	if owner, node, _ := pubsub.DecodeKey(ch); node == nsBookmarks {
		s.index.update(s.r.State(), owner)
	} else if user, conversation, ok := displayed.Changed(ch); ok {
		s.withdraw(user, conversation)
	}
}

func (x *index) update(r fsm.Reader, u jid.JID) {
	x.updating.Lock()
	defer x.updating.Unlock()
	var bookmarks map[jid.JID]bookmark
	if len(state.Browsers(r, u)) > 0 {
		bookmarks = bookmarksOf(r, u)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, room := range x.users[u] {
		if delete(x.rooms[room], u); len(x.rooms[room]) == 0 {
			delete(x.rooms, room)
		}
	}
	if delete(x.users, u); bookmarks == nil {
		return
	}
	if x.users == nil {
		x.users, x.rooms = map[jid.JID][]jid.JID{}, map[jid.JID]map[jid.JID]bookmark{}
	}
	x.users[u] = nil
	for room, b := range bookmarks {
		if x.rooms[room] == nil {
			x.rooms[room] = map[jid.JID]bookmark{}
		}
		x.users[u], x.rooms[room][u] = append(x.users[u], room), b
	}
}

func bookmarksOf(r fsm.Reader, u jid.JID) map[jid.JID]bookmark {
	all := map[jid.JID]bookmark{}
	pubsub.Newest(r, u, nsBookmarks, 0, func(item pubsub.Item) bool {
		room, badJID := jid.Parse(item.ID)
		el, err := stanza.ParseElement(item.XML)
		if badJID != nil || err != nil {
			return true
		}
		if level := wanted.OfBookmark(el, wanted.Web); level == wanted.Never || stanza.IsTrue(el.Attr("autojoin")) {
			all[room] = bookmark{el.Attr("name"), el.Find(nsBookmarks, "nick").Text(), el.Find(nsBookmarks, "password").Text(), level, true}
		}
		return true
	})
	return all
}
