package web

import (
	"cmp"
	"encoding/json"
	"strings"
	"unicode"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/jingle"
	membership "muster/feature/messaging/membership/state"
	"muster/feature/messaging/mention"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/wanted"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router"
	"muster/router/stanza"
)

// Limits in bytes. With JSON escapes, a payload still fits one record.
const (
	maxName    = 100
	maxText    = 400
	recordSize = 2800 // every payload is padded to it; Firefox for Android accepts little more
	maxPayload = recordSize - 200
)

const nsCallInvites = "urn:xmpp:call-invites:0" // XEP-0482

// notification is one message for one user. The exported fields are the payload that the web chat's worker.js reads.
type notification struct {
	ID       string `json:"id,omitempty"` // in the archive
	Kind     string `json:"kind"`         // chat, room, invitation, call, summary or read
	JID      string `json:"jid"`          // of the conversation
	Sender   string `json:"sender"`
	External bool   `json:"external,omitempty"`
	Domain   string `json:"domain,omitempty"` // of an external sender, unless a room hides it
	Room     string `json:"room,omitempty"`
	Group    bool   `json:"group,omitempty"` // the room is a group chat, which has no name
	Rings    bool   `json:"rings,omitempty"` // the message invites to the room's call
	Text     string `json:"text,omitempty"`
	Missed   bool   `json:"missed,omitempty"`  // the caller has given up
	Call     string `json:"call,omitempty"`    // Jingle ID of a missed call
	Deleted  bool   `json:"deleted,omitempty"` // a withdrawal is for a retracted message
	Urgent   bool   `json:"urgent,omitempty"`  // the sender has chosen to notify anyway
	Unread   int    `json:"unread,omitempty"`  // messages, in a summary
	Language string `json:"language,omitempty"`

	alert    alert.Alert
	author   jid.JID // real JID; zero if unknown
	password string  // of the room, from the user's bookmark
}

// Message reports a persisted message to a user whose home node this is. It does not block.
func (s *Sender) Message(a alert.Alert) {
	p := a.Packet
	if p.IsError() {
		return
	}
	s.post(a, func() {
		n := notification{Kind: "chat", JID: a.Conversation, Urgent: a.Attention}
		from, x := p.From, childOf(p, stanza.NSMUCUser, "x")
		invite, direct := x.Find(stanza.NSMUCUser, "invite"), childOf(p, "jabber:x:conference", "x")
		switch {
		case a.MissedCall:
			n.Kind, n.Missed = "call", true
			n.Call, _ = jingle.Retracted(p)
		case jingle.ProposesCall(p):
			n.Kind = "call"
		case invite != nil:
			n.Kind = "invitation"
			if inviter, err := jid.Parse(invite.Attr("from")); err == nil && s.isRoom(from) { // other senders could name anybody
				from = inviter
			}
		case direct != nil:
			n.Kind = "invitation"
		case x.Find(stanza.NSMUCUser, "decline") != nil, x != nil && bodyOf(p) == "":
			return
		}
		switch account, _ := user.Get(s.r.State(), from.Bare().String()); {
		case s.isRoom(from):
			n.Sender, n.External = cmp.Or(from.Resource, from.Local), p.Has("urn:muster:external:0", "external")
		case s.r.Resolve(from).Transport == softphone.Transport:
			n.Sender = cmp.Or(childOf(p, "http://jabber.org/protocol/nick", "nick").Text(), from.Local)
		case s.isExternal(from):
			n.Sender, n.External, n.Domain = cmp.Or(jid.Unescape(from.Local), from.Domain), true, from.Domain
		default:
			n.Sender = cmp.Or(account.DisplayName, jid.Unescape(from.Local), from.Domain)
		}
		s.submit(a, n)
	})
}

// Summary tells a user's browsers how many messages are unread after a pause of alerts. It does not block.
func (s *Sender) Summary(a alert.Alert, unread int) {
	for _, browser := range state.Browsers(s.r.State(), a.User) {
		s.enqueue(target{a.User, browser.Node}, &notification{Kind: "summary", Sender: a.User.Domain, Unread: unread, alert: a})
	}
}

// Members maps the bare JIDs of a room's members to their reserved nicknames. It is shared, and never modified once built.
type Members map[jid.JID]string

// RoomMessage is a message of a room, for all its readers.
type RoomMessage struct {
	alert.Alert        // without a user
	Author      string // real bare JID
	Members     Members
	GroupChat   bool
	Default     wanted.Level // for users who have stored no level
}

// RoomMessage reports a message of a room. In a peer cluster's room, only members may read it. It does not block.
func (s *Sender) RoomMessage(m RoomMessage) {
	p, room := m.Packet, m.Packet.From.Bare()
	if !s.Enabled() || len(m.Members) == 0 && !s.Follows(room) {
		return
	}
	s.post(m.Alert, func() {
		stored, _ := rooms.Get(s.r.State(), room)
		by, _ := jid.Parse(m.Author) // zero: no wall applies
		mentions := mention.Parse(p, mention.RoomNames(s.r.State(), s.r.Messages(), room))
		local := s.r.Resolve(room).Class == router.ServiceJID
		rings := p.Has(nsCallInvites, "invite") && (m.GroupChat || duties.IsConversation(room))
		m.Urgent = m.Urgent || rings

		for u, b := range s.index.readersOf(room, m.Members) {
			_, member := m.Members[u]
			if home, ok := s.r.HomeOf(u); !ok || home.Node != s.r.Node() || u == by && !p.Has(stanza.NSBot, "bot") || !local && !member {
				continue
			}
			switch {
			case b.stored:
			case local && duties.IsConversation(room): // a question comes before its bookmark
				b.level = m.Default
			case membership.Bookmarked(s.r.State(), room.String(), u.String()):
				continue // the user has left the room
			}

			account, _ := user.Get(s.r.State(), u.String())
			name := cmp.Or(stored.Config.GetName(), b.name, room.Local)
			if m.GroupChat {
				name = ""
			}
			if m.User = u; cmp.Or(b.level, m.Default).Includes(mention.User{JID: u, Names: []string{b.nick, account.DisplayName}, State: s.r.State()}.In(mentions)) {
				s.submit(m.Alert, notification{Kind: "room", JID: room.String(), Sender: p.From.Resource, External: !by.IsZero() && s.isExternal(by),
					Room: name, Group: m.GroupChat, Rings: rings, author: by, password: b.password})
			}
		}
	})
}

// submit queues a notification for each of the user's browsers when it is due there.
func (s *Sender) submit(a alert.Alert, n notification) {
	for _, browser := range state.Browsers(s.r.State(), a.User) {
		s.gate.Submit(a, browser, func(a alert.Alert) {
			due := n
			if due.alert = a; n.Kind != "call" {
				due.ID = a.ID
			}
			if n.Kind == "chat" || n.Kind == "room" {
				due.Text = bodyOf(a.Packet)
			}
			s.enqueue(target{a.User, browser.Node}, &due)
		})
	}
}

func (s *Sender) isRoom(j jid.JID) bool {
	return s.r.Resolve(j).Class == router.ServiceJID || s.r.IsPeerService(j)
}

func (s *Sender) isExternal(j jid.JID) bool {
	return !s.r.IsLocalDomain(j.Domain) && !s.r.IsPeer(j) && !s.isRoom(j)
}

func childOf(p *stanza.Packet, space, local string) *stanza.Element {
	if ch, ok := p.Child(space, local); ok {
		return p.Element(ch)
	}
	return nil
}

func bodyOf(p *stanza.Packet) string { return childOf(p, stanza.NSClient, "body").Text() }

// payload encodes a notification. It includes the text only if both chat.notify_text and the caller allow it.
func (s *Sender) payload(n notification, language string, withText bool) []byte {
	n.Sender, n.Room, n.Text, n.Language = shorten(n.Sender, maxName), shorten(n.Room, maxName), shorten(n.Text, maxText), language
	if preview, _, _ := config.Effective(s.r.State(), "chat.notify_text", 0); preview != "true" || !withText {
		n.Text = ""
	}
	b, _ := json.Marshal(n) // strings always encode
	if len(b) > maxPayload {
		n.ID, n.JID, n.Text, n.Call = "", "", "", ""
		b, _ = json.Marshal(n)
	}
	return b
}

// shorten also removes the characters that could reorder the text around a name.
func shorten(text string, limit int) string {
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Bidi_Control, r) {
			return -1
		}
		return r
	}, text)
}
