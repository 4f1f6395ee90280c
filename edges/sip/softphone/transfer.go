package softphone

import (
	"encoding/json"
	"net/url"
	"slices"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
)

// transferTimeout bounds the wait for the outcome of a transfer, while its target rings.
const transferTimeout = 3 * time.Minute

// referWait bounds the wait for the compliance record of a target, while the user waits for a reply.
const referWait = 5 * time.Second

// transfer is a blind or attended transfer (RFC 5589). The call continues until it has succeeded.
type transfer struct {
	target, replaces string // as the client sent them
	deadline         time.Time
	transferee       []string // the identities that were checked against the target
	referred         bool     // the REFER has been sent
}

// startTransfer applies the policy to a target, and replies when the trunk has responded. The caller holds c.mu.
func (c *call) startTransfer(r softphone.Request) {
	if c.transfer != nil {
		if c.transfer.target == r.Target && c.transfer.replaces == r.Replaces { // a repeat
			r.Reply(nil)
		} else {
			r.Reply(softphone.TransferFailed.With("Another transfer is in progress."))
		}
		return
	}
	target, refusal := c.admitTarget(r)
	if refusal != nil {
		r.Reply(refusal)
		return
	}

	t := &transfer{target: r.Target, replaces: r.Replaces, deadline: time.Now().Add(transferTimeout), transferee: c.info.Peer.Identities}
	l := c.leg
	c.transfer = t
	c.g.background(func() {
		status := c.refer(l, t, target)
		c.g.Logger.Info("softphone_transfer", "user", r.User, "number", target.Number, "status", status)
		if wire.Succeeded(status) {
			r.Reply(nil)
			return
		}
		c.locked(func() {
			if c.transfer == t {
				c.transfer = nil
			}
			if status == sip.StatusCallTransactionDoesNotExists { // a timeout ends only the transfer (RFC 5057 section 5.2)
				c.endLocked(dialogLost, false)
			}
		})
		r.Reply(&softphone.TransferFailed)
	})
}

// referral is the target of a REFER.
type referral struct {
	softphone.Call        // as Admit has returned it
	headers        string // of its URI, with the leading "?"
}

// admitTarget applies the policy to the target of a transfer. The caller holds c.mu.
func (c *call) admitTarget(r softphone.Request) (to referral, refusal *softphone.Reason) {
	party := softphone.Caller{Number: r.Target}
	if r.Replaces != "" {
		var body []byte
		if party, body, refusal = c.g.sw.Consulted(r); refusal != nil {
			return to, refusal
		}

		var saved savedDialog
		if json.Unmarshal(body, &saved) != nil {
			return to, &softphone.TransferFailed
		}
		d := saved.Dialog // the tags are named as the target sees them (RFC 3891 section 3)
		to.headers = "?Replaces=" + url.QueryEscape(d.CallID+";to-tag="+d.RemoteTag()+";from-tag="+d.LocalTag())
	}

	to.Call, refusal = c.g.sw.Admit(c.info, party, softphone.TransferTarget)
	return to, refusal
}

// refer returns the status of a REFER, which it sends when the target is recorded and the dialog is established.
func (c *call) refer(l *leg.Leg, t *transfer, to referral) int {
	if !to.AwaitRecord(c.ctx, referWait) || !c.acquire(c.ctx) {
		return 0
	}
	c.release()
	_, trunk := l.State()
	if all := c.g.trunkFlows(c.ctx); c.trunkGrant != "" && len(all) > 0 { // the source port of an incoming call may not listen
		trunk = all[0]
	}

	c.locked(func() { t.referred = slices.Equal(t.transferee, c.info.Peer.Identities) })
	if !t.referred { // the call has ended, or has another party by now
		return 0
	}
	return l.Send(sip.REFER, "", nil, "Refer-To", "<"+leg.DialURI(to.Number, trunk)+to.headers+">", "Referred-By", "<"+c.g.lineURI(to.Line)+">")
}

// transferProgressed takes a NOTIFY for the REFER.
func (c *call) transferProgressed(q *stack.Request) *sip.Response {
	res, status := wire.Respond(q.Request, sip.StatusOK, "OK"), leg.ReferStatus(q.Body())
	c.locked(func() {
		switch {
		case c.transfer == nil || !c.transfer.referred:
			res = wire.Respond(q.Request, sip.StatusCallTransactionDoesNotExists, "Subscription Does Not Exist")
		case wire.Succeeded(status):
			c.endLocked(softphone.Transferred, false)
		case status >= 300, wire.Token(q, "Subscription-State") == "terminated":
			c.transferFailed(status)
		}
	})
	return res
}

// transferFailed tells the client. status is the target's; 0 if it is unknown. The caller holds c.mu.
func (c *call) transferFailed(status int) {
	why := softphone.TransferFailed
	if status >= 300 {
		why.Text += " " + reasonOf(status).Text
	}
	c.transfer = nil
	c.g.sw.TransferFailed(c.info, why)
}
