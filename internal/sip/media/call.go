package media

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/dtls/v4/pkg/crypto/selfsign"

	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/internal/security/fips"
)

const (
	tickInterval = time.Second
	reportTicks  = 5 // between RTCP reports
	// clientTimeout is the lifetime of consent (RFC 7675 section 5.1).
	clientTimeout = 30 * time.Second
	// maxMismatched is how many packets in a row a party may send in another codec than the negotiated one: 10 seconds.
	maxMismatched = 500
	maxDatagram   = 1500 // bytes
)

// Call is the media of one call. Its methods may be called concurrently.
type Call struct {
	bridge  *Bridge
	options Options
	sockets block
	cname   string
	ctx     context.Context // ends when the call is closed
	cancel  context.CancelFunc

	mu     sync.Mutex
	client clientLeg
	trunk  trunkLeg
	codec  codec // of both legs; empty until the trunk has negotiated
	hold   bool
	muted  bool
	timer  *time.Timer
	ticks  int
}

// Available returns why this process cannot bridge calls, or nil.
func Available() error {
	return fips.Refuse("the softphone", "DTLS-SRTP, which is outside the cryptographic module", "use a desk phone")
}

// Open binds the ports of a new call. Faults: Overloaded (ErrNoPorts), Unavailable, Forbidden (FIPS mode).
func (b *Bridge) Open(o Options) (*Call, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		return nil, failure(err, fault.Internal, "the node cannot create a DTLS certificate")
	}
	k, err := b.allocate(o)
	if err != nil {
		return nil, err
	}
	c := &Call{bridge: b, options: o, sockets: k, cname: rand.Text()}
	c.initClient(certificate)
	c.initTrunk()
	c.ctx, c.cancel = context.WithCancel(context.Background())
	b.calls.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(tickInterval, c.tick)
	go c.read(k[clientPort], c.fromClient)
	go c.read(k[trunkRTP], c.fromTrunkRTP)
	go c.read(k[trunkRTCP], c.fromTrunkRTCP)
	return c, nil
}

// Close releases the call's ports. It may be called more than once.
func (c *Call) Close() { c.close() }

func (c *Call) close() (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.cancel()
	c.timer.Stop()
	c.sockets.close()
	c.bridge.calls.Add(-1)
	return true
}

func (c *Call) fail(err error) {
	if !c.close() {
		return
	}
	c.bridge.failures.Add(1)
	if c.options.Failed != nil {
		go func() {
			defer panics.Recover(c.bridge.logger, "softphone_media_panicked", nil)
			c.options.Failed(err)
		}()
	}
}

// read passes a socket's packets to handle, which runs under the lock and may overwrite them.
func (c *Call) read(s socket, handle func(packet []byte, from netip.AddrPort, now time.Time)) {
	defer panics.Recover(c.bridge.logger, "softphone_media_panicked", c.fail)
	locked := func(packet []byte, from netip.AddrPort) {
		c.mu.Lock()
		defer c.mu.Unlock()
		handle(packet, from, time.Now())
	}
	buffer := make([]byte, maxDatagram+32) // with room for an authentication tag
	for {
		switch n, from, err := s.Read(buffer[:maxDatagram+1]); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			c.fail(failure(err, fault.Unavailable, "the node cannot read from a media port"))
			return
		case n == 0 || n > maxDatagram:
			c.bridge.invalid.Add(1)
		default:
			locked(buffer[:n], from)
		}
	}
}

func (c *Call) tick() {
	defer panics.Recover(c.bridge.logger, "softphone_media_panicked", c.fail)
	if err := c.supervise(time.Now()); err != nil {
		c.fail(err)
	}
}

// supervise sends RTCP reports and returns why the call cannot go on.
func (c *Call) supervise(now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return nil
	}
	c.timer.Reset(tickInterval)
	c.client.packets, c.trunk.packets = 0, 0
	if c.ticks++; c.ticks%reportTicks == 0 {
		c.client.report(c.cname, now)
		c.trunk.report(c.cname, now)
	}
	if !c.trunk.answered || c.hold || c.trunk.direction != (direction{true, true}) {
		c.trunk.heard = now
	}
	switch limit := c.options.TrunkTimeout; {
	case c.client.negotiated() && now.Sub(c.client.heard) > clientTimeout:
		return failure(ErrClientTimeout, fault.Timeout, "no media arrives from the client; check that it can reach the node's media ports or a TURN server")
	case limit > 0 && now.Sub(c.trunk.heard) > limit:
		return failure(ErrTrunkTimeout, fault.Timeout, "no media arrives from the SIP trunk; check that the other party can reach the node's media ports")
	case c.client.mismatched > maxMismatched:
		return failure(ErrCodecMismatch, fault.NotAcceptable, "the client does not send the negotiated codec "+string(c.codec))
	case c.trunk.mismatched > maxMismatched:
		return failure(ErrCodecMismatch, fault.NotAcceptable, "the SIP trunk does not send the negotiated codec "+string(c.codec))
	}
	return nil
}

// Hold stops or resumes the audio in both directions at once, and sets the direction of later SDP.
func (c *Call) Hold(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold = on
}

// Mute stops or resumes the audio and the keypad tones in both directions. Unlike Hold, it does not show in SDP.
func (c *Call) Mute(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.muted = on
}

// Codec returns "G722", "PCMU" or "PCMA"; "" until the trunk has negotiated.
func (c *Call) Codec() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.codec)
}

// DTMF reports whether both legs have negotiated telephone events.
func (c *Call) DTMF() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.client.send.has(event) && c.trunk.send.has(event)
}
