package message

import (
	"slices"
	"strings"

	"muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/internal/model/tracing"
	"muster/internal/phrase"
	"muster/router"
	"muster/router/stanza"
)

// Why a message was not accepted. Nodes of earlier releases send the text of reasonBlocked too, so it must not change.
var (
	reasonNoUser    = phrase.New("trace.no-user", "there is no such user")
	reasonInactive  = phrase.New("trace.inactive", "the recipient's account is %s")
	reasonBot       = phrase.New("trace.bot", "the recipient is a bot, which receives no messages")
	reasonBlocked   = phrase.New("trace.blocked", "the recipient blocks the sender")
	reasonList      = phrase.New("trace.privacy-list", "a privacy list of the recipient rejects the message")
	reasonOutbound  = phrase.New("trace.outbound", "the sender was told: %s")
	reasonAdmission = phrase.New("trace.admission",
		"the compliance server or the external archive did not admit it (%s)")
	reasonNoOffline = phrase.New("trace.no-offline",
		"the recipient was offline, and offline messages are turned off (offline.enabled)")
	reasonNoResource = phrase.New("trace.no-resource",
		"the addressed resource is offline, and the message cannot be delivered to another one")
	reasonNoStore = phrase.New("trace.no-store",
		"no client of the recipient could receive it, and the sender's client forbade storing it (no-store hint)")
	reasonPolicy = phrase.New("trace.policy",
		"a policy does not allow it; an administrator or a compliance officer can see which one")
)

// rejected records the rejection of a message that a user would miss.
func (f *Feature) rejected(p *stanza.Packet, v router.Verdict, cause router.Rejection) {
	why := v.Err()
	transient := lasting(p) == live
	unrecorded := transient || f.r.IsRemote(p.From) // keepsFor records the refusals of the other messages

	switch {
	case p.To.Local == "" || transient && !isConversation(p):
	case cause == router.RejectedAdmission: // a compliance server's text can quote the message
		f.unkept(p, tracing.Refused, reasonAdmission.Text(string(why.Condition)))
	case cause == router.RejectedOutbound:
		f.unkept(p, tracing.Refused, reasonOutbound.Text(why.Text))
	case cause == router.RejectedInbound && why == nil: // withheld without a bounce, such as a call during do not disturb
	case cause == router.RejectedInbound && p.Number != 0:
		if slices.Contains(state.Queue(f.r.Messages(), p.To.Bare().String()), p.Number) { // else it was only replayed
			_, reason := f.refusal(p, v)
			f.Bounced(p, reason)
		}
	case cause == router.RejectedInbound && unrecorded:
		_, reason := f.refusal(p, v)
		f.unkept(p, tracing.Refused, reason)
	case cause == router.RejectedNoSession && transient:
		f.unkept(p, tracing.Refused, reasonNoStore.Text())
	case cause == router.RejectedNoAccount && unrecorded:
		f.unkept(p, tracing.Refused, reasonNoUser.Text())
	}
}

// isConversation reports whether a message is one-to-one text, unlike a chat state or a notification.
func isConversation(p *stanza.Packet) bool {
	typ := p.MessageType()
	return (typ == stanza.TypeChat || typ == stanza.TypeNormal) && p.Has(stanza.NSClient, "body")
}

// refusal says why the recipient's filters reject a message, and which step that is at the sender's home node.
func (f *Feature) refusal(p *stanza.Packet, v router.Verdict) (what, reason string) {
	switch v.Reason() {
	case router.FilteredInactive:
		status, _ := user.StatusOf(f.r.State(), p.To.Bare().String())
		return tracing.Refused, reasonInactive.Text(status.String())
	case router.FilteredBot:
		return tracing.Refused, reasonBot.Text()
	case router.FilteredWall:
		return tracing.Left, reasonOutbound.Text(router.WallText)
	case router.FilteredBlock:
		return tracing.Left, reasonBlocked.Text()
	case router.FilteredPrivacyList:
		return tracing.Left, reasonList.Text()
	}
	return tracing.Left, ""
}

// ConcealPolicy makes the steps of ethical walls, blocks and privacy lists look alike, for a role that may not see them.
func ConcealPolicy(s *tracing.TraceStep) {
	_, outbound := reasonOutbound.Match(s.Reason)
	inbound := s.Reason == reasonBlocked.Text() || s.Reason == reasonList.Text()
	if !outbound && !inbound && !strings.Contains(s.Reason, router.WallText) {
		return
	}

	s.Reason = reasonPolicy.Text()
	if s.What == tracing.Left {
		s.What = tracing.Refused
	}
}
