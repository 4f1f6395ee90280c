package presence

import (
	rosterstate "muster/feature/contacts/roster/state"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// UseRecorder has the text of subscription stanzas recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// recordSubscription records a subscription stanza, if that is required, and then handles it.
func (f *Feature) recordSubscription(c *router.Ctx, p *stanza.Packet, typ rosterstate.Type) *stanza.Error {
	e := f.recorder.Subscription(c, p)
	if e == nil {
		return f.subscription(c, p, typ)
	}
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			c.ReplyFault(p, res.Err)
		} else if refusal := f.subscription(c, p, typ); refusal != nil {
			c.Reply(p.ErrorReply(refusal))
		}
	}, e)
	return nil
}
