package dialog

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
	"muster/internal/process/pause"
)

// Acks retransmits a dialog's 2xx responses to INVITE, and its ACKs for the peer's (RFC 3261 sections 13.3.1.4 and
// 13.2.2.4). It is safe for concurrent use.
type Acks struct {
	mu      sync.Mutex
	awaited uint32            // CSeq of the peer's INVITE
	acked   chan *sip.Request // receives its ACK
	sent    *sip.Request
}

// Expect must be called before the 2xx response to an INVITE is first sent. The function that it returns retransmits
// the response until the ACK arrives, and returns it, or nil if a new INVITE came first; ok is false after a timeout, or
// if ctx or gone ends first. peer has sent the INVITE.
func (a *Acks) Expect(tx sip.ServerTransaction, peer netip.Addr, res *sip.Response) func(ctx context.Context, gone <-chan struct{}) (ack *sip.Request, ok bool) {
	acked := make(chan *sip.Request, 1)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.acked != nil { // a new INVITE proves that the previous response arrived
		a.acked <- nil
	}
	a.awaited, a.acked = res.CSeq().SeqNo, acked
	return func(ctx context.Context, gone <-chan struct{}) (*sip.Request, bool) {
		ctx, cancel := context.WithTimeout(ctx, 64*sip.T1)
		defer cancel()
		retransmission := pause.Backoff{First: sip.T1, Max: sip.T2}
		for wait := sip.T1; ; wait = retransmission.Next(wait) {
			select {
			case ack := <-acked:
				return ack, true
			case ack := <-tx.Acks(): // older phones reuse the INVITE's branch
				if wire.Source(ack).Addr() == peer {
					return ack, true
				}
			case <-gone:
				return nil, false
			case <-ctx.Done():
				return nil, false
			case <-time.After(wait):
				_ = tx.Respond(res) // the ACK may still arrive on another connection
			}
		}
	}
}

// Receive takes an ACK of the peer.
func (a *Acks) Receive(ack *sip.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.acked != nil && a.awaited == ack.CSeq().SeqNo {
		a.acked <- ack
		a.acked = nil
	}
}

// Sending records an ACK of this side before it is sent.
func (a *Acks) Sending(ack *sip.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent = ack.Clone()
}

// Repeat returns the ACK for a retransmitted 2xx response, or nil if none was sent yet.
func (a *Acks) Repeat(res *sip.Response) *sip.Request {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sent == nil || a.sent.CSeq().SeqNo != res.CSeq().SeqNo {
		return nil
	}
	return a.sent.Clone()
}
