package rooms

import (
	"encoding/binary"

	"muster/feature/messaging/message/origin"
	"muster/internal/fault"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// question is a client's stanza with what the room has to know of the session.
type question struct {
	session, input uint64
	node           uint32
	claims         uint64  // how often the session was resumed at another node
	mark           string  // of the session for this room; "": it is not in
	ended          bool    // the session has ended
	repeated       bool    // an earlier home of its user may have put it, and got the answer
	key            string  // of its admission, for the compliance record
	position       uint64  // the client has the presence changes up to this number; 0: unknown
	client         *string // of a message with an origin-id: what its client is called at each login
	packet         *stanza.Packet
}

// What a question says of itself between nodes. Releases that do not know the last one take it for the first.
const (
	plainQuestion = iota
	endedQuestion
	repeatedQuestion

	keyedQuestion      = 4  // added to one of those if a key precedes the stanza
	positionedQuestion = 8  // added if a position follows the key
	namedQuestion      = 16 // added if the client's name follows the position
)

func (q *question) encode() []byte {
	b := binary.AppendUvarint(nil, q.session)
	b = binary.AppendUvarint(b, q.input)
	b = binary.AppendUvarint(b, uint64(q.node))
	kind := uint64(plainQuestion)
	switch {
	case q.ended:
		kind = endedQuestion
	case q.repeated:
		kind = repeatedQuestion
	}
	if q.key != "" {
		kind |= keyedQuestion
	}
	if q.position != 0 {
		kind |= positionedQuestion
	}
	if q.client != nil {
		kind |= namedQuestion
	}
	b = binary.AppendUvarint(b, kind)
	b = binary.AppendUvarint(b, q.claims)
	b = append(binary.AppendUvarint(b, uint64(len(q.mark))), q.mark...)
	if q.key != "" {
		b = wire.AppendText(b, q.key)
	}
	if q.position != 0 {
		b = binary.AppendUvarint(b, q.position)
	}
	if q.client != nil {
		b = wire.AppendText(b, *q.client)
	}
	return stanza.AppendBinary(b, q.packet)
}

func decodeQuestion(b []byte) (*question, error) {
	var q question
	var n [6]uint64
	for i := range n {
		v, size := binary.Uvarint(b)
		if size <= 0 {
			return nil, fault.New(fault.BadRequest, "rooms.question", "", "malformed question")
		}
		n[i], b = v, b[size:]
	}
	if n[5] > uint64(len(b)) {
		return nil, fault.New(fault.BadRequest, "rooms.question", "", "malformed question")
	}
	q.session, q.input, q.node, q.claims, q.mark = n[0], n[1], uint32(n[2]), n[4], string(b[:n[5]])
	rest := wire.Reader{B: b[n[5]:]}
	if n[3]&keyedQuestion != 0 {
		q.key, n[3] = string(rest.Bytes()), n[3]&^keyedQuestion
	}
	if n[3]&positionedQuestion != 0 {
		q.position, n[3] = rest.Uvarint(), n[3]&^positionedQuestion
	}
	if n[3]&namedQuestion != 0 {
		q.client, n[3] = new(string(rest.Bytes())), n[3]&^namedQuestion
	}
	q.ended, q.repeated = n[3] == endedQuestion, n[3] == repeatedQuestion
	var err error
	q.packet, err = stanza.DecodeBinary(rest.B)
	return &q, err
}

// questionOf is about a stanza of c's session.
func questionOf(c *router.Ctx, p *stanza.Packet) *question {
	return &question{session: c.Session.ID, input: c.Session.Input(), node: c.Session.Node, claims: c.Session.Claims(),
		mark: c.Session.Attr(attrKey(p.To)), repeated: c.Session.Repeated(), packet: p}
}

// keyed adds the admission key of c's message to a question, if the message may be recorded.
func (f *Feature) keyed(c *router.Ctx, q *question) *question {
	if q.packet.Kind == stanza.KindMessage && f.recorder.Active() {
		q.key = c.AdmissionKey(q.packet)
	}
	return q
}

// named adds the client's name to a question about a groupchat message, so that the room recognizes it after a new login.
func named(c *router.Ctx, q *question) *question {
	p := q.packet
	if p.Type != stanza.TypeGroupchat || !p.Has(stanza.NSStanzaID, "origin-id") {
		return q
	}

	m, _ := parseSessionAttr(q.mark)
	if o := origin.Of(c, p, m.nick); o.ID != "" {
		q.client = &o.Client
	}
	return q
}

func (q *question) version() version { return version{q.claims, q.input} }
