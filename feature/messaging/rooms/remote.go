package rooms

import (
	"muster/router"
	"muster/router/stanza"
)

// People of other servers are in rooms like everybody, but no node of the
// cluster has their session. What the room knows of them its backup has a copy
// of, and what was said goes to them again when a node died that may not have sent it.

// isRemote reports whether a client is at another server.
func (s *seat) isRemote() bool { return s.node == 0 }

// TakeFrom puts what somebody of another server says in a room, or tells it, to the room, in the place of that sender:
// false if it is nothing of the kind. Else done runs when the room has it for good, or cannot.
func (f *Feature) TakeFrom(c *router.Ctx, p *stanza.Packet, done func(c *router.Ctx, number uint64, err error)) bool {
	var about Submission
	switch {
	case !f.Serves(p.To):
	case p.Kind == stanza.KindPresence && (p.Type == "" || p.Type == stanza.TypeUnavailable):
		about = askPresence
	case p.MessageType() == stanza.TypeGroupchat && p.To.Resource == "":
		about = askSay
	case f.recordsPrivate(p):
		about = askPrivate
	}
	if about == "" {
		return false
	}
	q := &question{packet: p}
	if about == askSay {
		q.input = c.Transfer().ID // identifies a retransmission from a peer cluster
	}
	c.CallForRemote(p.To.Bare(), about, *f.keyed(c, q), func(c *router.Ctx, _ []byte, err error) { done(c, 0, err) })
	return true
}

// copyOf is what the backup has to know of a client.
func (r *room) copyOf(s *seat) copied {
	had := copied{JID: s.jid.String(), Nick: s.who.nick, Heard: s.heard, Changed: s.who.changed.Time, Shown: r.presenceCopy(s)}
	if s.isRemote() {
		had.Mark, had.Presence = sessionAttr{since: s.heard, role: s.who.role, nick: s.who.nick}.String(), s.status
		had.OccupantID, had.Entitled = s.who.id, true
	}
	return had
}

// remoteGuests are those whom no node has a session of, as a backup was told.
func remoteGuests(all []copied) (found []guest) {
	for _, had := range all {
		if had.Mark != "" {
			found = append(found, guest{JID: had.JID, Mark: had.Mark, Heard: had.Heard, Presence: had.Presence, occupantID: had.OccupantID})
		}
	}
	return found
}

// catchUp gives those of other servers what they are not known to have. The node that sent it to them drops what it has sent.
func (r *room) catchUp(c *router.Ctx) {
	for _, s := range r.everybody() {
		if !s.isRemote() || s.heard >= r.delivered {
			continue
		}
		for _, m := range r.f.spokenAfter(r.jid, s.heard, r.delivered+1) {
			if p := asSaid(r.jid, &m); p != nil { // without a delay stamp, so that a repetition is equal
				r.send(c, s, p)
			}
		}
	}
}
