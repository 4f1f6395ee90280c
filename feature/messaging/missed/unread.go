package missed

import (
	"context"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/feature/messaging/inbox"
	"muster/feature/messaging/jingle"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

const callUnread rpc.Actor[unreadSince, []conversation] = "missed.unread"

// unreadSince is sent as RFC 3339 text, without JSON's quotes.
type unreadSince struct{ time.Time }

// EncodeRPC implements rpc.Encoding.
func (s *unreadSince) EncodeRPC() []byte {
	text, _ := s.MarshalText() // its year has four digits
	return text
}

// DecodeRPC implements rpc.Encoding.
func (s *unreadSince) DecodeRPC(body []byte) error { return s.UnmarshalText(body) }

const (
	callTimeout = 10 * time.Second

	maxListed = 5   // messages of one conversation, the newest
	maxName   = 60  // characters
	maxText   = 300 // characters
)

// conversation is what a user has missed in one chat or room.
type conversation struct {
	JID            string
	Name           string
	Room, External bool
	Count          int
	Oldest, Newest time.Time
	Messages       []missedMessage
}

type missedMessage struct {
	ID       string // in the archive
	Nickname string // in a room
	Text     string // "": not shown
	Call     bool
	Mention  bool
}

// unread asks a user's home node for what the user has missed after a time, newest conversation first.
func (f *Feature) unread(ctx context.Context, u jid.JID, since time.Time) ([]conversation, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	return f.r.Call(ctx, u, callUnread, unreadSince{since})
}

func (f *Feature) answerUnread(c *router.Ctx, since unreadSince, reply func([]conversation, error)) {
	f.inbox.Unread(c, since.Time, func(c *router.Ctx, listed []inbox.Unread, err error) {
		if err != nil {
			reply(nil, err)
			return
		}

		var all []conversation
		for _, unread := range listed {
			if unread.Room && !f.hasLoggedIn(c.User()) {
				continue
			}
			if missed := f.describe(c.User(), unread, since.Time); missed.Count > 0 {
				all = append(all, missed)
			}
		}
		reply(all, nil)
	})
}

// hasLoggedIn reports whether a user has ever been online. A user group can make a user a member of rooms before that.
func (f *Feature) hasLoggedIn(u jid.JID) bool {
	_, _, before := f.r.PresenceStore().LastSeen(u)
	return before || f.r.PresenceStore().Online(u)
}

// describe applies the user's notification levels, blocks and walls to a conversation's unread messages.
func (f *Feature) describe(u jid.JID, unread inbox.Unread, since time.Time) conversation {
	with, _ := jid.Parse(unread.JID) // the list has valid JIDs
	out := conversation{JID: unread.JID, Room: unread.Room, Name: oneLine(f.nameOf(with, unread.Room), maxName), External: !unread.Room && f.r.IsRemote(with) && !f.r.IsPeer(with)}
	level, withText := unread.BrowserLevel(f.r.State(), u), setting(f.r.State(), "chat.notify_text") == "true"
	wasSeen := f.wasSeen(u, unread)

	for _, m := range unread.Items {
		call := jingle.ProposesCall(m.Packet)
		wanted := call || level.Includes(m.Mention) && !wasSeen(m)
		if !m.Time.After(since) || !wanted || !f.r.Accepts(u, m.Packet).Passes() {
			continue
		}

		if out.Count++; out.Count == 1 {
			out.Oldest = m.Time
		}
		out.Newest = m.Time
		listed := missedMessage{ID: m.ID, Call: call, Mention: m.Mention}
		if unread.Room {
			listed.Nickname = oneLine(m.Packet.From.Resource, maxName)
		}
		if withText {
			listed.Text = oneLine(textOf(m.Packet), maxText)
		}
		out.Messages = append(out.Messages[max(0, len(out.Messages)+1-maxListed):], listed)
	}
	return out
}

func (f *Feature) nameOf(with jid.JID, room bool) string {
	if room {
		stored, _ := rooms.Get(f.r.State(), with)
		if name := stored.Config.GetName(); name != "" {
			return name
		}
	} else if account, _ := user.Get(f.r.State(), with.String()); account.DisplayName != "" {
		return account.DisplayName
	}
	return with.String()
}

// uploadURL matches the URL of an uploaded file, which lets anyone download it.
var uploadURL = regexp.MustCompile(`(?i)[!-~]*/files/[a-z2-7]{32}[!-~]*`)

// fileName returns what stands for a file's URL.
func fileName(link string) string {
	parsed, err := url.Parse(link)
	if err != nil || path.Ext(parsed.Path) == "" {
		return "[…]"
	}
	return "[" + path.Base(parsed.Path) + "]"
}

// textOf returns a message's body without quotations and the URLs of files; "" if it is encrypted.
func textOf(p *stanza.Packet) string {
	body, ok := p.Child(stanza.NSClient, "body")
	if !ok || slices.ContainsFunc(p.Children, func(c stanza.Child) bool { return c.Local == "encrypted" }) {
		return ""
	}

	text := p.Element(body).Text()
	if attached, ok := p.Child(stanza.NSOOB, "x"); ok { // also of another server's upload service
		if link := p.Element(attached).Find(stanza.NSOOB, "url").Text(); link != "" {
			text = strings.ReplaceAll(text, link, fileName(link))
		}
	}

	lines := strings.Split(uploadURL.ReplaceAllStringFunc(text, fileName), "\n")
	own := slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, ">") })
	return strings.Join(own, " ")
}
