// Package media bridges the audio of a call between a Jingle client and a SIP trunk.
//
// The client leg is ICE lite with DTLS-SRTP, described in Jingle (XEP-0167, XEP-0176, XEP-0320). The trunk leg is RTP or
// SDES-SRTP, described in SDP (RFC 3264, RFC 4568). Both use the same codec, so payloads are copied, never transcoded.
//
// Callers: the softphone gateway, which owns all signaling. Guarantees: media is accepted only from the negotiated
// addresses; nothing is sent to a client's candidates, only to the source of an authenticated connectivity check; a
// refused description leaves the call unchanged; no method waits for the network.
package media

import (
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
)

// Causes of the faults that this package returns or passes to Options.Failed.
var (
	ErrIncompatible  = errors.New("incompatible media description")
	ErrNoPorts       = errors.New("no free media ports")
	ErrClientTimeout = errors.New("client media timeout")
	ErrTrunkTimeout  = errors.New("trunk media timeout")
	ErrHandshake     = errors.New("DTLS handshake failed")
	ErrCodecMismatch = errors.New("codec mismatch")
)

func failure(cause error, code fault.Code, text string) error {
	return &fault.Error{Code: code, Op: "softphone.media", Text: text, Err: cause}
}

func incompatible(text string) error { return failure(ErrIncompatible, fault.NotAcceptable, text) }

func malformed(text string) error { return failure(nil, fault.BadRequest, text) }

// Options configure one call.
type Options struct {
	Ports  Ports
	Local  netip.Addr // bound and advertised to the client
	Public netip.Addr // optional second candidate: the address of Local behind a NAT that preserves ports
	Trunk  netip.Addr // bound and advertised in SDP; zero: Local
	// SRTP offers and requires SDES-SRTP. Its keys are in the SDP, so the trunk must use TLS.
	SRTP bool
	// TrunkTimeout ends an answered call that is not on hold and receives neither RTP nor RTCP from the trunk. 0: never.
	TrunkTimeout time.Duration
	// Failed is called at most once, on its own goroutine, when the call has closed itself.
	Failed func(error)
}

// Stats are the number of open calls, and counters since the bridge was created.
type Stats struct {
	Calls             int
	ToTrunk, ToClient uint64 // forwarded RTP packets
	Foreign           uint64 // packets from an address that was not negotiated
	Invalid           uint64 // packets that are malformed, unauthenticated, in another codec or above the rate limit
	Lost              uint64 // RTP packets that had not arrived when a later one did
	Failures          uint64 // calls that closed themselves
}

// Bridge allocates the ports of a node's calls and counts their packets.
type Bridge struct {
	logger *slog.Logger

	calls                                               atomic.Int64
	toTrunk, toClient, foreign, invalid, lost, failures atomic.Uint64

	mu   sync.Mutex
	next int // rotates through the port blocks, so that late packets of a call do not reach its successor
}

// NewBridge returns a bridge. It holds resources only while it has calls.
func NewBridge(logger *slog.Logger) *Bridge { return &Bridge{logger: logger} }

// Stats returns the current counts.
func (b *Bridge) Stats() Stats {
	return Stats{int(b.calls.Load()), b.toTrunk.Load(), b.toClient.Load(), b.foreign.Load(), b.invalid.Load(), b.lost.Load(), b.failures.Load()}
}
