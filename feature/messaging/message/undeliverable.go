package message

import (
	"context"
	"fmt"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// askUndeliverable is the RPC by which a session's node reports a message that the client cannot accept.
const askUndeliverable = "message.undeliverable"

// maxRejections is how many rejected messages an actor remembers. One that it has forgotten stays in the offline queue.
const maxRejections = 1024

// rejection is a message that one session could not accept.
type rejection struct {
	session, number uint64
	id              string
}

type rejectionsKey struct{}

// Undeliverable reports that a session's client can never accept p. The user's other clients receive the message; if
// there are none, or all have rejected it, it bounces with why and leaves the offline queue. It stays in the archive.
func (f *Feature) Undeliverable(ctx context.Context, s *router.Session, p *stanza.Packet, why *stanza.Error) error {
	b := wire.AppendText(wire.AppendText(wire.AppendUint64(nil, s.ID()), string(why.Condition)), why.Text)
	_, err := f.r.OldCall(ctx, s.JID(), askUndeliverable, stanza.AppendBinary(b, p))
	return err
}

// onUndeliverable runs in the recipient's actor.
func (f *Feature) onUndeliverable(c *router.Ctx, body []byte, reply func([]byte, error)) {
	in := wire.Reader{B: body}
	session, condition, text := in.Uint64(), in.Text(), in.Text()
	p, err := stanza.DecodeBinary(in.B)
	if in.Bad || err != nil {
		reply(nil, fault.New(fault.BadRequest, askUndeliverable, c.User().String(), "malformed request"))
		return
	}
	defer reply(nil, nil)
	if p.Number != 0 && !slices.Contains(state.Queue(c.Messages(), c.User().String()), p.Number) {
		return // another client has confirmed it
	}
	rejected := router.Value(c.Actor, rejectionsKey{}, func() *[]rejection { return new([]rejection) })
	first := !slices.ContainsFunc(*rejected, func(r rejection) bool { return r.number == p.Number && r.id == p.ID })
	*rejected = append((*rejected)[max(0, len(*rejected)+1-maxRejections):], rejection{session, p.Number, p.ID})
	others := slices.DeleteFunc(slices.Clone(c.Sessions()), func(at *router.Attached) bool {
		return !at.Eligible() || slices.Contains(*rejected, rejection{at.ID, p.Number, p.ID})
	})
	toOne := c.Addressee(p.To) != nil
	switch {
	case len(others) == 0 || toOne && p.Number == 0:
		f.bounce(c.User(), p, stanza.NewError(stanza.Condition(condition), text))
	case toOne && first: // the others were not offered it
		for _, at := range others {
			c.Deliver(at, p)
		}
		f.Delivered(p, others)
	}
}

// Bounced records for the message trace that an accepted message was returned to its sender.
func (f *Feature) Bounced(p *stanza.Packet, reason string) {
	f.journal.add(Event{What: tracing.Refused, Number: p.Number, From: p.From.String(), To: p.To.String(), Reason: reason})
}

// bounce returns a message to its sender and removes it from the user's offline queue.
func (f *Feature) bounce(user jid.JID, p *stanza.Packet, why *stanza.Error) {
	f.Bounced(p, why.Text)
	if answer := p.ErrorReply(why); answer != nil {
		f.r.RoutePacket(answer)
	}
	if p.Number != 0 {
		f.taken.add(router.Acknowledged{User: user, Numbers: []uint64{p.Number}})
	}
}

// NoteReturned records a peer cluster's bounce for the message trace. It observes inbound stanzas and takes none.
func (f *Feature) NoteReturned(_ *router.Ctx, p *stanza.Packet) bool {
	if p.Kind != stanza.KindMessage || !p.IsError() || !f.r.IsPeer(p.From) || !f.r.IsLocal(p.To) {
		return false
	}
	child, _ := p.Child(stanza.NSClient, "error")
	failure, reason := p.Element(child), ""
	if all := failure.Elements(); len(all) > 0 {
		reason = all[0].Local
	}
	if text := failure.Find(stanza.NSStanzas, "text").Text(); text != "" {
		reason += fmt.Sprintf(" (%.200q)", text)
	}
	f.journal.add(Event{What: tracing.ReturnedByPeer, From: p.To.String(), To: p.From.String(), ID: journalID(p), Reason: reason})
	return false
}
