// Package stanza represents XMPP stanzas (messages, presence and IQs, RFC 6120 section 8), their errors and their XML
// payloads. The router, the features and the edges use it; it does no I/O.
//
// Packet is the representation for hot paths: a parsed head (the stanza's attributes), and the children as one slice of
// validated canonical bytes that is parsed again only if a feature inspects it. Element is a tree for cold paths.
// Builder writes payloads.
//
// Invariants: Packet.Inner is canonical XML, as defined by package xmltok, with jabber:client as the default namespace.
// It is immutable and shared between packets, goroutines and queues. To change the head, modify a Clone.
package stanza

import (
	"muster/internal/jid"
	"muster/router/xmltok"
	"slices"
)

// Kind is the stanza kind: message, presence or IQ.
type Kind uint8

// The stanza kinds (RFC 6120 section 8). Their values are part of the binary encoding that nodes exchange.
const (
	KindMessage Kind = iota + 1
	KindPresence
	KindIQ
)

// String returns the stanza's element name; "" for an invalid kind.
func (k Kind) String() string {
	switch k {
	case KindMessage:
		return "message"
	case KindPresence:
		return "presence"
	case KindIQ:
		return "iq"
	}
	return ""
}

// The values of a stanza's type attribute (RFC 6120 section 8.2.3, RFC 6121 sections 4.7.1 and 5.2.2).
const (
	TypeError = "error"

	TypeGet    = "get"
	TypeSet    = "set"
	TypeResult = "result"

	TypeNormal    = "normal"
	TypeChat      = "chat"
	TypeGroupchat = "groupchat"
	TypeHeadline  = "headline"

	TypeUnavailable  = "unavailable"
	TypeProbe        = "probe"
	TypeSubscribe    = "subscribe"
	TypeSubscribed   = "subscribed"
	TypeUnsubscribe  = "unsubscribe"
	TypeUnsubscribed = "unsubscribed"
)

// Packet is one stanza.
type Packet struct {
	Kind     Kind
	Type     string  // the 'type' attribute; empty if absent
	ID, Lang string  // the 'id' and 'xml:lang' attributes; empty if absent
	From, To jid.JID // the 'from' and 'to' attributes; the zero JID if absent
	Inner    []byte  // the content as canonical XML, with jabber:client as the default namespace; shared and immutable
	Children []Child // top-level child elements in order; shared, never changed
	Number   uint64  // the message's number in the message log, used to acknowledge delivery; 0 if not persisted
	Stamp    *Stamp  // ordering data of a stanza from a MUC room, or nil; shared and immutable
}

// inlinePacket holds a Packet and up to four children in one allocation. Clone copies only the Packet.
type inlinePacket struct {
	Packet
	few [4]Child
}

func newInlinePacket() (p *Packet, children []Child) {
	w := &inlinePacket{}
	return &w.Packet, w.few[:0]
}

// Child is one top-level child element of a packet: Inner[Start:End].
type Child = xmltok.Child

// Child returns the first top-level child of that namespace and name; an empty name matches every name.
func (p *Packet) Child(space, local string) (Child, bool) {
	for _, c := range p.Children {
		if c.Space == space && (local == "" || c.Local == local) {
			return c, true
		}
	}
	return Child{}, false
}

// Has reports whether p has a top-level child with the given namespace and name. An empty name matches every name.
func (p *Packet) Has(space, local string) bool {
	_, ok := p.Child(space, local)
	return ok
}

// Payload returns the first top-level child that is not an <error/>: the request of an IQ.
func (p *Packet) Payload() (Child, bool) {
	for _, c := range p.Children {
		if c.Local != TypeError || c.Space != NSClient {
			return c, true
		}
	}
	return Child{}, false
}

// ChildBytes returns the canonical XML of a child of p. The caller must not modify it.
func (p *Packet) ChildBytes(c Child) []byte { return p.Inner[c.Start:c.End:c.End] }

// MessageType returns the message's type, or "normal" if the type is absent or unknown (RFC 6121 section 5.2.2).
func (p *Packet) MessageType() string {
	switch p.Type {
	case TypeChat, TypeGroupchat, TypeHeadline, TypeError:
		return p.Type
	}
	return TypeNormal
}

// IsError reports whether the stanza's type is "error".
func (p *Packet) IsError() bool { return p.Type == TypeError }

// IsRequest reports whether the stanza is an IQ that must be answered.
func (p *Packet) IsRequest() bool {
	return p.Kind == KindIQ && (p.Type == TypeGet || p.Type == TypeSet)
}

// AppendTo appends the stanza in canonical form: <message …>…</message>.
func (p *Packet) AppendTo(dst []byte) []byte { return p.AppendWithTo(dst, p.To) }

// AppendWithTo is like AppendTo, but writes the given JID as the 'to' attribute. The zero JID omits the attribute.
func (p *Packet) AppendWithTo(dst []byte, to jid.JID) []byte {
	name := p.Kind.String()
	dst = append(append(dst, '<'), name...)
	dst = appendAddress(dst, ` from="`, p.From)
	dst = appendAddress(dst, ` to="`, to)
	dst = appendAttr(dst, ` type="`, p.Type)
	dst = appendAttr(dst, ` id="`, p.ID)
	dst = appendAttr(dst, ` xml:lang="`, p.Lang)
	if len(p.Inner) == 0 {
		return append(dst, '/', '>')
	}
	dst = append(append(dst, '>'), p.Inner...)
	dst = append(append(dst, '<', '/'), name...)
	return append(dst, '>')
}

func appendAttr(dst []byte, name, value string) []byte {
	if value == "" {
		return dst
	}
	dst = xmltok.AppendAttr(append(dst, name...), value)
	return append(dst, '"')
}

func appendAddress(dst []byte, name string, j jid.JID) []byte {
	if j.IsZero() {
		return dst
	}
	dst = append(dst, name...)
	if j.Local != "" {
		dst = append(append(dst, j.Local...), '@') // no localpart holds a character that needs escaping (RFC 7622 section 3.3.1)
	}
	dst = append(dst, j.Domain...)
	if j.Resource != "" {
		dst = xmltok.AppendAttr(append(dst, '/'), j.Resource)
	}
	return append(dst, '"')
}

// Clone returns a shallow copy whose attributes, such as From and To, may be changed. Inner and Children are shared.
func (p *Packet) Clone() *Packet {
	c := *p
	return &c
}

// With returns a copy of p with the children in xml appended. xml must be canonical, like the output of Builder.Bytes.
func (p *Packet) With(xml []byte) *Packet {
	c, children := newInlinePacket()
	*c = *p
	before := len(p.Inner)
	c.Inner = append(append(make([]byte, 0, before+len(xml)), p.Inner...), xml...)
	c.Children = append(children, p.Children...)
	old := len(c.Children)
	c.Children, _ = xmltok.AppendChildren(c.Children, xml, NSClient) // fails only if the caller passes non-canonical XML
	for i := old; i < len(c.Children); i++ {
		c.Children[i].Start, c.Children[i].End = c.Children[i].Start+before, c.Children[i].End+before
	}
	return c
}

// Size estimates how many bytes AppendTo would add. Queues use it to enforce their size limits.
func (p *Packet) Size() int {
	const overhead = 64 // approximate bytes taken by the tags, attribute names and quotes
	return overhead + len(p.Type) + len(p.ID) + len(p.Lang) + addressSize(p.From) + addressSize(p.To) + len(p.Inner)
}

func addressSize(j jid.JID) int { return len(j.Local) + len(j.Domain) + len(j.Resource) + 2 }

// Result returns the answer to an IQ request: type result, the same id, from
// and to swapped. inner is canonical (a Builder's Bytes), and may be nil.
func (p *Packet) Result(inner []byte) *Packet {
	return WithInner(KindIQ, TypeResult, p.ID, p.To, p.From, inner)
}

// ErrorReply returns the error answer to a stanza: type error, the same id,
// from and to swapped, and only the <error/> inside. It is nil where no error
// may be sent: to an error or an IQ result (RFC 6120 section 8.3.1).
func (p *Packet) ErrorReply(e *Error) *Packet {
	if p.Type == TypeError || p.Kind == KindIQ && p.Type == TypeResult {
		return nil
	}
	return WithInner(p.Kind, TypeError, p.ID, p.To, p.From, e.Append(nil))
}

// ErrorReplyWithRequest is ErrorReply with the stanza's children before the <error/> (RFC 6120 section 8.3.1).
func (p *Packet) ErrorReplyWithRequest(e *Error) *Packet {
	reply := p.ErrorReply(e)
	if reply == nil {
		return nil
	}
	return WithInner(p.Kind, TypeError, p.ID, p.To, p.From, slices.Concat(p.Inner, reply.Inner))
}

// IsBounce reports whether the stanza is an error reply to a message.
func (p *Packet) IsBounce() bool {
	return p.Kind == KindMessage && p.Type == TypeError && !p.Has(NSCarbons, "") // exclude carbon copies of errors: they go to other resources than the one that sent the failed message
}
