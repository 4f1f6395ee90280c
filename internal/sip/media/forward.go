package media

import (
	"encoding/binary"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pion/rtp"
)

const (
	rtpHeaderSize = 12 // bytes
	// maxPacketRate is the limit per leg and second. Audio has 50 or 100 packets; the rest is for bursts after a stall.
	maxPacketRate = 500
)

// path is a socket and the address that it sends to, if one is known.
type path struct {
	socket socket
	to     netip.AddrPort
}

func (p *path) write(packet []byte) {
	if p.to.IsValid() {
		p.socket.Write(packet, p.to)
	}
}

// leg is the RTP session with one party.
type leg struct {
	rtp, rtcp        path
	send, receive    formats // the payload types may differ by direction (RFC 3264 section 5.1)
	encrypt, decrypt *cipher
	ready            bool // the leg has its keys, if it needs any
	listens          bool // the party wants RTP

	in        receiver
	out       sender
	forwarded *atomic.Uint64 // counts the packets of out
	packet    rtp.Packet     // scratch

	heard      time.Time
	packets    int // in this tick
	mismatched int // packets in another codec since the last one in the negotiated codec
}

func isRTCP(packet []byte) bool { return len(packet) > 1 && isRTCPType(packet[1]&0x7f) }

// receive handles RTP or RTCP from a negotiated address, and reports whether it is authentic.
func (c *Call) receive(from, to *leg, packet []byte, now time.Time) bool {
	plain, ok := from.decrypt.unprotect(packet)
	switch {
	case !ok || len(plain) < 8 || plain[0]>>6 != 2:
		c.bridge.invalid.Add(1)
		return false
	case isRTCP(plain):
		from.in.control(plain, now)
	default:
		if from.packets++; from.packets > maxPacketRate || from.packet.Unmarshal(plain) != nil {
			c.bridge.invalid.Add(1)
		} else {
			c.forward(from, to, plain, now)
		}
	}
	from.heard = now
	return true
}

// forward sends from.packet on. It rebuilds the packet in buffer without contributing sources, extensions and padding.
func (c *Call) forward(from, to *leg, buffer []byte, now time.Time) {
	p := &from.packet
	if lost := from.in.count(&p.Header, now); lost > 0 {
		c.bridge.lost.Add(uint64(lost))
	}
	codec := from.receive.codecOf(p.PayloadType)
	format, negotiated := to.send.find(codec)
	switch {
	case codec == c.codec:
		from.mismatched = 0
	case codec == event || c.codec == "":
	case codec == "" && supported.codecOf(p.PayloadType) == "": // such as comfort noise or a keepalive
	default:
		from.mismatched++
		negotiated = false
		c.bridge.invalid.Add(1)
	}
	if !negotiated || c.hold || c.muted || !to.ready || !to.listens {
		to.out.skipped = true
		return
	}
	if !to.out.renumber(&p.Header, len(p.Payload), now) {
		return
	}
	buffer[0], buffer[1] = 2<<6, format.payloadType
	if p.Marker {
		buffer[1] |= 0x80
	}
	binary.BigEndian.PutUint16(buffer[2:], p.SequenceNumber)
	binary.BigEndian.PutUint32(buffer[4:], p.Timestamp)
	binary.BigEndian.PutUint32(buffer[8:], p.SSRC)
	if packet, err := to.encrypt.protect(append(buffer[:rtpHeaderSize], p.Payload...)); err == nil {
		to.forwarded.Add(1)
		to.rtp.write(packet)
	}
}
