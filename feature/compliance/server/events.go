package server

import (
	"cmp"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/internal/outside"
	"muster/router"
	"muster/router/stanza"
)

const namespace = "urn:muster:policy:0"

// The events of a profile.
const (
	messageEvent      = "message"
	roomMessageEvent  = "room-message"
	roomEvent         = "room"
	presenceEvent     = "presence"
	subscriptionEvent = "subscription"
)

func checkEvents(text string) error {
	for name := range strings.FieldsSeq(text) {
		if !slices.Contains([]string{messageEvent, roomMessageEvent, roomEvent, presenceEvent, subscriptionEvent}, name) {
			return errors.New("must be a list of message, room-message, room, presence and subscription")
		}
	}
	return nil
}

// classify returns the event of a message or presence; "" for none.
func (f *Feature) classify(p *stanza.Packet) string {
	room := p.To.Local != "" && (f.r.Resolve(p.To).Class == router.ServiceJID || f.r.IsPeerService(p.To))
	switch {
	case p.Kind == stanza.KindMessage && (room || p.Type == stanza.TypeGroupchat):
		return roomMessageEvent
	case p.Kind == stanza.KindMessage:
		return messageEvent
	case p.Type == stanza.TypeProbe || p.IsError():
		return ""
	case p.Type != "" && p.Type != stanza.TypeUnavailable:
		return subscriptionEvent
	case room || p.Has(stanza.NSMUC, "x") || p.Has(stanza.NSMUCUser, "x"):
		return roomEvent
	}
	return presenceEvent
}

// observeIQ reports requests that configure, moderate or destroy a room.
func (f *Feature) observeIQ(_ *router.Ctx, p *stanza.Packet) {
	if p.Kind == stanza.KindIQ && p.Type == stanza.TypeSet && f.reports(roomEvent) && (p.Has(stanza.NSMUC+"#owner", "") || p.Has(stanza.NSMUC+"#admin", "")) {
		f.notify(roomEvent, rand.Text(), p)
	}
}

// observeEnd reports the unavailable presence that the end of a session implies.
func (f *Feature) observeEnd(c *router.Ctx, _ bool) {
	gone := func(event string, to jid.JID) {
		f.notify(event, rand.Text(), stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", c.Session.JID, to, nil))
	}
	if c.Session.Available() && f.reports(presenceEvent) {
		gone(presenceEvent, jid.JID{})
	}
	if f.reports(roomEvent) {
		c.Session.Attrs(router.ServiceAttr, func(key, _ string) {
			if room, err := jid.Parse(key[len(router.ServiceAttr):]); err == nil {
				gone(roomEvent, room)
			}
		})
	}
}

func render(event, key string, p *stanza.Packet) []byte {
	return stanza.NewBuilder("").Open("event", namespace, "type", event, "key", key).Embed(p).Bytes()
}

// decision is a server's answer; the zero value allows the event.
type decision struct {
	rewrite   *stanza.Packet
	rejection *stanza.Error
}

// maxReason bounds the text of a rejection that the sender gets, in bytes.
const maxReason = 1000

// parseDecision reads the answer to an event. An answer that is no decision fails that event alone, unless it is an
// error of type wait: a stanza that trips the server must not take it out of service for all users.
func parseDecision(answer, asked *stanza.Packet) (d decision, err error) {
	if answer.IsError() {
		child, _ := answer.Child(stanza.NSClient, "error")
		el, condition, class := answer.Element(child), "", outside.Refused
		if all := el.Elements(); len(all) > 0 {
			condition = all[0].Local
		}
		if el.Attr("type") == "wait" {
			class = outside.Temporary
		}
		return d, class.Mark(errors.New("it answered with the error " + condition))
	}
	child, ok := answer.Payload()
	switch {
	case len(answer.Children) == 0, ok && child.Space == namespace && child.Local == "allow":
		return d, nil
	case ok && child.Space == namespace && child.Local == "reject":
		reason := strings.TrimSpace(answer.Element(child).Text())
		reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
		d.rejection = stanza.NewError(stanza.PolicyViolation, cmp.Or(reason, "rejected by your organization's compliance policy"))
		return d, nil
	case ok && child.Space == namespace && child.Local == "rewrite":
		if d.rewrite = replaceContent(asked, answer.Element(child).Elements()); d.rewrite != nil {
			return d, nil
		}
	}
	return d, outside.Refused.Mark(errors.New("its answer is not a valid allow, rewrite or reject"))
}

// replaceContent returns a stanza with the children of its replacement; nil if that is not one valid stanza of the same kind.
func replaceContent(asked *stanza.Packet, replacement []*stanza.Element) *stanza.Packet {
	if len(replacement) != 1 {
		return nil
	}
	with, err := stanza.ParsePacket(replacement[0].Append(nil))
	if err != nil || with.Kind != asked.Kind {
		return nil
	}
	p := asked.Clone()
	p.Inner, p.Children = with.Inner, with.Children
	if origin, ok := asked.Child(stanza.NSStanzaID, "origin-id"); ok && !p.Has(stanza.NSStanzaID, "origin-id") {
		p = p.With(asked.ChildBytes(origin)) // retransmissions are recognized by it
	}
	return p
}
