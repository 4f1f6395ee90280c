package media

import (
	"encoding/binary"

	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

const (
	replayWindow = 64 // packets
	// maxSources bounds the SSRCs under one key, because each needs its own replay state.
	maxSources = 1024
)

// cipher protects or unprotects one direction of a leg. A nil cipher is plain RTP.
type cipher struct {
	context *srtp.Context
	sources int
	header  rtp.Header // scratch
}

func newCipher(key, salt []byte, profile srtp.ProtectionProfile) (*cipher, error) {
	context, err := srtp.CreateContext(key, salt, profile, srtp.SRTPReplayProtection(replayWindow), srtp.SRTCPReplayProtection(replayWindow))
	return &cipher{context: context}, err
}

// unprotect authenticates and decrypts an RTP or RTCP packet in place.
func (c *cipher) unprotect(packet []byte) (plain []byte, ok bool) {
	if c == nil {
		return packet, true
	}
	if len(packet) < rtpHeaderSize {
		return nil, false
	}
	_, known := c.context.ROC(binary.BigEndian.Uint32(packet[8:]))
	if isRTCP(packet) {
		_, known = c.context.Index(binary.BigEndian.Uint32(packet[4:]))
	}
	var err error
	switch {
	case !known && c.sources == maxSources:
		return nil, false
	case isRTCP(packet):
		plain, err = c.context.DecryptRTCP(packet, packet, nil)
	default:
		plain, err = c.context.DecryptRTP(packet, packet, &c.header)
	}
	if err == nil && !known {
		c.sources++
	}
	return plain, err == nil
}

// protect encrypts an RTP or RTCP packet, in place if its capacity allows.
func (c *cipher) protect(packet []byte) (protected []byte, err error) {
	switch {
	case c == nil:
		return packet, nil
	case isRTCP(packet):
		return c.context.EncryptRTCP(nil, packet, nil)
	}
	return c.context.EncryptRTP(packet, packet, &c.header)
}
