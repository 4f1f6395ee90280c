package leg

import (
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
)

// Reliable provisional responses (RFC 3262), in both directions.

// MaxForks bounds the early dialogs of one INVITE; a proxy rings a few phones.
const MaxForks = 64

// sequences has the last RSeq of each early dialog, by the peer's tag.
type sequences map[string]uint64

// take reports whether a response is the next of its dialog, and neither a retransmission nor ahead of its turn.
func (s sequences) take(res *sip.Response, rseq uint64) bool {
	tag := wire.Tag(wire.Header(res, "To"))
	next := len(s) < MaxForks
	if last, known := s[tag]; known {
		next = rseq == last+1
	}

	if next {
		s[tag] = rseq
	}
	return next
}

// rseqOf returns 0 unless a response is reliable.
func rseqOf(res *sip.Response) uint64 {
	rseq, err := strconv.ParseUint(wire.Token(res, "RSeq"), 10, 32)
	if err != nil || !wire.Requires(res, wire.ReliableExtension) {
		return 0
	}
	return rseq
}

func rackOf(res *sip.Response, rseq uint64) string {
	return fmt.Sprintf("%d %d INVITE", rseq, res.CSeq().SeqNo)
}

// sendPrack does not wait for the response: a peer that misses the PRACK fails the INVITE.
func (l *Leg) sendPrack(res *sip.Response, rseq uint64) {
	l.established(res)
	prack := l.request(sip.PRACK, "", nil, "RAck", rackOf(res, rseq))
	l.table.background(func() { l.Run.Do(prack, Timeout) })
}

// reliable is a provisional response of this node.
type reliable struct {
	rack  string
	prack chan *sip.Request
}

// Reliably marks the only provisional response to an INVITE as reliable, before it is first sent. The function that it
// returns retransmits the response until the PRACK arrives, and returns that; nil after a timeout or if ctx ends.
func (l *Leg) Reliably(q *stack.Request, res *sip.Response) func(context.Context) *sip.Request {
	rseq := 1 + mathrand.Uint64N(1<<31-1)
	wire.With(res, "Require", wire.ReliableExtension)
	wire.With(res, "RSeq", strconv.FormatUint(rseq, 10))

	sent := &reliable{rackOf(res, rseq), make(chan *sip.Request, 1)}
	l.mu.Lock()
	l.provisional = sent
	l.mu.Unlock()

	return func(ctx context.Context) *sip.Request {
		ctx, cancel := context.WithTimeout(ctx, 64*sip.T1)
		defer cancel()

		for wait := sip.T1; ; wait *= 2 {
			select {
			case prack := <-sent.prack:
				return prack
			case <-ctx.Done():
				return nil
			case <-time.After(wait):
				_ = q.Tx.Respond(res) // the PRACK may still arrive on another connection
			}
		}
	}
}

// ReceivePrack handles a PRACK. Its response precedes the final response to the INVITE.
func (l *Leg) ReceivePrack(q *stack.Request) (*sip.Response, func()) {
	l.mu.Lock()
	defer l.mu.Unlock()

	sent := l.provisional
	if sent == nil || sent.rack != strings.Join(strings.Fields(wire.Header(q, "RAck")), " ") {
		return dialog.Unknown(q.Request), nil
	}

	l.provisional = nil
	return wire.Respond(q.Request, sip.StatusOK, "OK"), func() { sent.prack <- q.Request }
}
