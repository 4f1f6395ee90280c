package stanza

import (
	"encoding/binary"

	"muster/internal/fault"
	"muster/router/xmltok"
)

// binaryVersion is the version of the binary packet encoding that cluster nodes exchange. The receiver trusts the
// sender to have validated the XML. The layout is:
//   - a version byte, a kind byte, and the message log number as a varint;
//   - type, id, lang, the three parts of from and of to, and the canonical inner XML, each prefixed with its varint
//     length;
//   - the number of children, and for each child its namespace, name, the gap before it and its size;
//   - an optional Stamp.
const binaryVersion = 1

// MaxBinary is the largest encoded packet that DecodeBinary accepts, in bytes. It is sufficient because stanzas are
// size-limited when they enter the cluster, and the server adds little to them.
const MaxBinary = 2 << 20

// AppendBinary appends the binary form of p.
func AppendBinary(dst []byte, p *Packet) []byte {
	dst = binary.AppendUvarint(append(dst, binaryVersion, byte(p.Kind)), p.Number)
	for _, s := range [...]string{
		p.Type, p.ID, p.Lang, p.From.Local, p.From.Domain, p.From.Resource, p.To.Local, p.To.Domain, p.To.Resource,
	} {
		dst = appendString(dst, s)
	}
	dst = binary.AppendUvarint(dst, uint64(len(p.Inner)))
	dst = append(dst, p.Inner...)
	dst = binary.AppendUvarint(dst, uint64(len(p.Children)))
	end := 0
	for _, c := range p.Children {
		dst = appendString(appendString(dst, c.Space), c.Local)
		dst = binary.AppendUvarint(dst, uint64(c.Start-end))
		dst = binary.AppendUvarint(dst, uint64(c.End-c.Start))
		end = c.End
	}
	return p.Stamp.appendBinary(dst)
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// Binary is a packet as the request of an RPC, in the format of AppendBinary.
type Binary struct{ *Packet }

// EncodeRPC implements rpc.Encoding.
func (b *Binary) EncodeRPC() []byte { return AppendBinary(nil, b.Packet) }

// DecodeRPC implements rpc.Encoding.
func (b *Binary) DecodeRPC(body []byte) (err error) {
	b.Packet, err = DecodeBinary(body)
	return err
}

// DecodeBinary decodes the output of AppendBinary. b must hold exactly one packet and is not retained. Errors are
// BadRequest faults.
func DecodeBinary(b []byte) (*Packet, error) {
	if len(b) < 2 || len(b) > MaxBinary || b[0] != binaryVersion || Kind(b[1]).String() == "" {
		return nil, malformedBinary()
	}
	p, children := newInlinePacket()
	p.Kind = Kind(b[1])
	r := binaryReader{b: b[2:], ok: true}
	p.Number = r.uint64()
	p.readBinaryHead(&r)
	if inner := r.bytes(); len(inner) > 0 {
		p.Inner = append([]byte(nil), inner...)
	}
	r.children(p, children)
	p.Stamp = r.stamp()
	if !r.ok || len(r.b) > 0 {
		return nil, malformedBinary()
	}
	return p, nil
}

func malformedBinary() error {
	return fault.New(fault.BadRequest, "stanza.decode", "", "internal error: a stanza in Muster's binary format is malformed and cannot be read")
}

// readBinaryHead decodes the stanza's attribute strings, which share one allocation.
func (p *Packet) readBinaryHead(r *binaryReader) {
	fields := [...]*string{
		&p.Type, &p.ID, &p.Lang, &p.From.Local, &p.From.Domain, &p.From.Resource, &p.To.Local, &p.To.Domain, &p.To.Resource,
	}
	var ends [len(fields)]int
	all := r.b
	for i := range fields {
		r.bytes()
		ends[i] = len(all) - len(r.b)
	}
	if !r.ok {
		return
	}
	head := string(all[:ends[len(ends)-1]])
	field := binaryReader{b: all, ok: true}
	for i, end := range ends {
		*fields[i] = head[end-len(field.bytes()) : end]
	}
}

// binaryReader decodes consecutive values from a byte slice. Its ok field becomes false at the first malformed value.
type binaryReader struct {
	b  []byte
	ok bool
}

func (r *binaryReader) uint64() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.ok, r.b = false, nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *binaryReader) uint(limit int) int {
	v := r.uint64()
	if v > uint64(limit) {
		r.ok, r.b = false, nil
		return 0
	}
	return int(v)
}

func (r *binaryReader) bytes() []byte {
	n := r.uint(len(r.b))
	if n > len(r.b) {
		r.ok, r.b = false, nil
		return nil
	}
	s := r.b[:n]
	r.b = r.b[n:]
	return s
}

// name reads a namespace or element name, interning common ones.
func (r *binaryReader) name() string { return xmltok.Intern(r.bytes()) }

func (r *binaryReader) children(p *Packet, scratch []Child) {
	const smallest = 4 // minimum bytes per encoded child; limits the count, so that a corrupt packet cannot force a huge allocation
	count := r.uint(len(r.b) / smallest)
	if count > 0 {
		p.Children = scratch
	}
	for end := 0; count > 0 && r.ok; count-- {
		c := Child{Space: r.name(), Local: r.name()}
		c.Start = end + r.uint(len(p.Inner)-end)
		c.End = c.Start + r.uint(len(p.Inner)-c.Start)
		end = c.End
		if c.Start == c.End || p.Inner[c.Start] != '<' {
			r.ok = false
			return
		}
		p.Children = append(p.Children, c)
	}
}
