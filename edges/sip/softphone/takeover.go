package softphone

import (
	"encoding/json"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
)

// savedDialog is what another node needs to end a call's dialog. It holds no media keys.
type savedDialog struct {
	Dialog dialog.Dialog `json:"dialog"`
	Flow   stack.Flow    `json:"flow"`
	Invite string        `json:"invite,omitempty"` // Via of our INVITE while it has no final response
}

// seqMargin exceeds the number of requests that a node sends between two saves. A peer accepts a gap in CSeq.
const seqMargin = 1000

// save shares the call with the other nodes. The caller holds c.mu.
func (c *call) save() {
	var body []byte
	if c.confirmed || c.invite != "" { // only this node can respond to an INVITE that it has received
		var s savedDialog
		if s.Dialog, s.Flow = c.leg.State(); !c.confirmed {
			s.Invite = c.invite
			s.Dialog.Seq = 1 // the INVITE's, which a PRACK may have followed

			s.Dialog.Remote, s.Dialog.Target, s.Dialog.Routes = "<"+leg.NumberURI(c.info.Number, s.Flow)+">", "", nil // as they were sent
		}
		body, _ = json.Marshal(s) // plain values
	}
	c.g.sw.Save(c.info, body)
}

// Abort implements softphone.Gateway.
func (g *Gateway) Abort(body []byte) bool {
	var s savedDialog
	run := g.host.Sender()
	if run == nil || !g.listening() || json.Unmarshal(body, &s) != nil {
		return false
	}
	g.background(func() {
		res := run.Do(s.lastRequest(run), leg.Timeout)
		g.Logger.Info("softphone_dialog_aborted", "call_id", s.Dialog.CallID, "status", leg.Status(res))
	})
	return true
}

// lastRequest returns a BYE, or a CANCEL with the failed node's Via, by which the trunk finds the INVITE.
func (s savedDialog) lastRequest(run leg.Sender) *sip.Request {
	if s.Invite == "" {
		s.Dialog.Seq += seqMargin
		return leg.Addressed(run, s.Dialog.Next(sip.BYE, nil, "Reason", `Q.850;cause=41;text="Temporary failure"`), s.Flow)
	}
	invite := run.Address(dialog.Request{Dialog: s.Dialog, Method: sip.INVITE}, s.Flow)
	invite.RemoveHeader("Via")
	invite.PrependHeader(sip.NewHeader("Via", s.Invite))
	return dialog.Cancel(invite)
}
