package stanza

import (
	"muster/router/xmltok"
)

// Builder writes a payload in canonical form. It escapes everything, and
// declares a namespace wherever it differs from the surrounding element's.
// The zero Builder is not ready: call NewBuilder.
type Builder struct {
	buf   []byte
	stack []opened
	root  string
	bare  bool // the last start tag still lacks its closing '>', so attributes can be added
}

type opened struct{ space, local string }

// NewBuilder returns a builder whose output assumes ns as the default namespace. "" means jabber:client, which is right
// for everything inside a stanza.
func NewBuilder(ns string) *Builder {
	if ns == "" {
		ns = NSClient
	}
	return &Builder{root: ns}
}

func (b *Builder) scope() string {
	if n := len(b.stack); n > 0 {
		return b.stack[n-1].space
	}
	return b.root
}

// typicalElement is a Builder's initial capacity in bytes. It fits a stanza-id, which each message gets.
const typicalElement = 128

// Open starts an element. attrs holds name, value pairs; pairs with an empty value are omitted. If the namespace
// (space) is empty, the element inherits its parent's.
func (b *Builder) Open(local, space string, attrs ...string) *Builder {
	b.finishTag()
	scope := b.scope()
	if space == "" {
		space = scope
	}
	if b.buf == nil {
		b.buf = make([]byte, 0, typicalElement)
	}
	b.buf = append(append(b.buf, '<'), local...)
	if space != scope {
		b.buf = append(xmltok.AppendAttr(append(b.buf, ` xmlns="`...), space), '"')
	}
	b.stack = append(b.stack, opened{space, local})
	b.bare = true
	for i := 0; i+1 < len(attrs); i += 2 {
		if attrs[i+1] != "" {
			b.Attr(attrs[i], attrs[i+1])
		}
	}
	return b
}

// Attr adds an attribute to the element just opened, even if the value is empty.
func (b *Builder) Attr(name, value string) *Builder {
	if !b.bare {
		panic("stanza.Builder: Attr after the start tag was finished")
	}
	b.buf = append(append(append(b.buf, ' '), name...), '=', '"')
	b.buf = append(xmltok.AppendAttr(b.buf, value), '"')
	return b
}

// Text adds character data, escaped.
func (b *Builder) Text(s string) *Builder {
	if s != "" {
		b.finishTag()
		b.buf = xmltok.AppendText(b.buf, s)
	}
	return b
}

// Raw appends canonical XML verbatim. Its default namespace must be that of the enclosing element, so a packet's bytes
// are valid only where jabber:client is in scope. Use Embed elsewhere.
func (b *Builder) Raw(xml []byte) *Builder {
	if len(xml) > 0 {
		b.finishTag()
		b.buf = append(b.buf, xml...)
	}
	return b
}

// Embed adds a whole stanza as a child, for forwarding (XEP-0297). It declares the jabber:client namespace on the
// stanza unless that is already in scope.
func (b *Builder) Embed(p *Packet) *Builder {
	b.finishTag()
	start := len(b.buf)
	b.buf = p.AppendTo(b.buf)
	if b.scope() == NSClient {
		return b
	}
	const decl = ` xmlns="` + NSClient + `"`
	at := start + 1 + len(p.Kind.String())
	b.buf = append(b.buf, decl...)
	copy(b.buf[at+len(decl):], b.buf[at:])
	copy(b.buf[at:], decl)
	return b
}

// Close ends the element opened last.
func (b *Builder) Close() *Builder {
	n := len(b.stack) - 1
	if n < 0 {
		panic("stanza.Builder: Close without Open")
	}
	if b.bare {
		b.buf = append(b.buf, '/', '>')
		b.bare = false
	} else {
		b.buf = append(append(append(b.buf, '<', '/'), b.stack[n].local...), '>')
	}
	b.stack = b.stack[:n]
	return b
}

// Leaf adds an element without content.
func (b *Builder) Leaf(local, space string, attrs ...string) *Builder {
	return b.Open(local, space, attrs...).Close()
}

// TextElement adds an element with character data only.
func (b *Builder) TextElement(local, space, text string, attrs ...string) *Builder {
	return b.Open(local, space, attrs...).Text(text).Close()
}

// Bytes closes all open elements and returns the XML. The builder must not be used afterwards.
func (b *Builder) Bytes() []byte {
	for len(b.stack) > 0 {
		b.Close()
	}
	return b.buf
}

func (b *Builder) finishTag() {
	if b.bare {
		b.buf = append(b.buf, '>')
		b.bare = false
	}
}
