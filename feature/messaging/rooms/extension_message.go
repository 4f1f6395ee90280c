package rooms

import (
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Message is a user's groupchat message on its way to the message log.
type Message struct {
	Author Occupant
	Sent   *stanza.Packet // as its client sent it
	Out    *stanza.Packet // as the occupants get it; a hook may replace it
	Put    message.Put    // what else a hook wants in the log entry

	q *question
}

// IsPost reports whether a message is one with text, or the correction of one.
func IsPost(p *stanza.Packet) bool { return revision.IsOriginal(p) || revision.CorrectedID(p) != "" }

// IsCommitted reports whether an earlier attempt has stored a message.
func (v Room) IsCommitted(m *Message) bool { return v.r.f.committed(m.q) }

// Complete runs the Complete hooks for a message that an extension has taken. Commit follows unless one refuses.
func (v Room) Complete(c *router.Ctx, m *Message) *stanza.Error {
	for _, x := range v.r.f.extensions {
		if x.Complete != nil {
			if refusal := x.Complete(c, v, m); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}

// Commit stores a message. done runs when it is delivered, or has failed.
func (v Room) Commit(c *router.Ctx, m *Message, done func(error)) {
	put, from := m.Put, m.Sent.From
	put.From = from.Bare().String()
	put.Origin = originOf(v.JID, m.q)
	put.Record = v.r.attachment(m.Out, from, m.q.key)
	v.r.commit(c, m.Out, put, done)
}

// Submit sends a groupchat message of c's client to the room p.To, which its user need not have joined. The extension
// handles the RPC with Submitted. refusal is the room's error stanza, or nil.
func (f *Feature) Submit(c *router.Ctx, method Submission, p *stanza.Packet, done func(c *router.Ctx, refusal *stanza.Packet, err error)) {
	q := f.keyed(c, named(c, questionOf(c, p)))
	stored := func() bool { return f.committed(q) }
	c.CallWrite(p.To.Bare(), method, *q, stored, func(c *router.Ctx, answer []byte, err error) {
		var refusal *stanza.Packet
		if len(answer) > 0 {
			refusal, err = stanza.ParsePacket(answer)
		}
		done(c, refusal, err)
	})
}

// Submitted returns the handler of an RPC of Submit. It checks only the forwarding of messages across ethical walls,
// and leaves the rest to take, as to Extension.Take. nickOf proposes the nickname of an author who is not an occupant.
func (f *Feature) Submitted(nickOf func(fsm.Reader, jid.JID) string, take func(c *router.Ctx, r Room, m *Message, done func(error))) func(*router.Ctx, question, func([]byte, error)) {
	return f.asked(func(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
		p, done := q.packet, r.respond(c, q, reply)
		if refusal := r.refuseForward(c, p); refusal != nil {
			done(refusal)
			return
		}

		r.recordOccupants(c)
		author := r.asOccupant(c, p.From.Bare(), nickOf)
		take(c, r.public(), &Message{Author: author.public(), Sent: p, Out: r.said(author, p), q: q}, done)
	})
}
