package session

import (
	"strconv"
	"strings"
	"time"

	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Priority returns the priority of a presence; 0 if it has none or a bad one (RFC 6121 section 4.7.2.3).
func Priority(p *stanza.Packet) int8 {
	c, ok := p.Child(stanza.NSClient, "priority")
	if !ok {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(p.Element(c).Text()), 10, 8)
	if err != nil {
		return 0
	}
	return int8(n)
}

// publish applies the session's nth presence change: it writes or removes the session's row in the presence store. It
// returns the position of that write in this node's presence replication stream.
func (s *Session) publish(n uint64, p *stanza.Packet) presencestore.Position {
	s.mu.Lock()
	s.published, s.presence = n, nil
	if p != nil && p.Type == "" {
		s.presence = p
	}
	s.recordChange(0)
	s.mu.Unlock()

	return s.writeRow(p)
}

// writeRow is publish for a presence that the session already has.
func (s *Session) writeRow(p *stanza.Packet) (at presencestore.Position) {
	if p != nil && p.Type == "" {
		at = s.putRow(p)
	} else {
		s.clearView()
		at = s.dropRow(p)
	}
	if at.Sequence != 0 {
		s.mu.Lock()
		s.row = at
		s.mu.Unlock()
	}
	return at
}

// hasRow reports whether contacts see the session, through a row of any node.
func (s *Session) hasRow() bool {
	row, ok := s.t.presenceStore.Row(s.user, s.full.Resource)
	return ok && row.Session == s.id
}

func (s *Session) putRow(p *stanza.Packet) presencestore.Position {
	s.rowLock.Lock()
	defer s.rowLock.Unlock()
	return s.putRowLocked(p)
}

// SetUnreachable shows the session as away and idle since a time, because its client has lost the connection. The zero
// time shows the client's own presence again.
func (s *Session) SetUnreachable(since time.Time) {
	s.rowLock.Lock()
	defer s.rowLock.Unlock()
	if s.unreachable.Equal(since) {
		return
	}

	s.unreachable = since
	s.mu.Lock()
	p := s.presence
	s.mu.Unlock()
	if p != nil && s.custody() == owned {
		s.putRowLocked(p)
	}
}

// NSDisconnected is the namespace of the element that marks the Do not disturb of an unreachable session.
const NSDisconnected = "urn:muster:presence:0"

// asUnreachable returns a presence as away and idle (XEP-0319). Do not disturb and extended away stay; the
// former is marked, so that it yields to the user's connected clients.
func asUnreachable(p *stanza.Packet, since time.Time) *stanza.Packet {
	if show, ok := p.Child(stanza.NSClient, "show"); !ok || p.Element(show).Text() == "chat" {
		p = p.Without(func(c *stanza.Child) bool { return c.Space == stanza.NSClient && c.Local == "show" })
		p = p.With(stanza.NewBuilder("").TextElement("show", "", "away").Bytes())
	} else if p.Element(show).Text() == "dnd" {
		p = p.With(stanza.NewBuilder("").Leaf("disconnected", NSDisconnected).Bytes())
	}

	if p.Has(stanza.NSIdle, "idle") {
		return p
	}
	return p.With(stanza.NewBuilder("").Leaf("idle", stanza.NSIdle, "since", since.UTC().Format(time.RFC3339)).Bytes())
}

// putRowLocked requires rowLock.
func (s *Session) putRowLocked(p *stanza.Packet) (at presencestore.Position) {
	if s.rowClosed {
		return at
	}
	if !s.unreachable.IsZero() {
		p = asUnreachable(p, s.unreachable)
	}

	row := presenceRow(s.full, s.id, p, s.Attr(TagAttr))
	row.Lingers = s.lingers()
	if s.claims > 0 {
		row.Claims = s.claims
	}

	at, err := s.t.presenceStore.Put(row)
	if err != nil {
		s.t.logger.Error("presence_refused", "session", s.full, "error", err)
	}
	return at
}

func presenceRow(client jid.JID, session uint64, p *stanza.Packet, tag string) presencestore.Row {
	if tag != "" {
		p = p.With(presencestore.Tag(tag).XML())
	}
	return presencestore.Row{User: client.Bare(), Resource: client.Resource, Session: session, Priority: Priority(p),
		Since: time.Now(), Presence: p.AppendWithTo(make([]byte, 0, p.Size()), jid.JID{})}
}

// LostRow returns the row that the node of an available session's record had written.
func LostRow(rec *Recorded) presencestore.Row {
	row := presenceRow(rec.User.WithResource(rec.Resource), rec.ID, rec.Presence, rec.Attrs[TagAttr])
	row.Node, row.Incarnation, row.Claims, row.Lingers = rec.Node, rec.Incarnation, rec.Claims, true
	return row
}

// dropRow removes the session's presence from the presence store. Pass the client's unavailable presence, or nil if it
// sent none.
func (s *Session) dropRow(unavailable *stanza.Packet) presencestore.Position {
	s.rowLock.Lock()
	defer s.rowLock.Unlock()
	s.mu.Lock()
	s.rowClosed = s.state == finished
	s.mu.Unlock()
	var xml []byte
	var status string
	if unavailable != nil {
		xml = unavailable.AppendWithTo(nil, jid.JID{})
		if c, ok := unavailable.Child(stanza.NSClient, "status"); ok {
			status = unavailable.Element(c).Text()
		}
	}
	return s.t.presenceStore.Delete(s.user, s.full.Resource, s.id, xml, status)
}

// How long the presence of a session that was resumed elsewhere stays in the presence store, waiting for the new node to
// replace it.
const (
	successorTimeout     = 10 * time.Second
	lateSuccessorTimeout = time.Second // this node learns of the resumption only when it reattaches, so the successor may have ended
)

// retireRow keeps the session's presence in the presence store for a while after the client has resumed at another
// node. That node will replace it. Removing it at once would briefly show the user as offline.
func (s *Session) retireRow(grace time.Duration) {
	s.rowLock.Lock()
	defer s.rowLock.Unlock()
	s.mu.Lock()
	s.rowClosed = true
	s.mu.Unlock()
	s.t.presenceStore.Retire(s.user, s.full.Resource, s.id, grace)
}

// TagAttr is the session attribute that says which privacy list applies to the session's presence (see
// presencestore.Tag). Its value is added to each presence that the session writes to the presence store.
const TagAttr = "tag"
