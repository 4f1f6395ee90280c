package web

import (
	"crypto/hmac"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Browsers penalize a push that displays nothing, so a withdrawal is sent only for a notification that this node has
// delivered, and only to a service worker that has asked for withdrawals.

const (
	kindRead = "read"

	maxShown   = 20             // notifications that are remembered for one user; the oldest is forgotten
	shownFor   = 24 * time.Hour // after which a notification is forgotten
	topicBytes = 24             // 32 characters, the limit of RFC 8030 section 5.4
)

// shown has the notifications that browsers may still display.
type shown struct {
	mu    sync.Mutex
	users map[jid.JID][]shownAlert // oldest first
	swept time.Time
}

type shownAlert struct {
	alert.Alert
	node string // of the subscription
}

// same compares the packet pointers, because delivered gives each notification its own packet.
func (a shownAlert) same(other shownAlert) bool { return a.Packet == other.Packet }

// delivered records that a push service has accepted a notification.
func (s *Sender) delivered(t target, sub state.Service, n *notification) {
	if n.Kind == kindRead {
		s.withdrawn.Add(1)
	} else if sub.Browser.Withdrawals && n.ID != "" {
		a := n.alert
		a.Packet = &stanza.Packet{From: a.Packet.From, Type: a.Packet.Type} // the text is not retained
		s.shown.add(shownAlert{a, t.node})
		s.withdraw(a.User, a.Conversation) // it may have been read or retracted during the request
		s.withdrawRetracted(a.User, a.Packet.From.Bare())
	}
}

func (x *shown) add(latest shownAlert) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.users == nil {
		x.users = map[jid.JID][]shownAlert{}
	}
	if time.Since(x.swept) > time.Hour {
		x.swept = time.Now()
		for user, all := range x.users {
			if time.Since(all[len(all)-1].Time) > shownFor {
				delete(x.users, user)
			}
		}
	}
	all := slices.DeleteFunc(x.users[latest.User], func(a shownAlert) bool { return a.node == latest.node && a.Conversation == latest.Conversation })
	x.users[latest.User] = append(all[max(0, len(all)+1-maxShown):], latest)
}

// take removes and returns a user's notifications for which obsolete is true. obsolete may read the archive, so it
// runs without the lock.
func (x *shown) take(user jid.JID, obsolete func(shownAlert) bool) (taken []shownAlert) {
	x.mu.Lock()
	all := slices.Clone(x.users[user])
	x.mu.Unlock()
	if all = slices.DeleteFunc(all, func(a shownAlert) bool { return !obsolete(a) }); len(all) == 0 {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	left := slices.DeleteFunc(x.users[user], func(a shownAlert) bool {
		if !slices.ContainsFunc(all, a.same) { // also one that has replaced an obsolete notification meanwhile
			return false
		}
		taken = append(taken, a)
		return true
	})
	if delete(x.users, user); len(left) > 0 {
		x.users[user] = left
	}
	return taken
}

// withdraw queues a withdrawal for each notification of a conversation that the user's read marker has passed.
func (s *Sender) withdraw(user jid.JID, conversation string) {
	s.withdrawWhere(user, false, func(a shownAlert) bool { return a.Conversation == conversation && a.Read(s.r) })
}

func (s *Sender) withdrawWhere(user jid.JID, deleted bool, obsolete func(shownAlert) bool) {
	for _, a := range s.shown.take(user, obsolete) {
		s.enqueue(target{user, a.node}, &notification{ID: a.ID, Kind: kindRead, JID: a.Conversation, Deleted: deleted, alert: a.Alert})
	}
}

// Amended reports a correction or retraction in a user's chat with a bare JID. It does not block.
func (s *Sender) Amended(user, with jid.JID) {
	s.post(alert.Alert{}, func() { s.withdrawRetracted(user, with) })
}

// RoomAmended is Amended for all readers of a room.
func (s *Sender) RoomAmended(room jid.JID, members Members) {
	s.post(alert.Alert{}, func() {
		for user := range s.index.readersOf(room, members) {
			s.withdrawRetracted(user, room)
		}
	})
}

// withdrawRetracted queues a withdrawal for each notification that shows a retracted message from a bare JID.
func (s *Sender) withdrawRetracted(user, from jid.JID) {
	s.withdrawWhere(user, true, func(a shownAlert) bool { return a.Packet.From.Bare() == from && a.Retracted(s.ctx, s.r) })
}

// withdrawsItself reports whether the browser is in use with a tab open, which closes the notification without a notice.
func (s *Sender) withdrawsItself(user jid.JID, sub state.Service) bool {
	return slices.ContainsFunc(s.r.PresenceStore().Rows(user), func(row presencestore.Row) bool { return alert.Owns(sub, row.Resource) && alert.Present(row) })
}

// topic lets a push service replace an undelivered notification of the same conversation, without revealing its JID.
func topic(b *state.Browser, n *notification) string {
	kind := "topic "
	if n.Kind == "call" { // a missed call replaces its proposal, and neither replaces a message
		kind = "call "
	}
	mac := hmac.New(sha256.New, b.Auth)
	mac.Write([]byte(kind + n.JID))
	return encode(mac.Sum(nil)[:topicBytes])
}
