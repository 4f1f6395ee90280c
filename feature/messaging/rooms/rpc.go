package rooms

import (
	"encoding/binary"

	"muster/feature/messaging/message/origin"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

// Submission is an RPC that takes a client's stanza to a room. See Feature.Submit.
type Submission = rpc.Actor[question, []byte]

// The RPCs to a room.
const (
	askPresence Submission = "rooms.presence" // a client joins, leaves or changes its status
	askSay      Submission = "rooms.say"      // a message to everybody
	askPrivate  Submission = "rooms.private"  // a private message, invitation or decline that must be recorded first
	askBack     Submission = "rooms.back"     // a session that was in the room goes on

	askPost   rpc.Actor[postRequest, []byte]              = "rooms.post" // a bot's message; the response is its archive ID
	askShow   rpc.Actor[rpc.None, roomsapi.RoomOccupants] = "rooms.show"
	askReport rpc.Actor[[][]byte, rpc.None]               = "rooms.report" // the membership of sessions, as encoded questions
	askHeard  rpc.Actor[map[string]uint64, rpc.None]      = "rooms.heard"  // the last message that each client has confirmed
	askAdmits rpc.Actor[string, string]                   = "rooms.admits" // a user's JID, a space and the password
	askInvite rpc.Actor[string, rpc.None]                 = "rooms.invite" // the inviter's JID, a space and the invitee's
	askAdded  rpc.Actor[string, rpc.None]                 = "rooms.added"  // an administrator has added this member
	askWake   rpc.Actor[rpc.None, rpc.None]               = "rooms.wake"   // the room begins, if it has not
	askEnd    rpc.Actor[[]byte, rpc.None]                 = "rooms.end"    // destroy it, with the audit entry of operation.Delegate
	askClean  rpc.Actor[rpc.None, rpc.None]               = "rooms.clean"  // delete the messages of a destroyed room of this name
	askExpire rpc.Actor[rpc.None, rpc.None]               = "rooms.expire" // delete a group chat if it has no messages
	askErase  rpc.Actor[rpc.None, rpc.None]               = "rooms.erase"  // take the next step for a room of state.Ended or state.Abandoned
)

// askNoticed tells a user's actor that a client has confirmed its removal: the room's JID with the client's resource.
const askNoticed rpc.Actor[string, rpc.None] = "rooms.noticed"

// The RPCs to a node.
const (
	askVerify rpc.Node[verification, rpc.None]   = "rooms.verify" // report a session's membership
	askHere   rpc.Node[string, present]          = "rooms.here"   // which of its sessions are in this room
	askCopy   rpc.Node[update, string]           = "rooms.copy"   // to a room's backup; the response is "" or partialCopy
	askCounts rpc.Node[rpc.None, map[string]int] = "rooms.counts" // its rooms, and how many occupants they have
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

// EncodeRPC implements rpc.Encoding.
func (q *question) EncodeRPC() []byte {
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

// DecodeRPC implements rpc.Encoding.
func (q *question) DecodeRPC(b []byte) error {
	var n [6]uint64
	for i := range n {
		v, size := binary.Uvarint(b)
		if size <= 0 {
			return fault.New(fault.BadRequest, "rooms.question", "", "malformed question")
		}
		n[i], b = v, b[size:]
	}
	if n[5] > uint64(len(b)) {
		return fault.New(fault.BadRequest, "rooms.question", "", "malformed question")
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
	return err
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
