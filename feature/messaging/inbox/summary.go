package inbox

import (
	"bytes"
	"context"
	"slices"
	"time"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/displayed"
	"muster/feature/messaging/jingle"
	"muster/feature/messaging/mention"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/feature/messaging/rooms"
	"muster/fsm"
	"muster/router/stanza"
)

// Bounds of the archive entries examined in one conversation, from the newest one back.
const (
	maxExamined      = 5000
	maxExaminedBytes = 8 << 20
	invitationReach  = 50  // even if they are read, for direct invitations
	privateReach     = 500 // even if they are read, for private messages with other occupants of the same room
)

// entry is one line of the list.
type entry struct {
	jid              string
	room             *rooms.Readable // nil: a chat
	newestID, readID string
	unread, mentions int
	more             bool // the counts are lower bounds
	preview          *message.Message
	newest           time.Time // of its newest message or invitation
	previewUntil     time.Time // the preview's text is not newer
	invitations      []invitation
	items            []Item // that unread counts

	read      bool            // the scan has reached the read point
	displayed map[string]bool // targets of the user's own displayed markers (XEP-0333)
	answered  []string        // IDs of the calls that the user answered or declined (XEP-0353)
}

func (e *entry) noteTime(m *message.Message) {
	if m.Time.After(e.newest) {
		e.newest = m.Time
	}
}

func (e *entry) size() (n int) {
	if e.preview != nil {
		n = len(e.preview.XML)
	}
	for _, in := range e.invitations {
		n += len(in.room.String()) + len(in.from) + len(in.reason) + len(in.password)
	}
	return n
}

// scan reads a conversation from its newest message back to the read point.
type scan struct {
	*account
	owner, with string
	room        *rooms.Readable
	roomNames   func() []string
	unreadSince time.Time
	isOrphan    func(*message.Message) bool

	entries  []*entry // one, or one per occupant for private room messages
	private  bool
	messages []message.Message // newest first
	unread   []unreadMessage
}

type unreadMessage struct {
	entry   *entry
	message message.Message
	packet  *stanza.Packet
}

// summarize returns the entries of a conversation, and how many archive entries it has examined.
func (a *account) summarize(ctx context.Context, r fsm.Reader, c conversation) (entries []*entry, examined int) {
	s := scan{account: a, owner: a.name, with: c.with}
	in := message.Range{Owner: a.name, With: c.with, Reverse: true}
	if c.groupchat {
		s.owner, s.room = c.with, a.rooms[c.with]
		in.Owner, in.With, s.unreadSince = c.with, "", a.unreadSince(s.room.JID)
		s.roomNames = mention.RoomNames(a.control, r, s.room.JID)
	}
	size, budget := 0, maxExamined
	s.isOrphan = func(m *message.Message) bool { return revision.IsOrphan(r, in, m, &budget) }
	message.Walk(r, in, func(m *message.Message) bool {
		if examined == maxExamined || size > maxExaminedBytes {
			for _, e := range s.entries {
				e.more = !e.read
			}
			return false
		}
		examined, size = examined+1, size+len(m.XML)
		if !s.settled() || bytes.Contains(m.XML, []byte(nsConference)) || bytes.Contains(m.XML, []byte(stanza.NSMUCUser)) {
			s.take(m)
		}
		return !s.settled() || s.private && examined < privateReach || s.room == nil && examined < invitationReach && m.Time.After(a.recent)
	})
	s.count(ctx)
	return s.entries, examined
}

// settled reports whether every entry so far has found its newest read message.
func (s *scan) settled() bool {
	return len(s.entries) > 0 && !slices.ContainsFunc(s.entries, func(e *entry) bool { return e.readID == "" })
}

func (s *scan) take(m *message.Message) {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return
	}
	s.messages = append(s.messages, *m)
	id, own := m.ID(s.owner), m.From == s.name
	in, invites := readInvitation(p)
	if s.room != nil {
		own, invites = revision.OccupantID(p) == s.room.OccupantID || s.wrote(m) && !p.Has(stanza.NSBot, "bot"), false // a webhook posts under its creator's JID
	}
	e := s.entryOf(p, own, id)
	// A marker under the room's JID answers an invitation and says nothing about the chat that carried it.
	marked := slices.ContainsFunc(s.marked[id], func(under string) bool { return !invites || under != in.room.String() })
	seen := e.displayed[id] || s.room == nil && !own && e.displayed[p.ID]
	e.read = e.read || marked || seen || m.Time.Before(s.unreadSince) || isForeign(m, id)
	if own {
		for _, target := range displayed.Targets(p) {
			e.displayed[target] = true
		}
		e.noteAnswered(p)
	}
	if call, ok := jingle.AnsweredElsewhere(p); ok {
		e.answered = append(e.answered, call)
	}
	if invites && !own {
		e.noteTime(m)
		s.addInvitation(e, in, m)
	}
	visible := revision.IsOriginal(p) || p.Has(stanza.NSJingleMessage, "propose") || !own && s.isOrphan(m)
	if invites || !visible || s.room != nil && s.withinWalls != nil && !s.withinWalls(m) {
		return
	}
	if e.preview == nil {
		e.noteTime(m)
		e.preview = new(*m)
	}
	e.read = e.read || own && displayed.Implied(p)
	if !e.read && !own && !e.isAnsweredCall(p) {
		s.unread = append(s.unread, unreadMessage{e, *m, p})
	} else if e.read && e.readID == "" {
		e.readID = id
	}
}

// isForeign reports whether a message was imported from another product, which has no read state to bring along.
// A user who moves between clusters keeps both archive IDs and markers.
func isForeign(m *message.Message, id string) bool { return m.Number == 0 && message.NumberOf(id) == 0 }

func (s *scan) entryOf(p *stanza.Packet, own bool, id string) *entry {
	name, other := s.with, p.From
	if own {
		other = p.To
	}
	if s.room == nil && other.Resource != "" && p.Has(stanza.NSMUCUser, "x") && len(s.entries) < maxPage {
		name, s.private = s.with+"/"+other.Resource, true
	}
	if i := slices.IndexFunc(s.entries, func(e *entry) bool { return e.jid == name }); i >= 0 {
		return s.entries[i]
	}
	e := &entry{jid: name, room: s.room, newestID: id, displayed: map[string]bool{}}
	s.entries = append(s.entries, e)
	return e
}

// noteAnswered ignores a rejection as busy, which a client sends without asking its user.
func (e *entry) noteAnswered(p *stanza.Packet) {
	ch, _ := p.Child(stanza.NSJingleMessage, "")
	if ch.Local != "proceed" && ch.Local != "reject" {
		return
	}
	if el := p.Element(ch); el.Find(stanza.NSJingle, "reason").Find(stanza.NSJingle, "busy") == nil {
		e.answered = append(e.answered, el.Attr("id"))
	}
}

func (e *entry) isAnsweredCall(p *stanza.Packet) bool {
	ch, ok := p.Child(stanza.NSJingleMessage, "propose")
	return ok && slices.Contains(e.answered, p.Element(ch).Attr("id"))
}

// count applies retractions and corrections to the unread messages and previews.
func (s *scan) count(ctx context.Context) {
	slices.Reverse(s.messages)
	view := revision.Among(ctx, s.owner, s.messages)
	if s.room != nil {
		view.Within(s.withinWalls)
	}
	for _, u := range slices.Backward(s.unread) {
		switch view.Apply(&u.message) {
		case revision.Retracted:
			continue
		case revision.Corrected:
			if p, err := stanza.ParsePacket(u.message.XML); err == nil {
				u.packet = p
			}
		}
		mentioned := s.room != nil && s.member(s.room, u.message.Time).In(mention.Parse(u.packet, s.roomNames))
		if u.entry.unread++; mentioned {
			u.entry.mentions++
		}
		if s.withItems {
			u.entry.items = append(u.entry.items, Item{u.message.ID(s.owner), u.message.Time, u.packet, mentioned})
		}
	}
	for _, e := range s.entries {
		if e.preview == nil {
			continue
		}
		if e.previewUntil = e.preview.Time; view.Apply(e.preview) == revision.Corrected {
			e.previewUntil = s.messages[len(s.messages)-1].Time
		}
		if s.room != nil {
			e.preview.XML = archive.AsRoomMessage(e.preview, s.room.Authors(e.preview))
		}
	}
}
