// Package alert decides when a wanted message causes a push notification, for XEP-0357 and Web Push alike: at once if no
// other client of the user is present, and otherwise after Hold, if the message is still unread.
//
// Callers: packages push and push/web, on the user's home node.
//
// Invariants: a held notification carries no text that was retracted or replaced meanwhile; a node releases a message
// at most once for each registration. Nothing is persisted: a node that becomes a user's home node submits the messages
// of the last Window again, so a notification can be repeated after a failover, but a held one is not lost.
//
// Scenario tests are in cmd/internal/scenarios/push_hold_test.go.
package alert

import (
	"context"
	"slices"
	"time"

	"muster/feature/messaging/displayed"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxFollowing bounds the archive entries that are searched for answers to held messages and for their amendments.
const maxFollowing = 200

// Alert is a wanted message to one user.
type Alert struct {
	User         jid.JID
	Conversation string    // the JID under which the user's read marker is stored
	ID           string    // archive ID; may be empty
	Number       uint64    // in the message log; 0 in a room of a peer cluster or another server
	Time         time.Time // of arrival in this cluster
	Packet       *stanza.Packet

	Invitation bool // any later marker for the room answers it
	Urgent     bool // it is never held
	MissedCall bool // it retracts a call for which the user was notified
	Attention  bool // it is a granted request to notify anyway, which a pause does not silence
	Replayed   bool // an earlier home node may have released it
}

// Obsolete reports whether the message is read, or was sent to an earlier account with the user's JID.
func (a Alert) Obsolete(r *router.Router) bool {
	account, exists := user.Get(r.State(), a.User.String())
	return !exists || !account.ExistedAt(a.Time) || a.Read(r)
}

// Read reports whether the user's read marker (XEP-0490) has passed the message.
func (a Alert) Read(r *router.Router) bool {
	marker, ok := displayed.Get(r.State(), a.User, a.Conversation)
	switch {
	case !ok || a.ID == "":
		return false
	case marker.ID == a.ID:
		return true
	case a.Invitation:
		return marker.Time.After(a.Time)
	case a.Number == 0: // a peer's archive IDs are ordered like this cluster's
		return r.IsPeerService(a.Packet.From) && marker.By == a.Conversation && message.NumberOf(marker.ID) > message.NumberOf(a.ID)
	}
	read, ok := message.ByID(r.Messages(), marker.By, marker.ID) // an imported ID has a number from another cluster
	return ok && read.Number >= a.Number
}

// Retracted reports whether the author or a moderator has retracted the message. Only a peer knows that of its rooms.
func (a Alert) Retracted(ctx context.Context, r *router.Router) bool {
	owner, following, _ := a.following(r)
	if len(following) < 2 || following[0].Number != a.Number {
		return false
	}
	original := following[0]
	return revision.Among(ctx, owner, following).Apply(&original) == revision.Retracted
}

// unread returns the alerts of one conversation that are neither read nor retracted, with their current text. It omits
// a text that the archive cannot confirm.
func unread(ctx context.Context, r *router.Router, held []Alert) (left []Alert) {
	held = slices.DeleteFunc(held, func(a Alert) bool { return a.Obsolete(r) })
	if len(held) == 0 {
		return nil
	}
	owner, following, complete := held[0].following(r)
	view := revision.Among(ctx, owner, following)
	for _, a := range held {
		i := slices.IndexFunc(following, func(m message.Message) bool { return m.Number == a.Number })
		if i >= 0 {
			m := following[i]
			status := view.Apply(&m)
			if status == revision.Retracted || a.answeredIn(following[i+1:]) {
				continue
			}
			if p, err := stanza.ParsePacket(m.XML); err == nil && status == revision.Corrected && a.Packet.Has(stanza.NSClient, "body") {
				a.Packet = p
			}
		}
		if i < 0 || !complete {
			a.Packet = a.Packet.Without(func(ch *stanza.Child) bool { return ch.Local == "body" })
		}
		left = append(left, a)
	}
	return left
}

// following returns the archive entries of the conversation from the message on.
func (a Alert) following(r *router.Router) (owner string, all []message.Message, complete bool) {
	in := message.Range{Owner: a.User.String(), With: a.Packet.From.Bare().String(), AfterNumber: a.Number - 1}
	if a.Packet.MessageType() == stanza.TypeGroupchat {
		in.Owner, in.With = in.With, ""
	}
	if a.Number != 0 {
		message.Walk(r.Messages(), in, func(m *message.Message) bool {
			all = append(all, *m)
			return len(all) < maxFollowing
		})
	}
	return in.Owner, all, len(all) < maxFollowing
}

// answeredIn reports whether a client without XEP-0490, such as Jabber, has read the message, by the conversation list's rule.
func (a Alert) answeredIn(later []message.Message) bool {
	self, groupchat := a.User.String(), a.Packet.MessageType() == stanza.TypeGroupchat
	return !a.Invitation && slices.ContainsFunc(later, func(m message.Message) bool {
		if m.From != self {
			return false
		}
		p, err := stanza.ParsePacket(m.XML)
		if err != nil || p.Has(stanza.NSBot, "bot") || !groupchat && a.Conversation != m.To && a.Conversation != p.To.String() {
			return false // the last case: another occupant of the same room
		}
		marked := displayed.Targets(p)
		return revision.IsOriginal(p) && displayed.Implied(p) || slices.Contains(marked, a.ID) || !groupchat && slices.Contains(marked, a.Packet.ID)
	})
}
