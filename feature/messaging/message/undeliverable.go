package message

import (
	"context"
	"fmt"
	"io"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// askUndeliverable is the RPC by which a session's node reports a message that the client cannot accept.
const askUndeliverable rpc.Actor[undeliverable, rpc.None] = "message.undeliverable"

type undeliverable struct {
	session   uint64
	condition stanza.Condition
	text      string
	packet    *stanza.Packet
}

// EncodeRPC implements rpc.Encoding.
func (u *undeliverable) EncodeRPC() []byte {
	b := wire.AppendText(wire.AppendText(wire.AppendUint64(nil, u.session), string(u.condition)), u.text)
	return stanza.AppendBinary(b, u.packet)
}

// DecodeRPC implements rpc.Encoding.
func (u *undeliverable) DecodeRPC(body []byte) (err error) {
	in := wire.Reader{B: body}
	u.session, u.condition, u.text = in.Uint64(), stanza.Condition(in.Text()), in.Text()
	if in.Bad {
		return io.ErrUnexpectedEOF
	}
	u.packet, err = stanza.DecodeBinary(in.B)
	return err
}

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
	_, err := f.r.Call(ctx, s.JID(), askUndeliverable, undeliverable{s.ID(), why.Condition, why.Text, p})
	return err
}

// onUndeliverable runs in the recipient's actor.
func (f *Feature) onUndeliverable(c *router.Ctx, u undeliverable, reply func(rpc.None, error)) {
	defer reply(rpc.None{}, nil)

	p := u.packet
	if p.Number != 0 && !slices.Contains(state.Queue(c.Messages(), c.User().String()), p.Number) {
		return // another client has confirmed it
	}
	rejected := router.Value(c.Actor, rejectionsKey{}, func() *[]rejection { return new([]rejection) })
	first := !slices.ContainsFunc(*rejected, func(r rejection) bool { return r.number == p.Number && r.id == p.ID })
	*rejected = append((*rejected)[max(0, len(*rejected)+1-maxRejections):], rejection{u.session, p.Number, p.ID})
	others := slices.DeleteFunc(slices.Clone(c.Sessions()), func(at *router.Attached) bool {
		return !at.Eligible() || slices.Contains(*rejected, rejection{at.ID, p.Number, p.ID})
	})
	toOne := c.Addressee(p.To) != nil
	switch {
	case len(others) == 0 || toOne && p.Number == 0:
		f.bounce(c.User(), p, stanza.NewError(u.condition, u.text))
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
