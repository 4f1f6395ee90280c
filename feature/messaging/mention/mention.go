// Package mention decides whom a MUC message mentions: by a reference (XEP-0372), an explicit mention (XEP-0513), a
// reply (XEP-0461) or a name in its text.
//
// Callers: rooms enforce the permission to mention everybody; the conversation list and push notifications match users.
// Invariant: only an element that the room has let through mentions everybody or a user group, never the text alone.
package mention

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"mellium.im/xmpp/uri"

	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/router/stanza"
)

const (
	nsReference = "urn:xmpp:reference:0"
	nsMentions  = "urn:xmpp:mentions:0"
	nsReply     = "urn:xmpp:reply:0"
	channel     = nsMentions + "#channel"
)

// User is a member or occupant of a room.
type User struct {
	JID        jid.JID  // bare
	OccupantID string   // may be empty
	Names      []string // nicknames and display name; empty ones are ignored
	Present    bool     // @here applies

	State fsm.Reader // of the control log, for the user's groups; nil: in none
}

// Message is what a message mentions, parsed once for all members of its room.
type Message struct {
	room     jid.JID
	targets  []target
	explicit bool // the sender's client has resolved short names
	text     namematch.Text
}

// target is a reference, an explicit mention or the author of the message that is replied to.
type target struct {
	jid        jid.JID // real or occupant JID; zero if missing or malformed
	occupantID string
	everybody  bool
	userGroup  string // public ID
	noPing     bool
	activeOnly bool
}

// Parse reads the mentions of a room's message. Of the names that roomNames returns, the longest wins; it may be nil.
func Parse(p *stanza.Packet, roomNames func() []string) *Message {
	m := &Message{room: p.From.Bare()}
	var references []*stanza.Element
	for _, ch := range p.Children {
		switch {
		case ch.Space == nsReference && ch.Local == "reference":
			if el := p.Element(ch); el.Attr("type") == "mention" {
				j, _ := jid.Parse(jidOfURI(el.Attr("uri")))
				m.targets = append(m.targets, target{jid: j})
				references = append(references, el)
			}
		case ch.Space == nsMentions && ch.Local == "mention":
			el := p.Element(ch)
			group := el.Attr("mentions")
			t := target{everybody: group == channel, noPing: el.Find(nsMentions, "noping") != nil, activeOnly: el.Find(nsMentions, "active") != nil}
			if id, ok := strings.CutPrefix(group, groupPrefix); ok {
				t.userGroup = id
			}
			if group == "" {
				t.jid, _ = jid.Parse(el.Attr("jid"))
				t.occupantID = el.Attr("occupantid")
				references = append(references, el)
			}
			m.targets = append(m.targets, t)
		}
	}
	if ch, ok := p.Child(nsReply, "reply"); ok { // last, so that a mention with <noping/> overrides it
		author, _ := jid.Parse(p.Element(ch).Attr("to"))
		m.targets = append(m.targets, target{jid: author})
	}

	m.explicit = len(references) > 0
	m.text = namematch.NewText(unquoted(unreferenced(bodyOf(p), references)), roomNames)
	return m
}

// maxReference is the most code points that a reference can mark as a name.
const maxReference = 256

// unreferenced blanks out the names that references override. One without a usable range overrides the whole body.
func unreferenced(body string, references []*stanza.Element) string {
	if len(references) == 0 {
		return body
	}

	text := []rune(body)
	for _, el := range references {
		begin, beginErr := strconv.ParseUint(el.Attr("begin"), 10, 31)
		end, endErr := strconv.ParseUint(el.Attr("end"), 10, 31)
		if beginErr != nil || endErr != nil || begin >= end || end-begin > maxReference {
			return ""
		}

		for i := int(begin); i < min(int(end), len(text)); i++ {
			text[i] = ' '
		}
	}
	return string(text)
}

// In reports whether a message mentions the user. The zero User is mentioned only by @all.
func (u User) In(m *Message) bool {
	for _, t := range m.targets {
		quiet := t.noPing || t.activeOnly && !u.Present
		if t.everybody && !quiet || u.OccupantID != "" && t.occupantID == u.OccupantID || u.hasJID(t.jid, m.room) {
			return !quiet
		}
		if t.userGroup != "" && u.State != nil && groups.HasPublicID(u.State, u.JID.String(), t.userGroup) {
			return true
		}
	}
	if m.explicit {
		return slices.ContainsFunc(u.Names, m.text.HasWholeName)
	}
	return slices.ContainsFunc(u.Names, m.text.Names) || m.text.Addresses(jid.Unescape(u.JID.Local))
}

// jidOfURI returns the recipient of an xmpp: URI (RFC 5122), or "".
func jidOfURI(text string) string {
	u, err := uri.Parse(text)
	if err != nil {
		return ""
	}
	return u.ToAddr.String()
}

// hasJID reports whether j is the user's real JID or occupant JID.
func (u User) hasJID(j, room jid.JID) bool {
	return !j.IsZero() && (j.Bare() == u.JID || j.Bare() == room && j.Resource != "" && slices.Contains(u.Names, j.Resource))
}

// Enforce applies a room's permission to mention groups. Without it, such mentions are removed. With it, @all or @here
// in the text gets its element, for clients that send none.
func Enforce(p *stanza.Packet, permitted bool) *stanza.Packet {
	isGroup := func(ch stanza.Child) bool { return ch.Space == nsMentions && p.Element(ch).Attr("mentions") != "" }
	if !permitted {
		return p.Without(func(ch *stanza.Child) bool { return isGroup(*ch) })
	}
	if bytes.IndexByte(p.Inner, '@') < 0 || slices.ContainsFunc(p.Children, isGroup) {
		return p
	}
	text := ownWords(p)
	all, here := namematch.HasWord(text, "@all"), namematch.HasWord(text, "@here")
	if !all && !here {
		return p
	}
	b := stanza.NewBuilder("").Open("mention", nsMentions, "mentions", channel)
	if !all {
		b.Leaf("active", "")
	}
	return p.With(b.Bytes())
}

func bodyOf(p *stanza.Packet) string {
	body, ok := p.Child(stanza.NSClient, "body")
	if !ok {
		return ""
	}
	return p.Element(body).Text()
}

// unquoted returns a body in lower case, without quoted lines.
func unquoted(body string) string {
	var text strings.Builder
	for line := range strings.Lines(body) {
		if line[0] != '>' {
			text.WriteString(line)
		}
	}
	return strings.ToLower(text.String())
}
