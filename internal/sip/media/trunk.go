package media

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// trunkLeg is the SIP side of a call.
type trunkLeg struct {
	leg
	layout    layout
	local     formats   // of the bridge's last description
	direction direction // of the trunk's last description
	answered  bool
	held      bool

	keys      []sdesKey // the bridge's, one per suite; none without SRTP
	remoteKey sdesKey

	sessionID, version uint32
	description        string // the bridge's last one, after its o= line
}

func (c *Call) initTrunk() {
	l := &c.trunk
	l.leg = leg{rtp: path{socket: c.sockets[trunkRTP]}, rtcp: path{socket: c.sockets[trunkRTCP]}, out: newSender(), forwarded: &c.bridge.toTrunk}
	l.sessionID, l.layout.sections = rand.Uint32()>>1, []section{{media: "audio", profile: "RTP/AVP"}}
	if c.options.SRTP {
		l.keys, l.layout.sections[0].profile = newSDESKeys(), "RTP/SAVP"
	}
}

// OfferTrunk returns an SDP offer with every codec that the client can use, the current one first.
func (c *Call) OfferTrunk() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	codecs := c.client.usable()
	if i := slices.Index(codecs, cmp.Or(c.codec, c.client.sending)); i > 0 {
		codecs = slices.Concat(codecs[i:i+1], codecs[:i], codecs[i+1:])
	}
	offer := c.trunk.local.completed().only(append(codecs, event)...)
	return c.trunk.describe(offer, direction{sends: true, receives: !c.hold}, c.trunk.keys)
}

// SetTrunkAnswer applies the answer to OfferTrunk. Provisional responses may bring several before the final one, which
// may be empty if it confirms the last of them. Faults: BadRequest, NotAcceptable (ErrIncompatible).
func (c *Call) SetTrunkAnswer(sdp []byte, final bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.trunk
	if len(sdp) > 0 || c.codec == "" {
		if _, err := c.applyTrunk(sdp, ""); err != nil {
			return err
		}
	}
	l.answered = l.answered || final
	if !c.hold || l.direction.receives { // many phones answer a hold with inactive
		l.held = l.answered && !l.direction.receives
	}
	return nil
}

// AnswerTrunk applies an SDP offer and returns the answer, which keeps the current codec if the offer allows it.
// Faults: BadRequest, NotAcceptable (ErrIncompatible).
func (c *Call) AnswerTrunk(offer []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.trunk
	offered, err := c.applyTrunk(offer, c.codec)
	if err != nil {
		return nil, err
	}
	l.layout, l.answered, l.held = offered, true, !l.direction.receives
	var keys []sdesKey
	if c.options.SRTP {
		keys = []sdesKey{l.keyFor(l.remoteKey)}
	}
	declared := offered.sections[offered.audio].direction
	return l.describe(l.send.only(c.codec, event), direction{sends: declared.receives, receives: declared.sends && !c.hold}, keys), nil
}

// SuspendTrunk stops the audio in both directions until the trunk's next usable description. That counts as a hold.
func (c *Call) SuspendTrunk() {
	c.mu.Lock()
	defer c.mu.Unlock()

	l := &c.trunk
	l.rtp.to, l.rtcp.to = netip.AddrPort{}, netip.AddrPort{}
	l.direction = direction{}
	l.listens = false
	l.held = true
}

// HeldByTrunk reports whether the other party has put the call on hold.
func (c *Call) HeldByTrunk() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.trunk.held
}

// describe returns SDP whose version changes only with its content (RFC 3264 section 8).
func (l *trunkLeg) describe(f formats, d direction, keys []sdesKey) []byte {
	address := l.rtp.socket.address
	if text := l.layout.format(address, f, d, keys); text != l.description {
		l.description, l.version = text, l.version+1
	}
	l.local, l.receive = f, slices.Concat(f, l.send)
	return fmt.Appendf(nil, "v=0\r\no=- %d %d %s\r\n%s", l.sessionID, l.version, connection(address.Addr()), l.description)
}

// keyFor returns the bridge's key that answers the trunk's.
func (l *trunkLeg) keyFor(remote sdesKey) sdesKey {
	key := l.keys[slices.Index(suites, remote.suite)]
	key.tag = remote.tag
	return key
}

// applyTrunk switches to the first acceptable audio section of an offer or answer.
func (c *Call) applyTrunk(sdp []byte, preferred codec) (layout, error) {
	sections, err := parseSDP(sdp)
	if err != nil {
		return layout{}, err
	}
	usable := c.client.usable()
	for i, s := range sections {
		if !s.isAudio() {
			continue
		}
		codecs := slices.DeleteFunc(s.formats().audio(), func(e codec) bool { return !slices.Contains(usable, e) })
		problem := c.trunk.check(s)
		if problem == nil && len(codecs) == 0 {
			problem = incompatible(fmt.Sprintf("the SIP trunk has no codec in common with the client, which needs one of %s", usable))
		}
		if problem == nil {
			problem = c.trunk.apply(s)
		}
		if problem == nil {
			c.codec = codecs[max(0, slices.Index(codecs, preferred))]
			return layout{sections, i}, nil
		}
		err = cmp.Or(err, problem)
	}
	return layout{}, cmp.Or(err, incompatible("the SIP trunk describes no audio"))
}

// check returns why the transport of a section is not acceptable.
func (l *trunkLeg) check(s section) error {
	secure := l.keys != nil
	switch {
	case secure && (len(s.keys) == 0 || s.profile != "RTP/SAVP" && s.profile != "RTP/AVP"):
		return incompatible("SRTP is required, but the SIP trunk has no supported SDES crypto suite")
	case !secure && s.profile != "RTP/AVP":
		return incompatible("the SIP trunk requires SRTP or another RTP profile; SRTP needs a TLS trunk")
	case !s.ip.IsUnspecified() && !l.reaches(s.ip):
		return incompatible("the SIP trunk's media address is not a unicast IP address of the same family as the node's")
	}
	return nil
}

func (l *trunkLeg) reaches(ip netip.Addr) bool {
	own := l.rtp.socket.address.Addr()
	return ip.Is4() == own.Is4() && (ip.IsGlobalUnicast() || ip.IsLoopback() && own.IsLoopback())
}

// destination returns the zero value for the placeholders of a party that receives nothing, such as 0.0.0.0 or port 9.
func (l *trunkLeg) destination(ip netip.Addr, port uint16) netip.AddrPort {
	if !l.reaches(ip) || port < minPort {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, port)
}

func (l *trunkLeg) apply(s section) error {
	to := l.destination(s.ip, s.port)
	rekeyed := l.keys != nil && (s.keys[0].suite != l.remoteKey.suite || s.keys[0].material != l.remoteKey.material)
	if rekeyed {
		encrypt, encryptErr := l.keyFor(s.keys[0]).cipher()
		decrypt, decryptErr := s.keys[0].cipher()
		if err := cmp.Or(encryptErr, decryptErr); err != nil {
			return err
		}
		l.encrypt, l.decrypt = encrypt, decrypt
	}
	if l.keys != nil {
		l.remoteKey = s.keys[0]
	}
	// A new receiver assumes that the SRTP rollover counter is 0, and a new cipher must not repeat an index.
	if rekeyed || to != l.rtp.to {
		l.out = newSender()
	}
	l.rtp.to, l.rtcp.to = to, l.destination(cmp.Or(s.rtcpIP, s.ip), cmp.Or(s.rtcpPort, s.port+1))
	l.direction = direction{sends: s.direction.sends, receives: s.direction.receives && to.IsValid()}
	l.ready, l.listens, l.heard = true, l.direction.receives, time.Now()
	l.send = s.formats()
	l.receive = slices.Concat(l.local, l.send)
	return nil
}

// fromTrunkRTP accepts any port of a party that only sends. Its SDP has no real port, as with CUCM's music on hold.
func (c *Call) fromTrunkRTP(packet []byte, from netip.AddrPort, now time.Time) {
	l := &c.trunk
	if from != l.rtp.to && (l.direction != direction{sends: true} || from.Addr() != l.rtp.to.Addr()) {
		c.bridge.foreign.Add(1)
		return
	}
	c.receive(&l.leg, &c.client.leg, packet, now)
}

func (c *Call) fromTrunkRTCP(packet []byte, from netip.AddrPort, now time.Time) {
	switch l := &c.trunk; {
	case from != l.rtcp.to:
		c.bridge.foreign.Add(1)
	case !isRTCP(packet):
		c.bridge.invalid.Add(1)
	default:
		c.receive(&l.leg, &c.client.leg, packet, now)
	}
}
