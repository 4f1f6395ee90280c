package media

import (
	"encoding/binary"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// ntpEpochOffset is the number of seconds from 1900 to 1970.
const ntpEpochOffset = 2208988800

// receiver has the reception statistics of a party's current source (RFC 3550 appendix A).
type receiver struct {
	ssrc                         uint32
	start                        time.Time
	first, highest               uint32 // extended sequence numbers
	received                     uint32
	priorExpected, priorReceived uint32 // at the last report
	transit                      uint32
	jitter                       uint32 // in 1/16 samples

	senderReport   uint32 // middle of the NTP time in the last one
	senderReportAt time.Time
}

// count records a packet and returns how many are missing directly before it.
func (r *receiver) count(h *rtp.Header, now time.Time) (missing int) {
	ahead := int16(h.SequenceNumber - uint16(r.highest))
	if r.start.IsZero() || h.SSRC != r.ssrc || ahead > maxDropout || ahead <= -replayWindow {
		sequence := uint32(h.SequenceNumber)
		*r, ahead = receiver{ssrc: h.SSRC, start: now, first: sequence, highest: sequence, transit: -h.Timestamp}, 0
	}
	r.received++
	transit := samples(now.Sub(r.start)) - h.Timestamp
	change := int32(transit - r.transit)
	r.transit = transit
	r.jitter += uint32(max(change, -change)) - (r.jitter+8)>>4
	if ahead <= 0 {
		return 0
	}
	r.highest += uint32(ahead)
	return int(ahead) - 1
}

// control notes a sender report, so that the party can compute the round-trip time.
func (r *receiver) control(packet []byte, now time.Time) {
	if len(packet) >= 16 && rtcp.PacketType(packet[1]) == rtcp.TypeSenderReport && binary.BigEndian.Uint32(packet[4:]) == r.ssrc {
		r.senderReport, r.senderReportAt = binary.BigEndian.Uint32(packet[10:]), now
	}
}

func (r *receiver) reports(now time.Time) []rtcp.ReceptionReport {
	if r.received == r.priorReceived {
		return nil
	}
	expected := r.highest - r.first + 1
	report := rtcp.ReceptionReport{SSRC: r.ssrc, LastSequenceNumber: r.highest, Jitter: r.jitter >> 4, LastSenderReport: r.senderReport,
		TotalLost: min(expected-min(expected, r.received), 1<<23-1)}
	if due, got := expected-r.priorExpected, r.received-r.priorReceived; due > got {
		report.FractionLost = uint8(uint64(due-got) << 8 / uint64(due))
	}
	if !r.senderReportAt.IsZero() {
		report.Delay = uint32(now.Sub(r.senderReportAt).Seconds() * (1 << 16))
	}
	r.priorExpected, r.priorReceived = expected, r.received
	return []rtcp.ReceptionReport{report}
}

// report sends the leg's own RTCP. The other party's would refer to streams that the bridge has renumbered.
func (l *leg) report(cname string, now time.Time) {
	if !l.ready {
		return
	}
	s, reports := &l.out, l.in.reports(now)
	var first rtcp.Packet = &rtcp.ReceiverReport{SSRC: s.ssrc, Reports: reports}
	if s.packets != s.reported {
		ntp := uint64(now.Unix()+ntpEpochOffset)<<32 | uint64(now.Nanosecond())<<32/uint64(time.Second)
		first = &rtcp.SenderReport{SSRC: s.ssrc, NTPTime: ntp, RTPTime: s.timestamp + samples(now.Sub(s.at)), PacketCount: s.packets, OctetCount: s.octets, Reports: reports}
	}
	s.reported = s.packets
	packet, err := rtcp.Marshal([]rtcp.Packet{first, rtcp.NewCNAMESourceDescription(s.ssrc, cname)})
	if err == nil {
		packet, err = l.encrypt.protect(packet)
	}
	if err == nil {
		l.rtcp.write(packet)
	}
}
