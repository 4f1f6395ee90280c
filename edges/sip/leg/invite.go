package leg

import (
	"context"
	mathrand "math/rand/v2"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/wire"
)

// Invite is an INVITE of this node.
type Invite struct {
	Offer    []byte              // nil: the peer makes the offer, and the ACK answers it
	Headers  []string            // names and values in turn
	Timeout  time.Duration       // until the first response
	Sending  func(*sip.Request)  // sees the request before it is sent; may be nil
	Progress func(*sip.Response) // receives provisional responses; may be nil
}

// Invite sends an INVITE and returns its final response; nil if there was none or ctx ended, in which case the dialog is
// ended in the background. The caller acknowledges a 2xx response with ack.
func (l *Leg) Invite(ctx context.Context, in Invite) *sip.Response {
	r := l.request(sip.INVITE, SDPType, in.Offer, in.Headers...)
	if in.Sending != nil {
		in.Sending(r)
	}
	var tx sip.ClientTransaction
	err := ctx.Err()
	if err == nil {
		tx, err = l.Run.Begin(ctx, r)
	}
	if err != nil {
		l.table.Logger.Debug("sip_unsent", "method", r.Method, "to", r.Destination(), "error", err)
		l.table.background(l.Drop)
		return nil
	}
	silence, proceeding := time.After(in.Timeout), false
	acknowledged := sequences{}
	for {
		select {
		case res := <-tx.Responses():
			if !res.IsProvisional() {
				return l.finalResponse(tx, r, res)
			}
			silence, proceeding = nil, true
			if res.StatusCode > sip.StatusTrying {
				l.provisionalResponse(in, res, acknowledged)
			}
			continue
		case <-tx.Done():
		case <-silence:
		case <-ctx.Done():
		}
		l.table.background(func() { l.abandon(tx, r, proceeding) })
		return nil
	}
}

func (l *Leg) provisionalResponse(in Invite, res *sip.Response, acknowledged sequences) {
	l.mu.Lock()
	l.progressed = true
	l.mu.Unlock()

	rseq := rseqOf(res)
	if rseq != 0 && in.Offer != nil { // without an offer, the PRACK would need an answer
		if !acknowledged.take(res, rseq) {
			return
		}
		l.sendPrack(res, rseq)
	}

	if in.Progress != nil {
		l.established(res)
		in.Progress(res)
	}
}

// Progressed reports whether the peer has reported ringing or other progress.
func (l *Leg) Progressed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.progressed
}

// Drop ends a dialog that has no pending INVITE.
func (l *Leg) Drop() {
	l.HangUp()
	l.Forget()
}

func (l *Leg) finalResponse(tx sip.ClientTransaction, r *sip.Request, res *sip.Response) *sip.Response {
	if !res.IsSuccess() {
		return res // the transaction acknowledges it and ends by itself
	}
	tx.Terminate() // retransmissions go to AcceptedAgain
	l.established(res)
	if l.Accepted != nil {
		l.Accepted(res.Body())
	}
	l.mu.Lock()
	l.unacked, l.confirmed = r.CSeq().SeqNo, true
	closed := l.closed
	l.mu.Unlock()
	if closed {
		l.table.background(l.HangUp)
		return nil
	}
	return res
}

// abandon cancels an INVITE (RFC 3261 section 9.1), and hangs up if it succeeds nevertheless.
func (l *Leg) abandon(tx sip.ClientTransaction, r *sip.Request, proceeding bool) {
	defer l.Drop()
	ctx, stop := context.WithTimeout(l.Run.Context(), 64*sip.T1)
	defer stop()
	for cancelled := false; ; {
		if proceeding && !cancelled {
			cancelled = true
			cancel := dialog.Cancel(r)
			l.table.background(func() { l.Run.Do(cancel, Timeout) })
		}
		select {
		case res := <-tx.Responses():
			if proceeding = true; !res.IsProvisional() {
				l.finalResponse(tx, r, res)
				return
			}
		case <-tx.Done():
			return
		case <-ctx.Done():
			tx.Terminate()
			return
		}
	}
}

// Reinvite sends an INVITE within the dialog and returns its final response, or nil. It acknowledges a 2xx
// response unless offer is nil.
func (l *Leg) Reinvite(ctx context.Context, offer []byte, headers ...string) *sip.Response {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for retried := false; ; retried = true {
		res := l.Invite(ctx, Invite{Offer: offer, Headers: headers, Timeout: Timeout})
		switch {
		case res == nil:
			return nil
		case res.IsSuccess() && offer != nil:
			l.Ack(nil)
		case res.StatusCode == wire.StatusRequestPending && !retried: // RFC 3261 section 14.1
			select {
			case <-time.After(2100*time.Millisecond + mathrand.N(1900*time.Millisecond)):
				continue
			case <-ctx.Done():
			}
		}
		return res
	}
}

// DialogLost reports whether a status ends the dialog (RFC 3261 section 12.2.1.2).
func DialogLost(status int) bool {
	return status == 0 || status == sip.StatusRequestTimeout || status == sip.StatusCallTransactionDoesNotExists
}

// Status returns the status of a response; 0 for nil.
func Status(res *sip.Response) int {
	if res == nil {
		return 0
	}
	return res.StatusCode
}
