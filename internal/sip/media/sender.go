package media

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/pion/rtp"
)

const (
	maxDropout   = 3000 // a larger gap in sequence numbers is a restart (RFC 3550 appendix A.1)
	frameSamples = clockRate / 50
)

func samples(d time.Duration) uint32 { return uint32(d / (time.Second / clockRate)) }

// sender turns the packets of changing sources into one continuous stream. It never uses a sequence number twice, which
// would reuse an SRTP key stream, and closes the gaps of a hold, which could desynchronize the SRTP rollover counter.
type sender struct {
	ssrc      uint32
	sequence  uint16    // highest so far
	timestamp uint32    // of that packet
	at        time.Time // when it was sent
	window    uint64    // bit n: sequence-n is used

	source          uint32
	sequenceOffset  uint16
	timestampOffset uint32
	skipped         bool // packets were withheld since the last one

	packets, octets uint32
	reported        uint32 // packets at the last report
}

// newSender starts far from a rollover, which a receiver that misses the first packets would not notice.
func newSender() sender {
	return sender{ssrc: max(1, rand.Uint32()), sequence: uint16(rand.N(1 << 14)), timestamp: rand.Uint32()}
}

// renumber rewrites a header, or reports false for a duplicate.
func (s *sender) renumber(h *rtp.Header, size int, now time.Time) bool {
	ahead := int16(h.SequenceNumber + s.sequenceOffset - s.sequence)
	jumped := ahead > maxDropout || ahead <= -replayWindow
	restarted := s.at.IsZero() || h.SSRC != s.source || jumped
	if restarted {
		elapsed := max(frameSamples, samples(min(now.Sub(s.at), 24*time.Hour)))
		s.source, s.timestampOffset, h.Marker = h.SSRC, s.timestamp+elapsed-h.Timestamp, true
	}
	if restarted || s.skipped && ahead > 0 {
		s.sequenceOffset, s.window, s.skipped, ahead = s.sequence+1-h.SequenceNumber, math.MaxUint64, false, 1
	}
	h.SSRC, h.SequenceNumber, h.Timestamp = s.ssrc, h.SequenceNumber+s.sequenceOffset, h.Timestamp+s.timestampOffset
	switch {
	case ahead > 0:
		s.sequence, s.timestamp, s.at, s.window = h.SequenceNumber, h.Timestamp, now, s.window<<ahead|1
	case s.window&(1<<-ahead) != 0:
		return false
	default:
		s.window |= 1 << -ahead
	}
	s.packets++
	s.octets += uint32(size)
	return true
}
