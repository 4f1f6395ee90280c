package link

import (
	"bufio"
	"encoding/binary"
	"io"

	"muster/internal/fault"
)

// Size limits of the link protocol.
const (
	MaxFrame   = 1 << 20 // maximum frame size in bytes, including the kind byte; four times the largest client stanza
	maxExtra   = 4 << 10 // maximum size of the Handler's data in a handshake message, in bytes
	bufferSize = 32 << 10
)

// The kinds of the link's own control frames. Unlike data frames, they are not counted or acknowledged.
const (
	kindHello = 0
	kindAck   = 1 // carries the number of data frames received
	kindPing  = 2 // carries the sender's timestamp and the number of data frames received
	kindPong  = 3 // echoes the ping's timestamp, and carries the number of data frames received
)

// FirstKind is the lowest frame kind that callers may send. Lower kinds are reserved for control frames.
const FirstKind = 16

const protocol = 1 // wire protocol version; must match on both sides

// hello is the handshake message. It identifies the sender and gives its view of the channel's state.
type hello struct {
	node        uint32
	incarnation uint64
	mine        uint64 // random ID that the sender chose for the channel; each side has its own, and changes it on a reset
	theirs      uint64 // the receiver's random channel ID, which the sender learned in an earlier handshake; 0 if unknown
	base        uint64 // number of the sender's frames that are acknowledged and no longer buffered
	received    uint64 // number of frames that the sender has received
	extra       []byte // opaque data from Handler.Hello
}

const helloSize = 1 + 4 + 5*8

func appendHello(b []byte, h *hello) []byte {
	b = append(b, protocol)
	b = binary.BigEndian.AppendUint32(b, h.node)
	for _, v := range []uint64{h.incarnation, h.mine, h.theirs, h.base, h.received} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return append(b, h.extra...)
}

func parseHello(b []byte) (*hello, error) {
	if len(b) < helloSize || len(b) > helloSize+maxExtra {
		return nil, malformed("the link's hello frame has an invalid size")
	}
	if b[0] != protocol {
		return nil, fault.New(fault.NotSupported, "link.hello", "", "the other node speaks another version of the link protocol; compare the releases of the nodes with muster upgrade status")
	}
	word := func(i int) uint64 { return binary.BigEndian.Uint64(b[5+8*i:]) }
	h := &hello{node: binary.BigEndian.Uint32(b[1:]), incarnation: word(0), mine: word(1), theirs: word(2), base: word(3), received: word(4)}
	h.extra = append([]byte(nil), b[helloSize:]...)
	if h.mine == 0 || h.theirs == 0 && h.received != 0 {
		return nil, malformed("the link's hello frame is inconsistent")
	}
	return h, nil
}

func malformed(text string) error { return fault.New(fault.BadRequest, "link.read", "", text) }

// appendFrameHeader starts a frame whose payload has n bytes.
func appendFrameHeader(b []byte, kind byte, n int) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(n+1)), kind)
}

// readFrame reads one frame into buf, which it grows as needed. The payload is valid until the next call.
func readFrame(r *bufio.Reader, buf *[]byte) (kind byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, fault.Wrap(err, fault.Unavailable, "link.read", "")
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > MaxFrame {
		return 0, nil, malformed("frame of a wrong size")
	}
	body := int(n) - 1
	if cap(*buf) < body {
		*buf = make([]byte, body)
	}
	payload = (*buf)[:body]
	if _, err := io.ReadFull(r, payload); err != nil {
		return 0, nil, fault.Wrap(err, fault.Unavailable, "link.read", "")
	}
	if cap(*buf) > 4*bufferSize {
		*buf = nil // do not retain the buffer of an unusually large frame
	}
	return head[4], payload, nil
}

// parseCounts decodes an ack, ping or pong. Each carries the number of frames received; ping and pong also carry a
// timestamp.
func parseCounts(kind byte, b []byte) (clock, received uint64, err error) {
	switch {
	case kind == kindAck && len(b) == 8:
		return 0, binary.BigEndian.Uint64(b), nil
	case kind != kindAck && len(b) == 16:
		return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), nil
	}
	return 0, 0, malformed("count of a wrong size")
}
