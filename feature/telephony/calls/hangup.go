package calls

import (
	"context"

	"muster/feature/messaging/jingle"
	"muster/feature/telephony/calls/state"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

const rpcDeliver rpc.Actor[stanza.Binary, rpc.None] = "calls.deliver"

// hangUp notifies one party, in the other's name, of a call that the server has ended. It does not reveal a block.
func (f *Feature) hangUp(ctx context.Context, call *state.Call, from, to *state.Party) {
	sender, recipient := shownJID(from), realJID(to)
	var p *stanza.Packet
	switch {
	case call.Initiated && call.Reason == reasonTimeout:
		p = jingle.Terminate(sender, recipient, call.Id, "timeout")
	case call.Initiated:
		p = jingle.Terminate(sender, recipient, call.Id, "gone")
	case to == call.Callee:
		p = jingle.Cancel(sender, recipient, "retract", call.Id)
	case call.Reason == reasonTimeout, call.Reason == reasonElsewhere: // the callee has not declined
		return
	default:
		p = jingle.Cancel(sender, recipient, "reject", call.Id)
	}
	if !f.r.IsLocal(recipient) {
		f.r.RoutePacket(p)
	} else if _, err := f.r.Call(ctx, recipient.Bare(), rpcDeliver, stanza.Binary{Packet: p}); err != nil && f.r.IsUser(recipient.Bare()) {
		f.r.Logger().Warn("call_hangup_failed", "user", recipient, "error", err)
	}
}

// deliverHangup bypasses the filters, which would stop a stanza from the party that was just blocked.
func deliverHangup(c *router.Ctx, p stanza.Binary) (rpc.None, error) {
	for _, at := range c.Sessions() {
		if at.JID == p.To || p.Kind == stanza.KindMessage && at.Available() {
			c.DeliverUnfiltered(at, p.Packet)
		}
	}
	return rpc.None{}, nil
}
