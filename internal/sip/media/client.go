package media

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"net/netip"
	"slices"
	"time"
)

// clientLeg is the WebRTC side of a call.
type clientLeg struct {
	leg
	local   content
	remote  *content // nil until SetClient
	sent    bool     // whether the client has been given local
	codecs  []codec  // those that it supports
	sending codec    // the one that it has been told to send
	fixed   bool
	noDTMF  bool // it has been told that the trunk takes no telephone events

	verified    []netip.AddrPort // sources of authenticated connectivity checks, oldest first
	certificate tls.Certificate
	records     chan []byte // DTLS datagrams
	handshaking bool
}

func (c *Call) initClient(certificate tls.Certificate) {
	l, s := &c.client, c.sockets[clientPort]
	l.certificate = certificate
	l.leg = leg{rtp: path{socket: s}, rtcp: path{socket: s}, out: newSender(), forwarded: &c.bridge.toClient}
	l.codecs, l.records = supported.audio(), make(chan []byte, maxQueuedRecords)
	digest := sha256.Sum256(l.certificate.Certificate[0])
	l.local = content{name: "0", bundled: true, hash: "sha-256", fingerprint: digest[:], setup: setupEither,
		ufrag: rand.Text()[:8], password: rand.Text(), candidates: []netip.AddrPort{s.address}, ssrc: l.out.ssrc, cname: c.cname}
	if public := c.options.Public.Unmap(); public.IsValid() && public != s.address.Addr() {
		l.local.candidates = append(l.local.candidates, netip.AddrPortFrom(public, s.address.Port()))
	}
}

func (l *clientLeg) negotiated() bool { return l.sent && l.remote != nil }

// usable returns the codecs that the trunk may choose from.
func (l *clientLeg) usable() []codec {
	if l.fixed && l.sending != "" {
		return []codec{l.sending}
	}
	return slices.Clone(l.codecs)
}

// FixCodec declares that the client ignores description-info. Once it has a codec, the trunk may not choose another.
func (c *Call) FixCodec() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.client.fixed = true
}

// SetClient takes the jingle element of the client's session-initiate or session-accept. Faults: BadRequest, TooLarge,
// NotAcceptable (ErrIncompatible).
func (c *Call) SetClient(jingle []byte) error {
	remote, err := parseJingle(jingle)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.client
	offered := remote.formats.audio()
	codecs := slices.DeleteFunc(supported.audio(), func(e codec) bool { return !slices.Contains(offered, e) })
	switch {
	case l.remote != nil:
		return malformed("the client has already described its media")
	case c.codec != "" && !slices.Contains(codecs, c.codec) && !slices.Contains(codecs, l.sending):
		return incompatible("the client does not support the trunk's codec " + string(c.codec))
	case !l.sent:
		l.codecs, l.local.name, l.local.bundled = codecs, remote.name, remote.bundled
	case l.sending == "": // it has chosen from all codecs
		l.codecs, l.sending = codecs, offered[0]
	}
	if l.local.setup = setupPassive; remote.setup == setupPassive {
		l.local.setup = setupActive
	}
	l.remote = remote
	c.clientDescribed()
	return nil
}

// ClientContent returns the children of the jingle element in the bridge's session-initiate or session-accept.
func (c *Call) ClientContent() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.describeToClient()
}

// ClientUpdate returns the children of a description-info if the trunk has changed the codec or its support for DTMF,
// and otherwise nil. Only an update withdraws DTMF: a client that has never negotiated it could not get it back.
func (c *Call) ClientUpdate() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()

	l := &c.client
	if !l.negotiated() || c.codec == "" {
		return nil
	}

	told := l.noDTMF
	if c.trunk.listens && !l.fixed && l.remote.formats.has(event) { // music on hold needs no renegotiation
		l.noDTMF = !c.trunk.send.has(event)
	}
	if c.codec == l.sending && l.noDTMF == told {
		return nil
	}
	return c.describeToClient()
}

// describeToClient lists one codec wherever possible, because a client may send any that is listed.
func (c *Call) describeToClient() []byte {
	l := &c.client
	var known formats
	codecs := l.usable()
	if l.remote != nil {
		known, codecs = l.remote.formats, codecs[:1]
	}
	if c.codec != "" {
		codecs = []codec{c.codec}
	}
	if len(codecs) == 1 {
		l.sending = codecs[0]
	}
	if capable := l.remote == nil || known.has(event); capable && !l.noDTMF {
		codecs = append(codecs, event)
	}
	l.local.formats, l.sent = known.completed().only(codecs...), true
	c.clientDescribed()
	return l.local.format()
}

// clientDescribed applies a new description of either party.
func (c *Call) clientDescribed() {
	l := &c.client
	if !l.negotiated() {
		return
	}
	l.send, l.receive = slices.Concat(l.remote.formats, l.local.formats.only(l.sending)), slices.Concat(l.local.formats, l.remote.formats)
	l.heard = time.Now()
	c.startHandshake()
}

// fromClient demultiplexes STUN, DTLS and SRTP (RFC 7983 section 7).
func (c *Call) fromClient(packet []byte, from netip.AddrPort, now time.Time) {
	l := &c.client
	switch first := packet[0]; {
	case first < 4:
		c.answerCheck(packet, from, now)
	case !slices.Contains(l.verified, from):
		c.bridge.foreign.Add(1)
	case first >= 20 && first < 64:
		select {
		case l.records <- slices.Clone(packet):
		default: // DTLS retransmits
		}
	case l.decrypt == nil:
		// The client finishes the handshake first if it is the DTLS server.
	case c.receive(&l.leg, &c.trunk.leg, packet, now):
		l.sendTo(from)
	}
}

func (l *clientLeg) sendTo(address netip.AddrPort) { l.rtp.to, l.rtcp.to = address, address }
