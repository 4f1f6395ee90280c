package frame

import (
	"encoding/binary"

	"muster/router/stanza"
	"muster/router/wire"
)

// Update carries stanzas and state changes from a user's actor to one session. The session applies all items together.
//
// The report that a client's stanza was processed (OpCredit) is in the same Update as that stanza's effects, such as
// replies and attribute changes. Even if a node fails, the session gets both or neither.
type Update struct {
	Session    uint64
	Generation uint32 // copied from Attach.Generation, so that the session can detect updates for an outdated attach request
	Items      []Item
}

// Op is the type of an Item. The numbers never change.
type Op byte

// The item types, with the fields that each one uses.
const (
	OpAttached  Op = iota + 1 // the home node accepted the session. N: sequence number of the last processed client stanza. Value: the bound resource.
	OpResumed                 // the session was resumed; Value is an encoded Resumed. N: 0 or KeepRecord.
	OpRefused                 // the home node refused the session. N: fault code. Value: error text. M: processed client stanzas (XEP-0198) plus 1, or 0 if unknown.
	OpDetached                // the home node dropped the session, which must attach again
	OpDeliver                 // Packet is a stanza to deliver to the client
	OpBounce                  // Packet is the error reply to the client's message with sequence number N. M is 1 if the home node waits for KindBounced.
	OpPresence                // Packet is the new presence of a contact's resource, and N its version
	OpSnapshot                // like OpPresence, but part of the full presence snapshot sent after an attach
	OpSynced                  // ends the presence snapshot. N: the Buckets that it omitted because the session's digest matched.
	OpCredit                  // reports progress with the client's stanzas, as sequence numbers. N: last stanza processed. M: last message persisted.
	OpPublish                 // tells the session to store Packet as its presence (nil: unavailable); N numbers the presence change
	OpAttr                    // sets the session attribute Key to Value; an empty Value deletes it. N: 0 or KeepRecord.
	OpEnd                     // closes the client's stream. Key: stream error condition, or empty if the client resumed elsewhere. Value: error text.
	OpRelease                 // the home node has processed the session's end, so the session can be removed
	OpPaused                  // answers KindPause: no update follows until the pause ends. N: the pause's number.
	OpQueueLeft               // the session was resumed elsewhere without its queue, so this node must reroute that
	OpWithdraw                // withdraws the resources that the client shows of the bare JID in Key, except those in the lines of Value
)

// KeepRecord in Item.N says that the item requires no write of the session record.
const KeepRecord = 1

// Item is one part of an Update.
type Item struct {
	Op         Op
	N, M       uint64
	Key, Value string
	Packet     *stanza.Packet
}

// Size estimates the encoded size in bytes.
func (it *Item) Size() int {
	size := 16 + len(it.Key) + len(it.Value)
	if it.Packet != nil {
		size += it.Packet.Size()
	}
	return size
}

// Encode returns the binary payload of the frame.
func (u Update) Encode() []byte {
	size := 16
	for i := range u.Items {
		size += u.Items[i].Size()
	}
	b := appendUint64s(make([]byte, 0, size), u.Session, uint64(u.Generation))
	for _, it := range u.Items {
		b = binary.AppendUvarint(binary.AppendUvarint(append(b, byte(it.Op)), it.N), it.M)
		b = appendNested(wire.AppendText(wire.AppendText(b, it.Key), it.Value), it.Packet)
	}
	return b
}

// ParseUpdate decodes an Update.
func ParseUpdate(b []byte) (Update, error) {
	r := read(b)
	u := Update{Session: r.Uint64(), Generation: uint32(r.Uint64())}
	for len(r.B) > 0 && !r.Bad {
		it := Item{Op: Op(r.Byte()), N: r.Uvarint(), M: r.Uvarint(), Key: r.Text(), Value: r.Text(), Packet: r.nestedPacket()}
		r.Bad = r.Bad || it.Packet == nil && it.Op >= OpDeliver && it.Op <= OpSnapshot
		u.Items = append(u.Items, it)
	}
	return u, r.err()
}
