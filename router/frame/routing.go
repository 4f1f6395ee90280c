package frame

import (
	"encoding/binary"
	"slices"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/order"
	"muster/router/presencestore"
	"muster/router/stanza"
	"muster/router/wire"
)

// Route is a stanza for an actor of the receiving node.
type Route struct {
	Epoch  uint64 // the receiver handles the stanza only after it has applied the control log up to this index
	Hops   uint8
	After  order.Dependency
	Packet *stanza.Packet
}

// Encode returns the binary payload of the frame.
func (f Route) Encode() []byte {
	b := wire.AppendUint64(make([]byte, 0, 41+f.Packet.Size()), f.Epoch)
	b = binary.BigEndian.AppendUint32(wire.AppendUint64(append(b, f.Hops), f.After.Stored), f.After.Node)
	if f.After.Node != 0 {
		b = appendUint64s(b, f.After.Row.Incarnation, f.After.Row.Sequence)
	}
	return stanza.AppendBinary(b, f.Packet)
}

// ParseRoute decodes a Route.
func ParseRoute(b []byte) (Route, error) {
	r := read(b)
	f := Route{Epoch: r.Uint64(), Hops: r.Byte(), After: order.Dependency{Stored: r.Uint64()}}
	if node := r.Next(4); node != nil {
		f.After.Node = binary.BigEndian.Uint32(node)
	}
	if f.After.Node != 0 {
		f.After.Row = presencestore.Position{Incarnation: r.Uint64(), Sequence: r.Uint64()}
	}
	f.Packet = r.packet()
	return f, r.err()
}

// MaxRecipients is the maximum number of recipients of one Fanout.
const MaxRecipients = 512

// Fanout carries one stanza, such as a MUC message, and a list of recipients. All recipients have the same home node,
// which receives the frame.
type Fanout struct {
	Epoch  uint64
	To     []jid.JID
	Packet *stanza.Packet
}

// Encode returns the binary payload of the frame.
func (f Fanout) Encode() []byte {
	b := appendUint64s(make([]byte, 0, 16+len(f.To)*40+f.Packet.Size()), f.Epoch, uint64(len(f.To)))
	for _, j := range f.To {
		b = wire.AppendText(b, j.String())
	}
	return stanza.AppendBinary(b, f.Packet)
}

// ParseFanout decodes a Fanout. It skips malformed recipients.
func ParseFanout(b []byte) (Fanout, error) {
	r := read(b)
	f := Fanout{Epoch: r.Uint64()}
	for range min(r.Uint64(), MaxRecipients) {
		if j, err := jid.Parse(r.Text()); err == nil {
			f.To = append(f.To, j)
		}
	}
	f.Packet = r.packet()
	return f, r.err()
}

// Batch is an ordered list of stanzas for one client.
type Batch struct {
	Epoch   uint64
	To      jid.JID
	Packets []*stanza.Packet
}

// Encode returns the binary payload of the frame.
func (f Batch) Encode() []byte {
	b := wire.AppendText(wire.AppendUint64(nil, f.Epoch), f.To.String())
	for _, p := range f.Packets {
		b = appendNested(b, p)
	}
	return b
}

// ParseBatch decodes a Batch.
func ParseBatch(b []byte) (Batch, error) {
	r := read(b)
	f := Batch{Epoch: r.Uint64(), To: r.address()}
	for len(r.B) > 0 && !r.Bad {
		f.Packets = append(f.Packets, r.decode(r.Bytes()))
	}
	return f, r.err()
}

// Return hands a stanza back to the user's actor for rerouting, because the session it was sent to no longer exists.
type Return struct {
	User   jid.JID
	Packet *stanza.Packet
}

// Encode returns the binary payload of the frame.
func (f Return) Encode() []byte { return stanza.AppendBinary(EncodeUser(f.User), f.Packet) }

// ParseReturn decodes a Return.
func ParseReturn(b []byte) (Return, error) {
	r := read(b)
	f := Return{r.user(), r.packet()}
	return f, r.err()
}

// EndUser asks a home node to end the user's session with the given resource, or all of the user's sessions if Resource
// is empty.
type EndUser struct {
	User      jid.JID
	Resource  string
	Condition stanza.StreamCondition
	Text      string
}

// Encode returns the binary payload of the frame.
func (f EndUser) Encode() []byte {
	return wire.AppendText(wire.AppendText(wire.AppendText(EncodeUser(f.User), f.Resource), string(f.Condition)), f.Text)
}

// ParseEndUser decodes an EndUser.
func ParseEndUser(b []byte) (EndUser, error) {
	r := read(b)
	f := EndUser{r.user(), r.Text(), stanza.StreamCondition(r.Text()), r.Text()}
	return f, r.err()
}

// EncodeUser returns the payload of a frame that names a user.
func EncodeUser(user jid.JID) []byte { return wire.AppendText(nil, user.String()) }

// ParseUser decodes a payload that consists of a user's bare JID.
func ParseUser(b []byte) (jid.JID, error) {
	r := read(b)
	user := r.user()
	return user, r.err()
}

// EncodeToken encodes the payload of a KindToken frame: a marker that keeps a session's stanzas in order (see package
// order).
func EncodeToken(t order.Token) []byte { return appendUint64s(nil, t.Session, t.Input) }

// ParseToken decodes the payload of a KindToken frame: a marker that keeps a session's stanzas in order (see package
// order).
func ParseToken(b []byte) (order.Token, error) {
	r := read(b)
	t := order.Token{Session: r.Uint64(), Input: r.Uint64()}
	return t, r.err()
}

// Call is an RPC request. It goes to the actor that serves the JID in the To field. If that field is empty, the
// receiving node handles the request itself.
type Call struct {
	Epoch, ID uint64
	To        jid.JID
	Method    string
	Body      []byte
}

// urgentCall is a bit of Call.ID. A release that does not know it still returns it in the Reply.
const urgentCall = 1 << 63

// CallID returns the ID of a node's nth call.
func CallID(n uint64, urgent bool) uint64 {
	if urgent {
		return n | urgentCall
	}
	return n
}

// Urgent reports whether a connected client waits for the reply.
func (f Call) Urgent() bool { return f.ID&urgentCall != 0 }

// Encode returns the binary payload of the frame.
func (f Call) Encode() []byte {
	return append(wire.AppendText(wire.AppendText(appendUint64s(nil, f.Epoch, f.ID), f.To.String()), f.Method), f.Body...)
}

// ParseCall decodes a Call.
func ParseCall(b []byte) (Call, error) {
	r := read(b)
	f := Call{Epoch: r.Uint64(), ID: r.Uint64()}
	if address := r.Text(); address != "" {
		var err error
		f.To, err = jid.Parse(address)
		r.Bad = r.Bad || err != nil
	}
	f.Method = r.Text()
	f.Body = slices.Clone(r.B)
	return f, r.err()
}

// Reply is the response to a Call.
type Reply struct {
	ID    uint64
	Body  []byte
	Err   error // only the error's fault code and public text are transmitted
	Moved bool  // the actor has moved to another node: retry the call
}

// The variants of an encoded Reply.
const (
	replyBody = iota
	replyFault
	replyMoved
)

// Encode returns the binary payload of the frame.
func (f Reply) Encode() []byte {
	b := wire.AppendUint64(nil, f.ID)
	switch {
	case f.Moved:
		return append(b, replyMoved)
	case f.Err != nil:
		return wire.AppendText(append(b, replyFault, byte(fault.CodeOf(f.Err))), fault.Public(f.Err))
	}
	return append(append(b, replyBody), f.Body...)
}

// ParseReply decodes a Reply.
func ParseReply(b []byte) (Reply, error) {
	r := read(b)
	f := Reply{ID: r.Uint64()}
	switch r.Byte() {
	case replyMoved:
		f.Moved = true
	case replyFault:
		code := fault.Code(r.Byte())
		f.Err = fault.New(code, "router.ask", "", r.Text())
	default:
		f.Body = append([]byte(nil), r.B...)
	}
	return f, r.err()
}

// Greeting is the data that two routers exchange when their link connects. It holds the sender's incarnation, a number
// that identifies the current run of that node. It also says how many of the receiver's presence changes the sender
// already has, so that presence replication can continue from there.
type Greeting struct {
	Incarnation uint64
	Have        presencestore.Position
}

// Encode returns the binary payload of the frame.
func (f Greeting) Encode() []byte {
	return appendUint64s(nil, f.Incarnation, f.Have.Incarnation, f.Have.Sequence)
}

// ParseGreeting decodes a Greeting.
func ParseGreeting(b []byte) (Greeting, error) {
	r := read(b)
	f := Greeting{r.Uint64(), presencestore.Position{Incarnation: r.Uint64(), Sequence: r.Uint64()}}
	return f, r.err()
}
